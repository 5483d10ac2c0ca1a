//! The lock of a node's data directory, which its threads share.

use std::fmt::Debug;
use std::sync::Arc;

use tokio_util::sync::{CancellationToken, DropGuard};

/// Held by everything that writes to the directory: on a slow disk, a thread can outlive its node.
#[derive(Debug)]
pub(super) struct SharedLock {
    _lock: Box<dyn Send + Sync + Debug>,
    /// Dropped after the lock.
    released: DropGuard,
}

impl SharedLock {
    pub(super) fn new(lock: Box<dyn Send + Sync + Debug>) -> Arc<Self> {
        Arc::new(Self { _lock: lock, released: CancellationToken::new().drop_guard() })
    }

    /// Returns a token that is cancelled when the lock is released.
    pub(super) fn released(&self) -> CancellationToken {
        self.released.token().child_token()
    }
}
