//! The readers-writer lock of the audit log (decision 0051). A change is planned from the version
//! of the store that is on disk, so it must wait for the flush of those that it may depend on.

use std::sync::Arc;

use tokio::sync::{OwnedRwLockWriteGuard, RwLock};

use super::HEAD;
use store::{AtomicCommit, Check, Command, Condition, Headroom, Store, Value, View};

/// The most commits that share the lock. The queue limit of the store does not apply to them.
const SHARED_MAX: u32 = 64;

/// The free bytes of the store below which the lock is always exclusive.
const SHARED_ROOM_MIN: usize = 1 << 20;

/// A store key without a value, which each exclusive commit writes.
const LAST_EXCLUSIVE: &[u8] = b"audit:last_exclusive";

/// How a commit holds the lock.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LockMode {
    /// The commit runs concurrently with other shared ones, and may share their flush (group
    /// commit). It must write nothing that the shared commit of another caller depends on.
    Shared,
    /// The commit runs alone: it sees all earlier commits, and all later ones see it.
    Exclusive,
}

impl LockMode {
    /// Adds a version check, so that the commit fails if it was planned from a stale view. A view
    /// is stale if an earlier commit released the lock with an unknown outcome, and then succeeded.
    pub(super) fn fence(self, view: &View, commit: &mut AtomicCommit) {
        let key = match self {
            Self::Shared => LAST_EXCLUSIVE,
            Self::Exclusive => {
                commit.commands.push(Command::set(LAST_EXCLUSIVE, Value::bytes(Vec::new())));
                HEAD
            }
        };
        let version = view.get(key).map_or(0, |entry| entry.version);
        commit.checks.push(Check { key: key.into(), condition: Condition::IfVersion(version) });
    }
}

/// The lock, which is granted in the order of requests. Clones share it.
#[derive(Clone, Debug)]
pub(super) struct AuditLock(Arc<RwLock<()>>);

impl AuditLock {
    pub(super) fn new() -> Self {
        Self(Arc::new(RwLock::with_max_readers((), SHARED_MAX)))
    }

    pub(super) async fn exclusive(&self) -> OwnedRwLockWriteGuard<()> {
        Arc::clone(&self.0).write_owned().await
    }

    /// Returns a guard. If the store or its disk is nearly full it is exclusive: each commit must
    /// see the room that those before it have left, or users would take that of administrators.
    pub(super) async fn acquire(&self, mode: LockMode, store: &Store) -> Box<dyn Send> {
        if mode == LockMode::Shared {
            let shared = Arc::clone(&self.0).read_owned().await;
            if store.room_bytes() >= SHARED_ROOM_MIN && store.check_headroom(Headroom::None).is_ok() {
                return Box::new(shared);
            }
        }
        Box::new(self.exclusive().await)
    }
}

#[cfg(test)]
#[path = "lock_tests.rs"]
mod tests;
