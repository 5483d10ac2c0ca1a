//! The bounded queue of the writer thread: first in, first out, taken a whole batch at a time.

use std::mem;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, MutexGuard};
use tokio::sync::{Notify, Semaphore, oneshot};

use super::command::StoreWork;
use super::error::StoreError;
use super::options::StoreOptions;
use super::replicated::Tenure;
use super::reply_batching::ReplyTo;

/// A message to the writer thread.
#[derive(Debug)]
pub(super) enum WriterMessage {
    /// Execute requests and return their results. `permits` is the queue capacity they hold. With a
    /// `tenure`, writes are refused in any other.
    Work { work: Vec<StoreWork>, permits: u32, tenure: Option<Tenure>, answer: ReplyTo },
    /// Flush all answered writes to disk, whatever the sync mode.
    Sync { answer: oneshot::Sender<Result<(), StoreError>> },
    /// Write a snapshot and return its revision.
    Snapshot { answer: oneshot::Sender<Result<u64, StoreError>> },
    /// A snapshot was written, or failed.
    SnapshotDone { revision: u64, written: Result<u64, String>, took: Duration },
    /// Use the schedule of snapshots in these options from now on.
    Reschedule(Box<StoreOptions>),
    /// Execute the queued requests, then stop.
    Close { answer: oneshot::Sender<Result<(), StoreError>> },
}

impl WriterMessage {
    /// The queue capacity that it holds.
    pub(super) fn permits(&self) -> usize {
        if let Self::Work { permits, .. } = self { *permits as usize } else { 0 }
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
    /// Backpressure: callers wait for a permit while the queue is full.
    capacity: Semaphore,
    capacity_max: usize,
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
    /// Whether the writer was asked to run. Until then, all messages were pushed quietly.
    woken: bool,
    closed: bool,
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
        let capacity_max = capacity_max.clamp(1, Semaphore::MAX_PERMITS);
        let capacity = Semaphore::new(capacity_max);
        Self { pending: Mutex::default(), arrived, capacity, capacity_max }
    }

    /// Waits until the queue has capacity for requests, and returns the message that holds it.
    pub(super) async fn admit(
        &self,
        work: Vec<StoreWork>,
        tenure: Option<Tenure>,
        answer: ReplyTo,
    ) -> Result<WriterMessage, StoreError> {
        // More permits than exist would wait forever.
        let weight: usize = work.iter().map(StoreWork::weight).sum();
        let permits = u32::try_from(weight.min(self.capacity_max)).unwrap_or(u32::MAX);
        let permit = self.capacity.acquire_many(permits).await.map_err(|_| StoreError::Closed)?;
        permit.forget();
        Ok(WriterMessage::Work { work, permits, tenure, answer })
    }

    /// Enqueues a message, even if the queue is full, and wakes the writer.
    pub(super) fn push(&self, message: WriterMessage) -> Result<(), StoreError> {
        self.append(message).map(|pending| self.notify(pending))
    }

    /// Enqueues a message and lets the writer sleep. The caller takes it itself
    /// ([`Self::take_quiet`]), or calls [`Self::wake_for_messages`].
    pub(super) fn push_quietly(&self, message: WriterMessage) -> Result<(), StoreError> {
        self.append(message).map(drop)
    }

    fn append(&self, message: WriterMessage) -> Result<MutexGuard<'_, PendingMessages>, StoreError> {
        let mut pending = self.pending.lock();
        if pending.closed {
            return Err(StoreError::Closed);
        }
        pending.messages.push(message);
        Ok(pending)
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
        pending.woken = false;
        let messages = mem::take(&mut pending.messages);
        drop(pending);
        self.release(&messages);
        messages
    }

    /// [`Self::wait`] and [`Self::take`] for a task. The messages keep their permits until
    /// [`Self::finish`]. Cancelling the call loses nothing.
    pub(super) async fn take_async(&self, timeout: Duration) -> Vec<WriterMessage> {
        let empty = self.pending.lock().messages.is_empty();
        if let (true, Arrived::Task(arrived)) = (empty, &self.arrived) {
            // A message that arrives in between is remembered.
            let _ = tokio::time::timeout(timeout, arrived.notified()).await;
        }
        let mut pending = self.pending.lock();
        pending.woken = false;
        mem::take(&mut pending.messages)
    }

    /// Releases the permits of the messages that a task has executed, and puts the rest back in
    /// front.
    pub(super) fn finish(&self, permits: usize, rest: impl Iterator<Item = WriterMessage>) {
        self.capacity.add_permits(permits);
        let mut pending = self.pending.lock();
        if !pending.closed {
            pending.messages.splice(..0, rest);
        }
    }

    /// Lets callers in for messages that were taken.
    fn release(&self, messages: &[WriterMessage]) {
        self.capacity.add_permits(messages.iter().map(WriterMessage::permits).sum());
    }

    /// Closes the queue and drops its messages: their callers get [`StoreError::Closed`].
    pub(super) fn close(&self) {
        self.capacity.close();
        let mut pending = self.pending.lock();
        pending.closed = true;
        let forgotten = mem::take(&mut pending.messages);
        drop(pending);
        drop(forgotten);
    }
}
