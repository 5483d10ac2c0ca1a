//! How far the journal is written. Changes of sessions are numbered, like log sequence numbers, so
//! that one can wait for a change without causing a write if it is written already.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::watch;

use super::journal::SessionJournal;

/// The number of the last change, and of the last one that was written or has failed.
#[derive(Debug, Default)]
pub(super) struct JournalProgress {
    changes: AtomicU64,
    written: watch::Sender<u64>,
}

/// Whether a change is written at once, or after `sessions.write_delay`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Urgency {
    Now,
    WithNextBatch,
}

impl JournalProgress {
    /// Call it under the lock of the queue, so that a batch has all changes that were counted
    /// before it was taken.
    pub(super) fn count_change(&self) {
        self.changes.fetch_add(1, Ordering::SeqCst);
    }

    /// The number of the last change. It begins at 1, so that 0 can stand for none.
    pub(super) fn last_change(&self) -> u64 {
        self.changes.load(Ordering::SeqCst) + 1
    }

    pub(super) fn set_written(&self, change: u64) {
        self.written.send_replace(change);
    }
}

impl SessionJournal {
    /// The number of the last change of any session.
    pub(crate) fn last_change(&self) -> u64 {
        self.0.as_ref().map_or(0, |inner| inner.progress.last_change())
    }

    /// Whether the changes up to this number are written, or their write has failed.
    pub(crate) fn is_written(&self, change: u64) -> bool {
        self.0.as_ref().is_none_or(|inner| *inner.progress.written.borrow() >= change)
    }

    /// Waits until the changes up to this number are written, or their write has failed.
    pub(crate) async fn wait_until_written(&self, change: u64, urgency: Urgency) {
        let Some(inner) = self.0.as_ref().filter(|_| !self.is_written(change)) else { return };
        // A change of a session that was queued already has asked for no batch.
        inner.has_work.notify_one();
        if urgency == Urgency::Now {
            inner.urgent.notify_one();
        }
        // The sender is in `inner`, so this cannot fail.
        let _ = inner.progress.written.subscribe().wait_for(|written| *written >= change).await;
    }
}
