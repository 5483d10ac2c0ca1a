//! Remembers the keys behind recent SCAN cursors.
//!
//! A cursor also works without them ([`super::scan`]), but may then return keys twice; a scan that
//! continues with a remembered cursor gets each key once. If two scans got the same number, it
//! stands for the smaller of their keys, or the same one: no key is left out.

use std::collections::{HashMap, VecDeque};

use base::Random;
use foldhash::fast::RandomState;
use parking_lot::Mutex;

/// Maximum number of remembered cursors; the oldest are forgotten.
const CURSORS_MAX: usize = 65_536;

/// Keys by cursor.
#[derive(Debug)]
pub(super) struct Cursors {
    known: Mutex<Known>,
    /// Added to the count of deleted keys. It is random, so that a cursor of another process is far
    /// off, and below 2^40, so that cursors are exact in JavaScript.
    pub(super) base: u64,
}

impl Default for Cursors {
    fn default() -> Self {
        Self { known: Mutex::default(), base: Random::from_system().next_u64() >> 24 }
    }
}

#[derive(Debug, Default)]
struct Known {
    /// The revision that a scan has read, and its key.
    keys: HashMap<u64, (u64, Vec<u8>), RandomState>,
    /// Oldest first.
    order: VecDeque<u64>,
}

impl Cursors {
    /// Remembers the key behind a cursor, unless a scan of a later version has put its own. A
    /// transaction reads its own changes under the revision before them.
    pub(super) fn put(&self, cursor: u64, revision: u64, key: Vec<u8>) {
        let mut known = self.known.lock();
        let is_later = |(at, other): &(u64, Vec<u8>)| *at > revision || (*at == revision && *other < key);
        if known.keys.get(&cursor).is_some_and(is_later) {
            return;
        }
        if known.keys.insert(cursor, (revision, key)).is_none() {
            known.order.push_back(cursor);
        }
        if known.order.len() > CURSORS_MAX
            && let Some(oldest) = known.order.pop_front()
        {
            known.keys.remove(&oldest);
        }
    }

    /// The key behind a cursor, if it is remembered.
    pub(super) fn get(&self, cursor: u64) -> Option<Vec<u8>> {
        self.known.lock().keys.get(&cursor).map(|(_, key)| key.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scan_of_an_earlier_version_does_not_move_a_cursor_ahead() {
        let cursors = Cursors::default();
        for (revision, key) in [(7, "k5"), (7, "k9"), (6, "k9")] {
            cursors.put(1, revision, key.into());
            assert_eq!(cursors.get(1).unwrap(), b"k5");
        }
        cursors.put(1, 8, "k2".into());
        assert_eq!(cursors.get(1).unwrap(), b"k2");
    }
}
