//! Queries: `jobs:get`, `jobs:list` and `jobs:stats`.

use super::super::errors;
use super::ownership::{check_owner, owner_filter};
use super::{JobDeps, VIEW};
use crate::api::{
    ANSWER_BYTES_MAX, EmptyParams, JobList, JobShape, JobStats, JobsListParams, OneJob, json_bytes,
};
use jobs::{Job, JobFilter, JobQueue, QueueError};
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError};

/// The default size of a page, and its limit.
const LIMIT: usize = 50;
const LIMIT_MAX: usize = 500;

pub(super) async fn get(ctx: Context, deps: JobDeps, params: OneJob) -> Result<JobShape, MethodError> {
    let job = deps.queue.job(params.id).and_then(|job| check_owner(&deps, &ctx, job, VIEW));
    let mut job = job.map_err(|error| errors::queue(&error))?;
    let long = [&job.payload, &job.result].map(|text| text.as_ref().map_or(0, |text| text.get().len()));
    if long.iter().sum::<usize>() > ANSWER_BYTES_MAX {
        // Otherwise they might not fit into a message.
        job.log.clear();
    }
    Ok(JobShape::with_progress(job, deps.queue.progress_of(params.id)))
}

pub(super) async fn list(
    ctx: Context,
    deps: JobDeps,
    params: Option<JobsListParams>,
) -> Result<JobList, MethodError> {
    let JobsListParams { status, r#type: kind, search: text, cursor, limit } = params.unwrap_or_default();
    let filter = JobFilter { status, kind, owner: owner_filter(&deps, &ctx, VIEW), text };
    let limit = limit.unwrap_or(LIMIT).clamp(1, LIMIT_MAX);
    // A search for few among many jobs takes tens of milliseconds.
    let searches =
        filter.owner.is_some() || filter.text.is_some() || (filter.status.is_none() && filter.kind.is_some());
    let queue = deps.queue;
    let list = move || page(&queue, &filter, cursor.as_deref(), limit);
    let page = match searches {
        true => deps.searches.run(ctx.caller_key(), list).await.map_err(|_| ErrorCode::InternalError)?,
        false => list(),
    };
    page.map_err(|error| errors::queue(&error))
}

fn page(
    queue: &JobQueue,
    filter: &JobFilter,
    from: Option<&str>,
    limit: usize,
) -> Result<JobList, QueueError> {
    let (mut jobs, mut bytes) = (Vec::new(), 0);
    let fits = |job: &Job| {
        let shown = JobShape::with_progress(job.clone(), queue.progress_of(job.id));
        bytes += json_bytes(&shown);
        let fits = bytes <= ANSWER_BYTES_MAX || jobs.is_empty();
        jobs.extend(fits.then_some(shown));
        fits
    };
    let page = queue.jobs(filter, from, limit, fits)?;
    Ok(JobList { jobs, cursor: page.next })
}

pub(super) async fn stats(
    _: Context,
    deps: JobDeps,
    _: Option<EmptyParams>,
) -> Result<JobStats, MethodError> {
    let (counts, types) = deps.queue.counts();
    Ok(JobStats { counts, types, paused: deps.queue.paused(), workers: deps.queue.workers() })
}
