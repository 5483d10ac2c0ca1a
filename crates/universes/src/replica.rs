//! A read replica: the universes as any node of a cluster finds them in its store.
//!
//! It needs no stream of changes. The store is a persistent map, so the replica compares the
//! records with those that it saw last, at the cost of their difference. That also holds after a
//! fail-over or a snapshot. Unreadable records are skipped: the leader reports them.

use std::sync::Arc;

use parking_lot::Mutex;

use super::archive::{ObjectArchive, ObjectOverlay};
use super::events::UniverseEvents;
use super::journal::{self, HEAD, LOG, TAG};
use super::options::UniverseOptions;
use super::shared::UniversesShared;
use super::table::UniverseTable;
use super::universe::{ResidentState, Universe, UniverseHead};
use super::{Handle, Universes};
use store::{Store, StoreEntry, View};
use trie::{Difference, Tree};

/// Follows the universes that another node writes. Clones share it.
#[derive(Clone, Debug)]
pub struct UniverseReplica(Universes);

/// The records of universes at one revision of the store.
#[derive(Default)]
pub(super) struct ReplicatedRecords {
    heads: Tree<StoreEntry>,
    tags: Tree<StoreEntry>,
    log: Tree<StoreEntry>,
}

impl UniverseReplica {
    /// Creates a replica on the store of a node. It is empty until [`UniverseReplica::catch_up`].
    pub fn new(store: &Store, options: &UniverseOptions) -> Self {
        let archive = Arc::new(ObjectArchive::new(store.replicated_objects()));
        let (table, events) = (UniverseTable::default(), UniverseEvents::new(store.metrics()));
        let mut shared = UniversesShared::new(store.clone(), archive, options.clone(), table, events);
        shared.replicated = Some(Mutex::default());
        shared.queue.close();
        Self(Universes(Arc::new(Handle { shared: Arc::new(shared), thread: Mutex::default() })))
    }

    /// The universes, for reads. Changes fail with [`Closed`](crate::UniverseError::Closed).
    pub fn universes(&self) -> &Universes {
        &self.0
    }

    /// Whether the replica is known to have all that its store has. Does not block.
    pub fn is_current(&self) -> bool {
        let shared = self.0.shared();
        let Some(known) = shared.replicated.as_ref().and_then(Mutex::try_lock) else { return false };
        let now = ReplicatedRecords::of(&shared.store.view());
        known.heads.ptr_eq(&now.heads) && known.tags.ptr_eq(&now.tags) && known.log.ptr_eq(&now.log)
    }

    /// Brings the replica to the current revision of its store. Blocks.
    pub fn catch_up(&self) {
        self.0.shared().catch_up();
    }

    /// Evicts the least recently used states beyond `resident_bytes_max`. Visits all universes.
    pub fn evict(&self) {
        let shared = self.0.shared();
        shared.evict(&shared.published());
    }
}

impl ReplicatedRecords {
    fn of(view: &View) -> Self {
        let [heads, tags, log] = [HEAD, TAG, LOG].map(|prefix| view.keys(prefix.as_bytes()));
        Self { heads, tags, log }
    }
}

impl UniversesShared {
    /// Publishes the version that the store has now, if this is a replica.
    pub(super) fn catch_up(&self) {
        let Some(mut known) = self.replicated.as_ref().map(Mutex::lock) else { return };
        let now = ReplicatedRecords::of(&self.store.view());
        follow_log(&self.archive, &known.log, &now.log);
        let mut table = UniverseTable::clone(&self.published());
        for Difference { key, before, after } in known.heads.differences(&now.heads) {
            let read = |entry: Option<&StoreEntry>| journal::read_head(key, &entry?.value).ok();
            if let Some(head) = read(after) {
                table.insert(next_version(&table, head));
            } else if let Some(deleted) = read(before) {
                table.remove(deleted.id);
            }
        }
        for Difference { key, after, .. } in known.tags.differences(&now.tags) {
            let commit = after.and_then(|entry| journal::read_tag(&entry.value));
            table.set_tag(&String::from_utf8_lossy(&key[TAG.len()..]), commit);
        }
        self.publish(table);
        *known = now;
    }
}

/// Gives the overlay the objects of the journal `now`.
fn follow_log(archive: &ObjectArchive, known: &Tree<StoreEntry>, now: &Tree<StoreEntry>) {
    let load = |overlay: &mut ObjectOverlay, base: &Tree<StoreEntry>| {
        for Difference { key, after, .. } in base.differences(now) {
            if let Some((number, entry)) = journal::number_of(key).zip(after) {
                journal::read_entry(overlay, number, entry.value.as_bytes());
            }
        }
    };
    if known.differences(now).all(|entry| entry.before.is_none()) {
        return load(&mut archive.overlay.write(), known);
    }
    // There was a checkpoint. Objects cannot be discarded by the number of their entry: a new
    // leader may have begun with 1 again.
    let mut overlay = ObjectOverlay::default();
    load(&mut overlay, &Tree::new());
    *archive.overlay.write() = overlay;
}

/// A universe with a new head. It keeps its last state, so that a read loads only the difference.
fn next_version(table: &UniverseTable, head: UniverseHead) -> Arc<Universe> {
    let Some(last) = table.get(head.id) else { return Universe::new(head, ResidentState::default(), 0, 0) };
    let ResidentState { tree, outdated, .. } = last.resident.lock().clone();
    let resident = ResidentState { outdated: tree.or(outdated), ..ResidentState::default() };
    let own_memory = last.own_bytes().min(last.head.memory_max());
    Universe::new(head, resident, own_memory, last.last_used_ms())
}
