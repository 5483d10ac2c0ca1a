//! `/admin/config`: the configuration of the running server.

use actix_web::http::StatusCode;
use actix_web::web::{self, Payload, ServiceConfig};
use serde_json::Value as Json;

use super::answer::{RestResult, bare};
use super::request::RestRequest;
use super::shapes::ErrorAnswer;
use super::{at, body, get_or_head};
use crate::api;

pub(super) fn routes(to: &mut ServiceConfig) {
    to.service(at("/config", "GET, POST", [get_or_head().to(config), web::post().to(apply)]))
        .service(at("/config/diff", "POST", [web::post().to(diff)]))
        .service(at("/config/history", "GET", [get_or_head().to(history)]))
        .service(at("/config/rollback", "POST", [web::post().to(rollback)]));
}

/// Returns the configuration of the server, without secrets.
#[utoipa::path(
    get, path = "/admin/config", tag = "admin", operation_id = "admin_config", security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn config(rest: RestRequest) -> RestResult {
    rest.forward(api::CONFIG_GET.without_params()).await
}

/// Changes the configuration: `{"values": {"telemetry.log_level": "debug"}}`, `{"file": "…"}` with a whole
/// configuration file, or `{}` to read that of the server again.
#[utoipa::path(
    post, path = "/admin/config", tag = "admin", operation_id = "admin_apply_config", security(("bearer" = []), ("key" = [])),
    request_body = Json,
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn apply(rest: RestRequest, payload: Payload) -> RestResult {
    call(&rest, api::CONFIG_APPLY.name, payload).await
}

/// Returns what a new configuration would change, and which options need a restart.
#[utoipa::path(
    post, path = "/admin/config/diff", tag = "admin", operation_id = "admin_diff_config", security(("bearer" = []), ("key" = [])),
    request_body = Json,
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn diff(rest: RestRequest, payload: Payload) -> RestResult {
    call(&rest, api::CONFIG_DIFF.name, payload).await
}

/// Lists the versions of the running configuration, newest first.
#[utoipa::path(
    get, path = "/admin/config/history", tag = "admin", operation_id = "admin_config_history", security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn history(rest: RestRequest) -> RestResult {
    rest.forward(api::CONFIG_HISTORY.without_params()).await
}

/// Returns to an earlier version: `{"version": 3}`.
#[utoipa::path(
    post, path = "/admin/config/rollback", tag = "admin", operation_id = "admin_rollback_config", security(("bearer" = []), ("key" = [])),
    request_body = Json,
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn rollback(rest: RestRequest, payload: Payload) -> RestResult {
    call(&rest, api::CONFIG_ROLLBACK.name, payload).await
}

async fn call(rest: &RestRequest, method: &str, payload: Payload) -> RestResult {
    rest.check(method)?;
    let payload = body::json(&rest.request, payload).await?;
    Ok(bare(StatusCode::OK, &rest.call_by_name::<Json>(method, &payload, None).await?))
}
