//! Reports the outcome of a job that has run in this process. While the disk is full the report is
//! repeated: the work is done, and must not be done again.

use tokio_util::sync::CancellationToken;

use super::dispatcher::PAUSE;
use super::error::QueueError;
use super::ids::{JobId, LeaseToken};
use super::worker::{JobFailure, JobReply};
use super::{Ack, JobQueue};
use store::{Command, CommandError, StoreError};

/// The lease of an attempt that has ended.
pub(super) struct OutcomeReporter<'a> {
    pub(super) queue: &'a JobQueue,
    pub(super) id: JobId,
    pub(super) token: LeaseToken,
    pub(super) cancelled: &'a CancellationToken,
}

impl OutcomeReporter<'_> {
    /// Acknowledges or fails the job. If that is impossible, its lease expires.
    pub(super) async fn report(&self, outcome: Result<JobReply, JobFailure>) {
        let reported = match outcome {
            Ok(reply) => self.ack(reply).await,
            Err(failure) => self.nack(failure).await,
        };
        let reported = match reported {
            Err(
                error @ (QueueError::TooLarge { .. } | QueueError::Invalid { .. } | QueueError::Refused(_)),
            ) => {
                // A retry would return the same result, so it only helps if the queue (`Declined`)
                // or the store was full.
                let permanent = !matches!(
                    error,
                    QueueError::Refused(
                        CommandError::Declined
                            | CommandError::Quota { .. }
                            | CommandError::DiskNearlyFull
                            | CommandError::DeletionTooLarge
                    )
                );
                self.nack(JobFailure { permanent, ..error.into() }).await
            }
            reported => reported,
        };
        if let Err(error) = reported {
            tracing::warn!(%error, job = %self.id, "the outcome of a job could not be reported");
        }
    }

    async fn ack(&self, JobReply { result, mut effects }: JobReply) -> Result<(), QueueError> {
        loop {
            let copies: Option<Vec<_>> = effects.iter().map(Command::try_clone).collect();
            let ack = Ack { id: self.id, token: self.token, result: result.clone(), effects };
            let Err(error) = self.queue.ack(ack).await else { return Ok(()) };
            let is_repeated = copies.is_some() && wait_if_disk_full(&error, self.cancelled).await;
            effects = copies.filter(|_| is_repeated).ok_or(error)?;
        }
    }

    async fn nack(&self, JobFailure { reason, permanent, delay_ms }: JobFailure) -> Result<(), QueueError> {
        loop {
            match self.queue.nack(self.id, self.token, Some(reason.clone()), permanent, delay_ms).await {
                Err(error) if wait_if_disk_full(&error, self.cancelled).await => {}
                reported => return reported.map(drop),
            }
        }
    }
}

/// Pauses if a write has failed because the disk is full. Returns whether to repeat the write.
pub(super) async fn wait_if_disk_full(error: &QueueError, stop: &CancellationToken) -> bool {
    matches!(error, QueueError::Store(StoreError::DiskFull(_)))
        && stop.run_until_cancelled(tokio::time::sleep(PAUSE)).await.is_some()
}
