//! Events of the store, written to the log and counted in the metrics.

use std::io;
use std::path::Path;
use std::time::Duration;

use tracing::{error, info, warn};

use super::change::{Change, CommitRecord};
use super::metrics::AtlasMetrics;
use super::outcome::{CommandError, CommitOutcome, WorkResult};
use super::recovery::RecoveredStore;
use super::replicated::LogContent;

/// The store was opened.
pub(super) fn recovered(metrics: &AtlasMetrics, recovered: &RecoveredStore, took: Duration) {
    metrics.recovery_seconds.set(took.as_secs_f64());
    if recovered.torn_bytes > 0 {
        metrics.recovery_truncated_bytes.inc_by(recovered.torn_bytes);
        let bytes = recovered.torn_bytes;
        match recovered.may_be_answered {
            false => warn!(bytes, "the last write was incomplete and is dropped; it was never answered"),
            true => error!(
                bytes,
                "the last record is incomplete or damaged and is dropped: if it was answered, it is lost"
            ),
        }
    }
    let (keys, revision) = (recovered.state.entries().len(), recovered.state.revision);
    info!(keys, revision, took_ms = took.as_millis() as u64, "the store is open");
}

/// The data directory of a cluster node was opened.
pub(super) fn replica_recovered(metrics: &AtlasMetrics, log: &LogContent, revision: u64, took: Duration) {
    metrics.recovery_seconds.set(took.as_secs_f64());
    if log.torn_bytes > 0 {
        metrics.recovery_truncated_bytes.inc_by(log.torn_bytes);
        warn!(
            bytes = log.torn_bytes,
            "the last write was incomplete and is dropped; it was never acknowledged"
        );
    }
    let entries = log.entries.len();
    info!(revision, entries, took_ms = took.as_millis() as u64, "the store of the cluster node is open");
}

/// A snapshot cannot be read; the previous one is tried.
pub(super) fn snapshot_unreadable(metrics: &AtlasMetrics, path: &Path, reason: &str) {
    metrics.snapshots_unreadable.inc();
    error!(file = %path.display(), reason, "a snapshot cannot be read");
}

/// A snapshot that the manifest does not name was deleted.
pub(super) fn orphan_deleted(path: &Path) {
    warn!(file = %path.display(), "a snapshot that the manifest does not name was deleted");
}

/// A snapshot was written and verified.
pub(super) fn snapshot_written(metrics: &AtlasMetrics, revision: u64, bytes: u64, took: Duration) {
    metrics.snapshot_duration.observe(took.as_secs_f64());
    info!(revision, bytes, took_ms = took.as_millis() as u64, "a snapshot was written");
}

/// A snapshot could not be written. No data is lost: the log is complete.
pub(super) fn snapshot_failed(metrics: &AtlasMetrics, reason: &str) {
    metrics.snapshot_failures.inc();
    error!(reason, "a snapshot could not be written");
}

/// A new log segment could not be started; the old one stays in use.
pub(super) fn rotation_failed(reason: &str) {
    warn!(reason, "a new log segment cannot be started; the old one stays in use");
}

/// Counts the expired keys that a commit has deleted.
pub(super) fn committed(metrics: &AtlasMetrics, commit: &CommitRecord) {
    let expired =
        commit.changes.iter().filter(|it| matches!(it, Change::Delete { expired: true, .. })).count();
    if expired > 0 {
        metrics.expired_keys.inc_by(expired as u64);
    }
}

/// A request was executed. Counts the commands that a limit has refused.
pub(super) fn refused(metrics: &AtlasMetrics, done: &WorkResult) {
    match done {
        WorkResult::One(Err(refusal)) | WorkResult::Commit(CommitOutcome::Refused { refusal, .. }) => {
            count_refusal(metrics, refusal);
        }
        WorkResult::Commit(CommitOutcome::Done { outcomes, .. }) => {
            let refusals = outcomes.iter().filter_map(|outcome| outcome.as_ref().err());
            refusals.for_each(|refusal| count_refusal(metrics, refusal));
        }
        _ => {}
    }
}

fn count_refusal(metrics: &AtlasMetrics, refusal: &CommandError) {
    let limit = match refusal {
        CommandError::KeyLength { .. } => "key",
        CommandError::ValueLength { .. } => "value",
        CommandError::Quota { .. } => "quota",
        CommandError::DiskNearlyFull | CommandError::DeletionTooLarge => "disk",
        CommandError::CommitLength { .. } | CommandError::CommitBytes { .. } => "commit",
        CommandError::NotANumber | CommandError::Overflow | CommandError::Declined => return,
    };
    metrics.refused.with_label_values(&[limit]).inc();
}

/// The disk reserve is reached, or about to be.
pub(super) fn disk_nearly_full() {
    warn!("the disk is nearly full: new data is refused until you make room or delete data");
}

/// A nearly full disk has room again.
pub(super) fn disk_has_room() {
    info!("the disk has room again");
}

/// The disk is full.
pub(super) fn disk_full(metrics: &AtlasMetrics, reason: &str) {
    metrics.writable.set(0);
    metrics.write_failures.with_label_values(&["full"]).inc();
    error!(reason, "the disk is full; writes are refused until space is free");
}

/// The disk failed.
pub(super) fn disk_broken(metrics: &AtlasMetrics, reason: &str) {
    metrics.writable.set(0);
    metrics.write_failures.with_label_values(&["broken"]).inc();
    error!(reason, "the disk failed; writes are refused until the server is restarted");
}

/// The log or the consensus of a cluster node has failed.
pub(super) fn replica_failed(metrics: &AtlasMetrics, reason: &str) {
    metrics.writable.set(0);
    metrics.write_failures.with_label_values(&["broken"]).inc();
    error!(reason, "this node cannot go on, and stops");
}

/// The disk has space again, and the log was verified.
pub(super) fn writable_again(metrics: &AtlasMetrics) {
    metrics.writable.set(1);
    info!("the disk has space again; writes are accepted");
}

/// The writer thread died.
pub(super) fn writer_died(metrics: &AtlasMetrics) {
    metrics.writable.set(0);
    error!("the writer thread of the store has died; writes are refused until the server is restarted");
}

/// The clock was set back, and the time of the store follows.
pub(super) fn clock_went_back(by_ms: u64) {
    warn!(by_ms, "the system clock was set back; the store now uses the corrected time");
}

/// Access to the data directory was restricted to its owner, or could not be.
pub(super) fn restricted_to_owner(directory: &Path, closed: io::Result<bool>) {
    let directory = directory.display();
    match closed {
        Ok(false) => {}
        Ok(true) => {
            warn!(%directory, "other users could read the data directory or its files; now only the owner can");
        }
        Err(error) => warn!(
            %error, %directory,
            "other users may be able to read the data directory: its permissions cannot be changed"
        ),
    }
}
