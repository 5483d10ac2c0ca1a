//! One transition of the state machine: reads the current state and collects the commands and
//! events that follow. It is pure: time, randomness and state are passed in, so the same step gives
//! the same changes on every machine.

use std::collections::BTreeMap;

use serde_json::value::RawValue;

use super::error::QueueError;
use super::heads::Heads;
use super::ids::{JobId, JobType, LeaseToken};
use super::job::{AttemptOutcome, Job, Status};
use super::keys;
use super::options::QueueOptions;
use super::without_result::read_without_result;
use base::Random;
use store::{Command, Condition, Expiry, Value, View};

/// An event in the life of a job.
#[derive(Clone, Debug)]
pub struct JobEvent {
    /// What has happened.
    pub kind: EventKind,
    /// The job after the event, without its payload.
    pub job: Job,
    /// The time, in milliseconds since the Unix epoch.
    pub at: u64,
    /// The reason, if one was given.
    pub reason: Option<String>,
}

/// The kinds of events.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EventKind {
    /// The job was enqueued.
    Enqueued,
    /// A worker got the lease.
    Dequeued,
    /// The worker acknowledged the job.
    Acked,
    /// The worker reported a failure.
    Nacked,
    /// The lease expired.
    LeaseExpired,
    /// The worker returned the job unprocessed.
    Released,
    /// The job was cancelled.
    Cancelled,
    /// The job was enqueued again after it had finished, or before its time.
    Retried,
}

impl EventKind {
    /// The name on the wire.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Enqueued => "enqueued",
            Self::Dequeued => "dequeued",
            Self::Acked => "acked",
            Self::Nacked => "nacked",
            Self::LeaseExpired => "lease_expired",
            Self::Released => "released",
            Self::Cancelled => "cancelled",
            Self::Retried => "retried",
        }
    }
}

/// The context of a step: what it reads, and the commands and events that it collects.
pub(super) struct JobStep<'a> {
    pub(super) view: &'a View,
    pub(super) now_ms: u64,
    pub(super) options: &'a QueueOptions,
    pub(super) heads: &'a Heads,
    pub(super) random: &'a mut Random,
    pub(super) commands: Vec<Command>,
    pub(super) events: Vec<JobEvent>,
    /// By how much the number of waiting jobs changes, for each owner.
    pub(super) shares: BTreeMap<String, isize>,
    /// The bytes of the values in `commands`.
    pub(super) bytes: usize,
}

/// A step with so many bytes of values takes on no further job or schedule. The store refuses a
/// commit of 64 MiB, and would refuse it again at each retry.
pub(super) const STEP_BYTES_MAX: usize = 16 << 20;

/// A longer payload is stored under a key of its own, so that changes of its job do not rewrite it.
pub(super) const PAYLOAD_INSIDE_MAX: usize = 2_048;

impl<'a> JobStep<'a> {
    pub(super) fn new(
        view: &'a View,
        options: &'a QueueOptions,
        heads: &'a Heads,
        random: &'a mut Random,
    ) -> Self {
        let (commands, events, shares) = Default::default();
        Self { view, now_ms: view.now_ms(), options, heads, random, commands, events, shares, bytes: 0 }
    }

    /// Whether the rest of the work is left to the next step.
    pub(super) fn is_full(&self) -> bool {
        self.bytes >= STEP_BYTES_MAX
    }

    /// Ends the step, and returns what follows from it.
    pub(super) fn into_changes(mut self) -> (Vec<Command>, Vec<JobEvent>) {
        self.write_shares();
        (self.commands, self.events)
    }

    /// The job with this id, without its result. Only one that is done has a result, and its record
    /// is never written again.
    pub(super) fn job(&self, id: JobId) -> Result<Job, QueueError> {
        read_without_result(self.view, id).ok_or(QueueError::NotFound(id))
    }

    pub(super) fn put(&mut self, key: String, value: Value, expiry: Expiry) {
        let (key, condition) = (key.into_bytes().into(), Condition::Always);
        self.bytes += value.len();
        self.commands.push(Command::Set { key, value, condition, expiry });
    }

    /// Writes an index key, which has no value.
    pub(super) fn put_index_key(&mut self, key: String, expiry: Expiry) {
        self.put(key, Value::bytes(&b""[..]), expiry);
    }

    pub(super) fn remove(&mut self, key: String) {
        self.commands.push(Command::delete(key.into_bytes()));
    }

    /// Deletes the index keys of a job, before it changes.
    pub(super) fn unindex(&mut self, job: &Job) {
        match job.status {
            Status::Pending => {
                self.remove_from_share(job);
                // Nothing records whether `run_at` has passed, so the job may be in either index.
                self.remove(keys::ready(job));
                if let Some(at) = job.run_at {
                    self.remove(keys::timed(keys::DELAYED, job, at));
                }
            }
            Status::InProgress => {
                self.remove(keys::timed(keys::LEASED, job, job.lease_until.unwrap_or_default()));
            }
            over => {
                self.remove(keys::timed(keys::finished_keys(over), job, job.completed_at.unwrap_or_default()))
            }
        }
    }

    /// Writes a changed job with its index keys, and adds the event.
    pub(super) fn save(&mut self, mut job: Job, kind: EventKind, reason: Option<String>) {
        job.sequence += 1;
        job.last_updated = self.now_ms;
        let expiry = self.expiry(&job);
        self.put(keys::job(job.id), written(&job), expiry);
        if job.payload.is_none() && (job.status.is_finished() || kind == EventKind::Retried) {
            self.commands.push(Command::Expire { key: keys::payload(job.id).into_bytes().into(), expiry });
        }
        if job.status == Status::Pending {
            self.add_to_share(&job);
        }
        let place = match job.status {
            Status::Pending => match job.run_at.filter(|at| *at > self.now_ms) {
                Some(at) => keys::timed(keys::DELAYED, &job, at),
                None => keys::ready(&job),
            },
            Status::InProgress => keys::timed(keys::LEASED, &job, job.lease_until.unwrap_or_default()),
            over => keys::timed(keys::finished_keys(over), &job, job.completed_at.unwrap_or_default()),
        };
        self.put_index_key(place, expiry);
        job.payload = None;
        self.events.push(JobEvent { kind, job, at: self.now_ms, reason });
    }

    /// Moves a job into a final state.
    pub(super) fn finish(&mut self, mut job: Job, status: Status, kind: EventKind, reason: Option<String>) {
        job.status = status;
        job.completed_at = Some(self.now_ms);
        job.run_at = None;
        self.finish_dedup(&mut job);
        self.save(job, kind, reason);
    }

    /// Deletes a finished job, by its index key.
    pub(super) fn delete_finished(&mut self, index_key: &[u8]) {
        self.commands.push(Command::delete(index_key));
        if let Some(id) = keys::id_of(index_key) {
            self.delete_dedup(id);
            self.remove(keys::job(id));
            self.remove(keys::payload(id));
        }
    }

    /// After a failed attempt: schedules a retry after at least `wait_ms`, or moves the job into
    /// the dead-letter queue if it has no attempts left.
    pub(super) fn try_again(&mut self, mut job: Job, wait_ms: u64, kind: EventKind, reason: Option<String>) {
        if job.attempts >= job.max_attempts {
            return self.finish(job, Status::Dlq, kind, reason);
        }
        job.status = Status::Pending;
        job.run_at = (wait_ms > 0).then(|| self.now_ms.saturating_add(wait_ms));
        self.save(job, kind, reason);
    }

    /// The random wait before the next attempt (exponential backoff with full jitter).
    pub(super) fn backoff_ms(&mut self, job: &Job) -> u64 {
        let doublings = job.attempts.saturating_sub(1).min(62);
        let limit = job.backoff.initial_ms.saturating_mul(1 << doublings).min(job.backoff.max_ms);
        self.random.up_to(std::time::Duration::from_millis(limit)).as_millis() as u64
    }

    /// Ends a lease that has expired or whose worker is gone. The time of the lease counts towards
    /// the backoff: a job that crashes its workers waits as long as one that reports a failure.
    pub(super) fn expire(&mut self, mut job: Job, reason: &str) {
        self.unindex(&job);
        let leased_ms = job.lease.as_ref().map_or(0, |lease| self.now_ms.saturating_sub(lease.started_at));
        let reason = reason.to_owned();
        job.error = Some(reason.clone());
        job.end_attempt(AttemptOutcome::Expired, Some(reason.clone()), self.now_ms);
        let wait_ms = self.backoff_ms(&job).saturating_sub(leased_ms);
        self.try_again(job, wait_ms, EventKind::LeaseExpired, Some(reason));
    }

    /// When the record of a job expires.
    pub(super) fn expiry(&self, job: &Job) -> Expiry {
        let kept_ms = match job.status {
            Status::Pending | Status::InProgress => return Expiry::Never,
            Status::Done | Status::Cancelled => job.retention.saturating_mul(1_000),
            Status::Failed | Status::Dlq => match self.options.retention_failed.as_ms() {
                0 => return Expiry::Never,
                kept_ms => kept_ms,
            },
        };
        // Even without retention it can be read for a second by callers that were just notified.
        Expiry::At(self.now_ms.saturating_add(kept_ms.max(1_000)))
    }

    /// How many jobs of a type a family has.
    pub(super) fn count(&self, family: &str, kind: &JobType) -> usize {
        self.view.count(keys::type_prefix(family, kind).as_bytes())
    }
}

/// Serializes a job for the store.
pub(super) fn written(job: &Job) -> Value {
    let mut text = Vec::with_capacity(1_024);
    // Writing to a vector does not fail, and all members can be serialized.
    let _ = serde_json::to_writer(&mut text, job);
    Value::json(text)
}

/// Reads a job, without a payload that is stored apart.
pub(super) fn read(view: &View, id: JobId) -> Option<Job> {
    let value = view.value(keys::job(id).as_bytes())?;
    let job = serde_json::from_slice(value.as_bytes());
    job.inspect_err(|error| tracing::error!(%error, job = %id, "the record of a job cannot be read")).ok()
}

/// Reads the payload of a job, wherever it is stored.
pub(super) fn payload_of(view: &View, job: &Job) -> Option<Box<RawValue>> {
    if let Some(inside) = &job.payload {
        return Some(inside.clone());
    }
    serde_json::from_slice(view.value(keys::payload(job.id).as_bytes())?.as_bytes()).ok()
}

/// Whether this lease is still open in the store: the event that ends it is still to come.
pub(super) fn is_leased(view: &View, id: JobId, token: LeaseToken) -> bool {
    let is_it = |job: &Job| job.lease.as_ref().is_some_and(|lease| lease.token == token);
    read_without_result(view, id).is_some_and(|job| job.status == Status::InProgress && is_it(&job))
}
