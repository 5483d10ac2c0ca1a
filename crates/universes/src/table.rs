//! One version of the table of all universes, a persistent (immutable) map: readers keep their
//! version while the writer builds the next one. A failed change is simply not published.

use std::borrow::Cow;
use std::sync::Arc;

use super::universe::{Universe, UniverseId};
use trie::{ContentId, Tree};

/// One version of the table of all universes.
#[derive(Clone, Debug, Default)]
pub(super) struct UniverseTable {
    universes: Tree<Arc<Universe>>,
    /// Index and id, for listing in order of creation.
    order: Tree<()>,
    /// The id of the parent, the index and the id.
    children: Tree<()>,
    tags: Tree<ContentId>,
    next_index: u64,
}

impl UniverseTable {
    pub(super) fn len(&self) -> usize {
        self.universes.len()
    }

    pub(super) fn get(&self, id: UniverseId) -> Option<&Arc<Universe>> {
        self.universes.get(id.as_bytes())
    }

    /// Allocates the index of a new universe.
    pub(super) fn take_index(&mut self) -> u64 {
        self.next_index += 1;
        self.next_index
    }

    pub(super) fn insert(&mut self, universe: Arc<Universe>) {
        let head = &universe.head;
        let (id, index) = (head.id, head.index.to_be_bytes());
        if self.universes.get(id.as_bytes()).is_none() {
            self.order.insert([&index[..], id.as_bytes()].concat(), ());
            if let Some(parent) = head.parent {
                self.children.insert([&parent.as_bytes()[..], &index, id.as_bytes()].concat(), ());
            }
            self.next_index = self.next_index.max(head.index);
        }
        self.universes.insert(&id.as_bytes()[..], universe);
    }

    pub(super) fn remove(&mut self, id: UniverseId) {
        let Some(universe) = self.universes.get(id.as_bytes()) else { return };
        let (index, parent) = (universe.head.index.to_be_bytes(), universe.head.parent);
        self.order.remove(&[&index[..], id.as_bytes()].concat());
        if let Some(parent) = parent {
            self.children.remove(&[&parent.as_bytes()[..], &index, id.as_bytes()].concat());
        }
        self.universes.remove(id.as_bytes());
    }

    /// Iterates over all universes, in no particular order.
    pub(super) fn all(&self) -> impl Iterator<Item = &Arc<Universe>> {
        self.universes.iter().map(|(_, universe)| universe)
    }

    /// Iterates over universes in order of creation, starting at an index.
    pub(super) fn from(&self, index: u64) -> impl Iterator<Item = &Arc<Universe>> {
        self.order.range_from(&index.to_be_bytes()).filter_map(|(key, ())| self.universes.get(&key[8..]))
    }

    /// Iterates over the direct forks of a universe in order of creation.
    pub(super) fn children(&self, id: UniverseId) -> impl Iterator<Item = UniverseId> {
        self.children.prefix(id.as_bytes()).filter_map(|(key, ())| UniverseId::from_slice(&key[24..]))
    }

    pub(super) fn children_count(&self, id: UniverseId) -> usize {
        self.children.prefix_len(id.as_bytes())
    }

    /// Returns a universe and all its descendants.
    pub(super) fn with_descendants(&self, id: UniverseId) -> Vec<UniverseId> {
        let mut all = vec![id];
        let mut next = 0;
        while let Some(id) = all.get(next).copied() {
            all.extend(self.children(id));
            next += 1;
        }
        all
    }

    /// Iterates over all tags with their commits, sorted by name.
    pub(super) fn tags(&self) -> impl Iterator<Item = (Cow<'_, str>, ContentId)> {
        self.tags.iter().map(|(name, commit)| (String::from_utf8_lossy(name), *commit))
    }

    pub(super) fn tags_count(&self) -> usize {
        self.tags.len()
    }

    pub(super) fn tagged(&self, name: &str) -> Option<ContentId> {
        self.tags.get(name.as_bytes()).copied()
    }

    pub(super) fn set_tag(&mut self, name: &str, commit: Option<ContentId>) {
        match commit {
            Some(commit) => self.tags.insert(name, commit),
            None => self.tags.remove(name.as_bytes()),
        };
    }
}
