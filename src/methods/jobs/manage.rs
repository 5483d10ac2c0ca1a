//! Administration: `jobs:cancel`, `jobs:retry`, `jobs:replay` and `jobs:purge`, with an audit entry
//! for each request.

use serde_json::json;

use super::super::errors;
use super::enqueue::check_type;
use super::ownership::accessible_job;
use super::{ADMIN, CANCEL, JobDeps};
use crate::api::{
    FinishedJobsParams, JobStatus, JobTypePaused, JobsCancelParams, JobsPauseParams, JobsPurged,
    JobsReplayed, OneJob,
};
use accounts::AuditEntry;
use jobs::{FinishedJobFilter, Job, Status};
use session::dispatch::{Context, MethodError};

pub(super) async fn cancel(
    ctx: Context,
    deps: JobDeps,
    params: JobsCancelParams,
) -> Result<JobStatus, MethodError> {
    let job = accessible_job(&deps, &ctx, params.id, CANCEL).map_err(|error| errors::queue(&error))?;
    deps.trail.record(&ctx, of_job("job.cancel", &job)).await?;
    let status = deps.queue.cancel(params.id, params.reason).await.map_err(|error| errors::queue(&error))?;
    Ok(JobStatus { status })
}

pub(super) async fn retry(ctx: Context, deps: JobDeps, params: OneJob) -> Result<JobStatus, MethodError> {
    let job = accessible_job(&deps, &ctx, params.id, CANCEL).map_err(|error| errors::queue(&error))?;
    // It would keep its old turn, ahead of the jobs of other users.
    if !deps.may(&ctx.principal(), ADMIN) {
        check_type(&job.kind)?;
    }
    deps.trail.record(&ctx, of_job("job.retry", &job)).await?;
    let status = deps.queue.retry(params.id).await.map_err(|error| errors::queue(&error))?;
    Ok(JobStatus { status })
}

pub(super) async fn pause(
    ctx: Context,
    deps: JobDeps,
    params: JobsPauseParams,
) -> Result<JobTypePaused, MethodError> {
    let JobsPauseParams { r#type: kind, paused } = params;
    let entry = AuditEntry::done("job.pause", format!("type:{kind}"));
    deps.trail.record(&ctx, entry.with_change(None, Some(json!({ "paused": paused })))).await?;
    deps.queue.pause(&kind, paused).await.map_err(|error| errors::queue(&error))?;
    Ok(JobTypePaused { r#type: kind.to_string(), paused })
}

/// The audit entry of an operation on one job.
fn of_job(action: &'static str, job: &Job) -> AuditEntry {
    let was = json!({ "type": job.kind, "status": job.status, "createdBy": job.created_by });
    AuditEntry::done(action, format!("job:{}", job.id)).with_change(Some(was), None)
}

/// The audit entry of an operation on many jobs.
fn of_many(action: &'static str, filter: &FinishedJobFilter, limit: usize) -> AuditEntry {
    let limit = (limit < usize::MAX).then_some(limit);
    let which =
        json!({ "status": filter.status, "type": filter.kind, "before": filter.before, "limit": limit });
    AuditEntry::done(action, "jobs").with_change(Some(which), None)
}

impl FinishedJobsParams {
    /// The selected jobs, and how many. With `replayed`, completed jobs are refused.
    fn filter(self, replayed: bool) -> Result<(FinishedJobFilter, usize), MethodError> {
        let status = self.status.unwrap_or(Status::Dlq);
        if !status.is_finished() || (replayed && status == Status::Done) {
            let text = if replayed { "DLQ, FAILED or CANCELLED" } else { "DLQ, FAILED, CANCELLED or DONE" };
            return Err(MethodError::invalid([format!("/status: must be {text}")]));
        }
        let filter = FinishedJobFilter { status, kind: self.r#type, before: self.before };
        Ok((filter, self.limit.unwrap_or(usize::MAX)))
    }
}

pub(super) async fn replay(
    ctx: Context,
    deps: JobDeps,
    params: FinishedJobsParams,
) -> Result<JobsReplayed, MethodError> {
    let (filter, limit) = params.filter(true)?;
    deps.trail.record(&ctx, of_many("job.replay", &filter, limit)).await?;
    let done = deps.queue.replay(filter, limit).await.map_err(|error| errors::queue(&error))?;
    let reason = done.reason.map(|error| errors::queue(&error).to_string());
    Ok(JobsReplayed { replayed: done.replayed as u64, left: done.left as u64, reason })
}

pub(super) async fn purge(
    ctx: Context,
    deps: JobDeps,
    params: FinishedJobsParams,
) -> Result<JobsPurged, MethodError> {
    let (filter, limit) = params.filter(false)?;
    deps.trail.record(&ctx, of_many("job.purge", &filter, limit)).await?;
    let count = deps.queue.purge(filter, limit).await.map_err(|error| errors::queue(&error))?;
    Ok(JobsPurged { purged: count as u64 })
}
