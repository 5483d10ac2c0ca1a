//! Writes that pass the backlog of a full queue. They are for writers that all users wait for, and
//! that limit their requests under way themselves: nothing else bounds them.

use tokio::sync::oneshot;

use super::Store;
use super::command::{AtomicCommit, StoreWork};
use super::error::StoreError;
use super::outcome::{CommitOutcome, WorkResult, commit_outcome};
use super::queue::WriterMessage;
use super::reply_batching::ReplyTo;

impl Store {
    /// Like [`Store::commit`], even if the queue is full. The caller must bound its concurrency.
    ///
    /// # Errors
    /// If the disk fails or the store is closed.
    pub async fn commit_with_priority(&self, commit: AtomicCommit) -> Result<CommitOutcome, StoreError> {
        commit_outcome(self.run_with_priority(vec![StoreWork::Commit(commit)]).await?)
    }

    /// Like [`Store::run_all`], even if the queue is full. Call it for one request at a time.
    ///
    /// # Errors
    /// If the disk fails or the store is closed.
    pub async fn run_with_priority(&self, work: Vec<StoreWork>) -> Result<Vec<WorkResult>, StoreError> {
        let (answer, answered) = oneshot::channel();
        let (tenure, answer) = (self.0.tenure, ReplyTo::batched(answer));
        self.0.shared.queue.push(WriterMessage::Work { work, permits: 0, tenure, answer })?;
        answered.await.unwrap_or(Err(StoreError::Closed))
    }
}
