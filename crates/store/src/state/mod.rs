//! One version of the stored data. Pure: no disk, no clock, no threads.

mod view;

use std::hint::black_box;
use std::mem;

pub use self::view::{Page, View};
use super::change::{Change, CommitRecord};
use super::deadlines::Deadlines;
use super::value::{Key, StoreEntry};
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

    /// Takes the place of another version. Any of its keys may be gone, so all count as deleted.
    pub(super) fn succeed(&mut self, replaced: &Self) {
        self.deleted = replaced.deleted + replaced.entries.len() as u64;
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
