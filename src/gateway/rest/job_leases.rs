//! Routes for job workers without a WebSocket: lease jobs, and acknowledge, fail, release or extend
//! them.

use actix_web::web::{self, Path, Payload, ServiceConfig};
use serde_json::Value as Json;

use super::answer::{RestError, RestResult};
use super::job_shapes::{Ack, ErrorAnswer, Extend, Lease, Nack, Percent, Token};
use super::jobs::{forward, job_id};
use super::request::RestRequest;
use super::{at, body};
use crate::api::{
    self, HeldLease, JobsAckParams, JobsExtendParams, JobsLeaseParams, JobsNackParams, JobsProgressParams,
};

pub(super) fn routes(config: &mut ServiceConfig) {
    config
        .service(at("/jobs/lease", "POST", [web::post().to(lease)]))
        .service(at("/jobs/{id}/ack", "POST", [web::post().to(ack)]))
        .service(at("/jobs/{id}/nack", "POST", [web::post().to(nack)]))
        .service(at("/jobs/{id}/release", "POST", [web::post().to(release)]))
        .service(at("/jobs/{id}/extend", "POST", [web::post().to(extend)]))
        .service(at("/jobs/{id}/progress", "POST", [web::post().to(progress)]));
}

/// Leases jobs. Waits for the first one (long polling).
#[utoipa::path(
    post, path = "/api/v1/jobs/lease", tag = "jobs", request_body = Lease, security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn lease(rest: RestRequest, payload: Payload) -> RestResult {
    rest.check(api::JOBS_LEASE.name)?;
    let Lease { worker_id, types, max, wait } = body::read(&rest.request, payload).await?;
    let wait_ms = wait.map(|seconds| (seconds.clamp(0.0, 3_600.0) * 1_000.0) as u64);
    let _long_poll = if wait_ms.is_some_and(|ms| ms > 0) { rest.begin_long_poll()? } else { None };
    let types =
        types.into_iter().flatten().map(|kind| body::parse("types", kind)).collect::<Result<_, _>>()?;
    let params = JobsLeaseParams { worker: worker_id, types, max, wait_ms: wait_ms.unwrap_or_default() };
    tokio::select! {
        answer = forward(&rest, api::JOBS_LEASE.with(&params)) => answer,
        // The jobs that it would have received go to other workers.
        () = rest.disconnected() => Err(RestError::plain(408, "CANCELLED", "the client has disconnected")),
    }
}

/// Acknowledges a job that is done.
#[utoipa::path(
    post, path = "/api/v1/jobs/{id}/ack", tag = "jobs", request_body = Ack, security(("bearer" = []), ("key" = [])),
    params(("id" = String, Path, description = "The id of the job")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn ack(rest: RestRequest, id: Path<String>, payload: Payload) -> RestResult {
    let id = job_id(&rest, api::JOBS_ACK.name, id)?;
    let Ack { lease_token, result, effects } = body::read(&rest.request, payload).await?;
    let lease_token = body::parse("lease_token", lease_token)?;
    let mut request = api::JOBS_ACK.with(&JobsAckParams { id, lease_token, result, effects: Vec::new() });
    // The effects are passed on unparsed: the method validates them.
    request.payload["effects"] = effects.unwrap_or_default().into();
    forward(&rest, request).await
}

/// Reports a failed attempt at a job.
#[utoipa::path(
    post, path = "/api/v1/jobs/{id}/nack", tag = "jobs", request_body = Nack, security(("bearer" = []), ("key" = [])),
    params(("id" = String, Path, description = "The id of the job")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn nack(rest: RestRequest, id: Path<String>, payload: Payload) -> RestResult {
    let id = job_id(&rest, api::JOBS_NACK.name, id)?;
    let Nack { lease_token, reason, permanent, delay } = body::read(&rest.request, payload).await?;
    let delay_ms = delay.map(|seconds| seconds.saturating_mul(1_000));
    let lease_token = body::parse("lease_token", lease_token)?;
    let params =
        JobsNackParams { id, lease_token, reason, permanent: permanent.unwrap_or_default(), delay_ms };
    forward(&rest, api::JOBS_NACK.with(&params)).await
}

/// Returns a job to the queue. This does not count as an attempt.
#[utoipa::path(
    post, path = "/api/v1/jobs/{id}/release", tag = "jobs", request_body = Token, security(("bearer" = []), ("key" = [])),
    params(("id" = String, Path, description = "The id of the job")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn release(rest: RestRequest, id: Path<String>, payload: Payload) -> RestResult {
    let id = job_id(&rest, api::JOBS_RELEASE.name, id)?;
    let Token { lease_token } = body::read(&rest.request, payload).await?;
    let lease_token = body::parse("lease_token", lease_token)?;
    forward(&rest, api::JOBS_RELEASE.with(&HeldLease { id, lease_token })).await
}

/// Extends the lease of a job.
#[utoipa::path(
    post, path = "/api/v1/jobs/{id}/extend", tag = "jobs", request_body = Extend, security(("bearer" = []), ("key" = [])),
    params(("id" = String, Path, description = "The id of the job")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn extend(rest: RestRequest, id: Path<String>, payload: Payload) -> RestResult {
    let id = job_id(&rest, api::JOBS_EXTEND.name, id)?;
    let Extend { lease_token, seconds } = body::read(&rest.request, payload).await?;
    let lease_token = body::parse("lease_token", lease_token)?;
    forward(&rest, api::JOBS_EXTEND.with(&JobsExtendParams { id, lease_token, seconds })).await
}

/// Reports the progress of a job.
#[utoipa::path(
    post, path = "/api/v1/jobs/{id}/progress", tag = "jobs", operation_id = "job_progress", request_body = Percent,
    security(("bearer" = []), ("key" = [])), params(("id" = String, Path, description = "The id of the job")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn progress(rest: RestRequest, id: Path<String>, payload: Payload) -> RestResult {
    let id = job_id(&rest, api::JOBS_PROGRESS.name, id)?;
    let Percent { lease_token, progress, message, data } = body::read(&rest.request, payload).await?;
    let lease_token = body::parse("lease_token", lease_token)?;
    let params = JobsProgressParams { id, lease_token, progress, message, data };
    forward(&rest, api::JOBS_PROGRESS.with(&params)).await
}
