//! `helios token`: manages the signing keys of tokens.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context;
use clap::{Args, Subcommand};

use super::offline_store::{self, OfflineStore};
use super::server::{AccessArgs, ServerArgs};
use super::typed::{TypedCalls, print_json, time};
use crate::api::{self, TokenKeys};
use crate::gateway::ThreadRuntime;
use accounts::KeyRing;

/// Lists, rotates and revokes the keys that sign state tokens and access tokens.
///
/// A server rotates its key by itself, at the interval tokens.key_rotation. Rotating it manually
/// does not invalidate tokens: they are valid until they expire. After a leak, revoke the keys.
#[derive(Args, Debug)]
pub(super) struct TokenArgs {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// The signing keys of tokens.
    Key {
        #[command(subcommand)]
        command: KeyCommand,
    },
}

#[derive(Subcommand, Debug)]
enum KeyCommand {
    /// Lists the keys, the signing key first. Secrets are never printed.
    List(Target),
    /// Creates a new key and signs with it from now on.
    Rotate(Target),
    /// Replaces all keys after a leak, and ends all sessions.
    ///
    /// All access tokens and state tokens are invalid at once. Refresh tokens and API keys stay
    /// valid, so clients come back with new sessions, and users stay logged in.
    Revoke(Target),
}

#[derive(Clone, Copy, Debug)]
enum Action {
    List,
    Rotate,
    Revoke,
}

#[derive(Args, Debug)]
struct Target {
    /// The data directory of a server that is not running.
    #[arg(long, value_name = "DIR")]
    data_dir: Option<String>,
    /// The configuration file of that server.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The WebSocket URL of a running server, instead of a data directory. Needs the permission
    /// token:keys.
    #[arg(long, value_name = "URL", conflicts_with_all = ["data_dir", "config"])]
    url: Option<String>,
    #[command(flatten)]
    access: AccessArgs,
    /// Prints the output as JSON.
    #[arg(long)]
    json: bool,
}

pub(super) fn run(args: TokenArgs) -> anyhow::Result<ExitCode> {
    let Command::Key { command } = args.command;
    let (target, action) = match command {
        KeyCommand::List(target) => (target, Action::List),
        KeyCommand::Rotate(target) => (target, Action::Rotate),
        KeyCommand::Revoke(target) => (target, Action::Revoke),
    };
    let json = target.json;
    let keys = ThreadRuntime::block_on(keys(target, action))??;
    if json {
        print_json(&keys)?;
        return Ok(ExitCode::SUCCESS);
    }
    for key in keys.keys {
        let state =
            key.ends_at.map_or_else(|| "signing".to_owned(), |end| format!("valid until {}", time(end)));
        out!("{}  created {}  {state}", key.kid, time(key.created_at));
    }
    Ok(ExitCode::SUCCESS)
}

/// Performs the action, and returns the keys after it.
async fn keys(target: Target, action: Action) -> anyhow::Result<TokenKeys> {
    if let Some(url) = target.url {
        let mut peer = ServerArgs { url, access: target.access }.connect(Duration::from_secs(10)).await?;
        match action {
            Action::List => {}
            Action::Rotate => drop(peer.call(api::TOKEN_ROTATE.without_params()).await?),
            Action::Revoke => {
                // The session ends after this answer.
                let answer = peer.call(api::TOKEN_REVOKE_KEYS.without_params()).await?;
                return Ok(TokenKeys { keys: vec![answer.key] });
            }
        }
        return Ok(peer.call(api::TOKEN_KEYS.without_params()).await?);
    }
    let OfflineStore { config, store } = &offline_store::open(target.config, target.data_dir)?;
    let ring = KeyRing::open(store, &config.tokens).await?;
    match action {
        Action::List => {}
        Action::Rotate => drop(ring.rotate().await?),
        Action::Revoke => drop(ring.revoke().await?),
    }
    let keys = TokenKeys { keys: ring.about() };
    store.close().await.context("the store was not closed cleanly")?;
    Ok(keys)
}
