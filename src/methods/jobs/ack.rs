//! The operations of the holder of a lease: acknowledge the job, report a failure, release it,
//! renew the lease, report progress.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value as Json;
use serde_json::value::to_raw_value;

use super::super::namespace::MethodNamespace;
use super::super::{errors, kv};
use super::ownership::principal_of;
use super::{JobDeps, WORK, batch};
use crate::api::jobs::{JobLeaseUntil, JobSettled, JobTold, JobsSettled};
use jobs::{AckOutcome, Enqueued, JobId, LeaseToken, PendingTransaction, QueueError};
use plugins::StoreCommand;
use session::dispatch::{Context, MethodError, MethodOptions};

pub(super) fn add(jobs: &mut MethodNamespace<'_, JobDeps>) {
    let about = MethodOptions::described;
    jobs.method("jobs:ack", WORK, about("Acknowledges a completed job."), ack);
    let text =
        "Acknowledges several completed jobs, each independent of the others. Returns a result for each.";
    jobs.method("jobs:ackEach", WORK, about(text), ack_each);
    jobs.method("jobs:nack", WORK, about("Reports a failed attempt at a job."), nack);
    jobs.method("jobs:release", WORK, about("Releases a job unprocessed, for another worker."), release);
    jobs.method("jobs:extend", WORK, about("Renews a lease."), extend);
    let text = "Adds a line to the log of a job, which is kept as long as the job.";
    jobs.method("jobs:log", WORK, about(text), log);
    jobs.method("jobs:progress", WORK, about("Reports the progress of a job.").idempotent(), progress);
}

pub(super) fn answer<T>(done: Result<T, QueueError>) -> Result<T, MethodError> {
    done.map_err(|error| errors::queue(&error))
}

/// A lease that a worker holds.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(super) struct HeldLease {
    /// The id of the job.
    pub(super) id: JobId,
    /// The token that proves the lease.
    pub(super) lease_token: LeaseToken,
}

/// Parameters of `jobs:ack`.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Ack {
    /// The id of the job.
    id: JobId,
    /// The token that proves the lease.
    lease_token: LeaseToken,
    /// The result of the job: any JSON.
    result: Option<Json>,
    /// Operations of `kv:commit` that are applied in the same commit, exactly once, however often
    /// the request is repeated.
    #[serde(default)]
    effects: Vec<kv::Operation>,
}

/// Parameters of `jobs:ackEach`.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct AckEach {
    /// The completed jobs, at most 1000.
    acks: Vec<Ack>,
}

async fn ack(ctx: Context, deps: JobDeps, params: Ack) -> Result<JobSettled, MethodError> {
    let (ack, pending) = params.meant(&ctx, &deps).await?;
    let done = answer(deps.queue.ack(ack).await);
    Ok(with_effects(&ctx, &deps, done, pending).await?.into())
}

async fn ack_each(ctx: Context, deps: JobDeps, params: AckEach) -> Result<JobsSettled, MethodError> {
    batch::check("/acks", params.acks.len())?;
    let (mut acks, mut with) = (Vec::new(), Vec::new());
    for ack in params.acks {
        let (ack, pending) = ack
            .meant(&ctx, &deps)
            .await
            .map_or_else(|error| (Err(error), Following::default()), |(ack, following)| (Ok(ack), following));
        acks.push(ack);
        with.push(pending);
    }
    let done = batch::each(acks, |acks| deps.queue.ack_each(acks)).await;
    let mut all = Vec::with_capacity(done.len());
    for (done, pending) in done.into_iter().zip(with) {
        all.push(with_effects(&ctx, &deps, done, pending).await);
    }
    Ok(JobsSettled { acks: batch::answer(all, JobSettled::from) })
}

/// What follows once an acknowledgement was committed, or refused.
#[derive(Default)]
struct Following {
    /// Jobs that it enqueues.
    pending: Vec<PendingTransaction<Enqueued>>,
    /// What plugins were shown of its effects.
    shown: Vec<StoreCommand>,
}

/// Completes the jobs that an acknowledgement enqueues: they are committed with it, or one of them
/// is the reason why it was refused.
async fn with_effects(
    ctx: &Context,
    deps: &JobDeps,
    done: Result<AckOutcome, MethodError>,
    Following { pending, shown }: Following,
) -> Result<AckOutcome, MethodError> {
    shown.iter().for_each(|shown| deps.plugins.command_executed(shown, done.is_ok()));
    match done {
        Ok(done) => {
            have_happened(ctx, deps, pending).await;
            Ok(done)
        }
        Err(error) => {
            let declined = pending.into_iter().find_map(PendingTransaction::abort_reason);
            Err(declined.map_or(error, |reason| errors::queue(&reason)))
        }
    }
}

/// Completes jobs that were enqueued with an acknowledgement. If the acknowledgement is a
/// repetition, they were enqueued the first time.
async fn have_happened(ctx: &Context, deps: &JobDeps, pending: Vec<PendingTransaction<Enqueued>>) {
    for pending in pending {
        if let Ok(made) = pending.committed().await {
            deps.trail.enqueued(ctx, [&made]);
        }
    }
}

impl Ack {
    async fn meant(self, ctx: &Context, deps: &JobDeps) -> Result<(jobs::Ack, Following), MethodError> {
        let Self { id, lease_token: token, result, effects } = self;
        let result = result.as_ref().map(to_raw_value).transpose();
        let result = result.map_err(|error| MethodError::invalid([error]))?;
        let owner = match effects.is_empty() {
            true => None,
            false => principal_of(&answer(deps.queue.job(id))?),
        };
        let kv::OperationEffects { commands: effects, pending, shown } =
            kv::effects(ctx, deps, owner.as_ref(), effects).await?;
        let pending = pending.into_iter().map(|(_, pending)| pending).collect();
        Ok((jobs::Ack { id, token, result, effects }, Following { pending, shown }))
    }
}

/// Parameters of `jobs:nack`.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Nack {
    /// The id of the job.
    id: JobId,
    /// The token that proves the lease.
    lease_token: LeaseToken,
    /// The reason, for people.
    reason: Option<String>,
    /// Whether a retry is ruled out.
    #[serde(default)]
    permanent: bool,
    /// Milliseconds to wait before the next attempt, instead of the backoff of the job.
    delay_ms: Option<u64>,
}

async fn nack(_: Context, deps: JobDeps, params: Nack) -> Result<JobSettled, MethodError> {
    let Nack { id, lease_token, reason, permanent, delay_ms } = params;
    Ok(answer(deps.queue.nack(id, lease_token, reason, permanent, delay_ms).await)?.into())
}

async fn release(_: Context, deps: JobDeps, params: HeldLease) -> Result<JobSettled, MethodError> {
    Ok(answer(deps.queue.release(params.id, params.lease_token).await)?.into())
}

/// Parameters of `jobs:extend`.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Extend {
    /// The id of the job.
    id: JobId,
    /// The token that proves the lease.
    lease_token: LeaseToken,
    /// The lease ends this many seconds from now, at most a day; by default after the visibility
    /// timeout.
    seconds: Option<u64>,
}

async fn extend(_: Context, deps: JobDeps, params: Extend) -> Result<JobLeaseUntil, MethodError> {
    let lease_until = answer(deps.queue.extend(params.id, params.lease_token, params.seconds).await)?;
    Ok(JobLeaseUntil { lease_until })
}

/// Parameters of `jobs:log`.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct LogLine {
    /// The id of the job.
    id: JobId,
    /// The token that proves the lease.
    lease_token: LeaseToken,
    /// The line. Of a longer one, the first 1,024 bytes are kept.
    text: String,
}

async fn log(_: Context, deps: JobDeps, params: LogLine) -> Result<JobTold, MethodError> {
    answer(deps.queue.log(params.id, params.lease_token, params.text).await)?;
    Ok(JobTold { told: true })
}

/// Parameters of `jobs:progress`.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct ProgressParams {
    /// The id of the job.
    id: JobId,
    /// The token that proves the lease.
    lease_token: LeaseToken,
    /// The progress in percent, from 0 to 100.
    progress: f64,
    /// A text for people.
    message: Option<String>,
    /// More data for programs: any JSON.
    data: Option<Json>,
}

async fn progress(_: Context, deps: JobDeps, params: ProgressParams) -> Result<JobTold, MethodError> {
    let ProgressParams { id, lease_token, progress, message, data } = params;
    answer(deps.queue.progress(id, lease_token, progress, message, data).await)?;
    Ok(JobTold { told: true })
}
