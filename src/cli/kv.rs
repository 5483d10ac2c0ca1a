//! `helios kv`: reads and writes the key-value store of a running server.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, ensure};
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::call_errors::is_permanent;
use super::error_chain::with_causes;
use super::login_renewal::LoginRenewal;
use super::server::{RECONNECT_AFTER, ServerArgs};
use super::typed::{TypedCalls, print_json, print_json_lines};
use crate::api::{
    self, Encoding, KvDeleteParams, KvEntry, KvFoldersParams, KvScanParams, KvSetParams, KvWatchParams,
    OneKey,
};
use crate::gateway::ThreadRuntime;
use base::DurationOption;
use client::{Client, ClientError, Received};

/// Reads, writes and watches keys of a running server, with the methods `kv:*`.
#[derive(Args, Debug)]
pub(super) struct KvArgs {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Prints the value of a key: JSON formatted, text as it is. The exit code is 1 if the key does
    /// not exist.
    Get {
        /// The key.
        key: String,
    },
    /// Sets the value of a key.
    Set {
        /// The key.
        key: String,
        /// The value as JSON. Anything that is not valid JSON is stored as text.
        #[arg(allow_hyphen_values = true)]
        value: String,
        /// Time to live: how long until the key expires, such as 10m.
        #[arg(long, value_name = "SPAN")]
        ttl: Option<DurationOption>,
    },
    /// Deletes a key. The exit code is 1 if it did not exist.
    Del {
        /// The key.
        key: String,
    },
    /// Lists keys and their values in order, one JSON object per line.
    Scan {
        /// Only keys that begin with this prefix.
        #[arg(default_value = "")]
        prefix: String,
        /// Omits the values.
        #[arg(long)]
        keys_only: bool,
    },
    /// Lists one level of the names of keys: folders with a number of keys, and keys.
    Folders {
        /// What the names begin with, such as user:
        #[arg(default_value = "")]
        prefix: String,
    },
    /// Prints the current keys below a prefix and then every change, one JSON object per line.
    /// After a lost connection it continues from its last position.
    Watch {
        /// Only keys that begin with this prefix.
        #[arg(default_value = "")]
        prefix: String,
        /// Continues after a position that an earlier watch printed, instead of printing the
        /// current keys.
        #[arg(long, value_name = "POSITION")]
        from: Option<String>,
    },
}

pub(super) fn run(args: KvArgs) -> anyhow::Result<ExitCode> {
    ThreadRuntime::block_on(async {
        let mut peer = args.server.connect(Duration::from_secs(30)).await?;
        let code = work(args.command, &args.server, &mut peer).await?;
        // The result is already printed: a server that does not complete the close handshake is no
        // failure.
        let _ = tokio::time::timeout(Duration::from_secs(1), peer.close()).await;
        Ok(code)
    })?
}

async fn work(command: Command, server: &ServerArgs, peer: &mut Client) -> anyhow::Result<ExitCode> {
    match command {
        Command::Get { key } => {
            let found = peer.call(api::KV_GET.with(&OneKey { key, universe: None })).await?;
            let Some(KvEntry { value, encoding, .. }) = found else { return Ok(ExitCode::FAILURE) };
            match (serde_json::to_value(value)?, encoding) {
                (Value::String(text), Some(Encoding::Utf8 | Encoding::Base64)) => out!("{text}"),
                (value, _) => print_json(&value)?,
            }
        }
        Command::Set { key, value, ttl } => {
            let (value, encoding) = match serde_json::from_str(&value) {
                Ok(json) => (json, Encoding::Json),
                Err(_) => (value.into(), Encoding::Utf8),
            };
            let ttl_ms = ttl.map(DurationOption::as_ms);
            peer.call(api::KV_SET.with(&KvSetParams { key, value, encoding, ttl_ms, ..Default::default() }))
                .await?;
        }
        Command::Del { key } => {
            if !peer.call(api::KV_DELETE.with(&KvDeleteParams { key, ..Default::default() })).await?.deleted {
                return Ok(ExitCode::FAILURE);
            }
        }
        Command::Scan { prefix, keys_only } => {
            scan(peer, &mut KvScanParams { prefix, keys_only, limit: PAGE, ..Default::default() }).await?;
        }
        Command::Folders { prefix } => {
            folders(peer, KvFoldersParams { prefix, ..Default::default() }).await?
        }
        Command::Watch { prefix, from } => return watch(server, peer, prefix, from).await,
    }
    Ok(ExitCode::SUCCESS)
}

/// Keys per request.
const PAGE: Option<usize> = Some(1_000);

async fn folders(peer: &mut Client, mut params: KvFoldersParams) -> anyhow::Result<()> {
    loop {
        let page = peer.call(api::KV_FOLDERS.with(&params)).await?;
        for entry in page.entries {
            stream!(
                "{}{}",
                entry.name,
                entry.keys.map(|count| format!("  {count} keys")).unwrap_or_default()
            );
        }
        params.cursor = page.cursor;
        if params.cursor.is_none() {
            return Ok(());
        }
    }
}

/// Prints the entries of a page and of all pages after it, and advances the cursor.
async fn scan(peer: &mut Client, params: &mut KvScanParams) -> anyhow::Result<()> {
    loop {
        let page = peer.call(api::KV_SCAN.with(params)).await?;
        print_json_lines(&page.entries)?;
        params.cursor = page.cursor;
        if params.cursor.is_none() {
            return Ok(());
        }
    }
}

async fn watch(
    server: &ServerArgs,
    peer: &mut Client,
    prefix: String,
    from: Option<String>,
) -> anyhow::Result<ExitCode> {
    let params = |from| KvWatchParams { prefix: prefix.clone(), key: None, from, limit: PAGE };
    let started = peer.call(api::KV_WATCH.with(&params(from))).await.context("cannot start the watch")?;
    print_json_lines(&started.entries.unwrap_or_default())?;
    let (cursor, mut position) = (started.cursor.flatten(), started.position);
    let mut listing = KvScanParams { prefix: prefix.clone(), cursor, limit: PAGE, ..Default::default() };
    peer.start_heartbeat(RECONNECT_AFTER);
    loop {
        let listed = if listing.cursor.is_some() { scan(peer, &mut listing).await } else { Ok(()) };
        match listed {
            Ok(()) => print_changes(server, peer, &mut position).await?,
            Err(error) if error.is::<ClientError>() && !is_permanent(&error) => {
                err!("{}", with_causes(&error))
            }
            Err(error) => return Err(error),
        }
        err!("the connection is lost; reconnecting");
        loop {
            *peer = server.reconnect().await?;
            let resumed = peer.call(api::KV_WATCH.with(&params(Some(position.clone())))).await;
            match resumed.context("cannot resume the watch") {
                Ok(_) => break,
                Err(error) if is_permanent(&error) => return Err(error),
                Err(error) => err!("{}", with_causes(&error)),
            }
        }
    }
}

/// Prints changes and advances the position, until the connection is lost.
async fn print_changes(server: &ServerArgs, peer: &mut Client, position: &mut String) -> anyhow::Result<()> {
    let mut renewal = LoginRenewal::new(server).await;
    while let Ok(received) = renewal.receive(peer).await {
        match received {
            Received::Notification { topic, data, .. } if topic == "kv:changes" => {
                // Progress notifications without changes are not printed.
                if data["changes"] != json!([]) {
                    stream!("{data}");
                }
                data["position"].as_str().context("a change has no position")?.clone_into(position);
            }
            Received::Notification { topic, data, .. } if topic == "kv:ended" => {
                // The store closes when its server stops.
                ensure!(data["reason"] == "closed", "the watch has ended: {data}");
                break;
            }
            _ => {}
        }
    }
    Ok(())
}
