//! `helios universe`: manages universes (branchable state) of a running server.

mod args;
mod folder;

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, bail};
use clap::{Args, ValueEnum};
use serde_json::{Map, Value, json};

use self::args::UniverseCommand;
use super::server::ServerArgs;
use client::Client;

/// Creates, changes, compares and merges universes of a running server, with the methods
/// `universe:*`.
///
/// Universes are named by their id. Commits are named by their id, the id of their snapshot, their
/// alias or a tag. Results are printed as JSON, one value per line. The exit code is 2 for errors.
#[derive(Args, Debug)]
pub(super) struct UniverseArgs {
    #[command(subcommand)]
    command: UniverseCommand,
    #[command(flatten)]
    server: ServerArgs,
}

fn word(value: impl ValueEnum) -> Option<String> {
    value.to_possible_value().map(|value| value.get_name().to_owned())
}

/// The exit code for errors: 1 already means differences (diff) or conflicts (merge).
const FAILED: u8 = 2;

pub(super) fn run(args: UniverseArgs) -> anyhow::Result<ExitCode> {
    connected(args).or_else(|error| {
        if error
            .downcast_ref::<std::io::Error>()
            .is_some_and(|it| it.kind() == std::io::ErrorKind::BrokenPipe)
        {
            return Err(error);
        }
        err!("error: {error:#}");
        Ok(ExitCode::from(FAILED))
    })
}

fn connected(args: UniverseArgs) -> anyhow::Result<ExitCode> {
    actix_rt::System::new().block_on(async {
        let options = args.server.options(Duration::from_secs(60)).await?;
        let mut peer = Client::connect(&args.server.url, &options).await?;
        let code = work(args.command, &mut peer).await?;
        // The result is already printed: a server that does not complete the close handshake is no
        // failure.
        let _ = tokio::time::timeout(Duration::from_secs(1), peer.close()).await;
        Ok(code)
    })
}

async fn work(command: UniverseCommand, peer: &mut Client) -> anyhow::Result<ExitCode> {
    let (method, payload) = match command {
        UniverseCommand::Create { state, name, count } => {
            let state = object("the state", state.as_deref())?;
            let params = json!({ "state": state, "name": name, "count": count });
            return create(peer, "universe:create", params).await;
        }
        UniverseCommand::Fork { universe, at, changes, name, count } => {
            let changes = object("the changes", changes.as_deref())?;
            let params =
                json!({ "from": universe, "at": at, "changes": changes, "name": name, "count": count });
            return create(peer, "universe:fork", params).await;
        }
        UniverseCommand::List => return list(peer).await,
        UniverseCommand::Get { universe, pointer, at } => {
            let params = json!({ "universe": universe, "pointer": pointer, "at": at });
            out!("{}", peer.request("universe:get", &params).await?["state"]);
            return Ok(ExitCode::SUCCESS);
        }
        UniverseCommand::Update { universe, updates, replace } => {
            let updates = object("the updates", Some(&updates))?;
            ("universe:update", json!({ "universe": universe, "updates": updates, "merge": !replace }))
        }
        UniverseCommand::Commit { universe, message, work, tag } => {
            if let Some(folder) = work {
                import_folder(peer, &universe, &folder).await?;
            }
            return commit(peer, &universe, &message, tag).await;
        }
        UniverseCommand::Log { universe, limit } => return log(peer, &universe, limit).await,
        UniverseCommand::Diff { from, to, values } => {
            let params = json!({ "from": from, "to": to, "values": values });
            let diff = peer.request("universe:diff", &params).await?;
            out!("{diff}");
            let equal = ["added", "changed", "deleted"].iter().all(|name| diff["stats"][name] == 0);
            return Ok(if equal { ExitCode::SUCCESS } else { ExitCode::FAILURE });
        }
        UniverseCommand::Merge { target, sources, strategy, on_conflict, message } => {
            let mut params = json!({ "target": target, "sources": sources, "strategy": word(strategy) });
            if let Some(side) = on_conflict {
                params["onConflict"] = word(side).into();
            }
            if let Some(message) = message {
                params["message"] = message.into();
            }
            return merge(peer, params).await;
        }
        UniverseCommand::Restore { universe, to } => {
            ("universe:restore", json!({ "universe": universe, "to": to }))
        }
        UniverseCommand::Materialize { universe, at, out } => {
            return folder::export_folder(peer, &universe, at.as_deref(), &out).await;
        }
        UniverseCommand::Delete { universe } => ("universe:delete", json!({ "universe": universe })),
        UniverseCommand::Gc { commits, younger_than } => {
            ("universe:gc", json!({ "commits": commits, "youngerThan": younger_than }))
        }
        UniverseCommand::Stats => ("universe:stats", Value::Null),
    };
    out!("{}", peer.request(method, &payload).await?);
    Ok(ExitCode::SUCCESS)
}

fn object(what: &str, text: Option<&str>) -> anyhow::Result<Map<String, Value>> {
    let read = text.map(serde_json::from_str).transpose();
    Ok(read.with_context(|| format!("{what} is not a JSON object"))?.unwrap_or_default())
}

async fn create(peer: &mut Client, method: &str, params: Value) -> anyhow::Result<ExitCode> {
    let made = peer.request(method, &params).await?;
    for universe in made["universes"].as_array().into_iter().flatten() {
        out!("{}", universe["id"].as_str().unwrap_or_default());
    }
    Ok(ExitCode::SUCCESS)
}

async fn list(peer: &mut Client) -> anyhow::Result<ExitCode> {
    let mut cursor = Value::Null;
    loop {
        let mut page = peer.request("universe:list", &json!({ "limit": 1_000, "cursor": cursor })).await?;
        for universe in page["universes"].as_array().into_iter().flatten() {
            out!("{universe}");
        }
        cursor = page["cursor"].take();
        if cursor.is_null() {
            return Ok(ExitCode::SUCCESS);
        }
    }
}

/// Prints the last `left` commits, page by page.
async fn log(peer: &mut Client, universe: &str, mut left: usize) -> anyhow::Result<ExitCode> {
    let mut from = Value::Null;
    while left > 0 {
        let params = json!({ "universe": universe, "from": from, "limit": left.min(10_000) });
        let mut page = peer.request("universe:log", &params).await?;
        for commit in page["commits"].as_array().into_iter().flatten() {
            out!("{commit}");
            left = left.saturating_sub(1);
        }
        from = page["next"].take();
        if from.is_null() {
            break;
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Replaces the files of a universe by those of a folder. Works on a temporary fork, so that a
/// failure leaves the universe unchanged.
async fn import_folder(peer: &mut Client, universe: &str, work: &std::path::Path) -> anyhow::Result<()> {
    let made = peer.request("universe:fork", &json!({ "from": universe })).await?;
    let fork = made["universes"][0]["id"].as_str().unwrap_or_default().to_owned();
    let taken = async {
        folder::import_folder(peer, &fork, work).await?;
        let committed = peer
            .request("universe:commit", &json!({ "universe": fork, "message": "import of a folder" }))
            .await?;
        peer.request("universe:restore", &json!({ "universe": universe, "to": committed["snapshotId"] }))
            .await?;
        anyhow::Ok(())
    }
    .await;
    peer.request("universe:delete", &json!({ "universe": fork })).await?;
    taken
}

async fn commit(
    peer: &mut Client,
    universe: &str,
    message: &str,
    tag: Option<String>,
) -> anyhow::Result<ExitCode> {
    let committed =
        peer.request("universe:commit", &json!({ "universe": universe, "message": message })).await?;
    if let Some(name) = tag {
        peer.request("universe:tag", &json!({ "name": name, "at": committed["commitId"] })).await?;
    }
    out!(
        "{}",
        json!({
            "snapshot_id": committed["snapshotId"],
            "commit_id": committed["commitId"],
            "insight": committed["insight"],
        })
    );
    Ok(ExitCode::SUCCESS)
}

async fn merge(peer: &mut Client, params: Value) -> anyhow::Result<ExitCode> {
    match peer.request("universe:merge", &params).await {
        Ok(merged) => {
            out!("{merged}");
            Ok(ExitCode::SUCCESS)
        }
        Err(client::ClientError::Failed(failure)) if failure.code == "MERGE_CONFLICT" => {
            for conflict in failure.details["conflicts"].as_array().into_iter().flatten() {
                out!("{conflict}");
            }
            err!("{} conflicts: nothing was merged", failure.details["count"]);
            Ok(ExitCode::FAILURE)
        }
        Err(error) => bail!(error),
    }
}
