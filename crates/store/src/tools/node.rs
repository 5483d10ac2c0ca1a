//! Copies the data of a cluster node as that of a store by itself: its last snapshot, and the
//! committed log after it.

use std::io;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use super::super::disk::{self, RealDisk};
use super::super::error::OpenError;
use super::super::manifest::{self, StoreManifest};
use super::super::replicated::{LogContent, LogPayload, ReplicaManifest};
use super::super::{log, snapshot};
use super::ToolError;
use super::files::{copy_opened, open};

/// In place of a revision: all entries count as committed.
const WHOLE_LOG: u64 = u64::MAX;

/// How long a running node may take to note in its log that an entry is committed.
const COMMIT_WAIT: Duration = Duration::from_secs(1);

/// Waits until the log of a node marks its present entries as committed. Returns the `known` for
/// [`copy_node`]: 0, or [`WHOLE_LOG`] if no mark comes, as after a crash. The entries after the
/// last mark may have been answered.
pub(super) fn await_commit(from: &Path) -> u64 {
    let read = || {
        LogContent::read(&RealDisk, from).ok().map(|log| (log.committed, log.entries.back().map(|it| it.at)))
    };
    let (mut seen, began) = (read(), Instant::now());
    let last = seen.and_then(|(_, last)| last);
    while seen.and_then(|(committed, _)| committed) < last {
        if began.elapsed() > COMMIT_WAIT {
            return WHOLE_LOG;
        }
        thread::park_timeout(COMMIT_WAIT / 10);
        seen = read();
    }
    0
}

/// Copies the files of a node, which may be running. `known` is a revision up to which the log is
/// committed: the files say so a moment later. Returns whether the directory is that of a node.
///
/// # Errors
/// If a file cannot be read or written. The error is [`io::ErrorKind::NotFound`] if a newer
/// snapshot has replaced files meanwhile, or if the log is not on this disk up to `known` yet: then
/// the caller tries again.
pub(super) fn copy_node(from: &Path, to: &Path, known: u64) -> Result<bool, ToolError> {
    let path = from.join(manifest::NAME);
    let read = ReplicaManifest::read(&RealDisk, from).map_err(ToolError::io(&path, "read"))?;
    let Some(ReplicaManifest { snapshot, imported, epoch, .. }) = read else { return Ok(false) };
    if epoch == 0 && imported.is_none() {
        return Err(ToolError::invalid(from, "this node has no data yet: it has not joined its cluster"));
    }
    let base = snapshot.as_ref().map(|record| record.revision).or(imported);
    let next = base.unwrap_or(0) + 1;
    let mut copied = StoreManifest::new(0);
    (copied.segments, copied.clean, copied.anew) = (vec![next], true, true);
    let opened = base.map(|revision| open(&snapshot::path(from, revision))).transpose()?;
    let after = snapshot.map_or(0, |record| record.at.index + 1);
    // Before the snapshot is copied: under steady writes, the log would be purged by then.
    let segment = records_after(from, after, (next, known))?;
    if let Some((revision, file)) = base.zip(opened) {
        copy_opened(file, &snapshot::path(to, revision), u64::MAX)?;
        copied.snapshots = vec![revision];
    }
    let path = log::segment_path(to, next);
    disk::replace(&RealDisk, &path, &segment).map_err(ToolError::io(&path, "written"))?;
    copied.write(&RealDisk, to).map_err(ToolError::io(to, "written to")).map(|()| true)
}

/// The committed records from an index of the log on, as a segment whose first revision is `next`.
fn records_after(from: &Path, index: u64, (next, known): (u64, u64)) -> Result<Vec<u8>, ToolError> {
    let again = || ToolError::io(from, "copied")(io::ErrorKind::NotFound.into());
    let content = LogContent::read(&RealDisk, from).map_err(|error| match error {
        // A segment is gone: a snapshot has replaced it.
        OpenError::Io { source, .. } if source.kind() == io::ErrorKind::NotFound => again(),
        other => other.into(),
    })?;
    if content.purged.is_some_and(|purged| purged.index >= index) {
        return Err(again());
    }
    let (mut revision, mut segment) = (next - 1, log::header(next));
    for entry in content.entries.iter().filter(|entry| entry.at.index >= index) {
        let LogPayload::Records(records) = &entry.payload else { continue };
        let commits = log::records(records).map_err(|reason| ToolError::invalid(from, reason))?;
        let (Some(first), Some(last)) = (commits.first(), commits.last()) else { continue };
        if Some(entry.at) > content.committed && last.revision > known {
            break;
        }
        // A batch that does not follow was refused: every node skips it.
        if first.revision == revision + 1 {
            segment.extend_from_slice(records);
            revision = last.revision;
        }
    }
    if revision < known && known != WHOLE_LOG { Err(again()) } else { Ok(segment) }
}
