//! Restores the state of a commit, or only its files. The history stays as it is.

use crate::draft::StateSizes;
use crate::engine::UniverseEngine;
use crate::path::FILE;
use crate::universe::{ResidentState, Universe, UniverseHead, UniverseId};
use crate::{MayWrite, UniverseError, Universes};
use store::StoreEntry;
use trie::{ContentId, Difference, Tree};

impl Universes {
    /// Resets the state of a universe to that of a snapshot, commit, alias or tag. Returns the id
    /// of the state.
    ///
    /// # Errors
    /// If the universe or the commit is unknown, or a read or write fails.
    pub async fn restore(&self, id: UniverseId, to: String) -> Result<ContentId, UniverseError> {
        self.run(0, move |engine| engine.restore(id, &to)).await
    }

    /// As [`Universes::restore`], for a caller who may write only some of the application's keys.
    ///
    /// # Errors
    /// With [`UniverseError::NotAllowed`] if another key would change.
    pub async fn restore_permitted(
        &self,
        id: UniverseId,
        to: String,
        may_write: MayWrite,
    ) -> Result<ContentId, UniverseError> {
        self.run(0, move |engine| engine.guarded(id, &may_write, |engine| engine.restore(id, &to))).await
    }

    /// As [`Universes::restore`], but only the files: the JSON and the keys stay as they are.
    ///
    /// # Errors
    /// Also if the state would be too large.
    pub async fn restore_files(&self, id: UniverseId, to: String) -> Result<ContentId, UniverseError> {
        self.grow(0, move |engine| engine.restore_files(id, &to)).await
    }
}

impl UniverseEngine {
    fn restore(&mut self, id: UniverseId, to: &str) -> Result<ContentId, UniverseError> {
        let universe = self.universe(id)?;
        let found = self.find_commit_of(&universe, to)?;
        let tree = self.commit_tree(&universe, &found, &self.tree(&universe)?)?;
        Ok(self.put_restored(&universe, (tree.clone(), found.1.sizes), tree))
    }

    fn restore_files(&mut self, id: UniverseId, to: &str) -> Result<ContentId, UniverseError> {
        let universe = self.universe(id)?;
        let (found, mut draft) = (self.find_commit_of(&universe, to)?, self.draft(&universe)?);
        let persisted = self.commit_tree(&universe, &found, &draft.tree)?;
        // Begins with the commit, so that its files are not written again.
        let before = std::mem::replace(&mut draft.tree, persisted.clone());
        for Difference { key, after, .. } in
            persisted.differences(&before).filter(|it| !it.key.starts_with(FILE))
        {
            match after {
                Some(entry) => _ = draft.tree.insert(key, entry.clone()),
                None => _ = draft.tree.remove(key),
            }
        }
        for change in before.differences(&draft.tree).filter(|it| it.before.is_none() || it.after.is_none()) {
            draft.sizes.count_path(change.key, change.after.is_some());
        }
        (draft.sizes.file_bytes, draft.sizes.entries) = (found.1.sizes.file_bytes, draft.tree.len() as u64);
        draft.check_size()?;
        self.effects.copied_bytes += universe.head.memory_max();
        Ok(self.put_restored(&universe, (draft.tree, draft.sizes), persisted))
    }

    /// Replaces the state of a universe by one that shares its nodes with a `persisted` one.
    fn put_restored(
        &mut self,
        universe: &Universe,
        (tree, sizes): (Tree<StoreEntry>, StateSizes),
        persisted: Tree<StoreEntry>,
    ) -> ContentId {
        let (state, committed) = (tree.id(), universe.resident.lock().committed.clone());
        let operations = universe.head.operations + 1;
        let head = UniverseHead { sizes, last_modified: self.now_ms, operations, ..universe.head.clone() };
        self.put(head, ResidentState::new(tree, committed), Some(persisted));
        state
    }
}
