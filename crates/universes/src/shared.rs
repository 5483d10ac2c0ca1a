//! The state that the writer thread and the readers share.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use arc_swap::{ArcSwap, Guard};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::archive::ObjectArchive;
use super::events::UniverseEvents;
use super::kv_fork::KvForkBase;
use super::options::UniverseOptions;
use super::queue::OperationQueue;
use super::replica::ReplicatedRecords;
use super::table::UniverseTable;
use super::universe::{ResidentState, Universe};
use store::Store;

pub(super) struct UniversesShared {
    pub(super) store: Store,
    pub(super) archive: SharedArchive,
    pub(super) options: UniverseOptions,
    pub(super) queue: OperationQueue,
    pub(super) events: UniverseEvents,
    /// Cancelled when the writer thread has ended.
    pub(super) ended: CancellationToken,
    /// The application's keys at the last fork.
    pub(super) main: Mutex<Option<KvForkBase>>,
    /// On a replica: the records that the published version is made of.
    pub(super) replicated: Option<Mutex<ReplicatedRecords>>,
    published: ArcSwap<UniverseTable>,
}

pub(super) type SharedArchive = Arc<ObjectArchive>;

impl UniversesShared {
    pub(super) fn new(
        store: Store,
        archive: SharedArchive,
        options: UniverseOptions,
        table: UniverseTable,
        events: UniverseEvents,
    ) -> Self {
        let (queue, published) = (OperationQueue::default(), ArcSwap::from_pointee(table));
        let ended = CancellationToken::new();
        let main = Mutex::new(None);
        Self { store, archive, options, queue, events, ended, main, replicated: None, published }
    }

    /// Returns the last published version, which is persisted.
    pub(super) fn published(&self) -> Guard<Arc<UniverseTable>> {
        self.published.load()
    }

    pub(super) fn publish(&self, table: UniverseTable) {
        self.published.store(Arc::new(table));
    }

    /// Evicts the least recently used states from memory while the total is above the limit. They
    /// are read from disk when they are needed again.
    pub(super) fn evict(&self, table: &UniverseTable) {
        if let Some(mut main) = self.main.try_lock()
            && main.as_ref().is_some_and(KvForkBase::is_old)
        {
            *main = None;
        }
        let limit = self.options.resident_bytes_max.0 as u64;
        let own_memory = |universe: &Universe| universe.own_memory.load(Ordering::Relaxed);
        let mut sum: u64 = table.all().map(|universe| own_memory(universe)).sum();
        if sum <= limit {
            return;
        }
        // An unchanged fork has no memory of its own, but would keep that of an evicted relative.
        let is_fork_in_memory =
            |it: &Universe| it.head.keys_base.is_none() && it.resident.lock().tree.is_some();
        let mut oldest: Vec<_> =
            table.all().filter(|it| own_memory(it) > 0 || is_fork_in_memory(it)).collect();
        // Cached: readers change the keys meanwhile, and a sort panics on an inconsistent order.
        oldest.sort_by_cached_key(|universe| universe.last_used_ms());
        for universe in oldest {
            if sum <= limit {
                break;
            }
            *universe.resident.lock() = ResidentState::default();
            sum = sum.saturating_sub(universe.own_memory.swap(0, Ordering::Relaxed));
        }
    }
}

impl std::fmt::Debug for UniversesShared {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Shared").finish_non_exhaustive()
    }
}
