//! Flat combining: a thread that serves many clients runs their writes itself, as one batch,
//! instead of waking the writer thread and being woken by it. Those two hops cost more than short
//! writes do.
//!
//! Nothing here waits for a flush. If answers need one (`sync_mode = "every"`), or the writer
//! is busy, its thread does the work, and is woken once for all requests of this one.

use std::time::Duration;

use tokio::sync::oneshot;

use super::Store;
use super::command::StoreWork;
use super::error::StoreError;
use super::options::SyncMode;
use super::outcome::WorkResult;
use super::queue::{WriterQueue, WriterWakeup};
use super::reply_batching::ReplyTo;

/// How long a thread waits for the batch of another one, before it leaves its own to the writer
/// thread.
const TURN_WAIT: Duration = Duration::from_micros(500);

impl Store {
    /// Like [`Store::run_all`], for a thread with many clients: its other tasks add their requests
    /// first, and then all of them are one batch, which may run on this thread. They wait
    /// for it meanwhile, so it is for requests that take microseconds.
    ///
    /// # Errors
    /// If the disk fails or the store is closed.
    pub async fn run_combined(&self, work: Vec<StoreWork>) -> Result<Vec<WorkResult>, StoreError> {
        let (answer, answered) = oneshot::channel();
        let queue = &self.0.shared.queue;
        let _waiting = queue.submit(work, self.0.tenure, ReplyTo::batched(answer), WriterWakeup::Deferred)?;
        let mut fallback = WakeWriter { queue, needed: true };
        tokio::task::yield_now().await;
        // Mostly, the first of the tasks has seen to the requests of all.
        fallback.needed = queue.has_quiet() && !self.combine();
        drop(fallback);
        answered.await.unwrap_or(Err(StoreError::Closed))
    }

    /// Runs the waiting requests on this thread. Returns `false` if they are left to the writer
    /// thread.
    fn combine(&self) -> bool {
        if self.0.options.sync_mode == SyncMode::Every {
            return false;
        }
        let queue = &self.0.shared.queue;
        let Some(_turn) = self.0.combining.try_lock_for(TURN_WAIT) else { return false };
        // The writer thread may be flushing: nobody waits for it, nor for a snapshot.
        let Some(mut locked) = self.0.writer.try_lock() else { return false };
        let Some(mut writer) = locked.take_if(|writer| !writer.may_stall()) else { return false };
        let messages = queue.take_quiet();
        if !messages.is_empty() {
            writer.process(messages);
            // Whatever flushes stays with the writer thread.
            if writer.next_duty() < writer.wakes_at || writer.rotation_is_due() || writer.snapshot_is_due() {
                queue.wake();
            }
        }
        *locked = Some(writer);
        true
    }
}

/// Leaves requests to the writer thread, also if their task is cancelled.
struct WakeWriter<'a> {
    queue: &'a WriterQueue,
    needed: bool,
}

impl Drop for WakeWriter<'_> {
    fn drop(&mut self) {
        if self.needed {
            self.queue.wake_for_messages();
        }
    }
}
