//! `helios universe`: manages universes (branchable state) of a running server.

mod args;
mod folder;
mod import;
mod reader;
mod retrying_client;

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use clap::{Args, ValueEnum};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use self::args::UniverseCommand;
use self::retrying_client::RetryingClient;
use super::call_errors::failure;
use super::server::ServerArgs;
use super::typed::{parse, print_json_lines, read};
use crate::api::{
    self, MethodRequest, UniverseCommitParams, UniverseCommitted, UniverseCreateParams, UniverseDeleteParams,
    UniverseDiffParams, UniverseForkParams, UniverseGcParams, UniverseGetParams, UniverseListParams,
    UniverseLogParams, UniverseMergeParams, UniverseRestoreParams, UniverseTagParams, UniverseUpdateParams,
    UniversesMade,
};
use crate::cli::error_chain::with_causes;
use crate::gateway::ThreadRuntime;
use universes::DiffStats;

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

fn choice<T: DeserializeOwned>(value: impl ValueEnum) -> anyhow::Result<T> {
    parse("option", value.to_possible_value().unwrap_or_default().get_name())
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
        err!("error: {}", with_causes(&error));
        Ok(ExitCode::from(FAILED))
    })
}

fn connected(args: UniverseArgs) -> anyhow::Result<ExitCode> {
    ThreadRuntime::block_on(async {
        let mut peer = RetryingClient::connect(args.server).await?;
        let code = work(args.command, &mut peer).await?;
        peer.close().await;
        Ok(code)
    })?
}

async fn work(command: UniverseCommand, peer: &mut RetryingClient) -> anyhow::Result<ExitCode> {
    let request = match command {
        UniverseCommand::Create { state, name, count } => {
            let state = object("the state", state.as_deref())?;
            let params = UniverseCreateParams { state, name, count: Some(count), ..Default::default() };
            return create(peer, api::UNIVERSE_CREATE.with(&params)).await;
        }
        UniverseCommand::Fork { universe, at, changes, name, count } => {
            let (from, changes) = (Some(universe), object("the changes", changes.as_deref())?);
            let params =
                UniverseForkParams { from, at, changes, name, count: Some(count), ..Default::default() };
            return create(peer, api::UNIVERSE_FORK.with(&params)).await;
        }
        UniverseCommand::List => return list(peer).await,
        UniverseCommand::Get { universe, pointer, at } => {
            let params = UniverseGetParams { universe, pointer, at, without_state: false };
            out!(
                "{}",
                peer.call_idempotent(api::UNIVERSE_GET.with(&params)).await?.state.unwrap_or_default()
            );
            return Ok(ExitCode::SUCCESS);
        }
        UniverseCommand::Update { universe, updates, replace } => {
            let updates = object("the updates", Some(&updates))?;
            api::UNIVERSE_UPDATE.with(&UniverseUpdateParams { universe, updates, merge: !replace }).untyped()
        }
        UniverseCommand::Commit { universe, message, work, tag } => {
            return commit(peer, UniverseCommitParams { universe, message, ..Default::default() }, work, tag)
                .await;
        }
        UniverseCommand::Log { universe, limit } => return log(peer, universe, limit).await,
        UniverseCommand::Diff { from, to, values } => {
            let diff = peer
                .call_idempotent(
                    api::UNIVERSE_DIFF.with(&UniverseDiffParams { from, to, values, limit: None }).untyped(),
                )
                .await?;
            out!("{diff}");
            let DiffStats { added, changed, deleted, .. } = read(&diff["stats"])?;
            return Ok(if added + changed + deleted == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE });
        }
        UniverseCommand::Merge { target, sources, strategy, on_conflict, message } => {
            let (strategy, on_conflict) = (Some(choice(strategy)?), on_conflict.map(choice).transpose()?);
            return merge(
                peer,
                UniverseMergeParams { target, sources, strategy, on_conflict, message, ..Default::default() },
            )
            .await;
        }
        UniverseCommand::Restore { universe, to } => {
            api::UNIVERSE_RESTORE.with(&UniverseRestoreParams { universe, to, files_only: false }).untyped()
        }
        UniverseCommand::Materialize { universe, at, out } => {
            return folder::export_folder(peer, universe, at, &out).await;
        }
        UniverseCommand::Delete { universe } => {
            api::UNIVERSE_DELETE.with(&UniverseDeleteParams { universe }).untyped()
        }
        UniverseCommand::Gc { commits, younger_than } => {
            api::UNIVERSE_GC.with(&UniverseGcParams { commits, younger_than }).untyped()
        }
        UniverseCommand::Stats => api::UNIVERSE_STATS.without_params().untyped(),
    };
    out!("{}", peer.call(request).await?);
    Ok(ExitCode::SUCCESS)
}

fn object(what: &str, text: Option<&str>) -> anyhow::Result<Map<String, Value>> {
    let read = text.map(serde_json::from_str).transpose();
    Ok(read.with_context(|| format!("{what} is not a JSON object"))?.unwrap_or_default())
}

async fn create(
    peer: &mut RetryingClient,
    request: MethodRequest<UniversesMade>,
) -> anyhow::Result<ExitCode> {
    for universe in peer.call(request).await?.universes {
        out!("{}", universe.id);
    }
    Ok(ExitCode::SUCCESS)
}

async fn list(peer: &mut RetryingClient) -> anyhow::Result<ExitCode> {
    let mut params = UniverseListParams { cursor: None, limit: Some(1_000) };
    loop {
        let page = peer.call_idempotent(api::UNIVERSE_LIST.with(&params)).await?;
        print_json_lines(&page.universes)?;
        params.cursor = page.cursor;
        if params.cursor.is_none() {
            return Ok(ExitCode::SUCCESS);
        }
    }
}

/// Prints the last `left` commits, page by page.
async fn log(peer: &mut RetryingClient, universe: String, mut left: usize) -> anyhow::Result<ExitCode> {
    let mut params = UniverseLogParams { universe: Some(universe), ..Default::default() };
    while left > 0 {
        params.limit = Some(left.min(10_000));
        let page = peer.call_idempotent(api::UNIVERSE_LOG.with(&params)).await?;
        print_json_lines(&page.commits)?;
        (left, params.from) = (left.saturating_sub(page.commits.len()), page.next);
        if params.from.is_none() {
            break;
        }
    }
    Ok(ExitCode::SUCCESS)
}

async fn commit(
    peer: &mut RetryingClient,
    params: UniverseCommitParams,
    folder: Option<PathBuf>,
    tag: Option<String>,
) -> anyhow::Result<ExitCode> {
    let UniverseCommitted { snapshot_id, commit_id, insight } = match folder {
        Some(folder) => import::commit_folder(peer, &params, &folder).await?,
        None => peer.call(api::UNIVERSE_COMMIT.with(&params)).await?,
    };
    if let Some(name) = tag {
        let params = UniverseTagParams { name, at: Some(commit_id.clone()), ..Default::default() };
        let tagged = peer.call(api::UNIVERSE_TAG.with(&params).untyped()).await;
        tagged.with_context(|| format!("the commit {commit_id} was made, but not tagged"))?;
    }
    out!("{}", json!({ "snapshot_id": snapshot_id, "commit_id": commit_id, "insight": insight }));
    Ok(ExitCode::SUCCESS)
}

async fn merge(peer: &mut RetryingClient, params: UniverseMergeParams) -> anyhow::Result<ExitCode> {
    match peer.call(api::UNIVERSE_MERGE.with(&params).untyped()).await {
        Ok(merged) => {
            out!("{merged}");
            Ok(ExitCode::SUCCESS)
        }
        Err(ref error)
            if let Some(failure) = failure(error)
                && failure.code == "MERGE_CONFLICT" =>
        {
            for conflict in failure.details["conflicts"].as_array().into_iter().flatten() {
                out!("{conflict}");
            }
            err!("{} conflicts: nothing was merged", failure.details["count"]);
            Ok(ExitCode::FAILURE)
        }
        Err(error) => Err(error),
    }
}
