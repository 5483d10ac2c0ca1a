//! The index of the keys that have a time to live, by their expiry time. Expired keys are counted
//! without visiting them, and the sweep finds them first.

use super::reserved::is_reserved;
use trie::Tree;

/// A version of the index. Cloning costs nothing.
#[derive(Clone, Debug, Default)]
pub(super) struct Deadlines {
    /// Expiry time (8 bytes, big-endian) and key of each.
    all: Tree<()>,
    /// How many of them are reserved for the server.
    reserved: usize,
}

impl Deadlines {
    /// Adds a key that is not in the index.
    pub(super) fn insert(&mut self, at_ms: u64, key: &[u8]) {
        self.all.insert(deadline(at_ms, key), ());
        self.reserved += usize::from(is_reserved(key));
    }

    /// Removes a key that is in the index.
    pub(super) fn remove(&mut self, at_ms: u64, key: &[u8]) {
        self.all.remove(&deadline(at_ms, key));
        self.reserved -= usize::from(is_reserved(key));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Iterates over the keys that have expired, the earliest first.
    pub(super) fn overdue(&self, now_ms: u64) -> impl Iterator<Item = &[u8]> {
        let over = move |(deadline, ()): &(&[u8], &())| deadline[..8] <= now_ms.to_be_bytes()[..];
        self.all.iter().take_while(over).map(|(deadline, ())| &deadline[8..])
    }

    pub(super) fn overdue_len(&self, now_ms: u64) -> usize {
        self.all.rank(&now_ms.saturating_add(1).to_be_bytes())
    }

    /// The number of keys that have not expired yet.
    pub(super) fn pending_len(&self, now_ms: u64) -> usize {
        self.all.len() - self.overdue_len(now_ms)
    }

    /// How many of those are reserved. Visits the expired keys that the sweep has not deleted yet.
    pub(super) fn reserved_pending_len(&self, now_ms: u64) -> usize {
        self.reserved - self.overdue(now_ms).filter(|key| is_reserved(key)).count()
    }
}

fn deadline(at_ms: u64, key: &[u8]) -> Vec<u8> {
    [&at_ms.to_be_bytes()[..], key].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_keys_count_until_they_expire_or_are_removed() {
        let mut deadlines = Deadlines::default();
        for (at_ms, key) in [(10, "job:1"), (10, "mine"), (20, "auth:1"), (30, "job:2"), (30, "kv:1")] {
            deadlines.insert(at_ms, key.as_bytes());
        }
        deadlines.remove(30, b"job:2");
        let counts = |now_ms| (deadlines.pending_len(now_ms), deadlines.reserved_pending_len(now_ms));
        assert_eq!([9, 10, 20, 30].map(counts), [(4, 2), (2, 1), (1, 0), (0, 0)]);
    }
}
