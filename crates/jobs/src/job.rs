//! The record of a job, stored as JSON at `job:{id}`. Field names are those of existing servers.

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;

use super::ids::{JobId, JobType, LeaseToken};
use telemetry::{RequestLabels, TraceContext};

/// The status of a job.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Status {
    /// Waits to be leased: now, or at its `run_at`.
    Pending,
    /// A worker holds its lease.
    InProgress,
    /// Completed successfully.
    Done,
    /// Failed permanently: its worker ruled out a retry.
    Failed,
    /// In the dead-letter queue: all its attempts have failed.
    Dlq,
    /// Cancelled by a caller.
    Cancelled,
}

impl Status {
    /// All statuses, in the order of the life cycle.
    pub const ALL: [Self; 6] =
        [Self::Pending, Self::InProgress, Self::Done, Self::Failed, Self::Dlq, Self::Cancelled];

    /// The name on the wire.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "PENDING",
            Self::InProgress => "IN_PROGRESS",
            Self::Done => "DONE",
            Self::Failed => "FAILED",
            Self::Dlq => "DLQ",
            Self::Cancelled => "CANCELLED",
        }
    }

    /// Whether the job is in a final state, which only a caller can change.
    pub fn is_finished(self) -> bool {
        !matches!(self, Self::Pending | Self::InProgress)
    }
}

impl std::fmt::Display for Status {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

/// How an attempt at a job ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AttemptOutcome {
    /// The worker acknowledged the job.
    Done,
    /// The worker reported a failure.
    Failed,
    /// The lease expired.
    Expired,
    /// The worker returned the job unprocessed; it does not count as an attempt.
    Released,
    /// The job was cancelled during the attempt.
    Cancelled,
}

/// One attempt at a job.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct JobAttempt {
    /// The number of the attempt, from 1.
    pub attempt: u32,
    /// The name of the worker.
    pub worker_id: String,
    /// When it was leased, in milliseconds since the Unix epoch.
    pub started_at: u64,
    /// When it ended, in milliseconds since the Unix epoch.
    pub ended_at: u64,
    /// How it ended.
    pub outcome: AttemptOutcome,
    /// The error, if it failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// Retry with exponential backoff and jitter: the wait before the next attempt is a random time up
/// to `initial_ms`, which doubles with each attempt up to `max_ms`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Backoff {
    /// The limit after the first attempt.
    pub initial_ms: u64,
    /// The highest limit.
    pub max_ms: u64,
}

/// The owner of a job, and the permissions for its effects.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct JobOwner {
    /// The account ID of the owner, which stays the same when the account is renamed. `None` if the
    /// caller was anonymous.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    /// The permissions of the owner when it enqueued the job.
    #[serde(default)]
    pub grants: Vec<String>,
    /// The scopes of its API key, if it has used one. They also limit rules that ask for no
    /// permission.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scopes: Option<Vec<String>>,
}

/// The lease of a job, as it is stored.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct LeaseRecord {
    pub(super) token: LeaseToken,
    pub(super) started_at: u64,
    /// The name of the caller that holds the lease, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) by: Option<String>,
}

/// A job. Times are in milliseconds since the Unix epoch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Job {
    /// The ID.
    pub id: JobId,
    /// The type, which selects the handler.
    #[serde(rename = "type")]
    pub kind: JobType,
    /// The payload. A long one is stored under a key of its own.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "given")]
    pub payload: Option<Box<RawValue>>,
    /// The status.
    pub status: Status,
    /// The priority, from -100 to 100; higher ones come first.
    #[serde(default)]
    pub priority: i8,
    /// Attempts that were started.
    pub attempts: u32,
    /// The highest number of attempts.
    pub max_attempts: u32,
    /// The visibility timeout: seconds that a lease lasts.
    pub visibility_timeout: u64,
    /// Seconds that one attempt may take, however often its lease is renewed. `None` is no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout: Option<u64>,
    /// When it was enqueued.
    pub created_at: u64,
    /// When it last changed.
    pub last_updated: u64,
    /// The earliest time at which it may be leased.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run_at: Option<u64>,
    /// When the lease expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease_until: Option<u64>,
    /// The worker that had the last lease.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worker_id: Option<String>,
    /// The deduplication ID: for a while, jobs with the same one are the same job.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dedup_id: Option<String>,
    /// Whether `dedup_id` can be used again as soon as this job has finished.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) dedup_release: bool,
    /// When `dedup_id` would expire, if this finished job expires before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) dedup_until: Option<u64>,
    /// The error of the last attempt that failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// When it finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub completed_at: Option<u64>,
    /// The name of the caller that enqueued it, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created_by: Option<String>,
    /// The owner. `None` if the server has enqueued the job for itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<JobOwner>,
    /// The schedule that enqueued it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<String>,
    /// The span that has enqueued it, if its trace is recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trace: Option<TraceContext>,
    /// The backoff between attempts.
    pub backoff: Backoff,
    /// Seconds that it is kept after it has finished.
    pub retention: u64,
    /// The last attempts, the oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub history: Vec<JobAttempt>,
    /// What its handlers have logged, the oldest line first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub log: Vec<JobLogLine>,
    /// Counts the changes of the status: of two reports of a job, the one with the higher number is
    /// newer.
    pub sequence: u64,
    /// The position among all jobs: the revision of the commit that enqueued it, or less by fair
    /// queueing.
    pub(super) order: u64,
    /// The last lease.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) lease: Option<LeaseRecord>,
    // The last member, so that a record can be read without it.
    /// The result that the worker returned.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "given")]
    pub result: Option<Box<RawValue>>,
}

/// Reads a member that is present. `null` is a value like any other, not `None`.
fn given<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Box<RawValue>>, D::Error> {
    Box::<RawValue>::deserialize(from).map(Some)
}

/// A line that the handler of a job has logged.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct JobLogLine {
    /// When, in milliseconds since the Unix epoch.
    pub at: u64,
    /// The number of the attempt.
    pub attempt: u32,
    /// The text.
    pub text: String,
}

/// Bytes of a line in the log of a job, what each needs besides, and bytes of all: the oldest ones
/// are dropped.
pub(super) const LOG_LINE_MAX: usize = 1_024;
const LOG_LINE_FRAME: usize = 64;
const LOG_MAX: usize = 16 * 1_024;

/// Attempts that are kept in `history`.
const HISTORY_MAX: usize = 20;

impl Job {
    /// Whether this subject owns the job.
    pub fn is_owned_by(&self, subject: &str) -> bool {
        self.subject() == Some(subject)
    }

    /// The account ID of its owner, if it has one.
    pub(super) fn subject(&self) -> Option<&str> {
        self.owner.as_ref()?.subject.as_deref()
    }

    /// The span of its current or last attempt: the parent of what its worker does.
    pub fn attempt_span(&self) -> Option<TraceContext> {
        // Each attempt has another id, which is known before it begins.
        let id = self.id.low_bits() ^ u64::from(self.attempts).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        self.trace.map(|trace| trace.with_span(id))
    }

    /// What log lines of its handler say: its id instead of that of a request, and the span of the
    /// attempt.
    pub(super) fn labels(&self) -> RequestLabels {
        RequestLabels { id: self.id.hyphenated(), user: None, trace: self.attempt_span() }
    }

    /// When its lease expires at the latest, however often it is renewed.
    pub(super) fn deadline(&self) -> Option<u64> {
        Some(self.lease.as_ref()?.started_at.saturating_add(self.timeout?.saturating_mul(1_000)))
    }

    /// Whether this is the token of its current lease, and the lease has not expired.
    pub(super) fn is_held_by(&self, token: LeaseToken, now_ms: u64) -> bool {
        let held = self.lease.as_ref().is_some_and(|lease| lease.token == token);
        held && self.status == Status::InProgress && self.lease_until.is_some_and(|until| until > now_ms)
    }

    /// Whether the last attempt had this token and this outcome: the same request was made before.
    pub(super) fn has_ended(&self, token: LeaseToken, outcome: AttemptOutcome) -> bool {
        let held = self.lease.as_ref().is_some_and(|lease| lease.token == token);
        held && self.status != Status::InProgress
            && self.history.last().is_some_and(|attempt| attempt.outcome == outcome)
    }

    /// Adds a line to its log.
    pub(super) fn add_log_line(&mut self, text: String, at: u64) {
        self.log.push(JobLogLine { at, attempt: self.attempts, text });
        let mut room = LOG_MAX;
        let fits = |line: &&JobLogLine| match room.checked_sub(line.text.len() + LOG_LINE_FRAME) {
            Some(left) => {
                room = left;
                true
            }
            None => false,
        };
        let kept = self.log.iter().rev().take_while(fits).count();
        self.log.drain(..self.log.len() - kept);
    }

    /// Adds the attempt to the history and ends the lease.
    pub(super) fn end_attempt(&mut self, outcome: AttemptOutcome, error: Option<String>, now_ms: u64) {
        self.history.push(JobAttempt {
            attempt: self.attempts,
            worker_id: self.worker_id.clone().unwrap_or_default(),
            started_at: self.lease.as_ref().map_or(now_ms, |lease| lease.started_at),
            ended_at: now_ms,
            outcome,
            error,
        });
        let beyond = self.history.len().saturating_sub(HISTORY_MAX);
        self.history.drain(..beyond);
        self.lease_until = None;
    }
}
