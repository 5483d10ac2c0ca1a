//! Reads tree nodes and commits by their content id: from the object store, or from the overlay if
//! no checkpoint has copied them there yet.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::{io, thread};

use parking_lot::{Mutex, RwLock};

use super::commit::Commit;
use super::error::UniverseError;
use super::events::UniverseEvents;
use super::options::UniverseOptions;
use super::resident::LastLoaded;
use super::universe::NODE_BYTES;
use store::{Key, ObjectStore, ObjectStoreError, Store, StoreEntry};
use trie::{ContentId, Tree};

/// Index keys in the object store: from a state to its last commit, and from an alias to its
/// commit.
pub(super) const BY_TREE: &[u8] = b"tree:";
pub(super) const BY_ALIAS: &[u8] = b"alias:";

/// The index key prefix of commits that a sweep has deleted although later commits refer to them.
pub(super) const CUT: &[u8] = b"cut:";

/// An index key that exists once all cuts are recorded; versions before it did not record them.
pub(super) const CUTS_NAMED: &[u8] = b"cuts-are-named";

/// Whether a sweep may have deleted this commit although later commits refer to it.
pub(super) fn is_cut(objects: &ObjectStore, id: ContentId) -> Result<bool, ObjectStoreError> {
    Ok(objects.named(&[CUT, id.as_bytes()].concat())?.is_some() || objects.named(CUTS_NAMED)?.is_none())
}

/// The objects that are in the log of the store and not yet in the object store.
#[derive(Debug, Default)]
pub(super) struct ObjectOverlay {
    /// Each with the number of its journal entry; if several entries have the object, the last one.
    pub(super) objects: HashMap<ContentId, (u64, Arc<[u8]>)>,
    /// The index keys that belong to these objects.
    pub(super) names: HashMap<Vec<u8>, (u64, ContentId)>,
    pub(super) bytes: usize,
}

impl ObjectOverlay {
    pub(super) fn insert(&mut self, number: u64, id: ContentId, object: Arc<[u8]>) {
        let bytes = object.len();
        match self.objects.insert(id, (number, object)) {
            Some(_) => {}
            None => self.bytes += bytes,
        }
    }

    /// Drops the objects of all journal entries up to this number.
    pub(super) fn discard_up_to(&mut self, up_to: u64) {
        let bytes = &mut self.bytes;
        self.objects.retain(|_, (number, object)| {
            let stays = *number > up_to;
            if !stays {
                *bytes -= object.len();
            }
            stays
        });
        self.names.retain(|_, (number, _)| *number > up_to);
    }
}

/// The content-addressed objects of all universes: tree nodes and commits.
#[derive(Debug)]
pub(super) struct ObjectArchive {
    pub(super) objects: ObjectStore,
    pub(super) overlay: RwLock<ObjectOverlay>,
    /// Held while objects are written to the object store or swept from it.
    pub(super) write_lock: Mutex<()>,
    /// States that are about to be referred to; a sweep must keep them.
    pub(super) pinned: Mutex<Vec<ContentId>>,
    /// Keys of the store with an unreadable record. What such a record refers to is unknown, so no
    /// sweep runs while there is one.
    pub(super) unreadable: Mutex<HashSet<Key>>,
    pub(super) last_loaded: LastLoaded,
}

impl ObjectArchive {
    pub(super) fn new(objects: ObjectStore) -> Self {
        let (overlay, write_lock, pinned, unreadable, last_loaded) = Default::default();
        Self { objects, overlay, write_lock, pinned, unreadable, last_loaded }
    }

    /// Opens the objects of a store. That may wait for the store, so it has a thread: the caller's
    /// may be that of a runtime.
    pub(super) fn open(store: &Store, options: &UniverseOptions) -> io::Result<Self> {
        let open = || {
            let unavailable = |error| UniverseEvents::unavailable(&store.options().data_dir, &error);
            let objects = store.objects(options.cache_bytes.0).unwrap_or_else(unavailable);
            if objects.is_empty() {
                // A new object store has no cut histories. If this write fails, the first sweep
                // repeats it.
                let _ = objects.put([], [(CUTS_NAMED.to_vec(), Vec::new())]);
            }
            Self::new(objects)
        };
        thread::scope(|scope| {
            let opened = thread::Builder::new().spawn_scoped(scope, open)?.join();
            opened.map_err(|_| io::Error::other("the thread that opens the object store has panicked"))
        })
    }

    /// Reads an object that must exist because something refers to it.
    pub(super) fn fetch(&self, id: ContentId) -> Result<Arc<[u8]>, UniverseError> {
        if let Some((_, object)) = self.overlay.read().objects.get(&id) {
            return Ok(Arc::clone(object));
        }
        Ok(self.objects.get(id)?)
    }

    fn find(&self, id: ContentId) -> Result<Option<Arc<[u8]>>, UniverseError> {
        if let Some((_, object)) = self.overlay.read().objects.get(&id) {
            return Ok(Some(Arc::clone(object)));
        }
        Ok(self.objects.find(id)?)
    }

    /// Loads a state by its content id and returns it with the number of bytes read. Nodes that
    /// `near`, a similar state, has in memory are shared.
    pub(super) fn load(
        &self,
        id: ContentId,
        near: &Tree<StoreEntry>,
    ) -> Result<(Tree<StoreEntry>, u64), UniverseError> {
        let mut bytes = 0;
        let tree = Tree::load(id, near, |id| {
            let object = self.fetch(id)?;
            bytes += object.len() as u64 + NODE_BYTES;
            Ok::<_, UniverseError>(object)
        })?;
        Ok((tree, bytes))
    }

    /// Reads a commit; `None` if it does not exist.
    pub(super) fn commit(&self, id: ContentId) -> Result<Option<Commit>, UniverseError> {
        Ok(self.find(id)?.and_then(|record| Commit::read(&record)))
    }

    /// Reads a commit that a later one refers to; `None` if a sweep has cut the history off there.
    ///
    /// # Errors
    /// If the commit is missing and no sweep has deleted it.
    pub(super) fn commit_in_history(&self, id: ContentId) -> Result<Option<Commit>, UniverseError> {
        let found = self.commit(id)?;
        if found.is_none() && !is_cut(&self.objects, id)? {
            return Err(UniverseError::Damaged(format!("the commit {id} is missing in the object store")));
        }
        Ok(found)
    }

    /// Finds a commit by its id, its alias, or the id of its state.
    pub(super) fn resolve_commit(&self, text: &str) -> Result<Option<(ContentId, Commit)>, UniverseError> {
        if let Ok(id) = text.parse::<ContentId>() {
            if let Some(commit) = self.commit(id)? {
                return Ok(Some((id, commit)));
            }
            return self.commit_by_name(&[BY_TREE, id.as_bytes()].concat());
        }
        match uuid::Uuid::try_parse(text) {
            Ok(alias) => self.commit_by_name(&[BY_ALIAS, alias.as_bytes()].concat()),
            Err(_) => Ok(None),
        }
    }

    fn commit_by_name(&self, name: &[u8]) -> Result<Option<(ContentId, Commit)>, UniverseError> {
        let known = self.overlay.read().names.get(name).map(|(_, id)| *id);
        let id = match known {
            Some(id) => Some(id),
            None => self.objects.named(name)?.and_then(|id| Some(ContentId::from_bytes(id.try_into().ok()?))),
        };
        let Some(id) = id else { return Ok(None) };
        Ok(self.commit(id)?.map(|commit| (id, commit)))
    }
}
