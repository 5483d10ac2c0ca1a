//! Builds the write batch of a group commit from the changes of its operations.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::archive::{BY_ALIAS, BY_TREE};
use super::commit::alias;
use super::engine::{NewCommit, PendingChanges, UniverseEngine};
use super::universe::{NODE_BYTES, Universe, UniverseHead, UniverseId};
use store::StoreEntry;
use trie::{ContentId, Tree};

/// The write batch of a group commit.
#[derive(Debug, Default)]
pub(super) struct WriteBatch {
    pub(super) objects: Vec<(ContentId, Arc<[u8]>)>,
    pub(super) bytes: usize,
    pub(super) names: Vec<(Vec<u8>, ContentId)>,
    pub(super) heads: Vec<Arc<Universe>>,
    pub(super) deleted: BTreeSet<UniverseId>,
    pub(super) tags: BTreeMap<String, Option<ContentId>>,
}

impl UniverseEngine {
    /// Builds the batch of all pending changes. Content ids are computed here, once for all
    /// operations of the group commit.
    pub(super) fn write_batch(&mut self) -> WriteBatch {
        let PendingChanges { changed, deleted, bases, commits, tags, .. } = std::mem::take(&mut self.effects);
        let mut batch = WriteBatch { deleted, tags, ..WriteBatch::default() };
        let mut seen = HashSet::new();
        // Heads first: they account for new nodes, and commits add only what is left.
        for id in changed {
            let Some(universe) = self.table.get(id) else { continue };
            let (mut root, before) = (universe.head.root, batch.memory());
            if let Some(tree) = universe.resident.lock().tree.as_ref() {
                root = tree.id();
                let empty = Tree::new();
                batch.fresh(tree, bases.get(&id).unwrap_or(&empty), &mut seen);
            }
            let resident = universe.resident.lock().clone();
            let head = UniverseHead { root, ..universe.head.clone() };
            let own_memory = universe.own_memory.load(Ordering::Relaxed);
            let own_memory = (own_memory + batch.memory() - before).min(head.memory_max());
            let universe = Universe::new(head, resident, own_memory, self.now_ms);
            self.table.insert(Arc::clone(&universe));
            batch.heads.push(universe);
        }
        for NewCommit { id, commit, tree, base } in commits {
            batch.fresh(&tree, &base, &mut seen);
            batch.push(id, commit.write());
            batch.names.push(([BY_TREE, commit.tree.as_bytes()].concat(), id));
            batch.names.push(([BY_ALIAS, alias(id).as_bytes()].concat(), id));
        }
        batch
    }
}

impl WriteBatch {
    /// Estimates the memory of the objects.
    fn memory(&self) -> u64 {
        self.bytes as u64 + NODE_BYTES * self.objects.len() as u64
    }

    fn fresh(&mut self, tree: &Tree<StoreEntry>, base: &Tree<StoreEntry>, seen: &mut HashSet<ContentId>) {
        if seen.contains(&tree.id()) {
            return;
        }
        tree.new_nodes(base, |id, record| {
            if seen.insert(id) {
                self.push(id, record);
            }
        });
    }

    fn push(&mut self, id: ContentId, object: Vec<u8>) {
        self.bytes += object.len();
        self.objects.push((id, object.into()));
    }
}
