//! Statistics of all universes together.

use super::Universes;
use super::metrics::UniverseMetrics;
use super::universe::HEAD_BYTES;
use store::ObjectStoreStats;

/// Statistics of all universes together. Counters start at zero with each start of the server.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct UniverseStats {
    /// Universes that exist now.
    pub universes: usize,
    /// The limit on the number of universes.
    pub universes_max: usize,
    /// Universes created since the start.
    pub created: u64,
    /// Universes deleted since the start.
    pub deleted: u64,
    /// Operations written since the start.
    pub operations: u64,
    /// Operations whose write failed.
    pub failures: u64,
    /// The mean latency of operations until they are written, in seconds; `None` before the first
    /// one.
    pub mean_seconds: Option<f64>,
    /// The highest number of universes at one time since the start.
    pub peak: u64,
    /// Operations that came in batches.
    pub batch_operations: u64,
    /// The mean latency of requests that create universes, in seconds; `None` before the first one.
    pub mean_creation_seconds: Option<f64>,
    /// Operations in the queue.
    pub waiting: usize,
    /// An estimate of the memory that the states take beyond what they share.
    pub own_bytes: u64,
    /// Commits that callers requested, over all universes.
    pub snapshots: u64,
    /// Bytes of new objects that no checkpoint has copied to the object store yet.
    pub overlay_bytes: usize,
    /// Statistics of the object store and its cache.
    pub objects: ObjectStoreStats,
}

impl Universes {
    /// Counts operations that came in a batch.
    pub fn count_batch(&self, operations: usize) {
        self.shared().store.metrics().group::<UniverseMetrics>().batch_operations.inc_by(operations as u64);
    }

    /// Returns how long the server has been up.
    pub fn uptime(&self) -> std::time::Duration {
        self.shared().store.metrics().uptime()
    }

    /// Returns the current statistics.
    pub fn stats(&self) -> UniverseStats {
        let shared = self.shared();
        let metrics = shared.store.metrics().group::<UniverseMetrics>();
        let mean = |took: &prometheus::Histogram| {
            let count = took.get_sample_count();
            (count > 0).then(|| took.get_sample_sum() / count as f64)
        };
        UniverseStats {
            universes: self.count(),
            universes_max: shared.options.universes_max,
            created: metrics.created.get(),
            deleted: metrics.deleted.get(),
            operations: metrics.operations.get(),
            failures: metrics.failures.get(),
            mean_seconds: mean(&metrics.operation_duration),
            peak: metrics.peak.get() as u64,
            batch_operations: metrics.batch_operations.get(),
            mean_creation_seconds: mean(&metrics.creation_duration),
            waiting: shared.queue.len(),
            own_bytes: shared.published().all().map(|universe| universe.own_bytes() + HEAD_BYTES).sum(),
            snapshots: shared.published().all().map(|universe| universe.head.snapshots).sum(),
            overlay_bytes: shared.archive.overlay.read().bytes,
            objects: shared.archive.objects.stats(),
        }
    }
}
