//! Metrics, log messages and expiry events of universes.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::broadcast;

use super::error::UniverseError;
use super::metrics::UniverseMetrics;
use super::shared::UniversesShared;
use super::write_batch::WriteBatch;
use super::{UniverseId, Universes};
use store::{ObjectStore, ObjectStoreError};
use telemetry::Metrics;

/// Commits of expired universes that a receiver may lag behind.
const EXPIRATIONS_MAX: usize = 1_024;

impl Universes {
    /// Receives the universes that `ttl` deletes from now on, those of one commit together.
    pub fn expirations(&self) -> broadcast::Receiver<Vec<UniverseId>> {
        self.shared().events.expirations.subscribe()
    }
}

#[derive(Debug)]
pub(super) struct UniverseEvents {
    metrics: Arc<UniverseMetrics>,
    expirations: broadcast::Sender<Vec<UniverseId>>,
}

impl UniverseEvents {
    pub(super) fn new(metrics: &Arc<Metrics>) -> Self {
        Self { metrics: metrics.group(), expirations: broadcast::Sender::new(EXPIRATIONS_MAX) }
    }

    /// Counts the operations of a group commit, as written or failed. `took` has the latency of
    /// each since its request.
    pub(super) fn wrote(&self, took: impl Iterator<Item = Duration>, done: bool) {
        let universes = &self.metrics;
        if !done {
            return universes.failures.inc_by(took.count() as u64);
        }
        for took in took {
            universes.operations.inc();
            universes.operation_duration.observe(took.as_secs_f64());
        }
    }

    /// Measures what a group commit is about to write.
    pub(super) fn computed(&self, batch: &WriteBatch, took: Duration) {
        self.metrics.commit_duration.observe(took.as_secs_f64());
        self.metrics.new_objects.inc_by(batch.objects.len() as u64);
        self.metrics.new_bytes.inc_by(batch.bytes as u64);
    }

    pub(super) fn created(&self, count: usize, took: Duration, now: usize) {
        let universes = &self.metrics;
        universes.created.inc_by(count as u64);
        universes.creation_duration.observe(took.as_secs_f64());
        universes.peak.set(universes.peak.get().max(now as i64));
    }

    pub(super) fn deleted(&self, count: usize) {
        self.metrics.deleted.inc_by(count as u64);
    }

    pub(super) fn expired(&self, universes: Vec<UniverseId>) {
        self.deleted(universes.len());
        // There may be no receiver.
        let _ = self.expirations.send(universes);
    }

    pub(super) fn checkpoint_failed(&self, error: &UniverseError) {
        self.metrics.checkpoint_failures.inc();
        tracing::error!(%error, "universes could not be moved from the log to the object store");
    }

    /// Logs that the object store cannot be opened, and returns one that refuses every access.
    /// Keys, jobs and topics do not need it.
    pub(super) fn unavailable(directory: &Path, error: &ObjectStoreError) -> ObjectStore {
        let remedy = match error {
            ObjectStoreError::Refused(_) => {
                "raise store.data_bytes_max or make room on the disks, so that the history fits"
            }
            ObjectStoreError::Store(_) => "the next start tries again",
            _ if error.is_in_use() => "close what else has the file open, and restart the server",
            _ if error.is_os_error() => "fix the cause, such as a full disk, and restart the server",
            _ => "restore objects.redb from a backup, or remove it to start without history",
        };
        tracing::error!(%error, "the object store cannot be opened and universes are disabled: {remedy}");
        ObjectStore::unavailable(directory, error)
    }

    /// Logs that the object store is empty although universes exist: their states are lost.
    pub(super) fn lost(universes: usize) {
        tracing::error!(
            universes,
            "objects.redb is missing or empty: the states of existing universes are lost; restore it from a backup. In a cluster, let the node lead that has it"
        );
    }

    /// Updates the gauges and the counters of the cache.
    pub(super) fn update_gauges(&self, shared: &UniversesShared) {
        let universes = &self.metrics;
        universes.count.set(shared.published().len() as i64);
        let overlay = shared.archive.overlay.read().bytes;
        universes.overlay_bytes.set(overlay as i64);
        let stats = shared.archive.objects.stats();
        universes.objects.set(stats.objects as i64);
        universes.object_file_bytes.set(stats.file_bytes as i64);
        universes.cache_bytes.set(stats.cache.bytes as i64);
        let up =
            |counter: &prometheus::IntCounter, now: u64| counter.inc_by(now.saturating_sub(counter.get()));
        up(&universes.cache_hits, stats.cache.hits);
        up(&universes.cache_misses, stats.cache.misses);
        up(&universes.cache_evictions, stats.cache.evictions);
    }
}
