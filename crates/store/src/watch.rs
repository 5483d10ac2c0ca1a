//! A watch is a change feed: it delivers each change below a key prefix exactly once, in order and
//! without gaps.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use thiserror::Error;
use tokio::sync::Notify;

use super::change::{Change, CommitRecord};
use super::position::StorePosition;
use super::watch_registry::WatchRegistry;
use super::{Store, View};

/// An event of a watch: all changes of one commit below the watched prefix.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WatchEvent {
    /// The position after these changes, from which a watch can resume.
    pub position: StorePosition,
    /// The revision of their commit.
    pub revision: u64,
    /// The time of the commit, in milliseconds since the Unix epoch.
    pub at: u64,
    /// The changes below the prefix, in order.
    pub changes: Vec<Change>,
}

/// Why a watch ended or could not start.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum WatchError {
    /// The position is no longer in the history, or belongs to another one. Start without one.
    #[error("the position {0} is no longer in the history: watch again without a position")]
    TooOld(StorePosition),
    /// The position is ahead of the history.
    #[error("the position {0} is ahead of the history")]
    Ahead(StorePosition),
    /// Slow consumer: the queue of the watch overflowed. Resume from the position.
    #[error("the watch was too slow and its queue overflowed; watch again from {0}")]
    Lagged(StorePosition),
    /// The store is closed.
    #[error("the store is closed")]
    Closed,
}

/// A subscription to the changes below a prefix. Dropping it ends it.
#[derive(Debug)]
pub struct Watch {
    all: Arc<WatchRegistry>,
    shared: Arc<WatchQueue>,
    position: StorePosition,
}

/// The queue of one watch.
#[derive(Debug)]
pub(super) struct WatchQueue {
    pub(super) prefix: Box<[u8]>,
    queue: Mutex<PendingCommits>,
    arrived: Notify,
    /// The most commits and bytes in the queue.
    limit: (usize, usize),
}

#[derive(Debug, Default)]
struct PendingCommits {
    /// Each with its size.
    commits: VecDeque<(Arc<CommitRecord>, usize)>,
    bytes: usize,
    /// The revision of the last commit pushed. A commit may match the watch by several keys.
    last_revision: u64,
    lagged: bool,
    closed: bool,
}

impl Store {
    /// Subscribes to changes of the keys that begin with `prefix`. They begin after a position,
    /// or now.
    ///
    /// # Errors
    /// If the position is no longer in the history, or the store is closed.
    pub fn watch(&self, prefix: &[u8], from: Option<StorePosition>) -> Result<Watch, WatchError> {
        Ok(self.0.shared.watches.watch(prefix, from)?.0)
    }

    /// Subscribes to changes from now on, and returns the version that they follow. Drop that soon:
    /// it keeps all values of the store in memory that are overwritten or deleted later.
    ///
    /// # Errors
    /// If the store is closed.
    pub fn watch_with_snapshot(&self, prefix: &[u8]) -> Result<(Watch, View), WatchError> {
        let (watch, state) = self.0.shared.watches.watch(prefix, None)?;
        Ok((watch, View::new(state, self.now_ms())))
    }
}

impl WatchQueue {
    pub(super) fn new(prefix: &[u8], limit: (usize, usize)) -> Self {
        Self { prefix: prefix.into(), queue: Mutex::default(), arrived: Notify::new(), limit }
    }

    /// Queues a commit of so many bytes, unless it is queued already.
    pub(super) fn push(&self, commit: &Arc<CommitRecord>, bytes: usize) {
        let mut queue = self.queue.lock();
        if queue.lagged || queue.last_revision == commit.revision {
            return;
        }
        queue.last_revision = commit.revision;
        let (commits_max, bytes_max) = self.limit;
        // A single commit always fits, whatever its size.
        if queue.commits.len() >= commits_max || queue.bytes > bytes_max {
            queue.lagged = true;
        } else {
            queue.bytes += bytes;
            queue.commits.push_back((Arc::clone(commit), bytes));
        }
        drop(queue);
        self.arrived.notify_one();
    }

    /// Ends the watch: it has missed changes.
    pub(super) fn lag(&self) {
        self.queue.lock().lagged = true;
        self.arrived.notify_one();
    }

    pub(super) fn close(&self) {
        self.queue.lock().closed = true;
        self.arrived.notify_one();
    }

    /// Whether the queue is empty.
    pub(super) fn is_idle(&self) -> bool {
        let queue = self.queue.lock();
        queue.commits.is_empty() && !queue.lagged
    }

    fn concerns(&self, change: &Change) -> bool {
        change.concerns(&self.prefix)
    }
}

impl Watch {
    pub(super) fn new(all: Arc<WatchRegistry>, shared: Arc<WatchQueue>, position: StorePosition) -> Self {
        Self { all, shared, position }
    }

    /// Returns the position after the last event taken, or the one at which the watch started.
    pub fn position(&self) -> StorePosition {
        self.position
    }

    /// Advances to the end of the history if no events are queued; `None` if it is already there.
    /// The new position allows a watch of rarely changed keys to resume later.
    pub fn caught_up(&mut self) -> Option<WatchEvent> {
        let (position, at) = self.all.caught_up(&self.shared).filter(|(now, _)| *now != self.position)?;
        self.position = position;
        Some(WatchEvent { position, revision: position.revision, at, changes: Vec::new() })
    }

    /// Waits for the next event. Cancelling the call loses nothing.
    ///
    /// # Errors
    /// If the queue overflowed, after the queued events were taken; or if the store is closed.
    pub async fn next(&mut self) -> Result<WatchEvent, WatchError> {
        loop {
            if let Some(next) = self.try_next() {
                return next;
            }
            // `Notify` remembers an event that arrived in between.
            self.shared.arrived.notified().await;
        }
    }

    /// Waits until commits are queued or the watch has ended. Returns their size in bytes, without
    /// the work of taking one.
    pub async fn wait_for_backlog(&self) -> usize {
        loop {
            {
                let queue = self.shared.queue.lock();
                if !queue.commits.is_empty() || queue.lagged || queue.closed {
                    return queue.bytes;
                }
            }
            self.shared.arrived.notified().await;
        }
    }

    /// Returns the next event, if one is queued.
    pub fn try_next(&mut self) -> Option<Result<WatchEvent, WatchError>> {
        let mut queue = self.shared.queue.lock();
        let Some((commit, bytes)) = queue.commits.pop_front() else {
            return match (queue.lagged, queue.closed) {
                (true, _) => Some(Err(WatchError::Lagged(self.position))),
                (_, true) => Some(Err(WatchError::Closed)),
                _ => None,
            };
        };
        queue.bytes -= bytes;
        drop(queue);
        self.position.revision = commit.revision;
        let changes = commit.changes.iter().filter(|change| self.shared.concerns(change)).cloned().collect();
        Some(Ok(WatchEvent { position: self.position, revision: commit.revision, at: commit.at, changes }))
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.all.forget(&self.shared);
    }
}
