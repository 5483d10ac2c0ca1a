//! A memory budget, of all responses that are being built or of all parsed requests. The limit of
//! one is no bound for many at a time, and large ones need no permission.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// What all may take together: four of the largest responses.
const BYTES_MAX: usize = 512 << 20;

/// What each may take without counting, so that small ones never fail.
const UNCOUNTED_BYTES: usize = 256 << 10;

/// The bytes of all its shares.
#[derive(Clone, Debug, Default)]
pub(crate) struct MemoryBudget(Arc<AtomicUsize>);

/// The part of one request, which it gives back when it is dropped.
pub(crate) struct MemoryShare {
    all: MemoryBudget,
    bytes: AtomicUsize,
}

impl MemoryBudget {
    pub(crate) fn share(&self) -> MemoryShare {
        MemoryShare { all: self.clone(), bytes: AtomicUsize::new(0) }
    }
}

impl MemoryShare {
    /// Creates an empty share of the same budget.
    pub(crate) fn another(&self) -> Self {
        self.all.share()
    }

    /// Counts that it has grown to `bytes`. Returns whether that is within the budget.
    pub(crate) fn grow_to(&self, bytes: usize) -> bool {
        let counted = bytes.saturating_sub(UNCOUNTED_BYTES);
        let more = counted.saturating_sub(self.bytes.fetch_max(counted, Ordering::Relaxed));
        more == 0 || self.all.0.fetch_add(more, Ordering::Relaxed) + more <= BYTES_MAX
    }

    /// Gives the bytes back.
    pub(crate) fn release(&self) {
        self.all.0.fetch_sub(self.bytes.swap(0, Ordering::Relaxed), Ordering::Relaxed);
    }
}

impl Drop for MemoryShare {
    fn drop(&mut self) {
        self.release();
    }
}
