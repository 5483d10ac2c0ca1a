//! A draft: a state that an operation is changing, with its sizes. The sizes are exact and updated
//! incrementally with each change.

use serde::{Deserialize, Serialize};

use super::error::UniverseError;
use super::path::{FILE, JSON, KV, PathError, display_path, unescaped};
use store::{Key, StoreEntry, Value};
use trie::Tree;

/// The sizes of a state.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StateSizes {
    /// Bytes of the JSON state as compact text.
    pub json_bytes: u64,
    /// Bytes of all files.
    pub file_bytes: u64,
    /// Bytes of the KV keys of the application and their values.
    pub key_bytes: u64,
    /// The number of JSON values, files and KV keys.
    pub entries: u64,
    /// Bytes of the full paths of all JSON values and files, which are the keys of their entries.
    /// Entries that an earlier version has written are not counted.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub path_bytes: u64,
}

fn is_zero(bytes: &u64) -> bool {
    *bytes == 0
}

impl StateSizes {
    /// The sizes of an empty state: its JSON is `{}`.
    pub(super) const EMPTY: Self =
        Self { json_bytes: 2, file_bytes: 0, key_bytes: 0, entries: 0, path_bytes: 0 };

    /// The total number of bytes, without `path_bytes`.
    pub fn bytes(&self) -> u64 {
        self.json_bytes + self.file_bytes + self.key_bytes
    }

    /// Counts the path of an entry that is added or removed.
    pub(super) fn count_path(&mut self, key: &[u8], comes: bool) {
        let bytes = key.strip_prefix(JSON).or_else(|| key.strip_prefix(FILE)).map_or(0, <[u8]>::len) as i64;
        self.path_bytes = self.path_bytes.saturating_add_signed(if comes { bytes } else { -bytes });
    }
}

/// The size limits of a state.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    pub(super) state_bytes: usize,
    pub(super) value_bytes: usize,
    pub(super) path_bytes: usize,
}

/// A state that is being changed.
#[derive(Debug)]
pub(super) struct Draft {
    pub(super) tree: Tree<StoreEntry>,
    pub(super) sizes: StateSizes,
    /// The sizes before the changes.
    before: StateSizes,
    /// The number of entries written or removed so far.
    pub(super) changes: u64,
    /// The version that changed entries get.
    version: u64,
    pub(super) limits: Limits,
}

impl Draft {
    pub(super) fn new(tree: Tree<StoreEntry>, sizes: StateSizes, version: u64, limits: Limits) -> Self {
        Self { tree, sizes, before: sizes, changes: 0, version, limits }
    }

    /// Writes a value at a key. Writing an equal value is not a change.
    pub(super) fn put(&mut self, key: &[u8], value: Value, expires_at: u64) -> Result<(), UniverseError> {
        let before = self.tree.get(key);
        if before.is_some_and(|entry| entry.value == value && entry.expires_at == expires_at) {
            return Ok(());
        }
        self.check(key, &value)?;
        let known = before.map(|entry| entry.value.len() as u64);
        let now = value.len() as u64;
        match known {
            Some(before) => {
                let bytes = self.bytes_of(key);
                *bytes = *bytes + now - before;
            }
            None => {
                if key.starts_with(JSON) {
                    self.count_member(key, true);
                }
                let name = if key.starts_with(KV) { key.len() as u64 } else { 0 };
                *self.bytes_of(key) += now + name;
                self.sizes.entries += 1;
                self.sizes.count_path(key, true);
            }
        }
        self.tree.insert(key, StoreEntry { value, version: self.version, expires_at });
        self.changes += 1;
        Ok(())
    }

    /// Checks the size limit of the state. A change that makes the state smaller is always allowed.
    pub(super) fn check_size(&self) -> Result<(), UniverseError> {
        let limit = self.limits.state_bytes;
        let check = |what, bytes, before| match bytes > limit as u64 && bytes > before {
            true => Err(UniverseError::TooLarge { what, bytes, limit }),
            false => Ok(()),
        };
        check("a universe", self.sizes.bytes(), self.before.bytes())?;
        check("the list of all paths in a universe", self.sizes.path_bytes, self.before.path_bytes)
    }

    /// Removes a key if it exists.
    pub(super) fn remove(&mut self, key: &[u8]) {
        let Some(entry) = self.tree.get(key) else { return };
        let name = if key.starts_with(KV) { key.len() } else { 0 };
        let bytes = (entry.value.len() + name) as u64;
        self.tree.remove(key);
        *self.bytes_of(key) -= bytes;
        self.sizes.entries -= 1;
        self.sizes.count_path(key, false);
        self.changes += 1;
        if key.starts_with(JSON) {
            self.count_member(key, false);
        }
    }

    /// Removes all keys with this prefix.
    pub(super) fn remove_prefix(&mut self, prefix: &[u8]) {
        let keys: Vec<Key> = self.tree.prefix(prefix).map(|(key, _)| key.into()).collect();
        keys.iter().for_each(|key| self.remove(key));
    }

    /// Whether any key has this prefix.
    pub(super) fn any(&self, prefix: &[u8]) -> bool {
        self.tree.prefix_len(prefix) > 0
    }

    fn bytes_of(&mut self, key: &[u8]) -> &mut u64 {
        match key {
            _ if key.starts_with(JSON) => &mut self.sizes.json_bytes,
            _ if key.starts_with(FILE) => &mut self.sizes.file_bytes,
            _ => &mut self.sizes.key_bytes,
        }
    }

    /// Updates the size of the JSON text for an added or removed value: its name and separators,
    /// and the objects around it that exist only because of it. Called while the tree does not
    /// contain the value.
    fn count_member(&mut self, key: &[u8], comes: bool) {
        let mut bytes = 0;
        let mut at = key;
        while let Some(slash) = at[JSON.len()..].iter().rposition(|byte| *byte == b'/') {
            let step = String::from_utf8_lossy(&at[JSON.len() + slash + 1..]);
            let name = serde_json::Value::from(unescaped(&step)).to_string();
            // A colon and a comma; the first member of an object needs no comma.
            bytes += name.len() as i64 + 2;
            at = &at[..JSON.len() + slash];
            if self.any(&[at, b"/"].concat()) {
                break;
            }
            bytes -= 1;
            if slash > 0 {
                // The braces of an object that this value creates or removes.
                bytes += 2;
            }
        }
        let bytes = if comes { bytes } else { -bytes };
        self.sizes.json_bytes = self.sizes.json_bytes.saturating_add_signed(bytes);
    }

    fn check(&self, key: &[u8], value: &Value) -> Result<(), UniverseError> {
        let (bytes, limit) = (value.len(), self.limits.value_bytes);
        if bytes > limit {
            let what = if key.starts_with(FILE) { "a file" } else { "a value" };
            return Err(UniverseError::TooLarge { what, bytes: bytes as u64, limit });
        }
        let (bytes, limit) = (display_path(key).len(), self.limits.path_bytes);
        if bytes > limit && !key.starts_with(KV) {
            return Err(PathError::Length { bytes, limit }.into());
        }
        Ok(())
    }
}
