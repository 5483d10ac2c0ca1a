//! Interning of missed messages: disconnected sessions that miss the same bytes, such as a
//! broadcast or a change of a watched key, hold them once, and so does the storage of sessions.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// The pool is emptied at any of these limits, so that it keeps few delivered messages alive.
/// Sessions that already share a message still share it afterwards.
const MESSAGES_MAX: usize = 4_096;
const BYTES_MAX: usize = 16 << 20;
const AGE_MAX: Duration = Duration::from_secs(5);

/// The latest distinct messages that were buffered for disconnected peers.
#[derive(Debug, Default)]
pub(crate) struct MessagePool(Mutex<Interned>);

#[derive(Debug, Default)]
struct Interned {
    messages: HashSet<Arc<[u8]>, foldhash::fast::RandomState>,
    bytes: usize,
    first_at: Option<Instant>,
}

impl MessagePool {
    /// Returns the pool's copy of a message, which is made if there is none.
    pub(crate) fn intern(&self, message: &[u8]) -> Arc<[u8]> {
        let mut pool = self.0.lock();
        if let Some(known) = pool.messages.get(message) {
            return Arc::clone(known);
        }
        if pool.messages.len() >= MESSAGES_MAX || pool.bytes >= BYTES_MAX {
            *pool = Interned::default();
        }
        let new = Arc::from(message);
        pool.first_at.get_or_insert_with(Instant::now);
        pool.bytes += message.len();
        pool.messages.insert(Arc::clone(&new));
        new
    }

    /// Empties the pool if it is too old.
    pub(crate) fn expire(&self, now: Instant) {
        let mut pool = self.0.lock();
        if pool.first_at.is_some_and(|first_at| now >= first_at + AGE_MAX) {
            *pool = Interned::default();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_messages_are_one_allocation_until_the_pool_expires() {
        let pool = MessagePool::default();
        let before = Instant::now();
        let (first, other) = (pool.intern(b"a"), pool.intern(b"b"));
        pool.expire(before + AGE_MAX / 2);
        assert!(Arc::ptr_eq(&first, &pool.intern(b"a")));
        assert_eq!(*other, *b"b");
        pool.expire(Instant::now() + AGE_MAX);
        assert_eq!(Arc::strong_count(&first), 1);
    }

    #[test]
    fn the_pool_is_bounded_by_count_and_by_size() {
        for (count, bytes) in [(MESSAGES_MAX, 8), (2, BYTES_MAX / 2)] {
            let pool = MessagePool::default();
            let first = pool.intern(b"first");
            for number in 0..=count {
                pool.intern(&number.to_le_bytes().repeat(bytes / 8));
            }
            assert_eq!(Arc::strong_count(&first), 1, "{count} messages of {bytes} bytes");
        }
    }
}
