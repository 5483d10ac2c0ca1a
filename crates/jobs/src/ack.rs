//! Acknowledges jobs, and the other operations of the holder of a lease: failure reports, lease
//! renewal and the release of a job.

use serde_json::value::RawValue;

use super::error::QueueError;
use super::ids::{JobId, LeaseToken};
use super::job::{AttemptOutcome, Job, Status};
use super::keys;
use super::options::VISIBILITY_MAX;
use super::step::{EventKind, JobStep, written};
use store::{Command, Expiry};

/// The acknowledgement of a completed job.
#[derive(Debug)]
pub struct Ack {
    /// The job.
    pub id: JobId,
    /// The token that proves the lease.
    pub token: LeaseToken,
    /// The result of the job.
    pub result: Option<Box<RawValue>>,
    /// Commands that are applied in the same commit, exactly once.
    pub effects: Vec<Command>,
}

/// What an effect counts beside its key and value.
const EFFECT_BYTES: usize = 64;

impl Ack {
    /// The size of its result and its effects.
    pub(super) fn bytes(&self) -> usize {
        let effects: usize = self.effects.iter().map(|effect| EFFECT_BYTES + effect.bytes()).sum();
        effects + self.result.as_ref().map_or(0, |result| result.get().len())
    }
}

/// The state of a job after its worker has acknowledged, failed or released it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AckOutcome {
    /// The status of the job.
    pub status: Status,
    /// The time of the next attempt, in milliseconds since the Unix epoch.
    pub run_at: Option<u64>,
    /// Whether the request was a repetition, so that it has changed nothing (idempotent).
    pub repeated: bool,
}

/// Characters of a reason that are kept.
const REASON_MAX: usize = 2_048;

/// The error of an attempt whose worker was lost.
pub(super) const WORKER_GONE: &str = "its worker is gone";

/// Truncates a reason to the length that is kept.
pub(super) fn shortened(reason: &str) -> String {
    match reason.char_indices().nth(REASON_MAX) {
        Some((end, _)) => format!("{}…", &reason[..end]),
        None => reason.to_owned(),
    }
}

impl JobStep<'_> {
    /// The job that this lease belongs to, or the outcome if the same request was made before.
    fn held(
        &self,
        id: JobId,
        token: LeaseToken,
        ending: AttemptOutcome,
    ) -> Result<Result<Job, AckOutcome>, QueueError> {
        let job = self.job(id)?;
        if job.is_held_by(token, self.now_ms) {
            return Ok(Ok(job));
        }
        match job.has_ended(token, ending) {
            true => Ok(Err(AckOutcome { status: job.status, run_at: job.run_at, repeated: true })),
            false => Err(QueueError::LeaseLost(id)),
        }
    }

    /// Completes a job. Its effects are applied once, however often the acknowledgement is
    /// repeated.
    pub(super) fn ack(
        &mut self,
        id: JobId,
        token: LeaseToken,
        result: Option<Box<RawValue>>,
        effects: Vec<Command>,
    ) -> Result<AckOutcome, QueueError> {
        let mut job = match self.held(id, token, AttemptOutcome::Done)? {
            Ok(job) => job,
            Err(settled) => return Ok(settled),
        };
        self.unindex(&job);
        job.result = result;
        job.error = None;
        job.end_attempt(AttemptOutcome::Done, None, self.now_ms);
        self.finish(job, Status::Done, EventKind::Acked, None);
        self.commands.extend(effects);
        Ok(AckOutcome { status: Status::Done, run_at: None, repeated: false })
    }

    /// Reports a failed attempt. `permanent` rules out a retry, `delay_ms` replaces the backoff.
    pub(super) fn nack(
        &mut self,
        id: JobId,
        token: LeaseToken,
        reason: Option<&str>,
        permanent: bool,
        delay_ms: Option<u64>,
    ) -> Result<AckOutcome, QueueError> {
        let mut job = match self.held(id, token, AttemptOutcome::Failed)? {
            Ok(job) => job,
            Err(settled) => return Ok(settled),
        };
        self.unindex(&job);
        let reason = reason.map(shortened);
        job.error.clone_from(&reason);
        job.end_attempt(AttemptOutcome::Failed, reason.clone(), self.now_ms);
        if permanent {
            self.finish(job, Status::Failed, EventKind::Nacked, reason);
        } else {
            let wait_ms = delay_ms.unwrap_or_else(|| self.backoff_ms(&job));
            self.try_again(job, wait_ms.min(VISIBILITY_MAX * 365_000), EventKind::Nacked, reason);
        }
        let left = self.events.last().map(|event| (event.job.status, event.job.run_at));
        let (status, run_at) = left.unwrap_or((Status::Pending, None));
        Ok(AckOutcome { status, run_at, repeated: false })
    }

    /// Renews a lease: it ends `seconds` from now, by default after the visibility timeout. Returns
    /// its new end.
    pub(super) fn extend(
        &mut self,
        id: JobId,
        token: LeaseToken,
        seconds: Option<u64>,
    ) -> Result<u64, QueueError> {
        let job = self.job(id)?;
        if !job.is_held_by(token, self.now_ms) {
            return Err(QueueError::LeaseLost(id));
        }
        let until = self.now_ms + seconds.unwrap_or(job.visibility_timeout).clamp(1, VISIBILITY_MAX) * 1_000;
        Ok(self.set_lease_end(job, until))
    }

    /// Renews a lease for the visibility timeout, unless more than that is left of it.
    pub(super) fn resume(&mut self, id: JobId, token: LeaseToken) -> Result<u64, QueueError> {
        let job = self.job(id)?;
        let left = job.lease_until.unwrap_or(0).saturating_sub(self.now_ms).div_ceil(1_000);
        self.extend(id, token, Some(left.max(job.visibility_timeout)))
    }

    /// Moves the end of a lease, at most to the timeout of its job. Returns the new end.
    pub(super) fn set_lease_end(&mut self, mut job: Job, until: u64) -> u64 {
        let until = until.min(job.deadline().unwrap_or(u64::MAX));
        self.unindex(&job);
        job.lease_until = Some(until);
        job.last_updated = self.now_ms;
        self.put(keys::job(job.id), written(&job), Expiry::Never);
        self.put_index_key(keys::timed(keys::LEASED, &job, until), Expiry::Never);
        until
    }

    /// Adds a line to the log of a running job.
    pub(super) fn log(&mut self, id: JobId, token: LeaseToken, text: String) -> Result<(), QueueError> {
        let mut job = self.job(id)?;
        if !job.is_held_by(token, self.now_ms) {
            return Err(QueueError::LeaseLost(id));
        }
        job.add_log_line(text, self.now_ms);
        self.put(keys::job(id), written(&job), Expiry::Never);
        Ok(())
    }

    /// Returns a job unprocessed: it waits again, and the attempt does not count.
    pub(super) fn release(&mut self, id: JobId, token: LeaseToken) -> Result<AckOutcome, QueueError> {
        let mut job = match self.held(id, token, AttemptOutcome::Released)? {
            Ok(job) => job,
            Err(settled) => return Ok(settled),
        };
        self.unindex(&job);
        job.end_attempt(AttemptOutcome::Released, None, self.now_ms);
        job.attempts = job.attempts.saturating_sub(1);
        job.status = Status::Pending;
        self.save(job, EventKind::Released, None);
        Ok(AckOutcome { status: Status::Pending, run_at: None, repeated: false })
    }

    /// Ends a lease that no worker holds. It is a failed attempt, unless it is to be released.
    pub(super) fn reclaim(&mut self, id: JobId, token: LeaseToken, release: bool) {
        match release {
            // If it has expired, the timer handles it.
            true => drop(self.release(id, token)),
            false => self.abandon(id, token),
        }
    }

    /// Expires the lease of a worker that is gone.
    fn abandon(&mut self, id: JobId, token: LeaseToken) {
        if let Ok(job) = self.job(id)
            && job.is_held_by(token, self.now_ms)
        {
            self.expire(job, WORKER_GONE);
        }
    }
}
