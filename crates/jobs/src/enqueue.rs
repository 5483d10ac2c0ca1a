//! Enqueues jobs: validation, deduplication and the limits of the queue (backpressure).

use serde_json::value::RawValue;

use super::error::{QueueError, check_depth};
use super::ids::{JobId, JobType};
use super::job::{Backoff, Job, JobOwner, Status};
use super::keys;
use super::options::{ATTEMPTS_MAX, QueueOptions, TIMEOUT_MAX, VISIBILITY_MAX};
use super::shares;
use super::step::{EventKind, JobStep, PAYLOAD_INSIDE_MAX};
use super::without_result::read_without_result;
use store::{Expiry, Value};
use telemetry::TraceContext;

/// A job to be enqueued. Members that are `None` follow the options.
#[derive(Clone, Debug)]
pub struct NewJob {
    /// Its ID, for a record that refers to it in the same commit. By default a new one.
    pub id: Option<JobId>,
    /// The type, which selects the handler.
    pub kind: JobType,
    /// The payload: any JSON.
    pub payload: Box<RawValue>,
    /// The priority, from -100 to 100; higher ones come first.
    pub priority: i64,
    /// Jobs of one type and priority take turns by this key, such as a user (fair queueing), so
    /// that the backlog of one key does not delay the others.
    pub fairness_key: Option<String>,
    /// The highest number of attempts.
    pub max_attempts: Option<u32>,
    /// The visibility timeout: seconds that a lease lasts.
    pub visibility_timeout: Option<u64>,
    /// Seconds that one attempt may take, however often its lease is renewed.
    pub timeout: Option<u64>,
    /// A delay before it may be leased, in milliseconds.
    pub delay_ms: Option<u64>,
    /// The earliest time at which it may be leased, in milliseconds since the Unix epoch.
    pub run_at: Option<u64>,
    /// The deduplication of the job.
    pub dedup: Option<Deduplication>,
    /// The backoff between attempts.
    pub backoff: Option<Backoff>,
    /// Seconds that it is kept after it has finished.
    pub retention: Option<u64>,
    /// The name of the caller that enqueues it.
    pub created_by: Option<String>,
    /// The owner. `None` is for jobs that the server enqueues for itself: their effects need no
    /// permission.
    pub owner: Option<JobOwner>,
    /// The schedule that enqueues it.
    pub schedule: Option<String>,
    /// The span that causes it, if its trace is recorded.
    pub trace: Option<TraceContext>,
}

/// Deduplication by an idempotency key that the caller chooses.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Deduplication {
    /// The key: jobs of one type and owner with the same ID are one job.
    pub id: String,
    /// How long the ID is remembered, in milliseconds; `None` follows the options.
    pub lifetime_ms: Option<u64>,
    /// Whether a duplicate is rejected. Otherwise the caller gets the existing job.
    pub reject: bool,
    /// Whether the ID can be used again as soon as the job has finished.
    pub release: bool,
}

/// The result of enqueueing a job.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Enqueued {
    /// The ID of the job: that of the existing one, if the request was a duplicate.
    pub id: JobId,
    /// Whether the job existed already.
    pub duplicate: bool,
    /// The status of the job.
    pub status: Status,
}

/// The highest number of bytes of a deduplication ID.
const DEDUP_MAX: usize = 512;

/// The longest delay: a hundred years.
const DELAY_MAX_MS: u64 = 100 * 366 * 86_400_000;

/// The longest time that a finished job is kept, in seconds: ten years.
const RETENTION_MAX: u64 = 10 * 366 * 86_400;

/// The latest `run_at`: the year 9999, in milliseconds since the Unix epoch.
pub(super) const TIME_MAX: u64 = 253_402_300_799_999;

impl NewJob {
    /// Creates a job with a type and a payload. Everything else follows the options.
    /// The job belongs to the trace of the current request.
    pub fn new(kind: JobType, payload: Box<RawValue>) -> Self {
        Self {
            id: None,
            kind,
            payload,
            priority: 0,
            fairness_key: None,
            max_attempts: None,
            visibility_timeout: None,
            timeout: None,
            delay_ms: None,
            run_at: None,
            dedup: None,
            backoff: None,
            retention: None,
            created_by: None,
            owner: None,
            schedule: None,
            trace: telemetry::current_trace(),
        }
    }

    /// Validates what does not depend on the state of the queue.
    pub(super) fn check(&self, options: &QueueOptions) -> Result<(), QueueError> {
        let invalid = |place, text: &str| Err(QueueError::Invalid { place, text: text.to_owned() });
        let (bytes, limit) = (self.payload.get().len(), options.payload_bytes_max.0);
        if bytes > limit {
            return Err(QueueError::TooLarge { what: "payload", bytes, limit });
        }
        check_depth("payload", self.payload.get())?;
        if !(-100..=100).contains(&self.priority) {
            return invalid("priority", "must be from -100 to 100");
        }
        if self.max_attempts.is_some_and(|attempts| !(1..=ATTEMPTS_MAX).contains(&attempts)) {
            return invalid("maxAttempts", "must be from 1 to 1000");
        }
        if self.visibility_timeout.is_some_and(|seconds| !(1..=VISIBILITY_MAX).contains(&seconds)) {
            return invalid("visibilityTimeout", "must be from 1 to 86400 seconds");
        }
        if self.timeout.is_some_and(|seconds| !(1..=TIMEOUT_MAX).contains(&seconds)) {
            return invalid("timeout", "must be from 1 second to 30 days");
        }
        if self.delay_ms.is_some() && self.run_at.is_some() {
            return invalid("runAt", "contradicts delayMs");
        }
        if self.run_at.is_some_and(|at| at > TIME_MAX) {
            return invalid("runAt", "is later than the year 9999");
        }
        if self.delay_ms.is_some_and(|delay| delay > DELAY_MAX_MS) {
            return invalid("delayMs", "is more than a hundred years");
        }
        if self.dedup.as_ref().is_some_and(|dedup| dedup.id.is_empty() || dedup.id.len() > DEDUP_MAX) {
            return invalid("dedupId", "must have from 1 to 512 bytes");
        }
        if self.backoff.is_some_and(|backoff| backoff.initial_ms > backoff.max_ms) {
            return invalid("backoffMs", "must not be more than backoffMaxMs");
        }
        if self.retention.is_some_and(|seconds| seconds > RETENTION_MAX) {
            return invalid("retention", "is more than ten years");
        }
        let lifetime_ms = self.dedup.as_ref().and_then(|dedup| dedup.lifetime_ms);
        if lifetime_ms.is_some_and(|lifetime_ms| lifetime_ms > RETENTION_MAX * 1_000) {
            return invalid("dedupLifetimeMs", "is more than ten years");
        }
        if self.backoff.is_some_and(|backoff| backoff.max_ms > RETENTION_MAX * 1_000) {
            return invalid("backoffMaxMs", "is more than ten years");
        }
        Ok(())
    }
}

impl JobStep<'_> {
    /// Adds a job that has passed [`NewJob::check`], unless it is a duplicate.
    pub(super) fn enqueue(&mut self, new: NewJob) -> Result<Enqueued, QueueError> {
        if let Some(dedup) = &new.dedup
            && let Some(there) =
                self.dedup_holder(&new.kind, (new.created_by.as_deref(), new.owner.as_ref()), &dedup.id)
        {
            return match dedup.reject {
                true => Err(QueueError::Duplicate(there.id)),
                false => Ok(Enqueued { id: there.id, duplicate: true, status: there.status }),
            };
        }
        // A schedule has no caller who could try again.
        let reserve = if new.schedule.is_some() { self.options.waiting_max.div_ceil(10) } else { 0 };
        self.check_capacity(new.owner.as_ref(), reserve)?;
        let id = match new.id {
            Some(id) if read_without_result(self.view, id).is_some() => {
                return Err(QueueError::Duplicate(id));
            }
            id => id.unwrap_or_else(JobId::generate),
        };
        if let Some(dedup) = &new.dedup {
            let lifetime_ms = dedup.lifetime_ms.unwrap_or(self.options.dedup_lifetime.as_ms());
            let until = Expiry::At(self.now_ms.saturating_add(lifetime_ms.max(1)));
            self.put(
                keys::dedup(&new.kind, new.created_by.as_deref(), &dedup.id),
                Value::bytes(id.to_string().into_bytes()),
                until,
            );
        }
        let job = self.build_job(id, new);
        self.save(job, EventKind::Enqueued, None);
        Ok(Enqueued { id, duplicate: false, status: Status::Pending })
    }

    /// Checks whether one more job of this owner may wait. Each limit may be exceeded by `reserve`.
    pub(super) fn check_capacity(&self, owner: Option<&JobOwner>, reserve: usize) -> Result<(), QueueError> {
        let limit = self.options.waiting_max.saturating_add(reserve);
        if self.view.count(keys::READY.as_bytes()) + self.view.count(keys::DELAYED.as_bytes()) >= limit {
            return Err(QueueError::Full { limit });
        }
        let limit = self.options.share().saturating_add(reserve);
        let subject = owner.and_then(|owner| owner.subject.as_deref());
        match subject.is_some_and(|it| shares::waiting_of(self.view, it) >= limit) {
            true => Err(QueueError::ShareFull { limit }),
            false => Ok(()),
        }
    }

    fn build_job(&mut self, id: JobId, new: NewJob) -> Job {
        let options = self.options;
        let order = self.next_order(&new);
        let payload = match new.payload.get().len() > PAYLOAD_INSIDE_MAX {
            true => {
                let value = Value::json(new.payload.get().as_bytes());
                self.put(keys::payload(id), value, Expiry::Never);
                None
            }
            false => Some(new.payload),
        };
        let delayed = new.delay_ms.map(|delay_ms| self.now_ms.saturating_add(delay_ms).min(TIME_MAX));
        let (dedup_id, dedup_release) = new.dedup.map_or((None, false), |it| (Some(it.id), it.release));
        Job {
            id,
            payload,
            status: Status::Pending,
            priority: new.priority.clamp(-100, 100) as i8,
            attempts: 0,
            max_attempts: new.max_attempts.unwrap_or_else(|| options.attempts_of(&new.kind)),
            visibility_timeout: new.visibility_timeout.unwrap_or_else(|| options.visibility_of(&new.kind)),
            timeout: new.timeout.or_else(|| options.timeout_of(&new.kind)),
            created_at: self.now_ms,
            last_updated: self.now_ms,
            run_at: delayed.or(new.run_at).filter(|at| *at > self.now_ms),
            lease_until: None,
            worker_id: None,
            dedup_id,
            dedup_release,
            dedup_until: None,
            error: None,
            result: None,
            completed_at: None,
            created_by: new.created_by,
            owner: new.owner,
            schedule: new.schedule,
            trace: new.trace,
            backoff: new.backoff.unwrap_or(Backoff {
                initial_ms: options.backoff.as_ms(),
                max_ms: options.backoff_max.as_ms(),
            }),
            retention: new.retention.unwrap_or(options.retention.as_ms() / 1_000),
            history: Vec::new(),
            log: Vec::new(),
            sequence: 0,
            order,
            kind: new.kind,
            lease: None,
        }
    }
}
