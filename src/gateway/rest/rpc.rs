//! `/api/v1/rpc/{method}`: calls any method over HTTP. Clients that accept `text/event-stream` also
//! get the notifications that the method sends while it runs.

use actix_web::HttpResponse;
use actix_web::http::header::ACCEPT;
use actix_web::web::{self, Path, Payload, ServiceConfig};
use serde_json::value::RawValue;

use super::answer::{RestError, envelope};
use super::request::RestRequest;
use super::{at, body, stream};
use crate::gateway::validators;

pub(super) fn routes(config: &mut ServiceConfig) {
    config.service(at("/rpc/{method}", "POST", [web::post().to(call)]));
}

/// Calls a method. The OpenAPI document has a separate route for each one: see `openapi`.
pub(super) async fn call(
    rest: RestRequest,
    method: Path<String>,
    payload: Payload,
) -> Result<HttpResponse, RestError> {
    let method = method.into_inner();
    rest.check(&method)?;
    // As on the routes of `auth`: strangers call these, and a login keeps its body while it waits.
    let payload = match method.starts_with("auth:") {
        true => body::short_json(&rest.request, payload).await?,
        false => body::json(&rest.request, payload).await?,
    };
    let wants = |kind| validators::weight(rest.request.headers(), ACCEPT, kind).unwrap_or(0.0);
    if wants(stream::EVENTS) > 0.0 && wants(stream::EVENTS) >= wants("application/json") {
        return stream::answer(rest, method, payload).await;
    }
    let answer: Box<RawValue> = rest.call_waiting(&method, payload).await?;
    Ok(envelope(&rest.request, answer))
}
