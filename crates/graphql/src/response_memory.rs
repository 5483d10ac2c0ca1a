//! The memory budget of all responses that are being built. The limit of one response is no bound
//! for many concurrent requests, and anybody may ask for large ones by introspection.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// What all responses may take together: four of the largest.
const BYTES_MAX: usize = 512 << 20;

/// What each response may take without counting, so that small ones never fail.
const UNCOUNTED_BYTES: usize = 256 << 10;

/// The bytes of all responses of a schema.
#[derive(Clone, Default)]
pub(crate) struct ResponseMemory(Arc<AtomicUsize>);

/// The part of one request, which it gives back when it is dropped.
pub(crate) struct MemoryShare {
    all: ResponseMemory,
    bytes: AtomicUsize,
}

impl ResponseMemory {
    pub(crate) fn share(&self) -> MemoryShare {
        MemoryShare { all: self.clone(), bytes: AtomicUsize::new(0) }
    }
}

impl MemoryShare {
    /// Counts a response that has grown to `bytes`. Returns whether that is within the budget.
    pub(crate) fn grow_to(&self, bytes: usize) -> bool {
        let counted = bytes.saturating_sub(UNCOUNTED_BYTES);
        let more = counted.saturating_sub(self.bytes.fetch_max(counted, Ordering::Relaxed));
        more == 0 || self.all.0.fetch_add(more, Ordering::Relaxed) + more <= BYTES_MAX
    }

    /// Gives the bytes back, because the response is complete or was given up.
    pub(crate) fn release(&self) {
        self.all.0.fetch_sub(self.bytes.swap(0, Ordering::Relaxed), Ordering::Relaxed);
    }
}

impl Drop for MemoryShare {
    fn drop(&mut self) {
        self.release();
    }
}
