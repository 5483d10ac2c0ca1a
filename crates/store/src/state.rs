//! One version of the stored data. Pure: no disk, no clock, no threads.

use std::hint::black_box;
use std::mem;

use super::change::{Change, CommitRecord};
use super::deadlines::Deadlines;
use super::value::{Key, StoreEntry, Value};
use trie::Tree;

/// A version of the data. Cloning costs nothing; a clone never changes.
#[derive(Clone, Debug, Default)]
pub(super) struct StoreState {
    entries: Tree<StoreEntry>,
    deadlines: Deadlines,
    /// The revision of the last commit.
    pub(super) revision: u64,
    /// The time of that commit, in milliseconds since the Unix epoch.
    pub(super) at: u64,
    /// Total size of keys and values.
    bytes: usize,
    /// Keys deleted since the process started: by so many a continued SCAN steps back.
    deleted: u64,
}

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

/// Fewer keys are in the processor's cache anyway.
const PREFETCH_KEYS_MIN: usize = 4_096;

impl StoreState {
    /// Returns the entry of a key, even if it has expired.
    pub(super) fn raw(&self, key: &[u8]) -> Option<&StoreEntry> {
        self.entries.get(key)
    }

    /// Returns the entry of a key unless it has expired.
    pub(super) fn get(&self, key: &[u8], now_ms: u64) -> Option<&StoreEntry> {
        self.entries.get(key).filter(|entry| !entry.expired(now_ms))
    }

    fn outgrows_cache(&self) -> bool {
        self.entries.len() >= PREFETCH_KEYS_MIN
    }

    /// See [`View::prefetch`].
    pub(super) fn prefetch<'k>(&self, keys: impl IntoIterator<Item = &'k [u8]>) {
        let mut keys = keys.into_iter();
        // Prefetching overlaps the cache misses of several lookups, so a single key gains nothing.
        if self.outgrows_cache()
            && let (Some(first), Some(second)) = (keys.next(), keys.next())
        {
            self.entries.prefetch([first, second].into_iter().chain(keys), |entry| {
                let bytes = entry.value.as_bytes();
                black_box((bytes.first().copied(), bytes.last().copied()));
            });
        }
    }

    /// Iterates over expired keys that are not deleted yet, by expiry time.
    pub(super) fn overdue(&self, now_ms: u64) -> impl Iterator<Item = Key> {
        self.deadlines.overdue(now_ms).map(Key::from)
    }

    /// Whether any key has an expiry time.
    pub(super) fn has_deadlines(&self) -> bool {
        !self.deadlines.is_empty()
    }

    fn overdue_len(&self, now_ms: u64) -> usize {
        self.deadlines.overdue_len(now_ms)
    }

    /// Returns all entries, including expired ones, for snapshots.
    pub(super) fn entries(&self) -> &Tree<StoreEntry> {
        &self.entries
    }

    /// Returns the total size of keys and values.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Applies the changes of a commit.
    pub(super) fn apply(&mut self, committed: &CommitRecord) {
        for change in &*committed.changes {
            self.change(change, committed.revision);
        }
        self.finish(committed.revision, committed.at);
    }

    /// Sets revision and time after all changes of a commit are applied.
    pub(super) fn finish(&mut self, revision: u64, at: u64) {
        self.revision = revision;
        self.at = at;
    }

    /// Applies one change of the commit `version`.
    pub(super) fn change(&mut self, change: &Change, version: u64) {
        match change {
            Change::Put { key, value, expires_at } => {
                self.put(key, StoreEntry { value: value.clone(), version, expires_at: *expires_at });
            }
            Change::Delete { key, .. } => self.delete(key),
            Change::Expire { key, expires_at } => {
                if let Some(entry) = self.entries.get(key) {
                    self.put(
                        key,
                        StoreEntry { value: entry.value.clone(), version, expires_at: *expires_at },
                    );
                }
            }
            Change::Clear { keep } => self.clear(keep),
            Change::Emit { .. } => {}
        }
    }

    /// Whether clearing all keys except these families would delete anything.
    pub(super) fn would_clear(&self, keep: &[Key]) -> bool {
        self.entries.len() > keep.iter().map(|family| self.entries.prefix_len(family)).sum::<usize>()
    }

    /// Deletes all keys except those of some families. Visits only the keys that stay.
    fn clear(&mut self, keep: &[Key]) {
        let before = mem::take(&mut self.entries);
        (self.deadlines, self.bytes) = (Deadlines::default(), 0);
        for (key, entry) in keep.iter().flat_map(|family| before.prefix(family)) {
            self.put(key, entry.clone());
        }
        self.deleted += (before.len() - self.entries.len()) as u64;
    }

    /// Sets the entry of a key.
    pub(super) fn put(&mut self, key: &[u8], entry: StoreEntry) {
        let existing = self.entries.get(key).cloned();
        self.replace(key, entry, existing.as_ref());
    }

    /// Sets the entry of a key whose current entry is known.
    pub(super) fn replace(&mut self, key: &[u8], entry: StoreEntry, existing: Option<&StoreEntry>) {
        let ends = existing.map_or(0, |existing| existing.expires_at);
        if ends != entry.expires_at {
            if ends != 0 {
                self.deadlines.remove(ends, key);
            }
            if entry.expires_at != 0 {
                self.deadlines.insert(entry.expires_at, key);
            }
        }
        self.bytes += entry.value.len();
        match existing {
            Some(existing) => self.bytes -= existing.value.len(),
            None => self.bytes += key.len(),
        }
        self.entries.insert(key, entry);
    }

    /// Deletes a key.
    pub(super) fn delete(&mut self, key: &[u8]) {
        if let Some(existing) = self.entries.get(key).cloned() {
            self.remove(key, &existing);
        }
    }

    /// Deletes a key whose current entry is known.
    pub(super) fn remove(&mut self, key: &[u8], entry: &StoreEntry) {
        self.bytes -= key.len() + entry.value.len();
        if entry.expires_at != 0 {
            self.deadlines.remove(entry.expires_at, key);
        }
        self.entries.remove(key);
        self.deleted += 1;
    }
}

impl View {
    pub(super) fn new(state: StoreState, now_ms: u64) -> Self {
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

    pub(super) fn into_state(self) -> StoreState {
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
    pub(super) fn reserved_expiring_len(&self) -> usize {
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
