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
    keys: HashMap<u64, Vec<u8>, RandomState>,
    /// Oldest first.
    order: VecDeque<u64>,
}

impl Cursors {
    /// Remembers the key behind a cursor.
    pub(super) fn put(&self, cursor: u64, key: Vec<u8>) {
        let mut known = self.known.lock();
        if known.keys.insert(cursor, key).is_none() {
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
        self.known.lock().keys.get(&cursor).cloned()
    }
}
