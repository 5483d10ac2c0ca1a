//! The bounded queue of the writer thread. When it is full, new operations are refused
//! (backpressure), except a few of each user: one user must not fill it for all.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use tokio::sync::oneshot;

use super::Universes;
use super::engine::UniverseEngine;
use super::error::UniverseError;
use super::gc::{RetentionPolicy, SweepResult};
use super::universe::UniverseId;
use base::UserId;

/// How many times `overlay_bytes` the overlay may grow to while checkpoints fail; beyond that,
/// operations are refused.
const OVERLAY_TIMES_MAX: usize = 8;

/// The limit for the bytes of queued operations. An operation is always accepted if the queue is
/// empty.
const WAITING_BYTES_MAX: usize = 64 << 20;

/// A user with less than this fraction of both limits may exceed them, up to twice their size.
const RESERVED_SHARE: usize = 16;

impl Universes {
    /// Runs an operation on the writer thread and waits until its changes are written. `bytes` is
    /// roughly the memory that it takes in the queue.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        bytes: usize,
        operation: impl FnOnce(&mut UniverseEngine) -> Result<T, UniverseError> + Send + 'static,
    ) -> Result<T, UniverseError> {
        self.submit(bytes, false, operation).await
    }

    /// As [`Universes::run`], for operations that write new objects: fails if the disk is nearly
    /// full.
    pub(super) async fn grow<T: Send + 'static>(
        &self,
        bytes: usize,
        operation: impl FnOnce(&mut UniverseEngine) -> Result<T, UniverseError> + Send + 'static,
    ) -> Result<T, UniverseError> {
        let limit = self.options().disk_free_min;
        match self.shared().store.disk_free_bytes() {
            Some(free) if free < limit.0 as u64 => Err(UniverseError::DiskFull { limit }),
            _ => self.run(bytes, operation).await,
        }
    }

    /// As [`Universes::run`]; with `exclusive`, the operation gets a commit of its own.
    pub(super) async fn submit<T: Send + 'static>(
        &self,
        bytes: usize,
        exclusive: bool,
        operation: impl FnOnce(&mut UniverseEngine) -> Result<T, UniverseError> + Send + 'static,
    ) -> Result<T, UniverseError> {
        self.shared().archive.objects.usable()?;
        // While checkpoints fail, new objects pile up in memory: this bounds them.
        let limit = OVERLAY_TIMES_MAX * self.options().overlay_bytes.0.max(1 << 20);
        if self.shared().archive.overlay.read().bytes > limit {
            return Err(UniverseError::Busy);
        }
        let (answer, answered) = oneshot::channel::<Result<T, UniverseError>>();
        let requested_at = Instant::now();
        let operation = Box::new(move |engine: &mut UniverseEngine| {
            let result = operation(engine);
            let failed = result.is_err();
            let answer = Box::new(move |written: Result<(), UniverseError>| {
                // If the caller is gone, the operation is done all the same.
                let _ = answer.send(written.and(result));
            });
            CompletedOperation { requested_at, failed, answer }
        });
        let message = UniverseMessage::Run { operation, exclusive, bytes, user: telemetry::current_user() };
        self.shared().queue.push(message, self.options().queue_max)?;
        answered.await.unwrap_or_else(|_| {
            let closed = self.shared().queue.is_closed();
            // An operation that panics drops its answer channel; it has changed nothing.
            Err(if closed { UniverseError::Closed } else { UniverseError::Panicked })
        })
    }

    /// Queues one batch of a deletion after the other, until the universe itself is gone.
    pub(super) async fn delete_in_batches(&self, id: UniverseId) -> Result<Vec<UniverseId>, UniverseError> {
        let mut deleted = Vec::new();
        while deleted.first() != Some(&id) {
            let batch = self.run(0, move |engine| engine.delete(id)).await?;
            self.shared().events.deleted(batch.len());
            deleted.splice(..0, batch);
        }
        Ok(deleted)
    }
}

/// An operation in the queue: runs on the engine and returns the callback that answers the caller.
pub(super) type QueuedOperation = Box<dyn FnOnce(&mut UniverseEngine) -> CompletedOperation + Send>;

/// The outcome of an operation that has run but is not written yet.
pub(super) struct CompletedOperation {
    /// When the caller requested it.
    pub(super) requested_at: Instant,
    /// Whether it failed. Its changes are rolled back then.
    pub(super) failed: bool,
    /// Answers the caller, once the changes are written or the write has failed.
    pub(super) answer: Box<dyn FnOnce(Result<(), UniverseError>) + Send>,
}

/// A message to the writer thread.
pub(super) enum UniverseMessage {
    /// Runs an operation. With `exclusive`, it gets a commit of its own.
    Run { operation: QueuedOperation, exclusive: bool, bytes: usize, user: Option<UserId> },
    /// Reports that a checkpoint has finished or failed.
    Checkpointed(Result<u64, UniverseError>),
    /// Runs the garbage collection.
    Sweep { retention: RetentionPolicy, answer: oneshot::Sender<Result<SweepResult, UniverseError>> },
    /// Writes what is pending, and stops the thread. Operations that still wait are refused.
    Close,
}

/// The queue of the writer thread.
#[derive(Default)]
pub(super) struct OperationQueue {
    messages: Mutex<Waiting>,
    arrived: Condvar,
}

#[derive(Default)]
struct Waiting {
    messages: VecDeque<UniverseMessage>,
    /// A rough sum of the memory that the queued operations take.
    bytes: usize,
    closed: bool,
}

impl Waiting {
    /// Whether an operation of a user is accepted.
    fn has_room(&self, of: Option<UserId>, bytes: usize, limit: usize) -> bool {
        let fits = |times: usize| {
            self.messages.len() / times < limit
                && (self.bytes == 0 || self.bytes + bytes <= times * WAITING_BYTES_MAX)
        };
        let has_few = || {
            let is_own =
                |it: &&UniverseMessage| matches!(it, UniverseMessage::Run { user, .. } if *user == of);
            let own = self.messages.iter().filter(is_own).take(limit / RESERVED_SHARE);
            let (count, bytes) = own.fold((0, bytes), |(count, bytes), it| (count + 1, bytes + it.bytes()));
            count < limit / RESERVED_SHARE && bytes <= WAITING_BYTES_MAX / RESERVED_SHARE
        };
        fits(1) || (fits(2) && has_few())
    }

    fn take(&mut self) -> Option<UniverseMessage> {
        let message = self.messages.pop_front()?;
        self.bytes -= message.bytes();
        Some(message)
    }
}

impl UniverseMessage {
    fn bytes(&self) -> usize {
        if let Self::Run { bytes, .. } = self { *bytes } else { 0 }
    }
}

impl OperationQueue {
    /// Appends to the queue, unless it is closed or full. Only operations count against the limit.
    pub(super) fn push(&self, message: UniverseMessage, limit: usize) -> Result<(), UniverseError> {
        let mut waiting = self.messages.lock();
        if waiting.closed {
            return Err(UniverseError::Closed);
        }
        if let UniverseMessage::Run { user, bytes, .. } = message
            && !waiting.has_room(user, bytes, limit)
        {
            return Err(UniverseError::Busy);
        }
        waiting.bytes += message.bytes();
        if let UniverseMessage::Close = message {
            waiting.messages.retain(|queued| matches!(queued, UniverseMessage::Checkpointed(_)));
            (waiting.closed, waiting.bytes) = (true, 0);
        }
        waiting.messages.push_back(message);
        self.arrived.notify_one();
        Ok(())
    }

    pub(super) fn is_closed(&self) -> bool {
        self.messages.lock().closed
    }

    /// The queue length.
    pub(super) fn len(&self) -> usize {
        self.messages.lock().messages.len()
    }

    /// Takes the next element; `None` if none arrives before the timeout.
    pub(super) fn take(&self, timeout: Duration) -> Option<UniverseMessage> {
        let mut waiting = self.messages.lock();
        if waiting.messages.is_empty() {
            self.arrived.wait_for(&mut waiting, timeout);
        }
        waiting.take()
    }

    /// Takes the next element if it is an operation that may share a commit with others, and its
    /// bytes.
    pub(super) fn take_batchable(&self) -> Option<(QueuedOperation, usize)> {
        let mut waiting = self.messages.lock();
        match waiting.messages.front() {
            Some(UniverseMessage::Run { exclusive: false, .. }) => match waiting.take() {
                Some(UniverseMessage::Run { operation, bytes, .. }) => Some((operation, bytes)),
                _ => None,
            },
            _ => None,
        }
    }

    /// Closes the queue and drops its content; the callers get [`UniverseError::Closed`].
    pub(super) fn close(&self) {
        let mut waiting = self.messages.lock();
        waiting.closed = true;
        waiting.messages.clear();
        waiting.bytes = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::UniverseOptions;
    use store::{Store, StoreDeps, StoreOptions};

    #[tokio::test]
    async fn closing_finishes_the_operation_that_runs_and_refuses_those_that_wait() {
        let options = StoreOptions { in_memory: true, ..StoreOptions::default() };
        let store = Store::open(&options, StoreDeps::default()).unwrap();
        let universes = Universes::open(&store, &UniverseOptions::default()).unwrap();
        let ((begin, begun), (end, ended)) = (oneshot::channel(), oneshot::channel());
        let running = universes.run(0, move |_| Ok((begin.send(()), ended.blocking_recv())));
        let later = async {
            begun.await.unwrap();
            let (waiting, sweep) =
                (universes.run(0, |_| Ok(())), universes.sweep(RetentionPolicy::default()));
            tokio::join!(biased; waiting, sweep, universes.close(), async { end.send(()) })
        };
        let (running, later) = tokio::join!(running, later);
        assert!(running.is_ok());
        assert!(matches!(later, (Err(UniverseError::Closed), Err(UniverseError::Closed), ..)), "{later:?}");
    }
}
