//! Error responses for requests that match no route, or are refused before they reach one.

use actix_web::http::StatusCode;
use actix_web::http::header::{ALLOW, HeaderValue, UPGRADE};
use actix_web::{HttpRequest, HttpResponse};
use serde_json::{Value as Json, json};

/// Answers 404, with a list of paths that exist.
pub(super) fn not_found(request: &HttpRequest) -> HttpResponse {
    let text = format!("there is no route at {}", request.path());
    problem(StatusCode::NOT_FOUND, "NOT_FOUND", &text)
}

/// Answers 426 to a request on a WebSocket path without an upgrade.
pub(super) async fn upgrade_required() -> HttpResponse {
    let text = "this is a WebSocket endpoint: send an upgrade request";
    let mut response = problem(StatusCode::UPGRADE_REQUIRED, "UPGRADE_REQUIRED", text);
    response.headers_mut().insert(UPGRADE, HeaderValue::from_static("websocket"));
    response
}

pub(super) async fn method_not_allowed(request: HttpRequest) -> HttpResponse {
    let text = format!("{} is not allowed at {}", request.method(), request.path());
    let mut response = problem(StatusCode::METHOD_NOT_ALLOWED, "METHOD_NOT_ALLOWED", &text);
    response.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
    response
}

fn problem(status: StatusCode, code: &str, text: &str) -> HttpResponse {
    let mut body = error_body(code, text);
    body["see"] = json!(["/health", "/ready", "/metrics", "/helios.js", "/docs", "WebSocket: / or /ws"]);
    HttpResponse::build(status).json(body)
}

/// The error envelope of the REST API, without `meta`.
pub(super) fn error_body(code: &str, text: &str) -> Json {
    json!({ "status": "error", "error": { "code": code, "message": text } })
}
