//! `/admin/cluster/metrics`: the custom metrics of the application.

use actix_web::http::StatusCode;
use actix_web::web::{self, Payload, ServiceConfig};
use serde_json::Value as Json;

use super::answer::{RestResult, bare};
use super::request::RestRequest;
use super::shapes::ErrorAnswer;
use super::{at, body, get_or_head};
use crate::api;

pub(super) fn routes(to: &mut ServiceConfig) {
    let metrics =
        [get_or_head().to(list), web::post().to(define), web::put().to(record), web::delete().to(remove)];
    to.service(at("/cluster/metrics", "GET, POST, PUT, DELETE", metrics)).service(at(
        "/cluster/metrics/reset",
        "POST",
        [web::post().to(reset)],
    ));
}

/// Lists the custom metrics.
#[utoipa::path(
    get, path = "/admin/cluster/metrics", tag = "admin", operation_id = "admin_metrics", security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn list(rest: RestRequest) -> RestResult {
    rest.forward(api::METRICS_DEFINITIONS.without_params()).await
}

/// Defines a custom metric: `{"name", "type": "counter" | "gauge" | "histogram", "help", "labels"?, "buckets"?}`.
#[utoipa::path(
    post, path = "/admin/cluster/metrics", tag = "admin", operation_id = "admin_define_metric", security(("bearer" = []), ("key" = [])),
    request_body = Json,
    responses((status = 201, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn define(rest: RestRequest, payload: Payload) -> RestResult {
    call(&rest, api::METRICS_DEFINE.name, payload, StatusCode::CREATED).await
}

/// Records a value: `{"name", "labels"?, "value"?}`. Adds to a counter, sets a gauge, or observes a value of a histogram.
#[utoipa::path(
    put, path = "/admin/cluster/metrics", tag = "admin", operation_id = "admin_record_metric", security(("bearer" = []), ("key" = [])),
    request_body = Json,
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn record(rest: RestRequest, payload: Payload) -> RestResult {
    call(&rest, api::METRICS_RECORD.name, payload, StatusCode::OK).await
}

/// Removes a custom metric: `{"name"}`.
#[utoipa::path(
    delete, path = "/admin/cluster/metrics", tag = "admin", operation_id = "admin_remove_metric", security(("bearer" = []), ("key" = [])),
    request_body = Json,
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn remove(rest: RestRequest, payload: Payload) -> RestResult {
    call(&rest, api::METRICS_REMOVE.name, payload, StatusCode::OK).await
}

/// Forgets the values of one custom metric, `{"name"}`, or of all.
#[utoipa::path(
    post, path = "/admin/cluster/metrics/reset", tag = "admin", operation_id = "admin_reset_metrics", security(("bearer" = []), ("key" = [])),
    request_body = Json,
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn reset(rest: RestRequest, payload: Payload) -> RestResult {
    call(&rest, api::METRICS_RESET.name, payload, StatusCode::OK).await
}

async fn call(rest: &RestRequest, method: &str, payload: Payload, status: StatusCode) -> RestResult {
    rest.check(method)?;
    let payload = body::json(&rest.request, payload).await?;
    Ok(bare(status, &rest.call_by_name::<Json>(method, &payload, None).await?))
}
