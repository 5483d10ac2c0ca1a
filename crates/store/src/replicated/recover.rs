//! The last resort after most nodes of a cluster are lost for good: one node begins a new cluster
//! with what it has.

use std::io;
use std::path::Path;

use serde::Serialize;

use super::entry::LogPosition;
use super::flusher::FlushMode;
use super::manifest::ReplicaManifest;
use super::{open_replica, segments};
use crate::deps::StoreDeps;
use crate::disk::{self, Disk};
use crate::error::OpenError;
use crate::options::StoreOptions;
use crate::recovery::first_revision_after;
use crate::state::View;
use crate::{manifest, snapshot};

/// What a node had.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
pub struct Salvage {
    /// The number of keys.
    pub keys: usize,
    /// The revision of the last commit.
    pub revision: u64,
    /// The last entry of its log.
    pub last: Option<LogPosition>,
    /// Entries that no majority may have had: some of them were never answered.
    pub uncommitted: u64,
}

/// Turns the data directory of a node into one that begins a new cluster, with everything in its
/// log. With `write` false, it only tells what that is. The old manifest stays beside the new one.
///
/// # Errors
/// If the directory is in use or not that of a node, files are damaged, or the disk fails.
pub fn begin_again(directory: &Path, write: bool) -> Result<Salvage, OpenError> {
    let options = StoreOptions { data_dir: directory.to_owned(), ..StoreOptions::default() };
    let deps = StoreDeps::default();
    let disk = &*std::sync::Arc::clone(&deps.disk);
    let (path, io) = (directory.join(manifest::NAME), |what| OpenError::io(directory, what));
    if ReplicaManifest::read(disk, directory).map_err(OpenError::io(&path, "read"))?.is_none() {
        return Err(OpenError::NoCluster(directory.to_owned()));
    }
    let start = open_replica(&options, deps, FlushMode::Caller)?;
    let (log, applied) = (start.log.state(), start.replica.applied().0);
    let next = applied.map_or(0, |applied| applied.index + 1);
    start.replica.apply(&start.log.read(next..u64::MAX, usize::MAX)).map_err(io("read"))?;
    let view = start.replica.store().view();
    let committed = start.log.committed().max(applied).map_or(0, |committed| committed.index);
    let uncommitted = log.last.map_or(0, |last| last.index.saturating_sub(committed));
    if write {
        replace(disk, directory, &view)?;
    }
    Ok(Salvage { keys: view.len(), revision: view.revision(), last: log.last, uncommitted })
}

/// Writes the data as that of a store without a cluster, under a new node id.
fn replace(disk: &dyn Disk, directory: &Path, view: &View) -> Result<(), OpenError> {
    let (path, io) = (directory.join(manifest::NAME), || OpenError::io(directory, "written to"));
    // Clients may know versions of keys that only the other nodes had.
    let mut state = view.clone().into_state();
    state.revision = first_revision_after(state.revision, view.now_ms());
    let view = &View::new(state, view.now_ms());
    snapshot::write(disk, directory, view).map_err(io())?;
    let old = disk::read(disk, &path).map_err(OpenError::io(&path, "read"))?;
    disk::replace(disk, &directory.join("manifest-before-recovery.json"), &old).map_err(io())?;
    ReplicaManifest::with_data(view.revision())
        .write_to(disk, &directory.join(NEXT_MANIFEST))
        .map_err(io())?;
    finish(disk, directory).map_err(io())
}

/// The manifest of the new cluster. It takes effect once the old log is deleted, never beside it.
const NEXT_MANIFEST: &str = "manifest-after-recovery.json";

/// Completes a recovery, if one has begun: it may have been interrupted.
pub(super) fn finish(disk: &dyn Disk, directory: &Path) -> io::Result<()> {
    let (files, next) = (disk.list(directory)?, directory.join(NEXT_MANIFEST));
    if !files.contains(&next) {
        return Ok(());
    }
    files.iter().filter(|file| segments::number_of(file).is_some()).try_for_each(|file| disk.remove(file))?;
    disk.sync_dir(directory)?;
    disk.rename(&next, &directory.join(manifest::NAME))?;
    disk.sync_dir(directory)
}
