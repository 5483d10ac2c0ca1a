//! Administration of the queue: cancels, retries, replays and purges jobs.

use super::JobQueue;
use super::ack::shortened;
use super::error::QueueError;
use super::ids::{JobId, JobType};
use super::job::{AttemptOutcome, Job, Status};
use super::keys;
use super::step::{EventKind, JobStep};
use store::View;

/// The highest number of jobs that one step replays or purges; a larger request takes several.
const BATCH: usize = 500;

/// Selects finished jobs.
#[derive(Clone, Debug)]
pub struct FinishedJobFilter {
    /// Their status.
    pub status: Status,
    /// Only jobs of this type.
    pub kind: Option<JobType>,
    /// Only jobs that finished before this time, in milliseconds since the Unix epoch.
    pub before: Option<u64>,
}

/// The result of a dead-letter replay.
#[derive(Debug)]
pub struct ReplayOutcome {
    /// How many jobs wait again.
    pub replayed: usize,
    /// How many of the selected jobs were refused, or not tried after an error.
    pub left: usize,
    /// Why jobs are left: the last refusal.
    pub reason: Option<QueueError>,
}

impl JobQueue {
    /// Cancels a job that has not finished. Its worker is notified, and can no longer acknowledge
    /// it.
    ///
    /// # Errors
    /// If there is no such job, it has finished, or the store cannot write.
    pub async fn cancel(&self, id: JobId, reason: Option<String>) -> Result<Status, QueueError> {
        self.transact(move |step| step.cancel(id, reason)).await
    }

    /// Retries a failed or cancelled job, with all its attempts.
    ///
    /// # Errors
    /// If there is no such job, it is completed or running, or the store cannot write.
    pub async fn retry(&self, id: JobId) -> Result<Status, QueueError> {
        self.transact(move |step| step.retry(id)).await
    }

    /// Retries the selected jobs (dead-letter replay), at most `limit`.
    ///
    /// # Errors
    /// If none is replayed because the queue is full or the store cannot write.
    pub async fn replay(&self, which: FinishedJobFilter, limit: usize) -> Result<ReplayOutcome, QueueError> {
        let ids: Vec<JobId> =
            finished_keys(&self.store().view(), &which, limit).into_iter().filter_map(keys::id_of).collect();
        let (mut replayed, mut gone, mut skipped, mut refused) = (0, 0, None, None);
        for part in ids.chunks(BATCH) {
            let steps = part.iter().copied().map(|id| self.transaction(0, move |step| step.retry(id)));
            for done in self.transact_each(steps).await {
                match done {
                    Ok(_) => replayed += 1,
                    // Another caller was faster.
                    Err(QueueError::NotFound(_) | QueueError::Status { .. }) => gone += 1,
                    // Other jobs may still fit.
                    Err(error @ (QueueError::Duplicate(_) | QueueError::ShareFull { .. })) => {
                        skipped = Some(error)
                    }
                    Err(error) => refused = Some(error),
                }
            }
            if refused.is_some() {
                break;
            }
        }
        match refused {
            Some(error) if replayed == 0 => Err(error),
            _ => {
                Ok(ReplayOutcome { replayed, left: ids.len() - replayed - gone, reason: refused.or(skipped) })
            }
        }
    }

    /// Deletes the selected jobs, at most `limit`. Returns how many.
    ///
    /// # Errors
    /// If the store cannot write.
    pub async fn purge(&self, which: FinishedJobFilter, limit: usize) -> Result<usize, QueueError> {
        self.in_batches(limit, move |step, left| step.purge(&which, left)).await
    }

    async fn in_batches(
        &self,
        limit: usize,
        batch: impl Fn(&mut JobStep<'_>, usize) -> usize + Clone + Send + 'static,
    ) -> Result<usize, QueueError> {
        let mut done = 0;
        while done < limit {
            let (batch, left) = (batch.clone(), limit - done);
            match self.transact(move |step| Ok(batch(step, left))).await? {
                0 => break,
                count => done += count,
            }
        }
        Ok(done)
    }
}

impl JobStep<'_> {
    /// Cancels a job that has not finished. Idempotent.
    pub(super) fn cancel(&mut self, id: JobId, reason: Option<String>) -> Result<Status, QueueError> {
        let mut job = self.job(id)?;
        let reason = reason.as_deref().map(shortened);
        match job.status {
            Status::Cancelled => return Ok(Status::Cancelled),
            Status::Pending => self.unindex(&job),
            Status::InProgress => {
                self.unindex(&job);
                job.end_attempt(AttemptOutcome::Cancelled, reason.clone(), self.now_ms);
            }
            status => return Err(QueueError::Status { id, status, done: "cancelled" }),
        }
        job.error = reason.clone().or(job.error);
        // Nothing else limits how many of them there are.
        job.retention = job.retention.min(self.options.retention.as_ms() / 1_000);
        self.finish(job, Status::Cancelled, EventKind::Cancelled, reason);
        Ok(Status::Cancelled)
    }

    /// Retries a failed or cancelled job, with all its attempts. A delayed job becomes ready at
    /// once.
    pub(super) fn retry(&mut self, id: JobId) -> Result<Status, QueueError> {
        let job = self.job(id)?;
        match job.status {
            Status::Failed | Status::Dlq | Status::Cancelled => self.requeue(job)?,
            Status::Pending if job.run_at.is_some() => {
                self.unindex(&job);
                self.save(Job { run_at: None, ..job }, EventKind::Retried, None);
            }
            Status::Pending => {}
            status => return Err(QueueError::Status { id, status, done: "tried again" }),
        }
        Ok(Status::Pending)
    }

    fn requeue(&mut self, mut job: Job) -> Result<(), QueueError> {
        self.check_capacity(job.owner.as_ref(), 0)?;
        self.restore_dedup(&mut job)?;
        self.unindex(&job);
        job.status = Status::Pending;
        (job.attempts, job.completed_at, job.lease_until, job.run_at) = (0, None, None, None);
        self.save(job, EventKind::Retried, None);
        Ok(())
    }

    /// Deletes selected jobs, at most `limit` and one batch. Returns how many.
    pub(super) fn purge(&mut self, which: &FinishedJobFilter, limit: usize) -> usize {
        let found = finished_keys(self.view, which, limit.min(BATCH));
        found.iter().for_each(|key| self.delete_finished(key));
        found.len()
    }
}

/// The index keys of the selected jobs, at most `limit`.
fn finished_keys<'a>(view: &'a View, which: &FinishedJobFilter, limit: usize) -> Vec<&'a [u8]> {
    let family = keys::finished_keys(which.status);
    let types = match &which.kind {
        Some(kind) => vec![kind.clone()],
        None => keys::types(view, family).collect(),
    };
    let early =
        |key: &[u8]| which.before.is_none_or(|before| keys::time_of(key).is_none_or(|at| at < before));
    let mut found = Vec::new();
    for kind in types {
        let prefix = keys::type_prefix(family, &kind);
        let keys = view.prefix(prefix.as_bytes()).map(|(key, _)| key).take_while(|key| early(key));
        found.extend(keys.take(limit - found.len()));
    }
    found
}
