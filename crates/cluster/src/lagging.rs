//! Log retention for lagging followers: the state that log compaction and replication share.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use store::LogPosition;
use tokio::sync::watch;

/// The followers that are behind the log of the leader.
#[derive(Debug, Default)]
pub(crate) struct LaggingFollowers {
    /// Snapshots that are being sent, and that were sent since the last compaction check.
    sending: AtomicUsize,
    sent: AtomicUsize,
    /// The log index that a follower must have, or it gets a snapshot instead of entries.
    required: AtomicU64,
    /// The oldest snapshot that may still be sent.
    oldest_sent: watch::Sender<Option<LogPosition>>,
}

/// Counts a snapshot as being sent, until it is dropped.
pub(crate) struct SnapshotTransfer<'a>(&'a LaggingFollowers);

impl LaggingFollowers {
    pub(crate) fn begin_transfer(&self) -> SnapshotTransfer<'_> {
        self.sending.fetch_add(1, Ordering::SeqCst);
        SnapshotTransfer(self)
    }

    /// Whether a follower receives a snapshot, or has since the last call: Openraft only keeps
    /// entries for it once it has begun to send them.
    pub(crate) fn take_need_for_log(&self) -> bool {
        let is_sending = self.sending.load(Ordering::SeqCst) > 0;
        self.sent.swap(0, Ordering::SeqCst) > 0 || is_sending
    }

    /// Gives up the followers that lack an entry. Openraft purges no entry that it is sending, and
    /// falls back to a snapshot only after an error.
    pub(crate) fn give_up_below(&self, index: Option<u64>) {
        self.required.store(index.unwrap_or(0), Ordering::SeqCst);
    }

    /// Aborts the transfers of older snapshots: a deleted file takes its room until it is closed.
    pub(crate) fn abort_transfers_before(&self, snapshot: Option<LogPosition>) {
        self.oldest_sent.send_replace(snapshot);
    }

    /// Completes when the transfer of this snapshot is to be aborted.
    pub(crate) async fn transfer_is_aborted(&self, snapshot: LogPosition) {
        // The sender is not dropped meanwhile.
        let _ = self.oldest_sent.subscribe().wait_for(|oldest| *oldest > Some(snapshot)).await;
    }

    /// Whether a follower whose last entry has this index is given up.
    pub(crate) fn is_given_up(&self, index: u64) -> bool {
        index < self.required.load(Ordering::SeqCst)
    }
}

impl Drop for SnapshotTransfer<'_> {
    fn drop(&mut self) {
        self.0.sent.fetch_add(1, Ordering::SeqCst);
        self.0.sending.fetch_sub(1, Ordering::SeqCst);
    }
}
