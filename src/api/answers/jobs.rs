//! The answers of `jobs:*`. Counts and workers are types of the job queue.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::job::JobShape;
use jobs::{AckOutcome, Enqueued, JobId, JobType, MissedRunPolicy, Status};

answers! {
    /// Leases.
    JobLeases {
        jobs: Vec<JobShape>,
    }
    /// Jobs, newest first, without payloads and results.
    #[derive(Deserialize)]
    JobList {
        jobs: Vec<JobShape>,
        cursor: Option<String>,
    }
    /// A job that was enqueued, or the one that was there already.
    #[derive(Deserialize)]
    JobEnqueued {
        #[schemars(with = "String")]
        id: JobId,
        duplicate: bool,
        status: Status,
    }
    /// Why one part of a batch failed.
    #[schemars(rename = "JobFailure")]
    BatchPartFailure {
        code: String,
        message: String,
        details: Value,
    }
    /// A part of a batch that failed.
    JobFailed {
        error: BatchPartFailure,
    }
    /// In the order of the request.
    JobsEnqueued {
        jobs: Vec<EachAnswer<JobEnqueued>>,
    }
    /// The status of a job after an attempt.
    JobSettled {
        status: Status,
        /// When it runs again, if it does.
        run_at: Option<u64>,
        /// The same request was made before.
        repeated: bool,
    }
    /// In the order of the request.
    JobsSettled {
        acks: Vec<EachAnswer<JobSettled>>,
    }
    /// The status of a job.
    #[derive(Deserialize)]
    JobStatus {
        status: Status,
    }
    /// The end of a renewed lease.
    JobLeaseUntil {
        lease_until: u64,
    }
    /// The progress or the log line was accepted.
    JobReportAccepted {
        told: bool,
    }
    #[derive(Deserialize)]
    JobsReplayed {
        replayed: u64,
        /// How many of the selected jobs could not be replayed.
        left: u64,
        /// Why, if any are left.
        reason?: Option<String>,
    }
    #[derive(Deserialize)]
    JobsPurged {
        purged: u64,
    }
    /// How many leases a worker still holds.
    JobsRunning {
        running: u64,
    }
    /// A worker that was registered.
    #[derive(Deserialize)]
    JobWorker {
        worker: String,
        /// Leases that it named as held and that have ended.
        #[schemars(with = "Vec<String>")]
        lost: Vec<JobId>,
    }
    #[derive(Deserialize)]
    JobSchedules {
        schedules: Vec<JobSchedule>,
        /// Where the next page begins; null at the end.
        cursor: Option<String>,
    }
    JobScheduleRemoved {
        removed: bool,
    }
    /// Whether a job type is paused.
    #[derive(Deserialize)]
    JobTypePaused {
        r#type: String,
        paused: bool,
    }
    /// The queue.
    #[derive(Deserialize)]
    JobStats {
        counts: jobs::JobCounts,
        types: BTreeMap<String, jobs::JobCounts>,
        /// Types that are paused.
        paused: Vec<String>,
        workers: Vec<jobs::WorkerStatus>,
    }
}

/// The result of one part of a batch.
#[derive(Serialize, JsonSchema)]
#[serde(untagged)]
#[schemars(rename = "{T}OrFailed")]
pub(crate) enum EachAnswer<T> {
    Done(T),
    Failed(JobFailed),
}

/// A schedule. Times are in milliseconds since the Unix epoch.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(deny_unknown_fields)]
pub(crate) struct JobSchedule {
    pub(crate) name: String,
    pub(crate) cron: String,
    pub(crate) timezone: String,
    #[schemars(with = "String")]
    pub(crate) r#type: JobType,
    payload: Value,
    priority: i8,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_attempts: Option<u32>,
    missed: MissedRunPolicy,
    paused: bool,
    pub(crate) next_at: Option<u64>,
    /// In lists: the next ten runs, the first one again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    next: Vec<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_at: Option<u64>,
    fired: u64,
    created_at: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    created_by: Option<String>,
}

impl JobSchedule {
    /// A line of a list.
    pub(crate) fn listed(schedule: jobs::Schedule) -> Self {
        Self { next: schedule.next_runs(10), ..schedule.into() }
    }
}

impl From<jobs::Schedule> for JobSchedule {
    fn from(schedule: jobs::Schedule) -> Self {
        Self {
            next: Vec::new(),
            name: schedule.name,
            cron: schedule.cron,
            timezone: schedule.timezone,
            r#type: schedule.kind,
            payload: serde_json::from_str(schedule.payload.get()).unwrap_or_default(),
            priority: schedule.priority,
            max_attempts: schedule.max_attempts,
            missed: schedule.missed,
            paused: schedule.paused,
            next_at: schedule.next_at,
            last_at: schedule.last_at,
            fired: schedule.fired,
            created_at: schedule.created_at,
            created_by: schedule.created_by,
        }
    }
}

impl From<&Enqueued> for JobEnqueued {
    fn from(Enqueued { id, duplicate, status }: &Enqueued) -> Self {
        Self { id: *id, duplicate: *duplicate, status: *status }
    }
}

impl From<AckOutcome> for JobSettled {
    fn from(AckOutcome { status, run_at, repeated, .. }: AckOutcome) -> Self {
        Self { status, run_at, repeated }
    }
}
