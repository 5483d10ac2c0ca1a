//! The bounded queue of the writer thread: first in, first out, taken a whole batch at a time.
//! While it is full, requests wait in a backlog with fair queueing between users (decision 0046).

use std::mem;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, MutexGuard};
use tokio::sync::{Notify, oneshot};

use super::command::StoreWork;
use super::error::StoreError;
use super::fair_queue::{FairQueue, FairQueueTicket};
use super::options::StoreOptions;
use super::replicated::Tenure;
use super::reply_batching::ReplyTo;

/// A message to the writer thread.
#[derive(Debug)]
pub(super) enum WriterMessage {
    /// Execute requests and return their results. `permits` is the queue capacity they hold. With a
    /// `tenure`, writes are refused in any other.
    Work { work: Vec<StoreWork>, permits: usize, tenure: Option<Tenure>, answer: ReplyTo },
    /// Flush all answered writes to disk, whatever the sync mode.
    Sync { answer: oneshot::Sender<Result<(), StoreError>> },
    /// Write a snapshot and return its revision.
    Snapshot { answer: oneshot::Sender<Result<u64, StoreError>> },
    /// The snapshot of this revision was written, or failed.
    SnapshotDone { revision: u64 },
    /// Use the schedule of snapshots in these options from now on.
    Reschedule(Box<StoreOptions>),
    /// Execute the queued requests, then stop.
    Close { answer: oneshot::Sender<Result<(), StoreError>> },
}

impl WriterMessage {
    /// The queue capacity that it holds.
    pub(super) fn permits(&self) -> usize {
        if let Self::Work { permits, .. } = self { *permits } else { 0 }
    }

    /// The keys that its commands name.
    pub(super) fn keys(&self) -> impl Iterator<Item = &[u8]> {
        let work = if let Self::Work { work, .. } = self { &work[..] } else { &[] };
        work.iter().flat_map(StoreWork::commands).filter_map(|command| Some(&**command.key()?))
    }
}

/// Messages that wait for the writer.
#[derive(Debug)]
pub(super) struct WriterQueue {
    pending: Mutex<PendingMessages>,
    arrived: Arrived,
    capacity_max: usize,
}

/// Requests in the backlog. Dropping this withdraws them, unless they have entered the queue: the
/// backlog is bounded by the callers who wait (backpressure).
pub(super) struct BacklogEntry<'a>(&'a WriterQueue, FairQueueTicket);

impl Drop for BacklogEntry<'_> {
    fn drop(&mut self) {
        // Freed without the lock.
        let _withdrawn = self.0.pending.lock().backlog.remove(self.1);
    }
}

/// Whether a caller wakes the writer for its requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum WriterWakeup {
    Now,
    /// It takes them itself ([`WriterQueue::take_quiet`]), or calls
    /// [`WriterQueue::wake_for_messages`].
    Deferred,
}

/// How a message wakes the writer up.
#[derive(Debug)]
enum Arrived {
    Thread(Condvar),
    Task(Notify),
}

#[derive(Debug, Default)]
struct PendingMessages {
    messages: Vec<WriterMessage>,
    /// The capacity that messages hold.
    permits: usize,
    backlog: FairQueue<WriterMessage>,
    /// Whether the writer was asked to run. Until then, all messages were pushed quietly.
    woken: bool,
    closed: bool,
}

impl PendingMessages {
    /// Takes all messages, and as many of the backlog as there is capacity for.
    fn take(&mut self, capacity_max: usize) -> Vec<WriterMessage> {
        while let Some(next) = self.backlog.pop_if(|it| it.permits() <= capacity_max - self.permits) {
            self.permits += next.permits();
            self.messages.push(next);
        }
        self.woken = false;
        mem::take(&mut self.messages)
    }
}

impl WriterQueue {
    /// Creates the queue of a writer thread, which waits for messages with [`Self::wait`].
    pub(super) fn new(capacity_max: usize) -> Self {
        Self::with(capacity_max, Arrived::Thread(Condvar::new()))
    }

    /// Creates the queue of a task, which takes messages with [`Self::take_async`].
    pub(super) fn for_task(capacity_max: usize) -> Self {
        Self::with(capacity_max, Arrived::Task(Notify::new()))
    }

    fn with(capacity_max: usize, arrived: Arrived) -> Self {
        Self { pending: Mutex::default(), arrived, capacity_max: capacity_max.max(1) }
    }

    /// Enqueues requests. If the queue is full they join the backlog, as those of the user whose
    /// call is running: keep the entry until they are answered.
    pub(super) fn submit(
        &self,
        work: Vec<StoreWork>,
        tenure: Option<Tenure>,
        answer: ReplyTo,
        wakeup: WriterWakeup,
    ) -> Result<Option<BacklogEntry<'_>>, StoreError> {
        let weight: usize = work.iter().map(StoreWork::weight).sum();
        // More permits than exist would wait forever.
        let permits = weight.min(self.capacity_max);
        let message = WriterMessage::Work { work, permits, tenure, answer };
        let mut pending = self.lock_if_open()?;
        if !pending.backlog.is_empty() || permits > self.capacity_max - pending.permits {
            let ticket = pending.backlog.push(telemetry::current_user(), weight, message);
            self.notify(pending);
            return Ok(Some(BacklogEntry(self, ticket)));
        }
        pending.permits += permits;
        pending.messages.push(message);
        if wakeup == WriterWakeup::Now {
            self.notify(pending);
        }
        Ok(None)
    }

    /// Enqueues a message without permits, even if the queue is full, and wakes the writer.
    pub(super) fn push(&self, message: WriterMessage) -> Result<(), StoreError> {
        let mut pending = self.lock_if_open()?;
        pending.messages.push(message);
        self.notify(pending);
        Ok(())
    }

    fn lock_if_open(&self) -> Result<MutexGuard<'_, PendingMessages>, StoreError> {
        let pending = self.pending.lock();
        if pending.closed { Err(StoreError::Closed) } else { Ok(pending) }
    }

    /// Wakes the writer, with or without a message.
    pub(super) fn wake(&self) {
        self.notify(self.pending.lock());
    }

    /// Wakes the writer if any message waits.
    pub(super) fn wake_for_messages(&self) {
        let pending = self.pending.lock();
        if !pending.messages.is_empty() {
            self.notify(pending);
        }
    }

    fn notify(&self, mut pending: MutexGuard<'_, PendingMessages>) {
        if mem::replace(&mut pending.woken, true) {
            return;
        }
        drop(pending);
        match &self.arrived {
            Arrived::Thread(arrived) => drop(arrived.notify_one()),
            Arrived::Task(arrived) => arrived.notify_one(),
        }
    }

    /// Blocks the writer thread until it is woken, at most until the deadline.
    pub(super) fn wait(&self, deadline: Instant) {
        let mut pending = self.pending.lock();
        if let (false, Arrived::Thread(arrived)) = (pending.woken, &self.arrived) {
            arrived.wait_until(&mut pending, deadline);
        }
    }

    /// Takes all queued messages.
    pub(super) fn take(&self) -> Vec<WriterMessage> {
        self.take_from(self.pending.lock())
    }

    /// Whether messages wait for which the writer was not woken.
    pub(super) fn has_quiet(&self) -> bool {
        let pending = self.pending.lock();
        !pending.woken && !pending.messages.is_empty()
    }

    /// Takes all queued messages, unless the writer was woken for them.
    pub(super) fn take_quiet(&self) -> Vec<WriterMessage> {
        let pending = self.pending.lock();
        if pending.woken { Vec::new() } else { self.take_from(pending) }
    }

    fn take_from(&self, mut pending: MutexGuard<'_, PendingMessages>) -> Vec<WriterMessage> {
        let messages = pending.take(self.capacity_max);
        (pending.permits, pending.woken) = (0, !pending.backlog.is_empty());
        messages
    }

    /// [`Self::wait`] and [`Self::take`] for a task. The messages keep their permits until
    /// [`Self::finish`]. Cancelling the call loses nothing.
    pub(super) async fn take_async(&self, timeout: Duration) -> Vec<WriterMessage> {
        let empty = {
            let pending = self.pending.lock();
            pending.messages.is_empty() && pending.backlog.is_empty()
        };
        if let (true, Arrived::Task(arrived)) = (empty, &self.arrived) {
            // A message that arrives in between is remembered.
            let _ = tokio::time::timeout(timeout, arrived.notified()).await;
        }
        self.pending.lock().take(self.capacity_max)
    }

    /// Releases the permits of the messages that a task has executed, and puts the rest back in
    /// front.
    pub(super) fn finish(&self, permits: usize, rest: impl Iterator<Item = WriterMessage>) {
        let mut pending = self.pending.lock();
        pending.permits -= permits;
        if !pending.closed {
            pending.messages.splice(..0, rest);
        }
    }

    /// Closes the queue and drops its messages: their callers get [`StoreError::Closed`].
    pub(super) fn close(&self) {
        let mut pending = self.pending.lock();
        pending.closed = true;
        let forgotten = (mem::take(&mut pending.messages), mem::take(&mut pending.backlog));
        drop(pending);
        drop(forgotten);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;
    use crate::{Command, Value};

    fn submit<'a>(queue: &'a WriterQueue, key: &str) -> Option<BacklogEntry<'a>> {
        let work = StoreWork::One(Command::set(key.as_bytes(), Value::json(&b"1"[..])));
        queue.submit(vec![work], None, ReplyTo::direct(oneshot::channel().0), WriterWakeup::Now).unwrap()
    }

    fn keys(messages: &[WriterMessage]) -> Vec<u8> {
        messages.iter().flat_map(WriterMessage::keys).flatten().copied().collect()
    }

    #[test]
    fn the_backlog_is_not_overtaken_and_forgets_callers_who_are_gone() {
        let queue = WriterQueue::new(2);
        let [_, _, gone, _waiting] = ["a", "b", "c", "d"].map(|key| submit(&queue, key));
        assert_eq!(keys(&queue.take()), b"ab");
        assert!(queue.pending.lock().woken, "the writer must not sleep on the backlog");
        let _late = submit(&queue, "e");
        drop(gone);
        assert_eq!(keys(&queue.take()), b"de");
    }

    #[tokio::test]
    async fn a_task_takes_the_backlog_without_waiting_once_it_has_released_permits() {
        let queue = WriterQueue::for_task(1);
        let _entries = ["a", "b", "c", "d"].map(|key| submit(&queue, key));
        for key in *b"abcd" {
            assert_eq!(keys(&queue.take_async(Duration::from_secs(60)).now_or_never().unwrap()), [key]);
            queue.finish(1, std::iter::empty());
        }
    }
}
