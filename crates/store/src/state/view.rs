//! Reads one version of the stored data at a point in time.

use super::StoreState;
use crate::value::{StoreEntry, Value};
use trie::Tree;

/// A version of the data at a point in time: keys that have expired by then are hidden.
#[derive(Clone, Debug)]
pub struct View {
    state: StoreState,
    now_ms: u64,
}

/// A page of keys, in key order.
#[derive(Debug)]
pub struct Page {
    /// Keys and their entries.
    pub entries: Vec<(Vec<u8>, StoreEntry)>,
    /// The key that the next page starts with; `None` on the last page.
    pub next: Option<Vec<u8>>,
}

impl View {
    pub(crate) fn new(state: StoreState, now_ms: u64) -> Self {
        // After a clock went back, keys that have expired must stay hidden until the writer deletes
        // them.
        let now_ms = now_ms.max(state.at);
        Self { state, now_ms }
    }

    /// Creates a view of other entries. `bytes` is the total size of their keys and values.
    pub fn of(entries: Tree<StoreEntry>, bytes: usize, revision: u64, now_ms: u64) -> Self {
        let state = StoreState { entries, revision, at: now_ms, bytes, ..StoreState::default() };
        Self { state, now_ms }
    }

    /// Returns the keys that begin with `prefix`, including expired ones, as a tree that shares all
    /// nodes.
    pub fn keys(&self, prefix: &[u8]) -> Tree<StoreEntry> {
        self.state.entries.subtree(prefix)
    }

    pub(crate) fn into_state(self) -> StoreState {
        self.state
    }

    /// Returns the revision of the last commit.
    pub fn revision(&self) -> u64 {
        self.state.revision
    }

    /// Returns the time of the view, in milliseconds since the Unix epoch.
    pub fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// Counts the keys that begin with `prefix`, without visiting them. Expired keys count until
    /// they are deleted, a moment later.
    pub fn count(&self, prefix: &[u8]) -> usize {
        self.state.entries.prefix_len(prefix)
    }

    /// Returns the entry of a key.
    pub fn get(&self, key: &[u8]) -> Option<&StoreEntry> {
        self.state.get(key, self.now_ms)
    }

    /// Whether there are so many keys that [`View::prefetch`] does anything.
    pub fn outgrows_cache(&self) -> bool {
        self.state.outgrows_cache()
    }

    /// Loads the entries of keys into the processor's cache, all at once: in a large store, that
    /// halves the time of their lookups.
    pub fn prefetch<'k>(&self, keys: impl IntoIterator<Item = &'k [u8]>) {
        self.state.prefetch(keys);
    }

    /// Returns the value of a key.
    pub fn value(&self, key: &[u8]) -> Option<&Value> {
        self.get(key).map(|entry| &entry.value)
    }

    /// Returns the number of keys.
    pub fn len(&self) -> usize {
        self.state.entries.len() - self.state.overdue_len(self.now_ms)
    }

    /// Whether the view has no keys.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the number of keys with an expiry time.
    pub fn expiring_len(&self) -> usize {
        self.state.deadlines.pending_len(self.now_ms)
    }

    /// Returns how many of those are reserved for the server.
    pub(crate) fn reserved_expiring_len(&self) -> usize {
        self.state.deadlines.reserved_pending_len(self.now_ms)
    }

    /// Returns the total size of keys and values.
    pub fn bytes(&self) -> usize {
        self.state.bytes
    }

    /// Returns the number of keys deleted since the process started.
    pub fn deleted(&self) -> u64 {
        self.state.deleted
    }

    /// Returns how many keys sort before `key`, including expired ones, without visiting them.
    pub fn rank(&self, key: &[u8]) -> usize {
        self.state.entries.rank(key)
    }

    /// Iterates over the keys from a rank on, including expired ones.
    pub fn from_rank(&self, rank: usize) -> impl Iterator<Item = (&[u8], &StoreEntry)> {
        let mut entries = self.state.entries.iter();
        entries.advance(rank);
        entries
    }

    /// Iterates over the keys that begin with `prefix`, in order.
    pub fn prefix(&self, prefix: &[u8]) -> impl Iterator<Item = (&[u8], &StoreEntry)> {
        self.state.entries.prefix(prefix).filter(|(_, entry)| !entry.expired(self.now_ms))
    }

    /// Iterates over the keys from `start` on, in order.
    pub fn range_from(&self, start: &[u8]) -> impl Iterator<Item = (&[u8], &StoreEntry)> {
        self.state.entries.range_from(start).filter(|(_, entry)| !entry.expired(self.now_ms))
    }

    /// Returns a page of the keys that begin with `prefix`, from `start` on: at most `limit` keys,
    /// and no more once their size exceeds `bytes`.
    pub fn page(&self, prefix: &[u8], start: &[u8], limit: usize, bytes: usize) -> Page {
        let start = if start > prefix { start } else { prefix };
        let mut fitting = self.range_from(start).take_while(|(key, _)| key.starts_with(prefix));
        let (mut entries, mut taken) = (Vec::new(), 0);
        while entries.len() < limit && taken <= bytes {
            let Some((key, entry)) = fitting.next() else { break };
            taken += key.len() + entry.value.len();
            entries.push((key.to_vec(), entry.clone()));
        }
        Page { entries, next: fitting.next().map(|(key, _)| key.to_vec()) }
    }
}
