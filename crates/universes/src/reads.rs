//! Read access to universes. Reads see the last published version, which is persisted, and never
//! wait for the writer thread. A state that is not in memory is read from disk, which blocks: async
//! callers must use a blocking thread.

use std::path::Path;
use std::sync::Arc;

use serde_json::Value as Json;

use super::Universes;
use super::error::UniverseError;
use super::files::FileSnapshot;
use super::legacy_id::legacy_id;
use super::path::{JSON, check_pointer};
use super::resident::load_tree;
use super::state::{check_parsed_size, json_at};
use super::universe::{Universe, UniverseId};
use store::StoreEntry;
use trie::{ContentId, Tree};

impl Universes {
    /// Returns a universe.
    ///
    /// # Errors
    /// If it does not exist.
    pub fn get(&self, id: UniverseId) -> Result<Arc<Universe>, UniverseError> {
        self.shared().published().get(id).cloned().ok_or(UniverseError::Unknown(id))
    }

    /// Lists at most `limit` universes in order of creation, starting at an index.
    pub fn list(&self, from: u64, limit: usize) -> Vec<Arc<Universe>> {
        self.shared().published().from(from).take(limit).cloned().collect()
    }

    /// The number of universes.
    pub fn count(&self) -> usize {
        self.shared().published().len()
    }

    /// Returns at most `limit` direct forks of a universe, and the number of all of them.
    pub fn children(&self, id: UniverseId, limit: usize) -> (Vec<UniverseId>, usize) {
        let table = self.shared().published();
        (table.children(id).take(limit).collect(), table.children_count(id))
    }

    /// Returns all descendants of a universe.
    pub fn descendants(&self, id: UniverseId) -> Vec<UniverseId> {
        self.shared().published().with_descendants(id).split_off(1)
    }

    /// Reads the JSON value at a JSON Pointer; the empty pointer is the whole state.
    ///
    /// # Errors
    /// If the universe does not exist, or its state cannot be read.
    pub fn state(&self, id: UniverseId, pointer: &str) -> Result<Option<Json>, UniverseError> {
        self.state_at(id, None, pointer)
    }

    /// As [`Universes::state`], but of an earlier state if `at` names a snapshot, commit, alias or
    /// tag.
    ///
    /// # Errors
    /// If the universe or the commit does not exist, or its state cannot be read.
    pub fn state_at(
        &self,
        id: UniverseId,
        at: Option<&str>,
        pointer: &str,
    ) -> Result<Option<Json>, UniverseError> {
        check_pointer(pointer, usize::MAX)?;
        Ok(json_at(&self.tree_at(id, at)?.1, pointer))
    }

    /// As [`Universes::state_at`], with the version of the universe that was read, and with a
    /// limit for untrusted callers.
    ///
    /// # Errors
    /// Those of [`Universes::state_at`], and if the parsed value would take more memory than
    /// [`base::PARSED_BYTES_MAX`] beyond its text.
    pub fn get_with_state(
        &self,
        id: UniverseId,
        at: Option<&str>,
        pointer: &str,
    ) -> Result<(Arc<Universe>, Option<Json>), UniverseError> {
        check_pointer(pointer, usize::MAX)?;
        let (universe, tree) = self.tree_at(id, at)?;
        check_parsed_size(&tree, pointer)?;
        Ok((universe, json_at(&tree, pointer)))
    }

    /// Returns the files of a universe, now or in an earlier state.
    ///
    /// # Errors
    /// If the universe does not exist, or its state cannot be read.
    pub fn files(&self, id: UniverseId, at: Option<&str>) -> Result<FileSnapshot, UniverseError> {
        Ok(FileSnapshot::of(&self.tree_at(id, at)?.1))
    }

    /// Computes the id that the existing engine gives to the files of a universe.
    ///
    /// # Errors
    /// If the universe does not exist, or its state cannot be read.
    pub fn legacy_id(&self, id: UniverseId) -> Result<ContentId, UniverseError> {
        Ok(legacy_id(&self.tree(id)?))
    }

    /// Returns the state of a universe and reads it from disk if it is not in memory.
    pub(super) fn tree(&self, id: UniverseId) -> Result<Tree<StoreEntry>, UniverseError> {
        Ok(self.tree_at(id, None)?.1)
    }

    /// Returns a universe with its state, or with that of a commit.
    fn tree_at(
        &self,
        id: UniverseId,
        at: Option<&str>,
    ) -> Result<(Arc<Universe>, Tree<StoreEntry>), UniverseError> {
        let shared = self.shared();
        loop {
            let universe = self.get(id)?;
            let read = load_tree(&shared.archive, &shared.published(), &universe, shared.store.now_ms());
            let is_old = || {
                shared.catch_up();
                !self.get(id).is_ok_and(|now| now.head.root == universe.head.root)
            };
            match (read, at) {
                // The universe was changed or deleted meanwhile, and its old state was swept:
                // retry.
                (Err(error), _) if error.is_missing() && is_old() => {}
                (read, None) => return Ok((universe, read?)),
                (read, Some(at)) => return Ok((universe, self.resolve_tree(at, &read?)?)),
            }
        }
    }

    /// Whether the state of a universe is in memory, so that reading it does not block.
    pub fn is_resident(&self, id: UniverseId) -> bool {
        self.get(id).is_ok_and(|universe| universe.resident.lock().tree.is_some())
    }

    /// Reads the persisted state of a universe and verifies the hash of every node.
    ///
    /// # Errors
    /// If a node is missing or damaged.
    pub fn verify(&self, id: UniverseId) -> Result<(), UniverseError> {
        let root = || self.get(id).ok().map(|universe| universe.head.root);
        let (universe, (tree, _)) = self.follow_reference(root, |_| {
            let universe = self.get(id)?;
            self.shared().archive.load(universe.head.root, &Tree::new()).map(|loaded| (universe, loaded))
        })?;
        if tree.len() as u64 == universe.head.sizes.entries {
            return Ok(());
        }
        Err(UniverseError::Damaged(format!(
            "{id} has {} entries, not {}",
            tree.len(),
            universe.head.sizes.entries
        )))
    }

    /// Returns the data directory of the store; `None` if that is in memory only.
    pub fn data_dir(&self) -> Option<&Path> {
        let options = self.shared().store.options();
        (!options.in_memory).then_some(&options.data_dir)
    }

    /// Returns the current time of the store, in milliseconds since the Unix epoch.
    pub fn now_ms(&self) -> u64 {
        self.shared().store.now_ms()
    }
}

/// The depth and width of a JSON state.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct StateShape {
    /// The number of levels down to the deepest value.
    pub depth: usize,
    /// The number of members of all objects.
    pub keys: usize,
}

impl Universes {
    /// Measures the depth and width of the JSON state.
    ///
    /// # Errors
    /// If the universe does not exist, or its state cannot be read.
    pub fn shape(&self, id: UniverseId) -> Result<StateShape, UniverseError> {
        let tree = self.tree(id)?;
        let (mut shape, mut before) = (StateShape::default(), Vec::new());
        for (key, _) in tree.prefix(JSON) {
            let steps: Vec<&[u8]> = key[JSON.len()..].split(|byte| *byte == b'/').skip(1).collect();
            let common =
                steps.iter().zip(&before).take_while(|(a, b): &(_, &Vec<u8>)| **a == b.as_slice()).count();
            shape.keys += steps.len() - common.min(steps.len());
            shape.depth = shape.depth.max(steps.len());
            before = steps.iter().map(|step| step.to_vec()).collect();
        }
        Ok(shape)
    }
}
