//! The parameters of `jobs:*` that workers call.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::api::KvOperation;
use jobs::{JobId, JobType, LeaseToken};

/// A lease that a worker holds.
#[derive(Clone, Copy, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct HeldLease {
    /// The id of the job.
    pub(crate) id: JobId,
    /// The token that proves the lease.
    pub(crate) lease_token: LeaseToken,
}

/// Parameters of `jobs:ack`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct JobsAckParams {
    /// The id of the job.
    pub(crate) id: JobId,
    /// The token that proves the lease.
    pub(crate) lease_token: LeaseToken,
    /// The result of the job: any JSON.
    pub(crate) result: Option<Json>,
    /// Operations of `kv:commit` that are applied in the same commit, exactly once, however often
    /// the request is repeated.
    #[serde(default)]
    pub(crate) effects: Vec<KvOperation>,
}

/// Parameters of `jobs:ackEach`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct JobsAckEachParams {
    /// The completed jobs, at most 1000.
    pub(crate) acks: Vec<JobsAckParams>,
}

/// Parameters of `jobs:nack`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct JobsNackParams {
    /// The id of the job.
    pub(crate) id: JobId,
    /// The token that proves the lease.
    pub(crate) lease_token: LeaseToken,
    /// The reason, for people.
    pub(crate) reason: Option<String>,
    /// Whether a retry is ruled out.
    #[serde(default)]
    pub(crate) permanent: bool,
    /// Milliseconds to wait before the next attempt, instead of the backoff of the job.
    pub(crate) delay_ms: Option<u64>,
}

/// Parameters of `jobs:extend`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct JobsExtendParams {
    /// The id of the job.
    pub(crate) id: JobId,
    /// The token that proves the lease.
    pub(crate) lease_token: LeaseToken,
    /// The lease ends this many seconds from now, at most a day; by default after the visibility
    /// timeout.
    pub(crate) seconds: Option<u64>,
}

/// Parameters of `jobs:log`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct JobsLogParams {
    /// The id of the job.
    pub(crate) id: JobId,
    /// The token that proves the lease.
    pub(crate) lease_token: LeaseToken,
    /// The line. Of a longer one, the first 1,024 bytes are kept.
    pub(crate) text: String,
}

/// Parameters of `jobs:progress`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct JobsProgressParams {
    /// The id of the job.
    pub(crate) id: JobId,
    /// The token that proves the lease.
    pub(crate) lease_token: LeaseToken,
    /// The progress in percent, from 0 to 100.
    pub(crate) progress: f64,
    /// A text for people.
    pub(crate) message: Option<String>,
    /// More data for programs: any JSON.
    pub(crate) data: Option<Json>,
}

/// Parameters of `jobs:work`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct JobsWorkParams {
    /// The name of the worker. A later worker of the same caller with this name takes over its
    /// leases.
    pub(crate) worker: String,
    /// The types that it accepts; an empty list means all types.
    #[serde(default)]
    pub(crate) types: Vec<JobType>,
    /// How many jobs it runs at the same time, at most 1000.
    pub(crate) concurrency: usize,
    /// Leases that it still holds from before.
    #[serde(default)]
    pub(crate) held: Vec<HeldLease>,
    /// Whether the worker has run since its last registration, and `held` has every lease that it
    /// has not ended. Then the others never reached it, and do not count as attempts. It does not
    /// take the name from a connected worker of a newer session.
    #[serde(default)]
    pub(crate) resumed: bool,
    /// Whether the worker registers again if it loses its connection. Then its leases wait 15
    /// seconds for it, also without a session token, and a late registration from an older session
    /// is refused.
    #[serde(default)]
    pub(crate) reconnects: bool,
    /// Whether several leases may come in one message, as `jobs:leases`.
    #[serde(default)]
    pub(crate) together: bool,
}

/// Parameters of `jobs:rest`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct JobsRestParams {
    /// The name of the worker. That of a newer session cannot be stopped.
    pub(crate) worker: String,
    /// Whether it finishes the jobs that it holds. By default they are released, and retried
    /// elsewhere.
    #[serde(default)]
    pub(crate) finish: bool,
}

/// Parameters of `jobs:lease`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct JobsLeaseParams {
    /// The name of the worker.
    pub(crate) worker: String,
    /// The types that it accepts; an empty list means all types.
    #[serde(default)]
    pub(crate) types: Vec<JobType>,
    /// The highest number of jobs, at most 100; 1 by default.
    pub(crate) max: Option<usize>,
    /// How long to wait for the first job, in milliseconds.
    #[serde(default)]
    pub(crate) wait_ms: u64,
}
