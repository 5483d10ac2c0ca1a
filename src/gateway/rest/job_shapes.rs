//! Request bodies of the job routes, whose names and units are those of existing servers. Responses
//! are the answers of the methods in snake case.

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use utoipa::ToSchema;

pub(super) use super::shapes::ErrorAnswer;

/// A job to enqueue.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Enqueue {
    /// The input of the job: any JSON.
    #[serde(default)]
    pub(super) payload: Json,
    /// The job type, which selects the handler. By default `payload.task`, or else "default".
    pub(super) r#type: Option<String>,
    /// Jobs with a higher priority run first, from -100 to 100.
    pub(super) priority: Option<i64>,
    /// Seconds to wait before the first attempt.
    pub(super) delay: Option<u64>,
    /// The earliest start, in milliseconds since the Unix epoch.
    pub(super) run_at: Option<u64>,
    /// Maximum number of attempts.
    pub(super) max_attempts: Option<u32>,
    /// Visibility timeout: seconds that a lease lasts.
    pub(super) visibility_timeout: Option<u64>,
    /// Maximum duration of an attempt in seconds, however often its lease is extended.
    pub(super) timeout: Option<u64>,
    /// Deduplication id: jobs with the same id count as one for a while.
    pub(super) dedup_id: Option<String>,
    /// How long the deduplication id is remembered, in seconds.
    pub(super) dedup_ttl: Option<u64>,
    /// Whether a duplicate is refused with 409, instead of returning the existing job with 200.
    pub(super) dedup_reject: Option<bool>,
    /// Whether the deduplication id is released as soon as the job is finished.
    pub(super) dedup_release: Option<bool>,
    /// The longest wait after the first failed attempt, in milliseconds.
    pub(super) backoff_ms: Option<u64>,
    /// The longest wait between attempts, in milliseconds.
    pub(super) backoff_max_ms: Option<u64>,
    /// Seconds that the job is kept after it is done.
    pub(super) retention: Option<u64>,
}

/// The enqueued job.
#[derive(Serialize, ToSchema)]
pub(super) struct MadeJob {
    pub(super) job_id: String,
    pub(super) status: &'static str,
    /// Whether the job existed already.
    pub(super) duplicate: bool,
}

/// A worker's request for jobs.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Lease {
    /// The name that the worker has given itself.
    pub(super) worker_id: String,
    /// The job types that the worker accepts; by default all.
    pub(super) types: Option<Vec<String>>,
    /// Maximum number of jobs, up to 100.
    pub(super) max: Option<usize>,
    /// Long polling: seconds to wait for the first job.
    pub(super) wait: Option<f64>,
}

/// The token of a lease.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Token {
    pub(super) lease_token: String,
}

/// Acknowledges a job that is done.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Ack {
    pub(super) lease_token: String,
    /// The result of the job: any JSON.
    pub(super) result: Option<Json>,
    /// Writes that are committed with the acknowledgement, as the operations of kv:commit.
    pub(super) effects: Option<Vec<Json>>,
}

/// Reports a failed attempt.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Nack {
    pub(super) lease_token: String,
    /// The reason, for people.
    pub(super) reason: Option<String>,
    /// Whether the job must not be retried.
    pub(super) permanent: Option<bool>,
    /// Seconds to wait before the next attempt.
    pub(super) delay: Option<u64>,
}

/// Extends a lease.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Extend {
    pub(super) lease_token: String,
    /// Seconds from now; by default, the duration of the lease.
    pub(super) seconds: Option<u64>,
}

/// Reports the progress of a job.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Percent {
    pub(super) lease_token: String,
    /// Percent, from 0 to 100.
    pub(super) progress: f64,
    /// A message for people.
    pub(super) message: Option<String>,
    /// Data for programs: any JSON.
    pub(super) data: Option<Json>,
}

/// Cancels a job.
#[derive(Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Cancel {
    /// The reason, for people.
    pub(super) reason: Option<String>,
}

/// Selects finished jobs; by default, the whole dead-letter queue.
#[derive(Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Which {
    /// DLQ, FAILED, CANCELLED or, to be purged, DONE.
    pub(super) status: Option<String>,
    /// Only jobs of this type.
    pub(super) r#type: Option<String>,
    /// Only jobs that finished before this time, in milliseconds since the Unix epoch.
    pub(super) before: Option<u64>,
    /// Maximum number of jobs.
    pub(super) limit: Option<usize>,
}

/// A cron schedule, which enqueues jobs.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Schedule {
    /// Cron expression: minute, hour, day of the month, month, day of the week.
    pub(super) cron: String,
    /// The time zone, such as Europe/Berlin; by default UTC.
    pub(super) timezone: Option<String>,
    /// The type of its jobs.
    pub(super) r#type: String,
    /// Their payload: any JSON.
    #[serde(default)]
    pub(super) payload: Json,
    /// Their priority, from -100 to 100.
    pub(super) priority: Option<i8>,
    /// Maximum number of attempts of its jobs.
    pub(super) max_attempts: Option<u32>,
    /// What happens to runs that were missed: once, skip or all.
    pub(super) missed: Option<String>,
    /// Whether the schedule is paused.
    pub(super) paused: Option<bool>,
}
