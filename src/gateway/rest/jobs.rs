//! `/api/v1/jobs`: the job queue for clients without a WebSocket, with the field names of existing
//! servers.

use actix_web::http::StatusCode;
use actix_web::web::{self, Path, Payload, ServiceConfig};
use serde::Deserialize;
use serde_json::Value as Json;

use super::answer::{RestError, RestResult, bare};
use super::job_shapes::{Cancel, Enqueue, ErrorAnswer, MadeJob, Schedule, Which};
use super::request::RestRequest;
use super::snake_case::to_snake_case;
use super::{at, body, get_or_head, job_leases as work};
use crate::api::{
    self, FinishedJobsParams, JobEnqueued, JobsCancelParams, JobsEnqueueParams, JobsListParams,
    JobsScheduleParams, JobsSchedulesParams, JobsUnscheduleParams, MethodRequest, OneJob, Signature,
};
use jobs::{JobId, Status};

pub(super) fn routes(config: &mut ServiceConfig) {
    let schedule = [web::put().to(set_schedule), web::delete().to(remove_schedule)];
    work::routes(config);
    config
        .service(at("/jobs", "GET, POST", [get_or_head().to(list), web::post().to(enqueue)]))
        .service(at("/jobs/stats", "GET", [get_or_head().to(stats)]))
        .service(at("/jobs/dlq", "GET", [get_or_head().to(dead)]))
        .service(at("/jobs/dlq/replay", "POST", [web::post().to(replay)]))
        .service(at("/jobs/dlq/purge", "POST", [web::post().to(purge)]))
        .service(at("/jobs/schedules", "GET", [get_or_head().to(schedules)]))
        .service(at("/jobs/schedules/{name}", "PUT, DELETE", schedule))
        .service(at("/jobs/{id}", "GET", [get_or_head().to(job)]))
        .service(at("/jobs/{id}/cancel", "POST", [web::post().to(cancel)]))
        .service(at("/jobs/{id}/retry", "POST", [web::post().to(retry)]));
}

/// The method that answers a route, if its answer is that of the method in snake case.
pub(super) fn method_of(verb: &str, path: &str) -> Option<&'static str> {
    Some(match (verb, path.strip_prefix("/api/v1/jobs")?) {
        ("get", "" | "/dlq") => api::JOBS_LIST.name,
        ("get", "/stats") => api::JOBS_STATS.name,
        ("get", "/schedules") => api::JOBS_SCHEDULES.name,
        ("put", "/schedules/{name}") => api::JOBS_SCHEDULE.name,
        ("delete", "/schedules/{name}") => api::JOBS_UNSCHEDULE.name,
        ("get", "/{id}") => api::JOBS_GET.name,
        ("post", "/dlq/replay") => api::JOBS_REPLAY.name,
        ("post", "/dlq/purge") => api::JOBS_PURGE.name,
        ("post", "/lease") => api::JOBS_LEASE.name,
        ("post", "/{id}/cancel") => api::JOBS_CANCEL.name,
        ("post", "/{id}/retry") => api::JOBS_RETRY.name,
        ("post", "/{id}/ack") => api::JOBS_ACK.name,
        ("post", "/{id}/nack") => api::JOBS_NACK.name,
        ("post", "/{id}/release") => api::JOBS_RELEASE.name,
        ("post", "/{id}/extend") => api::JOBS_EXTEND.name,
        ("post", "/{id}/progress") => api::JOBS_PROGRESS.name,
        _ => return None,
    })
}

/// Calls a method, and responds with its answer in snake case.
pub(super) async fn forward<A>(rest: &RestRequest, request: MethodRequest<A>) -> RestResult {
    Ok(bare(StatusCode::OK, &to_snake_case(rest.call(request.untyped()).await?)))
}

/// The id in the path of a request to a method, once the caller is known to be allowed to call it.
pub(super) fn job_id(rest: &RestRequest, method: &str, id: Path<String>) -> Result<JobId, RestError> {
    rest.check(method)?;
    body::parse("id", id.into_inner())
}

/// Enqueues a job. If another job has its `dedup_id`, returns that one (200) or fails (409).
#[utoipa::path(
    post, path = "/api/v1/jobs", tag = "jobs", request_body = Enqueue, security(("bearer" = []), ("key" = [])),
    responses(
        (status = 201, body = MadeJob), (status = 200, body = MadeJob, description = "The job existed already"),
        (status = "default", body = ErrorAnswer),
    )
)]
pub(super) async fn enqueue(rest: RestRequest, payload: Payload) -> RestResult {
    rest.check(api::JOBS_ENQUEUE.name)?;
    let job: Enqueue = body::read(&rest.request, payload).await?;
    let named = job.r#type.or_else(|| job.payload["task"].as_str().map(str::to_owned));
    let params = JobsEnqueueParams {
        r#type: body::parse("type", named.unwrap_or_else(|| "default".to_owned()))?,
        payload: job.payload,
        priority: job.priority.unwrap_or_default(),
        delay_ms: job.delay.map(|seconds| seconds.saturating_mul(1_000)),
        run_at: job.run_at,
        max_attempts: job.max_attempts,
        visibility_timeout: job.visibility_timeout,
        timeout: job.timeout,
        dedup_id: job.dedup_id,
        dedup_lifetime_ms: job.dedup_ttl.map(|seconds| seconds.saturating_mul(1_000)),
        dedup_reject: job.dedup_reject.unwrap_or_default(),
        dedup_release: job.dedup_release.unwrap_or_default(),
        backoff_ms: job.backoff_ms,
        backoff_max_ms: job.backoff_max_ms,
        retention: job.retention,
    };
    let JobEnqueued { id, status, duplicate } = rest.call(api::JOBS_ENQUEUE.with(&params)).await?;
    let made = MadeJob { job_id: id.to_string(), status: status.as_str(), duplicate };
    Ok(bare(if duplicate { StatusCode::OK } else { StatusCode::CREATED }, &made))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ListQuery {
    status: Option<String>,
    r#type: Option<String>,
    cursor: Option<String>,
    limit: Option<usize>,
}

/// Lists the jobs that the query asks for. A given `status` replaces that of the query.
async fn list_with(rest: &RestRequest, status: Option<Status>) -> RestResult {
    rest.check(api::JOBS_LIST.name)?;
    let query: ListQuery = body::query(&rest.request)?;
    let params = JobsListParams {
        status: if status.is_some() { status } else { body::parse_if_any("status", query.status)? },
        r#type: body::parse_if_any("type", query.r#type)?,
        search: None,
        cursor: query.cursor,
        limit: query.limit,
    };
    forward(rest, api::JOBS_LIST.with(&params)).await
}

/// Lists jobs, without their payloads and results.
#[utoipa::path(
    get, path = "/api/v1/jobs", tag = "jobs", operation_id = "list_jobs", security(("bearer" = []), ("key" = [])),
    params(
        ("status" = Option<String>, Query, description = "PENDING, IN_PROGRESS, DONE, FAILED, DLQ or CANCELLED"),
        ("type" = Option<String>, Query, description = "Only jobs of this type"),
        ("cursor" = Option<String>, Query, description = "The cursor of an earlier response"),
        ("limit" = Option<u16>, Query, description = "Maximum number of jobs, up to 500"),
    ),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn list(rest: RestRequest) -> RestResult {
    list_with(&rest, None).await
}

/// Lists the dead-letter queue: jobs that have used up their attempts, without their payloads.
#[utoipa::path(
    get, path = "/api/v1/jobs/dlq", tag = "jobs", security(("bearer" = []), ("key" = [])),
    params(
        ("type" = Option<String>, Query, description = "Only jobs of this type"),
        ("cursor" = Option<String>, Query, description = "The cursor of an earlier response"),
        ("limit" = Option<u16>, Query, description = "Maximum number of jobs, up to 500"),
    ),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn dead(rest: RestRequest) -> RestResult {
    list_with(&rest, Some(Status::Dlq)).await
}

/// Returns a job and its progress.
#[utoipa::path(
    get, path = "/api/v1/jobs/{id}", tag = "jobs", security(("bearer" = []), ("key" = [])),
    params(("id" = String, Path, description = "The id of the job")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn job(rest: RestRequest, id: Path<String>) -> RestResult {
    let id = job_id(&rest, api::JOBS_GET.name, id)?;
    forward(&rest, api::JOBS_GET.with(&OneJob { id })).await
}

/// Returns the number of jobs, by type and in total, and the workers.
#[utoipa::path(
    get, path = "/api/v1/jobs/stats", tag = "jobs", operation_id = "job_stats", security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn stats(rest: RestRequest) -> RestResult {
    forward(&rest, api::JOBS_STATS.without_params()).await
}

/// Cancels a job.
#[utoipa::path(
    post, path = "/api/v1/jobs/{id}/cancel", tag = "jobs", operation_id = "cancel_job", request_body = Option<Cancel>,
    security(("bearer" = []), ("key" = [])), params(("id" = String, Path, description = "The id of the job")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn cancel(rest: RestRequest, id: Path<String>, payload: Payload) -> RestResult {
    let id = job_id(&rest, api::JOBS_CANCEL.name, id)?;
    let Cancel { reason } = body::read_if_any(&rest.request, payload).await?;
    forward(&rest, api::JOBS_CANCEL.with(&JobsCancelParams { id, reason })).await
}

/// Retries a job that has failed or was cancelled.
#[utoipa::path(
    post, path = "/api/v1/jobs/{id}/retry", tag = "jobs", operation_id = "retry_job", security(("bearer" = []), ("key" = [])),
    params(("id" = String, Path, description = "The id of the job")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn retry(rest: RestRequest, id: Path<String>) -> RestResult {
    let id = job_id(&rest, api::JOBS_RETRY.name, id)?;
    forward(&rest, api::JOBS_RETRY.with(&OneJob { id })).await
}

async fn which<A>(
    rest: &RestRequest,
    method: Signature<FinishedJobsParams, A>,
    payload: Payload,
) -> RestResult {
    rest.check(method.name)?;
    let Which { status, r#type, before, limit } = body::read_if_any(&rest.request, payload).await?;
    let (status, r#type) = (body::parse_if_any("status", status)?, body::parse_if_any("type", r#type)?);
    forward(rest, method.with(&FinishedJobsParams { status, r#type, before, limit })).await
}

/// Retries all jobs in the dead-letter queue, or those with another status.
#[utoipa::path(
    post, path = "/api/v1/jobs/dlq/replay", tag = "jobs", operation_id = "replay_jobs", request_body = Option<Which>,
    security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn replay(rest: RestRequest, payload: Payload) -> RestResult {
    which(&rest, api::JOBS_REPLAY, payload).await
}

/// Purges all jobs from the dead-letter queue, or those with another status.
#[utoipa::path(
    post, path = "/api/v1/jobs/dlq/purge", tag = "jobs", operation_id = "purge_jobs", request_body = Option<Which>,
    security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn purge(rest: RestRequest, payload: Payload) -> RestResult {
    which(&rest, api::JOBS_PURGE, payload).await
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SchedulesQuery {
    cursor: Option<String>,
    limit: Option<usize>,
}

/// Lists schedules, ordered by name.
#[utoipa::path(
    get, path = "/api/v1/jobs/schedules", tag = "jobs", security(("bearer" = []), ("key" = [])),
    params(
        ("cursor" = Option<String>, Query, description = "The cursor of an earlier response"),
        ("limit" = Option<u16>, Query, description = "Maximum number of schedules, up to 500"),
    ),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn schedules(rest: RestRequest) -> RestResult {
    let SchedulesQuery { cursor, limit } = body::query(&rest.request)?;
    forward(&rest, api::JOBS_SCHEDULES.with(&JobsSchedulesParams { name: None, cursor, limit })).await
}

/// Creates or replaces a schedule.
#[utoipa::path(
    put, path = "/api/v1/jobs/schedules/{name}", tag = "jobs", request_body = Schedule,
    params(("name" = String, Path, description = "The name of the schedule")), security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn set_schedule(rest: RestRequest, name: Path<String>, payload: Payload) -> RestResult {
    rest.check(api::JOBS_SCHEDULE.name)?;
    let schedule: Schedule = body::read(&rest.request, payload).await?;
    let params = JobsScheduleParams {
        name: name.into_inner(),
        cron: schedule.cron,
        timezone: schedule.timezone,
        r#type: body::parse("type", schedule.r#type)?,
        payload: schedule.payload,
        priority: schedule.priority.unwrap_or_default(),
        max_attempts: schedule.max_attempts,
        missed: body::parse_if_any("missed", schedule.missed)?.unwrap_or_default(),
        paused: schedule.paused.unwrap_or_default(),
    };
    forward(&rest, api::JOBS_SCHEDULE.with(&params)).await
}

/// Deletes a schedule. Its jobs remain.
#[utoipa::path(
    delete, path = "/api/v1/jobs/schedules/{name}", tag = "jobs", security(("bearer" = []), ("key" = [])),
    params(("name" = String, Path, description = "The name of the schedule")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn remove_schedule(rest: RestRequest, name: Path<String>) -> RestResult {
    forward(&rest, api::JOBS_UNSCHEDULE.with(&JobsUnscheduleParams { name: name.into_inner() })).await
}
