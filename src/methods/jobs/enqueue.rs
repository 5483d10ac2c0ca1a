//! `jobs:enqueue`, and jobs that are enqueued as part of a commit.

use serde_json::value::to_raw_value;

use super::super::errors;
use super::ownership::owner_of;
use super::{JobDeps, batch};
use crate::api::{JobEnqueued, JobsEnqueueEachParams, JobsEnqueueParams, JobsEnqueued};
use identity::Principal;
use jobs::{Backoff, Deduplication, JobType, NewJob};
use session::dispatch::{Context, MethodError};

impl JobsEnqueueParams {
    /// The job that these parameters describe, with this caller as its owner.
    pub(in crate::methods) fn job(self, by: &Principal, deps: &JobDeps) -> Result<NewJob, MethodError> {
        check_type(&self.r#type)?;
        let of_dedup = self.dedup_lifetime_ms.is_some() || self.dedup_reject || self.dedup_release;
        if self.dedup_id.is_none() && of_dedup {
            return Err(MethodError::invalid(["/dedupId: is missing, but other dedup options are given"]));
        }
        let dedup = self.dedup_id.map(|id| Deduplication {
            id,
            lifetime_ms: self.dedup_lifetime_ms,
            reject: self.dedup_reject,
            release: self.dedup_release,
        });
        let options = deps.queue.options();
        let backoff = (self.backoff_ms.is_some() || self.backoff_max_ms.is_some()).then(|| {
            let initial_ms = self.backoff_ms.unwrap_or(options.backoff.as_ms());
            let max_ms = self.backoff_max_ms.unwrap_or(options.backoff_max.as_ms().max(initial_ms));
            Backoff { initial_ms, max_ms }
        });
        let payload = to_raw_value(&self.payload).map_err(|error| MethodError::invalid([error]))?;
        Ok(NewJob {
            priority: self.priority,
            max_attempts: self.max_attempts,
            visibility_timeout: self.visibility_timeout,
            timeout: self.timeout,
            delay_ms: self.delay_ms,
            run_at: self.run_at,
            dedup,
            backoff,
            retention: self.retention,
            created_by: by.name().map(str::to_owned),
            owner: Some(owner_of(by)),
            ..NewJob::new(self.r#type, payload)
        })
    }
}

/// Refuses the types whose jobs the server enqueues itself.
pub(super) fn check_type(kind: &JobType) -> Result<(), MethodError> {
    match research::JOB_TYPES.contains(&kind.as_str()) {
        true => Err(MethodError::invalid([format!("/type: {kind} is reserved for the methods research:*")])),
        false => Ok(()),
    }
}

pub(super) async fn enqueue(
    ctx: Context,
    deps: JobDeps,
    params: JobsEnqueueParams,
) -> Result<JobEnqueued, MethodError> {
    let job = params.job(&ctx.principal(), &deps)?;
    let made = deps.queue.enqueue(job).await.map_err(|error| errors::queue(&error))?;
    deps.trail.enqueued(&ctx, [&made]);
    Ok((&made).into())
}

pub(super) async fn enqueue_each(
    ctx: Context,
    deps: JobDeps,
    params: JobsEnqueueEachParams,
) -> Result<JobsEnqueued, MethodError> {
    batch::check("/jobs", params.jobs.len())?;
    let by = ctx.principal();
    let jobs = params.jobs.into_iter().map(|job| job.job(&by, &deps)).collect();
    let made = batch::each(jobs, |jobs| deps.queue.enqueue_each(jobs)).await;
    deps.trail.enqueued(&ctx, made.iter().flatten());
    Ok(JobsEnqueued { jobs: batch::answer(made, |made| (&made).into()) })
}
