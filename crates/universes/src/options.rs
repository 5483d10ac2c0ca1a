//! The options of universes.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use base::{ByteSize, DurationOption};

/// Universes: branchable state.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct UniverseOptions {
    /// Whether universes are available.
    pub enabled: bool,
    /// Whether everybody may use them, also over HTTP below /api. Otherwise a caller needs the
    /// permission universe:read or universe:write.
    pub everyone: bool,
    /// The maximum number of universes.
    pub universes_max: usize,
    /// The maximum number of universes that one request may create or merge.
    pub create_max: usize,
    /// The maximum size of one universe: its JSON, files and keys. The full paths of its values and
    /// files may take as much again.
    pub state_bytes_max: ByteSize,
    /// The maximum size of one value or one file.
    pub value_bytes_max: ByteSize,
    /// The maximum length of the path of a value or a file.
    pub path_bytes_max: ByteSize,
    /// Memory for the states of universes beyond what they share. The least recently used states
    /// are evicted and read from disk when they are needed again.
    pub resident_bytes_max: ByteSize,
    /// The cache for nodes of the history. 0B disables it.
    pub cache_bytes: ByteSize,
    /// What must stay free on the disk of the data directory. With less, universes can only be read
    /// and deleted, so that their history never takes the space that the store needs for its log.
    /// 0B disables it.
    pub disk_free_min: ByteSize,
    /// A checkpoint copies changes from the log to the object store after this time, or after
    /// overlay_bytes.
    pub checkpoint_interval: DurationOption,
    /// The size of the changes in the log that starts a checkpoint early.
    pub overlay_bytes: ByteSize,
    /// The maximum number of operations in the queue; further ones are refused. As many again are
    /// reserved for users who have less than a sixteenth of it.
    pub queue_max: usize,
    /// A universe that has not been changed for this time is deleted with its descendants. 0s
    /// disables it.
    pub ttl: DurationOption,
    /// The directory below which the server may write files (universe:materialize); "" disables it.
    #[serde(with = "directory")]
    #[schemars(with = "PathBuf")]
    pub materialize_root: Option<PathBuf>,
}

impl Default for UniverseOptions {
    fn default() -> Self {
        Self {
            enabled: true,
            everyone: false,
            universes_max: 10_000,
            create_max: 1_000,
            state_bytes_max: ByteSize::mib(256),
            value_bytes_max: ByteSize::mib(8),
            path_bytes_max: ByteSize::kib(1),
            resident_bytes_max: ByteSize::mib(512),
            cache_bytes: ByteSize::mib(32),
            disk_free_min: ByteSize::mib(1_024),
            checkpoint_interval: DurationOption::secs(1),
            overlay_bytes: ByteSize::mib(8),
            queue_max: 1_000,
            ttl: DurationOption::secs(0),
            materialize_root: None,
        }
    }
}

impl UniverseOptions {
    /// Returns the invalid values, each with its key.
    pub fn problems(&self) -> Vec<(&'static str, String)> {
        let mut problems = Vec::new();
        let mut check = |key, fine: bool, text: &str| {
            if !fine {
                problems.push((key, text.to_owned()));
            }
        };
        check("universes_max", self.universes_max > 0, "must be at least 1");
        check("create_max", self.create_max > 0, "must be at least 1");
        check("queue_max", self.queue_max > 0, "must be at least 1");
        // A journal entry is one value of the store, and a node is one record.
        check("value_bytes_max", self.value_bytes_max <= ByteSize::mib(256), "must be at most 256MiB");
        let path = self.path_bytes_max;
        check("path_bytes_max", path >= ByteSize(16), "must be at least 16B");
        check("path_bytes_max", path <= ByteSize::kib(4), "must be at most 4KiB");
        check("checkpoint_interval", self.checkpoint_interval.as_ms() >= 10, "must be at least 10ms");
        problems
    }
}

/// Serializes an optional directory as text, "" for none: a key with no value would be missing in a
/// TOML file.
mod directory {
    use std::path::PathBuf;

    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(super) fn serialize<S: Serializer>(path: &Option<PathBuf>, to: S) -> Result<S::Ok, S::Error> {
        path.clone().unwrap_or_default().serialize(to)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<PathBuf>, D::Error> {
        Ok(Some(PathBuf::deserialize(from)?).filter(|path| !path.as_os_str().is_empty()))
    }
}
