//! Builds the next version of all universes: operations change it, and the engine collects what
//! they did for the log. It runs no thread of its own and reads history through the archive.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::ancestry;
use super::archive::ObjectArchive;
use super::commit::{Commit, CommitNote, alias};
use super::draft::{Draft, Limits};
use super::error::UniverseError;
use super::options::UniverseOptions;
use super::resident::load_tree;
use super::table::UniverseTable;
use super::universe::{ResidentState, Universe, UniverseHead, UniverseId};
use store::{Check, Command, StoreEntry};
use trie::{ContentId, Tree};

/// The number of commits of a universe that are searched for a state.
const HISTORY_MAX: usize = 1_000;

/// The next version of all universes, while operations change it.
#[derive(Debug)]
pub(super) struct UniverseEngine {
    pub(super) table: UniverseTable,
    pub(super) archive: Arc<ObjectArchive>,
    pub(super) options: UniverseOptions,
    /// The time of the operation, in milliseconds since the Unix epoch.
    pub(super) now_ms: u64,
    /// The version that changed entries get: larger than every existing one.
    pub(super) version: u64,
    /// Changes of the application's keys in the store, and the checks that guard them.
    pub(super) commands: Vec<Command>,
    pub(super) checks: Vec<Check>,
    pub(super) effects: PendingChanges,
}

/// The changes of operations that are not in the log yet.
#[derive(Clone, Debug, Default)]
pub(super) struct PendingChanges {
    pub(super) changed: BTreeSet<UniverseId>,
    pub(super) deleted: BTreeSet<UniverseId>,
    /// States known to be persisted, for universes whose previous state is not the right base for a
    /// delta.
    pub(super) bases: HashMap<UniverseId, Tree<StoreEntry>>,
    pub(super) commits: Vec<NewCommit>,
    /// The index of each commit in `commits`: a merge of many sources looks up millions of ids.
    commit_places: HashMap<ContentId, usize>,
    pub(super) tags: BTreeMap<String, Option<ContentId>>,
    /// An upper bound of the bytes that merges and restores have taken from other states.
    pub(super) copied_bytes: u64,
}

/// A state of the engine to roll back to.
pub(super) type Savepoint = (UniverseTable, PendingChanges);

/// A commit that is not in the log yet, with its state and a persisted state as the base of the
/// delta.
#[derive(Clone, Debug)]
pub(super) struct NewCommit {
    pub(super) id: ContentId,
    pub(super) commit: Arc<Commit>,
    pub(super) tree: Tree<StoreEntry>,
    pub(super) base: Tree<StoreEntry>,
}

impl UniverseEngine {
    pub(super) fn new(table: UniverseTable, archive: Arc<ObjectArchive>, options: UniverseOptions) -> Self {
        let (commands, checks, effects) = (Vec::new(), Vec::new(), PendingChanges::default());
        Self { table, archive, options, now_ms: 0, version: 0, commands, checks, effects }
    }

    pub(super) fn limits(&self) -> Limits {
        let options = &self.options;
        Limits {
            state_bytes: options.state_bytes_max.0,
            value_bytes: options.value_bytes_max.0,
            path_bytes: options.path_bytes_max.0,
        }
    }

    pub(super) fn universe(&self, id: UniverseId) -> Result<Arc<Universe>, UniverseError> {
        self.table.get(id).cloned().ok_or(UniverseError::Unknown(id))
    }

    /// Returns the state of a universe and reads it from disk if it is not in memory.
    pub(super) fn tree(&self, universe: &Universe) -> Result<Tree<StoreEntry>, UniverseError> {
        load_tree(&self.archive, &self.table, universe, self.now_ms)
    }

    /// Returns the state of the last commit of a universe.
    pub(super) fn committed_tree(&self, universe: &Universe) -> Result<Tree<StoreEntry>, UniverseError> {
        if let Some(tree) = universe.resident.lock().committed.clone() {
            return Ok(tree);
        }
        let near = self.tree(universe)?;
        let (tree, bytes) = self.archive.load(universe.head.committed, &near)?;
        universe.own_memory.fetch_add(bytes, Ordering::Relaxed);
        universe.resident.lock().committed = Some(tree.clone());
        Ok(tree)
    }

    /// Starts a draft of the next state.
    pub(super) fn draft(&self, universe: &Universe) -> Result<Draft, UniverseError> {
        Ok(Draft::new(self.tree(universe)?, universe.head.sizes, self.version, self.limits()))
    }

    /// Replaces or inserts a universe. `base` is a persisted state, if that is not the previous
    /// state.
    pub(super) fn put(
        &mut self,
        head: UniverseHead,
        resident: ResidentState,
        base: Option<Tree<StoreEntry>>,
    ) -> Arc<Universe> {
        let id = head.id;
        let known = self.table.get(id).map(|universe| {
            let tree = universe.resident.lock().tree.clone();
            (tree, universe.own_memory.load(Ordering::Relaxed))
        });
        let own_memory = known.as_ref().map_or(0, |(_, own_memory)| *own_memory);
        if let Some(base) =
            base.or(known.and_then(|(tree, _)| tree).filter(|_| !self.effects.bases.contains_key(&id)))
        {
            self.effects.bases.insert(id, base);
        }
        self.effects.deleted.remove(&id);
        self.effects.changed.insert(id);
        let universe = Universe::new(head, resident, own_memory, self.now_ms);
        self.table.insert(Arc::clone(&universe));
        universe
    }

    /// Stores the state of a draft as the new state of its universe.
    pub(super) fn put_draft(
        &mut self,
        universe: &Universe,
        draft: Draft,
    ) -> Result<Arc<Universe>, UniverseError> {
        draft.check_size()?;
        let mut head = universe.head.clone();
        head.sizes = draft.sizes;
        head.last_modified = self.now_ms;
        head.operations += 1;
        let committed = universe.resident.lock().committed.clone();
        Ok(self.put(head, ResidentState::new(draft.tree, committed), None))
    }

    pub(super) fn remove(&mut self, id: UniverseId) {
        self.table.remove(id);
        self.effects.changed.remove(&id);
        self.effects.deleted.insert(id);
    }

    pub(super) fn set_tag(&mut self, name: &str, commit: Option<ContentId>) {
        self.table.set_tag(name, commit);
        self.effects.tags.insert(name.to_owned(), commit);
    }

    /// Commits the state of a universe. `others` are further parents, those of a merge.
    pub(super) fn commit(
        &mut self,
        universe: &Universe,
        others: &[(ContentId, u64)],
        note: CommitNote,
    ) -> Result<(Arc<Universe>, ContentId), UniverseError> {
        let tree = self.tree(universe)?;
        let mut head = universe.head.clone();
        let mut parents = vec![(head.commit, head.generation)];
        parents.extend(others.iter().filter(|(id, _)| *id != head.commit));
        let commit = Commit::new(tree.id(), head.sizes, &parents, note, self.now_ms);
        head.committed = commit.tree;
        head.generation = commit.generation;
        head.last_modified = self.now_ms;
        head.operations += 1;
        let base = self.base(universe.head.id).unwrap_or_default();
        head.commit = self.add_commit(commit, tree.clone(), base);
        let id = head.commit;
        let resident = ResidentState::new(tree.clone(), Some(tree));
        Ok((self.put(head, resident, None), id))
    }

    /// Returns the state of a universe that is known to be persisted.
    pub(super) fn base(&self, id: UniverseId) -> Option<Tree<StoreEntry>> {
        let known = || self.table.get(id).and_then(|universe| universe.resident.lock().tree.clone());
        self.effects.bases.get(&id).cloned().or_else(known)
    }

    /// Adds a commit to the pending changes and returns its id.
    pub(super) fn add_commit(
        &mut self,
        commit: Commit,
        tree: Tree<StoreEntry>,
        base: Tree<StoreEntry>,
    ) -> ContentId {
        let id = ContentId::of(&commit.write());
        self.effects.commit_places.insert(id, self.effects.commits.len());
        self.effects.commits.push(NewCommit { id, commit: Arc::new(commit), tree, base });
        id
    }

    /// Finds a commit by tag, id, alias or id of its state, including commits that are not in the
    /// log yet.
    pub(super) fn find_commit(&self, text: &str) -> Result<(ContentId, Commit), UniverseError> {
        if let Some(id) = self.table.tagged(text) {
            return self.known_commit(id).map(|commit| (id, commit));
        }
        let fits = |new: &&NewCommit| {
            let id = text.parse().ok();
            id == Some(new.id) || id == Some(new.commit.tree) || text == alias(new.id).to_string()
        };
        if let Some(new) = self.effects.commits.iter().rev().find(fits) {
            return Ok((new.id, (*new.commit).clone()));
        }
        let found = self.archive.resolve_commit(text)?;
        found.ok_or_else(|| UniverseError::UnknownCommit(text.to_owned()))
    }

    fn pending_commit(&self, id: ContentId) -> Option<&NewCommit> {
        self.effects.commits.get(*self.effects.commit_places.get(&id)?)
    }

    fn known_commit(&self, id: ContentId) -> Result<Commit, UniverseError> {
        match self.pending_commit(id) {
            Some(new) => Ok((*new.commit).clone()),
            None => self.archive.commit(id)?.ok_or_else(|| UniverseError::UnknownCommit(id.to_string())),
        }
    }

    /// As [`UniverseEngine::find_commit`], but searches the history of the universe first if the
    /// text is the id of a state: other universes may have had the same state.
    pub(super) fn find_commit_of(
        &self,
        universe: &Universe,
        text: &str,
    ) -> Result<(ContentId, Commit), UniverseError> {
        let Ok(wanted) = text.parse() else { return self.find_commit(text) };
        // Most callers pass the id of a commit, which needs no search.
        if let Ok(commit) = self.known_commit(wanted) {
            return Ok((wanted, commit));
        }
        let mut next = Some(universe.head.commit);
        for _ in 0..HISTORY_MAX {
            let Some(id) = next else { break };
            let Ok(commit) = self.known_commit(id) else { break };
            if commit.tree == wanted {
                return Ok((id, commit));
            }
            next = commit.parents.first().copied();
        }
        self.find_commit(text)
    }

    /// Returns the state of a commit. What is read for it counts towards the memory of `wanted_by`.
    pub(super) fn commit_tree(
        &self,
        wanted_by: &Universe,
        (id, commit): &(ContentId, Commit),
        near: &Tree<StoreEntry>,
    ) -> Result<Tree<StoreEntry>, UniverseError> {
        match self.pending_commit(*id) {
            Some(new) => Ok(new.tree.clone()),
            None => {
                let (tree, bytes) = self.archive.load(commit.tree, near)?;
                wanted_by.own_memory.fetch_add(bytes, Ordering::Relaxed);
                Ok(tree)
            }
        }
    }

    /// Returns the lowest common ancestors of two commits; there are several after criss-cross
    /// merges.
    pub(super) fn lowest_common_ancestors(
        &self,
        a: ContentId,
        b: ContentId,
    ) -> Result<Vec<(ContentId, Commit)>, UniverseError> {
        ancestry::lowest_common_ancestors(a, b, |id| match self.pending_commit(id) {
            Some(new) => Ok(Some((*new.commit).clone())),
            None => self.archive.commit_in_history(id),
        })
    }

    /// The number of universes changed or deleted since the last write.
    pub(super) fn changed(&self) -> usize {
        self.effects.changed.len() + self.effects.deleted.len()
    }

    /// Takes a savepoint, to roll back to if the next operation fails.
    pub(super) fn savepoint(&self) -> Savepoint {
        (self.table.clone(), self.effects.clone())
    }

    pub(super) fn roll_back(&mut self, (table, effects): Savepoint) {
        (self.table, self.effects) = (table, effects);
        self.commands.clear();
        self.checks.clear();
    }
}
