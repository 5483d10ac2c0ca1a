//! `commit --work`: a folder is uploaded to a temporary fork, so that the universe gets all of its
//! files at once, or none.

use std::path::Path;

use anyhow::Context;

use super::folder::import_folder;
use super::retrying_client::{RetryingClient, is_interrupted};
use crate::api::{
    self, UniverseCommitParams, UniverseCommitted, UniverseDeleteParams, UniverseForkParams,
    UniverseRestoreParams,
};
use crate::cli::call_errors::has_code;
use crate::cli::error_chain::with_causes;
use protocol::ErrorCode;

const FORK_NAME: &str = "import of a folder";

/// How often an interrupted upload begins again: in a rolling restart, once for each of three
/// nodes.
const RETRIES: u32 = 3;

/// Replaces the files of a universe by those of a folder, and commits it.
pub(super) async fn commit_folder(
    peer: &mut RetryingClient,
    params: &UniverseCommitParams,
    folder: &Path,
) -> anyhow::Result<UniverseCommitted> {
    let mut retries = 0..RETRIES;
    loop {
        // A new fork each time: a part from the lost connection might still be appended to a file.
        let fork = match create_fork(peer, &params.universe).await {
            Err(error) if is_interrupted(&error) && retries.next().is_some() => continue,
            fork => fork?,
        };
        let error = match upload(peer, &fork, folder).await {
            Ok(snapshot) => {
                let committed = apply(peer, params, snapshot).await;
                delete_fork(peer, fork).await;
                return committed;
            }
            Err(error) => error,
        };
        let is_reachable = delete_fork(peer, fork).await;
        if !is_reachable || !is_interrupted(&error) || retries.next().is_none() {
            return Err(error);
        }
        err!("{}; uploading again", with_causes(&error));
    }
}

async fn create_fork(peer: &mut RetryingClient, universe: &str) -> anyhow::Result<String> {
    let (from, name) = (Some(universe.to_owned()), Some(FORK_NAME.to_owned()));
    let made =
        peer.call(api::UNIVERSE_FORK.with(&UniverseForkParams { from, name, ..Default::default() })).await;
    if made.as_ref().is_err_and(is_interrupted) {
        err!("a temporary fork named \"{FORK_NAME}\" may be left: see helios universe list");
    }
    Ok(made?.universes.first().context("the server has made no fork")?.id.to_string())
}

/// Returns the id of a snapshot with the files of the folder.
async fn upload(peer: &mut RetryingClient, fork: &str, folder: &Path) -> anyhow::Result<String> {
    import_folder(peer, fork, folder).await?;
    let params = UniverseCommitParams {
        universe: fork.to_owned(),
        message: FORK_NAME.to_owned(),
        ..Default::default()
    };
    Ok(peer.call_idempotent(api::UNIVERSE_COMMIT.with(&params)).await?.snapshot_id)
}

/// Gives the universe the files of a snapshot, and commits it. Neither is repeated: others may have
/// built on the first attempt.
async fn apply(
    peer: &mut RetryingClient,
    params: &UniverseCommitParams,
    to: String,
) -> anyhow::Result<UniverseCommitted> {
    let restore = UniverseRestoreParams { universe: params.universe.clone(), to, files_only: true };
    match peer.call(api::UNIVERSE_RESTORE.with(&restore).untyped()).await {
        Err(error) if is_interrupted(&error) => Err(error)
            .context("the files may have been replaced, but are not committed: run the command again"),
        Err(error) => Err(error),
        Ok(_) => {
            let committed = peer.call(api::UNIVERSE_COMMIT.with(params)).await;
            committed.context("the files were replaced, but may not be committed: see helios universe log")
        }
    }
}

/// Returns whether the fork is gone, and warns if not.
async fn delete_fork(peer: &mut RetryingClient, fork: String) -> bool {
    let params = UniverseDeleteParams { universe: fork };
    let Err(error) = peer.call_idempotent(api::UNIVERSE_DELETE.with(&params).untyped()).await else {
        return true;
    };
    // The answer to an earlier attempt may have been lost.
    let is_gone = has_code(&error, ErrorCode::UniverseNotFound);
    if !is_gone {
        err!("a temporary fork may be left: helios universe delete {}", params.universe);
    }
    is_gone
}
