//! A bulkhead: a concurrency limit for each caller. In front of a shared queue, it lets a flood of
//! requests wait behind itself alone.

use std::collections::HashMap;
use std::hash::{BuildHasher, Hash};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A semaphore for each caller. Clones share them.
#[derive(Clone, Debug)]
pub struct Bulkhead {
    per_caller: usize,
    /// By a keyed hash of the caller, so that any type can name one.
    shares: Arc<Mutex<HashMap<u64, Weak<Semaphore>>>>,
}

/// A place in a [`Bulkhead`], until it is dropped.
#[derive(Debug)]
#[must_use]
pub struct BulkheadPermit {
    /// Always there: a share is never closed.
    _permit: Option<OwnedSemaphorePermit>,
}

impl Bulkhead {
    /// Creates a bulkhead with so many places for each caller.
    pub fn new(per_caller: usize) -> Self {
        Self { per_caller: per_caller.min(Semaphore::MAX_PERMITS), shares: Arc::default() }
    }

    /// Waits until the caller has a free place. Its requests get them in order.
    pub async fn acquire(&self, caller: impl Hash) -> BulkheadPermit {
        BulkheadPermit { _permit: self.share_of(caller).acquire_owned().await.ok() }
    }

    /// Waits until all places of the caller are free. There must be fewer than 2³².
    pub async fn wait_until_idle(&self, caller: impl Hash) {
        let all = u32::try_from(self.per_caller).unwrap_or(u32::MAX);
        drop(self.share_of(caller).acquire_many_owned(all).await);
    }

    /// Takes a place of the caller, if one is free.
    pub fn try_acquire(&self, caller: impl Hash) -> Option<BulkheadPermit> {
        Some(BulkheadPermit { _permit: Some(self.share_of(caller).try_acquire_owned().ok()?) })
    }

    fn share_of(&self, caller: impl Hash) -> Arc<Semaphore> {
        let mut shares = self.shares.lock();
        let key = shares.hasher().hash_one(caller);
        shares.get(&key).and_then(Weak::upgrade).unwrap_or_else(|| {
            if shares.len() == shares.capacity() {
                shares.retain(|_, share| share.strong_count() > 0);
                // As many insertions as there are entries pay for the next sweep.
                let active = shares.len();
                shares.reserve(active);
            }
            let share = Arc::new(Semaphore::new(self.per_caller));
            shares.insert(key, Arc::downgrade(&share));
            share
        })
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn only_callers_with_work_are_remembered() {
        let bulkhead = Bulkhead::new(1);
        let _held = bulkhead.acquire(0).await;
        for caller in 1..200_000 {
            drop(bulkhead.acquire(caller).await);
        }
        assert!(bulkhead.shares.lock().capacity() < 16);
        assert!(tokio::task::unconstrained(bulkhead.acquire(0)).now_or_never().is_none());
    }
}
