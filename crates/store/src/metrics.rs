//! Metrics of the store (ATLAS). The names that begin with `atlas_` are those of the systems that
//! it replaces.

use prometheus::{Gauge, Histogram, HistogramVec, IntCounter, IntCounterVec, IntGauge, Registry};

use crate::Store;
use crate::disk_stall::PendingWrite;
use telemetry::MetricGroup;
use telemetry::register::{counter, counters, gauge, gauge_f64, histogram, histograms};

/// Metrics of the store.
#[derive(Debug)]
pub struct AtlasMetrics {
    /// Bytes written to the append-only file.
    pub aof_bytes: IntCounter,
    /// Current size of the append-only files, in bytes.
    pub aof_size_bytes: IntGauge,
    /// Free bytes on the disk of the data directory.
    pub disk_free_bytes: IntGauge,
    /// Bytes that the last recovery has read, and had to read.
    pub recovery_read_bytes: IntGauge,
    /// See `recovery_read_bytes`.
    pub recovery_total_bytes: IntGauge,
    /// Time to write, read back and verify a snapshot.
    pub snapshot_duration: Histogram,
    /// Snapshots that could not be written.
    pub snapshot_failures: IntCounter,
    /// Snapshots that could not be read at a start.
    pub snapshots_unreadable: IntCounter,
    /// Keys that have not expired.
    pub store_keys: IntGauge,
    /// Bytes of keys and values.
    pub store_bytes: IntGauge,
    /// How full the store is: 1 at `data_bytes_max`.
    pub store_usage: Gauge,
    /// Commands on the TCP port, by command and result: ok, error.
    pub commands: IntCounterVec,
    /// Time of a command on the TCP port, from its last byte to its answer. Pipelined commands
    /// share one measurement.
    pub command_duration: HistogramVec,
    /// Time of a flush (fsync) of the append-only file.
    pub fsync_duration: Histogram,
    /// Commits that were written.
    pub commits: IntCounter,
    /// Expired keys that were removed.
    pub expired_keys: IntCounter,
    /// Time of the last recovery.
    pub recovery_seconds: Gauge,
    /// Bytes of an incomplete last write that were truncated at a start.
    pub recovery_truncated_bytes: IntCounter,
    /// Open connections on the TCP port.
    pub connections: IntGauge,
    /// Connections on the TCP port that were refused or closed by a limit, by reason.
    pub connections_refused: IntCounterVec,
    /// Commands refused by a limit of the store, by limit: key, value, quota, disk, commit.
    pub refused: IntCounterVec,
    /// Writes that failed, by reason: full, broken.
    pub write_failures: IntCounterVec,
    /// Whether writes are accepted: 1 or 0.
    pub writable: IntGauge,
    /// Active watches.
    pub watches: IntGauge,
    pub(crate) pending_write: PendingWrite,
}

impl Store {
    /// Returns the metrics of the store.
    pub fn atlas_metrics(&self) -> &AtlasMetrics {
        &self.0.shared.atlas
    }
}

impl MetricGroup for AtlasMetrics {
    fn register(of: &Registry) -> Self {
        let refused = counters(of, "atlas_refused_total", "Commands refused by a limit", &["limit"]);
        // An alert needs the series before its first refusal.
        refused.with_label_values(&["disk"]);
        Self {
            aof_bytes: counter(of, "atlas_aof_bytes_total", "Bytes written to the log"),
            aof_size_bytes: gauge(of, "atlas_aof_size_bytes", "Bytes of the log files"),
            snapshot_duration: histogram(of, "atlas_snapshot_duration_seconds", "Time of a snapshot"),
            snapshot_failures: counter(of, "atlas_snapshot_failures_total", "Snapshots not written"),
            snapshots_unreadable: counter(of, "atlas_snapshots_unreadable_total", "Snapshots not read"),
            disk_free_bytes: gauge(
                of,
                "atlas_disk_free_bytes",
                "Bytes free on the disk of the data directory",
            ),
            store_keys: gauge(of, "atlas_store_keys", "Keys"),
            store_bytes: gauge(of, "atlas_store_bytes", "Bytes of keys and values"),
            store_usage: gauge_f64(of, "atlas_store_usage_ratio", "How full the store is: 1 at its limit"),
            commands: counters(of, "atlas_commands_total", "Commands on the TCP port", &["cmd", "result"]),
            command_duration: histograms(
                of,
                "atlas_command_duration_seconds",
                "Time of a command on the TCP port",
                &["cmd"],
            ),
            fsync_duration: histogram(of, "atlas_fsync_duration_seconds", "Time of a flush of the log"),
            commits: counter(of, "atlas_commits_total", "Commits written"),
            expired_keys: counter(of, "atlas_expired_keys_total", "Expired keys removed"),
            recovery_seconds: gauge_f64(of, "atlas_recovery_seconds", "Time of the last recovery"),
            recovery_read_bytes: gauge(of, "atlas_recovery_read_bytes", "Bytes read by the last recovery"),
            recovery_total_bytes: gauge(
                of,
                "atlas_recovery_total_bytes",
                "Bytes to read for the last recovery",
            ),
            recovery_truncated_bytes: counter(
                of,
                "atlas_recovery_truncated_bytes_total",
                "Bytes of an incomplete last write truncated at a start",
            ),
            connections: gauge(of, "atlas_connections", "Open connections on the TCP port"),
            connections_refused: counters(
                of,
                "atlas_connections_refused_total",
                "Connections on the TCP port refused or closed by a limit",
                &["reason"],
            ),
            refused,
            write_failures: counters(of, "atlas_write_failures_total", "Writes that failed", &["reason"]),
            writable: gauge(of, "atlas_writable", "Whether writes are accepted"),
            watches: gauge(of, "atlas_watches", "Watches"),
            pending_write: PendingWrite::register(of),
        }
    }
}
