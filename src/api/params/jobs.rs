//! The parameters of `jobs:*` that enqueue, list and manage jobs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::yes;
use jobs::{JobId, JobType, MissedRunPolicy, Status};

/// Parameters of `jobs:enqueue`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct JobsEnqueueParams {
    /// The type, which selects the handler.
    pub(crate) r#type: JobType,
    /// The payload: any JSON.
    #[serde(default)]
    pub(crate) payload: Json,
    /// The priority, from -100 to 100; higher ones come first. The default is 0.
    #[serde(default)]
    pub(crate) priority: i64,
    /// A delay before the job may start, in milliseconds.
    pub(crate) delay_ms: Option<u64>,
    /// The earliest time at which the job may start, in milliseconds since the Unix epoch.
    pub(crate) run_at: Option<u64>,
    /// The highest number of attempts.
    pub(crate) max_attempts: Option<u32>,
    /// The visibility timeout: seconds that a lease lasts, unless its worker renews it.
    pub(crate) visibility_timeout: Option<u64>,
    /// Seconds that one attempt may take, however often its lease is renewed.
    pub(crate) timeout: Option<u64>,
    /// The deduplication id: for a while, jobs with the same one are one job.
    pub(crate) dedup_id: Option<String>,
    /// How long the deduplication id is remembered, in milliseconds.
    pub(crate) dedup_lifetime_ms: Option<u64>,
    /// Whether a duplicate is rejected. By default the existing job is returned.
    #[serde(default)]
    pub(crate) dedup_reject: bool,
    /// Whether the deduplication id can be used again as soon as the job has finished.
    #[serde(default)]
    pub(crate) dedup_release: bool,
    /// The longest wait after the first failed attempt, in milliseconds; it doubles with each
    /// further attempt.
    pub(crate) backoff_ms: Option<u64>,
    /// The upper limit of the wait between attempts, in milliseconds.
    pub(crate) backoff_max_ms: Option<u64>,
    /// Seconds that the job is kept after it has finished.
    pub(crate) retention: Option<u64>,
}

impl JobsEnqueueParams {
    /// A job with the defaults of the server.
    pub(crate) fn new(r#type: JobType, payload: Json) -> Self {
        Self {
            r#type,
            payload,
            priority: 0,
            delay_ms: None,
            run_at: None,
            max_attempts: None,
            visibility_timeout: None,
            timeout: None,
            dedup_id: None,
            dedup_lifetime_ms: None,
            dedup_reject: false,
            dedup_release: false,
            backoff_ms: None,
            backoff_max_ms: None,
            retention: None,
        }
    }
}

/// Parameters of `jobs:enqueueEach`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct JobsEnqueueEachParams {
    /// The jobs in order, at most 1000.
    pub(crate) jobs: Vec<JobsEnqueueParams>,
}

/// Parameters of `jobs:cancel`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct JobsCancelParams {
    /// The id of the job.
    pub(crate) id: JobId,
    /// The reason, for people.
    pub(crate) reason: Option<String>,
}

/// Parameters of `jobs:pause`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct JobsPauseParams {
    /// The type of the jobs.
    pub(crate) r#type: JobType,
    /// Whether it is paused; false resumes it.
    #[serde(default = "yes")]
    pub(crate) paused: bool,
}

/// Parameters of `jobs:replay` and `jobs:purge`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct FinishedJobsParams {
    /// The status of the jobs; DLQ by default.
    pub(crate) status: Option<Status>,
    /// Only jobs of this type.
    pub(crate) r#type: Option<JobType>,
    /// Only jobs that finished before this time, in milliseconds since the Unix epoch.
    pub(crate) before: Option<u64>,
    /// The highest number of jobs; all by default.
    pub(crate) limit: Option<usize>,
}

/// Parameters of methods for one job.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct OneJob {
    /// The id of the job.
    pub(crate) id: JobId,
}

/// Parameters of `jobs:list`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct JobsListParams {
    /// Only jobs with this status. Without it all jobs are listed, sorted by age.
    pub(crate) status: Option<Status>,
    /// Only jobs of this type.
    pub(crate) r#type: Option<JobType>,
    /// Only jobs with this text in their id, payload or error.
    pub(crate) search: Option<String>,
    /// The cursor of the previous page.
    pub(crate) cursor: Option<String>,
    /// The highest number of jobs to return, at most 500.
    pub(crate) limit: Option<usize>,
}

/// Parameters of `jobs:schedule`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct JobsScheduleParams {
    /// The name of the schedule.
    pub(crate) name: String,
    /// The cron expression: minute, hour, day of the month, month, day of the week.
    pub(crate) cron: String,
    /// The time zone, such as "Europe/Berlin"; UTC by default.
    pub(crate) timezone: Option<String>,
    /// The type of its jobs.
    pub(crate) r#type: JobType,
    /// The payload of its jobs: any JSON.
    #[serde(default)]
    pub(crate) payload: Json,
    /// The priority of its jobs, from -100 to 100.
    #[serde(default)]
    pub(crate) priority: i8,
    /// The highest number of attempts of its jobs.
    pub(crate) max_attempts: Option<u32>,
    /// What happens to runs that were missed while the server was down.
    #[serde(default)]
    pub(crate) missed: MissedRunPolicy,
    /// Whether the schedule is paused.
    #[serde(default)]
    pub(crate) paused: bool,
}

/// Parameters of `jobs:unschedule`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct JobsUnscheduleParams {
    /// The name of the schedule.
    pub(crate) name: String,
}

/// Parameters of `jobs:schedules`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct JobsSchedulesParams {
    /// Only the one with this name.
    pub(crate) name: Option<String>,
    /// The cursor of the previous page.
    pub(crate) cursor: Option<String>,
    /// The maximum number of schedules to return, at most 500.
    pub(crate) limit: Option<usize>,
}
