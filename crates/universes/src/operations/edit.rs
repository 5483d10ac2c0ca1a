//! Changes the state of a universe: JSON and files.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::{Map, Value as Json};

use super::super::draft::Draft;
use super::super::engine::UniverseEngine;
use super::super::error::UniverseError;
use super::super::path::file_key;
use super::super::path_conflict::above;
use super::super::universe::UniverseId;
use store::{Key, Value};

/// The result of an update.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct UpdateResult {
    /// The growth of the JSON state in bytes; negative if it has shrunk.
    pub size_change: i64,
    /// The number of values, files and keys written or removed.
    pub changes: u64,
    /// Whether the state was shared until now, so that the changed nodes were copied
    /// (copy-on-write).
    pub shared: bool,
}

/// A file to write or delete.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FileChange {
    /// The path of the file.
    pub path: String,
    /// The content; `None` deletes the file.
    pub content: Option<Vec<u8>>,
    /// Whether the content is appended to the existing file.
    pub append: bool,
}

impl UniverseEngine {
    /// Changes the JSON state: applies a merge patch, or replaces the whole state.
    pub(in super::super) fn update(
        &mut self,
        id: UniverseId,
        updates: &Map<String, Json>,
        merge: bool,
    ) -> Result<UpdateResult, UniverseError> {
        self.edit(id, |draft| if merge { draft.merge(updates) } else { draft.replace(updates) })
    }

    /// Writes and deletes files.
    pub(in super::super) fn write_files(
        &mut self,
        id: UniverseId,
        files: Vec<FileChange>,
    ) -> Result<UpdateResult, UniverseError> {
        self.edit(id, |draft| draft.write_files(files))
    }

    /// Applies a change to a draft of the state and stores the result.
    pub(in super::super) fn edit(
        &mut self,
        id: UniverseId,
        change: impl FnOnce(&mut Draft) -> Result<(), UniverseError>,
    ) -> Result<UpdateResult, UniverseError> {
        let universe = self.universe(id)?;
        let mut draft = self.draft(&universe)?;
        change(&mut draft)?;
        let size_change = draft.sizes.json_bytes as i64 - universe.head.sizes.json_bytes as i64;
        let shared = draft.changes > 0 && universe.is_shared();
        let updated = UpdateResult { size_change, changes: draft.changes, shared };
        self.put_draft(&universe, draft)?;
        Ok(updated)
    }
}

impl Draft {
    fn write_files(&mut self, files: Vec<FileChange>) -> Result<(), UniverseError> {
        // An append copies its file, so all that one file gets is appended at once.
        let mut appended = BTreeMap::<Key, Vec<u8>>::new();
        for FileChange { path, content, append } in files {
            let key = file_key(&path, self.limits.path_bytes)?;
            match content {
                Some(content) if append && self.tree.get(&key).is_some() => {
                    appended.entry(key).or_default().extend(content);
                    continue;
                }
                Some(content) => self.put_file(&path, &key, content)?,
                None => self.remove(&key),
            }
            appended.remove(&key);
        }
        appended.into_iter().try_for_each(|(key, end)| {
            let before = self.tree.get(&key).map_or(&[][..], |entry| entry.value.as_bytes());
            self.put(&key, Value::bytes([before, &end].concat()), 0)
        })
    }

    fn put_file(&mut self, path: &str, key: &[u8], content: Vec<u8>) -> Result<(), UniverseError> {
        let wrong = |text: String| Err(UniverseError::Invalid { place: "files", text });
        if above(key).any(|above| self.tree.get(above).is_some()) {
            return wrong(format!("\"{path}\": a parent of this path is a file"));
        }
        if self.any(&[key, b"/"].concat()) {
            return wrong(format!("\"{path}\" is a directory"));
        }
        self.put(key, Value::bytes(content), 0)
    }
}
