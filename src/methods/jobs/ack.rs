//! The operations of the holder of a lease: acknowledge the job, report a failure, release it,
//! renew the lease, report progress.

use serde_json::value::to_raw_value;

use super::super::namespace::MethodNamespace;
use super::super::{errors, kv};
use super::ownership::active_owner;
use super::{JobDeps, WORK, batch};
use crate::api::{
    self, HeldLease, JobLeaseUntil, JobReportAccepted, JobSettled, JobsAckEachParams, JobsAckParams,
    JobsExtendParams, JobsLogParams, JobsNackParams, JobsProgressParams, JobsSettled,
};
use jobs::{AckOutcome, Enqueued, PendingTransaction, QueueError};
use plugins::StoreCommand;
use session::dispatch::{Context, MethodError, MethodOptions};

pub(super) fn add(jobs: &mut MethodNamespace<'_, JobDeps>) {
    let about = |text| MethodOptions { reports_work: true, ..MethodOptions::described(text) };
    jobs.method(api::JOBS_ACK, WORK, about("Acknowledges a completed job.").run_to_completion(), ack);
    let text =
        "Acknowledges several completed jobs, each independent of the others. Returns a result for each.";
    jobs.method(api::JOBS_ACK_EACH, WORK, about(text).run_to_completion(), ack_each);
    jobs.method(api::JOBS_NACK, WORK, about("Reports a failed attempt at a job."), nack);
    jobs.method(api::JOBS_RELEASE, WORK, about("Releases a job unprocessed, for another worker."), release);
    jobs.method(
        api::JOBS_EXTEND,
        WORK,
        MethodOptions { keepalive: true, ..about("Renews a lease.") },
        extend,
    );
    let text = "Adds a line to the log of a job, which is kept as long as the job.";
    jobs.method(api::JOBS_LOG, WORK, about(text), log);
    jobs.method(api::JOBS_PROGRESS, WORK, about("Reports the progress of a job.").idempotent(), progress);
}

pub(super) fn answer<T>(done: Result<T, QueueError>) -> Result<T, MethodError> {
    done.map_err(|error| errors::queue(&error))
}

async fn ack(ctx: Context, deps: JobDeps, params: JobsAckParams) -> Result<JobSettled, MethodError> {
    let (ack, pending) = params.meant(&ctx, &deps).await?;
    let done = answer(deps.queue.ack(ack).await);
    Ok(with_effects(&ctx, &deps, done, pending).await?.into())
}

async fn ack_each(
    ctx: Context,
    deps: JobDeps,
    params: JobsAckEachParams,
) -> Result<JobsSettled, MethodError> {
    batch::check("/acks", params.acks.len())?;
    let (mut acks, mut with) = (Vec::new(), Vec::new());
    for ack in params.acks {
        let (ack, pending) = ack
            .meant(&ctx, &deps)
            .await
            .map_or_else(|error| (Err(error), Following::default()), |(ack, following)| (Ok(ack), following));
        ctx.check_deadline()?;
        acks.push(ack);
        with.push(pending);
    }
    // Decisions about the later effects may have taken long.
    ctx.recheck_rights()?;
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

impl JobsAckParams {
    async fn meant(self, ctx: &Context, deps: &JobDeps) -> Result<(jobs::Ack, Following), MethodError> {
        let Self { id, lease_token: token, result, effects } = self;
        let result = result.as_ref().map(to_raw_value).transpose();
        let result = result.map_err(|error| MethodError::invalid([error]))?;
        let owner = match effects.is_empty() {
            true => None,
            false => active_owner(ctx, &answer(deps.queue.job_record(id))?)?,
        };
        let kv::OperationEffects { commands: effects, pending, shown } =
            kv::effects(ctx, deps, owner.as_ref(), effects).await?;
        let pending = pending.into_iter().map(|(_, pending)| pending).collect();
        Ok((jobs::Ack { id, token, result, effects }, Following { pending, shown }))
    }
}

async fn nack(_: Context, deps: JobDeps, params: JobsNackParams) -> Result<JobSettled, MethodError> {
    let JobsNackParams { id, lease_token, reason, permanent, delay_ms } = params;
    Ok(answer(deps.queue.nack(id, lease_token, reason, permanent, delay_ms).await)?.into())
}

async fn release(_: Context, deps: JobDeps, params: HeldLease) -> Result<JobSettled, MethodError> {
    Ok(answer(deps.queue.release(params.id, params.lease_token).await)?.into())
}

async fn extend(_: Context, deps: JobDeps, params: JobsExtendParams) -> Result<JobLeaseUntil, MethodError> {
    let lease_until = answer(deps.queue.extend(params.id, params.lease_token, params.seconds).await)?;
    Ok(JobLeaseUntil { lease_until })
}

async fn log(_: Context, deps: JobDeps, params: JobsLogParams) -> Result<JobReportAccepted, MethodError> {
    answer(deps.queue.log(params.id, params.lease_token, params.text).await)?;
    Ok(JobReportAccepted { told: true })
}

async fn progress(
    _: Context,
    deps: JobDeps,
    params: JobsProgressParams,
) -> Result<JobReportAccepted, MethodError> {
    let JobsProgressParams { id, lease_token, progress, message, data } = params;
    answer(deps.queue.progress(id, lease_token, progress, message, data).await)?;
    Ok(JobReportAccepted { told: true })
}
