//! Metrics of universes.

use prometheus::{Histogram, IntCounter, IntGauge, Registry};

use telemetry::MetricGroup;
use telemetry::register::{counter, gauge, histogram};

/// The metrics `helios_universe*`, `helios_vst*` (versioned state trees) and `helios_l1*` (the
/// cache of objects).
#[derive(Debug)]
pub struct UniverseMetrics {
    /// Current number of universes.
    pub count: IntGauge,
    /// Highest number of universes at a time since the start.
    pub peak: IntGauge,
    /// Time of requests that created universes, including the flush.
    pub creation_duration: Histogram,
    /// Operations in batches.
    pub batch_operations: IntCounter,
    /// Universes created since the start.
    pub created: IntCounter,
    /// Universes deleted since the start.
    pub deleted: IntCounter,
    /// Operations that were written.
    pub operations: IntCounter,
    /// Operations that could not be written.
    pub failures: IntCounter,
    /// Time of operations that were written together (group commit), including the flush.
    pub operation_duration: Histogram,
    /// Time to compute what a group commit writes: the new nodes of the changed states, and their
    /// ids.
    pub commit_duration: Histogram,
    /// New objects: nodes of trees, and commits.
    pub new_objects: IntCounter,
    /// Bytes of new objects.
    pub new_bytes: IntCounter,
    /// Checkpoints that failed.
    pub checkpoint_failures: IntCounter,
    /// Bytes of new objects that are not in the object store yet.
    pub overlay_bytes: IntGauge,
    /// Objects in the object store.
    pub objects: IntGauge,
    /// Size of the object store's file, in bytes.
    pub object_file_bytes: IntGauge,
    /// Size of the object cache, in bytes.
    pub cache_bytes: IntGauge,
    /// Lookups that found an object in the cache.
    pub cache_hits: IntCounter,
    /// Lookups that did not find an object in the cache.
    pub cache_misses: IntCounter,
    /// Objects evicted from the cache.
    pub cache_evictions: IntCounter,
}

impl MetricGroup for UniverseMetrics {
    fn register(of: &Registry) -> Self {
        Self {
            count: gauge(of, "helios_universes", "Universes"),
            peak: gauge(of, "helios_universes_peak", "Highest number of universes at a time"),
            creation_duration: histogram(
                of,
                "helios_universe_creation_seconds",
                "Time of requests that create universes",
            ),
            batch_operations: counter(of, "helios_universe_batch_operations_total", "Operations in batches"),
            created: counter(of, "helios_universes_created_total", "Universes created"),
            deleted: counter(of, "helios_universes_deleted_total", "Universes deleted"),
            operations: counter(of, "helios_universe_operations_total", "Operations on universes"),
            failures: counter(of, "helios_universe_failures_total", "Operations that could not be written"),
            operation_duration: histogram(
                of,
                "helios_universe_operation_seconds",
                "Time of operations that are written together",
            ),
            commit_duration: histogram(
                of,
                "helios_vst_commit_seconds",
                "Time to compute the new objects of a group commit",
            ),
            new_objects: counter(
                of,
                "helios_vst_new_objects_total",
                "New objects: nodes of trees, and commits",
            ),
            new_bytes: counter(of, "helios_vst_new_bytes_total", "Bytes of new objects"),
            checkpoint_failures: counter(
                of,
                "helios_universe_checkpoint_failures_total",
                "Checkpoints that failed",
            ),
            overlay_bytes: gauge(
                of,
                "helios_universe_overlay_bytes",
                "Bytes of objects that are not in the object store yet",
            ),
            objects: gauge(of, "helios_universe_objects", "Objects in the object store"),
            object_file_bytes: gauge(of, "helios_universe_object_file_bytes", "Bytes of the object store"),
            cache_bytes: gauge(of, "helios_l1_bytes", "Bytes in the cache of objects (L1)"),
            cache_hits: counter(of, "helios_l1_hits_total", "Objects found in the cache"),
            cache_misses: counter(of, "helios_l1_misses_total", "Objects not found in the cache"),
            cache_evictions: counter(of, "helios_l1_evictions_total", "Objects evicted from the cache"),
        }
    }
}

impl UniverseMetrics {
    /// Forgets the universes of a server that has ended although the process continues.
    pub fn server_ended(&self) {
        let Self { count, overlay_bytes, objects, object_file_bytes, cache_bytes, .. } = self;
        for gauge in [count, overlay_bytes, objects, object_file_bytes, cache_bytes] {
            gauge.set(0);
        }
    }
}
