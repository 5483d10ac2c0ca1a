//! Creates universes, from an initial state or as forks of another universe, and deletes them.

use std::collections::HashSet;

use serde_json::{Map, Value as Json};

use super::super::commit::{Commit, CommitNote};
use super::super::draft::{Draft, StateSizes};
use super::super::engine::UniverseEngine;
use super::super::error::UniverseError;
use super::super::journal::DELETIONS_MAX;
use super::super::state::check_value;
use super::super::universe::{ResidentState, Universe, UniverseHead, UniverseId};
use store::StoreEntry;
use trie::{ContentId, Tree};

/// The parameters of new universes.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct CreateRequest {
    /// The number of universes to create.
    pub count: usize,
    /// The universe to fork; without one, the universes start with `state`.
    pub parent: Option<UniverseId>,
    /// A snapshot, commit or tag to start from instead of the current state of the parent.
    pub at: Option<String>,
    /// Whether the fork starts without the state of the parent.
    pub empty: bool,
    /// The initial state; for a fork, a merge patch on the state of the parent.
    pub state: Map<String, Json>,
    /// A display name.
    pub name: Option<String>,
    /// The type: what the universes are for, in one word.
    pub kind: Option<String>,
    /// Metadata of the application.
    pub metadata: Map<String, Json>,
    /// Whether the metadata of the parent is copied; that of the fork takes precedence.
    pub inherit_metadata: bool,
}

/// Metadata by which front ends find the universes of a batch; forks do not inherit it.
const BATCH: &str = "batchId";
const INDEX: &str = "creationIndex";

/// The maximum bytes of the metadata of a universe. It is in memory for every universe.
const METADATA_BYTES_MAX: usize = 16 * 1024;

/// The maximum bytes of a name or a type.
const NAME_BYTES_MAX: usize = 256;

fn check_metadata(request: &CreateRequest) -> Result<(), UniverseError> {
    let too_large =
        |what, bytes: usize, limit| Err(UniverseError::TooLarge { what, bytes: bytes as u64, limit });
    for (what, text) in [("a name", &request.name), ("a type", &request.kind)] {
        let bytes = text.as_ref().map_or(0, String::len);
        if bytes > NAME_BYTES_MAX {
            return too_large(what, bytes, NAME_BYTES_MAX);
        }
    }
    if request.kind.as_deref().is_some_and(|kind| base::RESERVED_JSON_KEYS.contains(&kind)) {
        return Err(UniverseError::Invalid { place: "type", text: "is reserved".to_owned() });
    }
    request.metadata.values().try_for_each(|value| check_value(value, 1))?;
    let bytes = serde_json::to_vec(&request.metadata).map_or(0, |text| text.len());
    if bytes > METADATA_BYTES_MAX { too_large("metadata", bytes, METADATA_BYTES_MAX) } else { Ok(()) }
}

/// The metadata that a fork inherits, if requested. With its own metadata it may exceed the limit,
/// up to twice; inherited metadata above the limit is dropped, so that it cannot grow with each
/// generation.
fn inherited(source: &Universe, request: &CreateRequest) -> Map<String, Json> {
    let mut metadata = if request.inherit_metadata { source.head.metadata.to_map() } else { Map::new() };
    metadata.remove(BATCH);
    metadata.remove(INDEX);
    if serde_json::to_vec(&metadata).map_or(0, |text| text.len()) > METADATA_BYTES_MAX {
        metadata.clear();
    }
    metadata
}

/// The starting point of new universes.
pub(super) struct StartingPoint {
    pub(super) tree: Tree<StoreEntry>,
    /// A persisted state that shares most of its nodes.
    pub(super) base: Option<Tree<StoreEntry>>,
    pub(super) sizes: StateSizes,
    pub(super) commit: (ContentId, u64),
    pub(super) committed: (ContentId, Tree<StoreEntry>),
    pub(super) metadata: Map<String, Json>,
    pub(super) kind: String,
    pub(super) keys_base: Option<ContentId>,
}

impl UniverseEngine {
    /// Creates universes. All of them start with the same state and share it.
    pub(in super::super) fn create(
        &mut self,
        request: CreateRequest,
    ) -> Result<Vec<UniverseId>, UniverseError> {
        self.check_count(&request)?;
        let start = match request.parent {
            None => self.start_from_state(&request.state)?,
            Some(parent) if request.empty => {
                let source = self.universe(parent)?;
                let metadata = inherited(&source, &request);
                StartingPoint { metadata, ..self.start_from_state(&request.state)? }
            }
            Some(parent) => self.start_from_universe(parent, &request)?,
        };
        Ok(self.insert_universes(&start, &request))
    }

    /// Validates the number and the metadata of new universes against the limits.
    pub(super) fn check_count(&self, request: &CreateRequest) -> Result<(), UniverseError> {
        let (count, limit) = (request.count, self.options.create_max);
        if count == 0 {
            return Err(UniverseError::Invalid { place: "count", text: "must be at least 1".to_owned() });
        }
        if count > limit {
            return Err(UniverseError::TooMany { limit });
        }
        check_metadata(request)?;
        match self.options.universes_max {
            limit if self.table.len() + count > limit => Err(UniverseError::Full { limit }),
            _ => Ok(()),
        }
    }

    /// Creates universes with this starting point.
    pub(super) fn insert_universes(
        &mut self,
        start: &StartingPoint,
        request: &CreateRequest,
    ) -> Vec<UniverseId> {
        (0..request.count).map(|number| self.insert_universe(start, request, number)).collect()
    }

    fn start_from_state(&mut self, state: &Map<String, Json>) -> Result<StartingPoint, UniverseError> {
        let mut draft = Draft::new(Tree::new(), StateSizes::EMPTY, self.version, self.limits());
        draft.replace(state)?;
        draft.check_size()?;
        let (tree, sizes) = (draft.tree, draft.sizes);
        let commit = Commit::new(tree.id(), sizes, &[], CommitNote::automatic("created"), self.now_ms);
        let committed = (commit.tree, tree.clone());
        let commit = (self.add_commit(commit, tree.clone(), Tree::new()), 0);
        let (metadata, kind) = (Map::new(), "default".to_owned());
        Ok(StartingPoint { tree, base: None, sizes, commit, committed, metadata, kind, keys_base: None })
    }

    /// Forks a universe. Uncommitted changes are committed first, so that a fork and its parent
    /// always have a common ancestor.
    fn start_from_universe(
        &mut self,
        parent: UniverseId,
        request: &CreateRequest,
    ) -> Result<StartingPoint, UniverseError> {
        let mut source = self.universe(parent)?;
        let (mut tree, mut sizes) = (self.tree(&source)?, source.head.sizes);
        let mut base = self.base(parent);
        let (commit, committed);
        match &request.at {
            Some(at) => {
                let found = self.find_commit_of(&source, at)?;
                tree = self.commit_tree(&source, &found, &tree)?;
                (sizes, base) = (found.1.sizes, Some(tree.clone()));
                (commit, committed) = ((found.0, found.1.generation), (found.1.tree, tree.clone()));
            }
            None => {
                if tree.id() != source.head.committed {
                    (source, _) = self.commit(&source, &[], CommitNote::automatic("fork point"))?;
                }
                commit = (source.head.commit, source.head.generation);
                committed = (source.head.committed, tree.clone());
            }
        }
        if !request.state.is_empty() {
            let mut draft = Draft::new(tree, sizes, self.version, self.limits());
            draft.merge(&request.state)?;
            draft.check_size()?;
            (tree, sizes) = (draft.tree, draft.sizes);
        }
        let metadata = inherited(&source, request);
        // The keys of the store at the time of an earlier state are not known.
        let keys_base = source.head.keys_base.filter(|_| request.at.is_none());
        let kind = source.head.kind.clone();
        Ok(StartingPoint { tree, base, sizes, commit, committed, metadata, kind, keys_base })
    }

    fn insert_universe(
        &mut self,
        from: &StartingPoint,
        request: &CreateRequest,
        number: usize,
    ) -> UniverseId {
        let mut metadata = from.metadata.clone();
        metadata.extend(request.metadata.clone());
        if request.count > 1 || metadata.contains_key(BATCH) {
            metadata.insert(INDEX.to_owned(), number.into());
        }
        let id = UniverseId::generate();
        let head = UniverseHead {
            id,
            index: self.table.take_index(),
            parent: request.parent,
            name: request.name.clone(),
            kind: request.kind.clone().unwrap_or_else(|| from.kind.clone()),
            metadata: metadata.into(),
            created_at: self.now_ms,
            last_modified: self.now_ms,
            root: from.committed.0,
            sizes: from.sizes,
            commit: from.commit.0,
            generation: from.commit.1,
            committed: from.committed.0,
            origin: from.commit.0,
            snapshots: 0,
            operations: 0,
            keys_base: from.keys_base,
        };
        let resident = ResidentState::new(from.tree.clone(), Some(from.committed.1.clone()));
        self.put(head, resident, from.base.clone());
        id
    }

    /// Deletes a universe and its descendants, or as many of the deepest as one commit may. Returns
    /// their ids, parents first.
    pub(in super::super) fn delete(&mut self, id: UniverseId) -> Result<Vec<UniverseId>, UniverseError> {
        self.universe(id)?;
        let mut all = self.table.with_descendants(id);
        let deleted = all.split_off(all.len().saturating_sub(DELETIONS_MAX));
        deleted.iter().for_each(|id| self.remove(*id));
        Ok(deleted)
    }

    /// Deletes universes whose time to live has passed since their last change, with their
    /// descendants. A universe with a descendant that was changed since is kept. Deletes as many as
    /// one commit may, descendants first, and returns their ids.
    pub(in super::super) fn expire(&mut self) -> Vec<UniverseId> {
        let ttl = self.options.ttl.as_ms();
        let limit = self.now_ms.saturating_sub(ttl);
        // Forks come after their parents in the table: in reverse order, each one decides for its
        // parent.
        let (mut stay, mut deleted) = (HashSet::new(), Vec::new());
        let all: Vec<_> = self.table.from(0).cloned().collect();
        for universe in all.iter().rev() {
            let head = &universe.head;
            if head.last_modified >= limit || stay.contains(&head.id) {
                stay.extend(head.parent);
            } else {
                deleted.push(head.id);
            }
        }
        deleted.truncate(DELETIONS_MAX);
        deleted.iter().for_each(|id| self.remove(*id));
        deleted
    }
}
