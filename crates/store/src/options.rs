//! Options of the durable store.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use base::{ByteSize, DurationOption};

/// The durable key-value store ATLAS.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct StoreOptions {
    /// The directory of all durable data. It is created if it is missing.
    pub data_dir: PathBuf,
    /// Keeps all data in memory only, for edge servers and tests: data_dir is not used, and each
    /// start begins without keys, sessions, accounts and jobs.
    pub in_memory: bool,
    /// When writes are flushed to disk: "every" before each reply, "interval" at least every
    /// sync_interval, "none" when the operating system decides.
    pub sync_mode: SyncMode,
    /// The longest period of recent writes that a power failure may lose in the mode "interval".
    pub sync_interval: DurationOption,
    /// Time between snapshots, if anything has changed; 0s switches it off. A cluster follows
    /// cluster.log_bytes_max instead of the options snapshot_*.
    pub snapshot_interval_time: DurationOption,
    /// Commits between snapshots; 0 switches it off.
    pub snapshot_interval_cmds: u64,
    /// Growth of the log between snapshots; 0B switches it off.
    pub snapshot_log_bytes: ByteSize,
    /// The shortest time between two automatic snapshots. It is always at least ten times as long
    /// as writing the last one took. A disk that is short of space overrides both.
    pub snapshot_pause: DurationOption,
    /// The size at which the log starts a new segment file.
    pub segment_bytes: ByteSize,
    /// The largest size of a key.
    pub key_bytes_max: ByteSize,
    /// The largest size of a value.
    pub value_bytes_max: ByteSize,
    /// The largest total size of keys and values; writes beyond it are refused. 0B is as much as
    /// fits into half of the memory of the machine or its container.
    pub data_bytes_max: ByteSize,
    /// Commands that may wait for the writer. Callers wait while the queue is full (backpressure).
    /// Large values count once more for each 16 KiB, and a step of a job or the like four times.
    pub queue_max: usize,
    /// Commits kept in the history, from which watches resume after a disconnect.
    pub history_commits_max: usize,
    /// The largest size of that history.
    pub history_bytes_max: ByteSize,
    /// Commits, at most history_bytes_max of them, that may wait for one slow watch. Beyond that
    /// the watch ends with an error and has to resume.
    pub watch_queue_max: usize,
}

/// When writes are flushed to disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum SyncMode {
    /// Before each reply.
    #[serde(alias = "always")]
    Every,
    /// At least once in each interval.
    #[serde(alias = "everysec")]
    Interval,
    /// When the operating system decides.
    #[serde(alias = "no")]
    None,
}

impl SyncMode {
    /// Returns its name in the configuration.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Every => "every",
            Self::Interval => "interval",
            Self::None => "none",
        }
    }
}

impl Default for StoreOptions {
    fn default() -> Self {
        Self {
            data_dir: "data".into(),
            in_memory: false,
            sync_mode: SyncMode::Every,
            sync_interval: DurationOption::secs(1),
            snapshot_interval_time: DurationOption::secs(300),
            snapshot_interval_cmds: 10_000,
            snapshot_log_bytes: ByteSize::mib(256),
            snapshot_pause: DurationOption::secs(10),
            segment_bytes: ByteSize::mib(64),
            key_bytes_max: ByteSize::kib(4),
            value_bytes_max: ByteSize::mib(16),
            data_bytes_max: ByteSize(0),
            queue_max: 10_000,
            history_commits_max: 10_000,
            history_bytes_max: ByteSize::mib(16),
            watch_queue_max: 1_000,
        }
    }
}

impl StoreOptions {
    /// Returns the invalid options, each with its name and what is wrong.
    pub fn problems(&self) -> Vec<(&'static str, String)> {
        let mut problems = Vec::new();
        let mut check = |key, fine: bool, text: &str| {
            if !fine {
                problems.push((key, text.to_owned()));
            }
        };
        check("data_dir", !self.data_dir.as_os_str().is_empty(), "must name a directory");
        check("sync_interval", self.sync_interval.as_ms() >= 10, "must be at least 10ms");
        check("segment_bytes", self.segment_bytes >= ByteSize::kib(4), "must be at least 4KiB");
        check("key_bytes_max", self.key_bytes_max <= ByteSize::mib(1), "must be at most 1MiB");
        check("key_bytes_max", self.key_bytes_max.0 > 0, "must be at least 1B");
        check("value_bytes_max", self.value_bytes_max <= ByteSize::mib(512), "must be at most 512MiB");
        check("queue_max", self.queue_max > 0, "must be at least 1");
        check("watch_queue_max", self.watch_queue_max > 0, "must be at least 1");
        problems
    }
}
