//! The files of one state of a universe.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::error::UniverseError;
use super::path::{FILE, display_path, file_key};
use store::StoreEntry;
use trie::{ContentId, Tree};

/// A file of a universe.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "UniverseFile")]
pub struct FileEntry {
    /// Its path.
    pub path: String,
    /// The size in bytes.
    pub bytes: u64,
}

/// The files of one state. Later changes of the universe do not show in it.
#[derive(Clone, Debug)]
pub struct FileSnapshot(Tree<StoreEntry>);

impl FileSnapshot {
    pub(super) fn of(state: &Tree<StoreEntry>) -> Self {
        Self(state.subtree(FILE))
    }

    /// The hash of all paths and contents. The JSON and the keys of the state do not affect it.
    pub fn id(&self) -> ContentId {
        self.0.id()
    }

    /// Lists at most `limit` files whose path starts with `prefix` and comes after `after`, sorted
    /// by path.
    pub fn list(&self, prefix: &str, after: &str, limit: usize) -> Vec<FileEntry> {
        let prefix = [FILE, prefix.as_bytes()].concat();
        let start = if after.is_empty() { prefix.clone() } else { [FILE, after.as_bytes(), b"\0"].concat() };
        let fitting =
            self.0.range_from(start.as_slice().max(&prefix)).take_while(|(key, _)| key.starts_with(&prefix));
        let entry = |(key, entry): (&[u8], &StoreEntry)| FileEntry {
            path: display_path(key),
            bytes: entry.value.len() as u64,
        };
        fitting.take(limit).map(entry).collect()
    }

    /// The content of a file; `None` if it does not exist.
    ///
    /// # Errors
    /// If the path is invalid.
    pub fn get(&self, path: &str) -> Result<Option<&[u8]>, UniverseError> {
        Ok(self.0.get(&file_key(path, usize::MAX)?).map(|entry| entry.value.as_bytes()))
    }
}
