//! The topics that one standby has yet to get, and the publishers that wait for that.
//!
//! A topic is queued once however often it changes, and its publications stay in its history. So a
//! slow standby costs no memory for publications, and gets larger batches.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use crate::topic::Topic;

/// How far a topic is replicated.
#[derive(Debug, Default)]
pub(crate) struct ReplicationCursor {
    /// The number of its last entry in the queue, from 1.
    entry: u64,
    /// Publications up to this offset were sent.
    pub(super) sent: u64,
}

impl ReplicationCursor {
    /// Whether the topic was never queued.
    pub(super) fn is_new(&self) -> bool {
        self.entry == 0
    }
}

/// Topics in the order in which they have changed.
#[derive(Debug, Default)]
pub(crate) struct ChangeQueue {
    queued: Mutex<QueuedTopics>,
    pushed: Notify,
    progress: watch::Sender<StandbyProgress>,
}

#[derive(Debug, Default)]
struct QueuedTopics {
    topics: VecDeque<Arc<Topic>>,
    /// The number of entries that have left the queue.
    taken: u64,
    has_standby: bool,
}

#[derive(Debug, Default)]
struct StandbyProgress {
    /// The number of the last entry that the standby has.
    acknowledged: u64,
    /// Whether publishers wait.
    synchronous: bool,
    closed: bool,
}

impl ChangeQueue {
    /// Queues a topic unless it is queued. The caller has its lock, so whoever takes it sees the
    /// change.
    pub(super) fn push(&self, topic: &Arc<Topic>, cursor: &mut ReplicationCursor) {
        let mut queued = self.queued.lock();
        if queued.has_standby && cursor.entry <= queued.taken {
            queued.topics.push_back(Arc::clone(topic));
            cursor.entry = queued.last();
            drop(queued);
            self.pushed.notify_one();
        }
    }

    pub(super) fn pop(&self) -> Option<Arc<Topic>> {
        let mut queued = self.queued.lock();
        queued.topics.pop_front().inspect(|_| queued.taken += 1)
    }

    pub(super) fn len(&self) -> usize {
        self.queued.lock().topics.len()
    }

    pub(super) async fn filled(&self) {
        while self.len() == 0 {
            self.pushed.notified().await;
        }
    }

    pub(super) fn start(&self) {
        self.queued.lock().has_standby = true;
    }

    pub(super) fn make_synchronous(&self) {
        self.progress.send_modify(|progress| progress.synchronous = true);
    }

    pub(super) fn acknowledge(&self) {
        let taken = self.queued.lock().taken;
        self.progress.send_modify(|progress| progress.acknowledged = taken);
    }

    pub(super) fn stop(&self) {
        let mut queued = self.queued.lock();
        *queued = QueuedTopics { taken: queued.last(), ..QueuedTopics::default() };
        self.progress.send_modify(|progress| progress.synchronous = false);
    }

    /// Ends the waiting of publishers without success.
    pub(crate) fn close(&self) {
        self.progress.send_modify(|progress| progress.closed = true);
    }

    /// The number of the newest entry.
    pub(super) fn last_entry(&self) -> u64 {
        self.queued.lock().last()
    }

    /// Waits until the standby has an entry, or is given up. `false` if the hub is closed before
    /// that.
    pub(super) async fn replicated(&self, entry: u64) -> bool {
        let mut progress = self.progress.subscribe();
        let is_done = |now: &StandbyProgress| !now.synchronous || now.acknowledged >= entry;
        progress.wait_for(|now| is_done(now) || now.closed).await.is_ok_and(|now| is_done(&now))
    }
}

impl QueuedTopics {
    fn last(&self) -> u64 {
        self.taken + self.topics.len() as u64
    }
}
