//! A concurrency limit for each user, so that a flood of requests waits behind itself alone.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::actor::Actor;

/// Clones share the limits.
#[derive(Clone, Debug)]
pub(crate) struct UserShares {
    per_user: usize,
    /// The shares of users whose work runs or waits. Anonymous callers have one together.
    shares: Arc<Mutex<HashMap<Option<String>, Weak<Semaphore>>>>,
}

impl UserShares {
    pub(crate) fn new(per_user: usize) -> Self {
        Self { per_user, shares: Arc::default() }
    }

    /// Waits until the user may begin more work, which counts until the result is dropped.
    pub(crate) async fn acquire(&self, actor: &Actor) -> Option<OwnedSemaphorePermit> {
        self.share_of(actor).acquire_owned().await.ok()
    }

    fn share_of(&self, actor: &Actor) -> Arc<Semaphore> {
        let mut shares = self.shares.lock();
        shares.get(&actor.subject).and_then(Weak::upgrade).unwrap_or_else(|| {
            shares.retain(|_, share| share.strong_count() > 0);
            let share = Arc::new(Semaphore::new(self.per_user));
            shares.insert(actor.subject.clone(), Arc::downgrade(&share));
            share
        })
    }
}
