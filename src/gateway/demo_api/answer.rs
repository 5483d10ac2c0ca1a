//! Responses of `/api`: successes and failures.

use std::fmt;

use actix_web::body::BoxBody;
use actix_web::http::StatusCode;
use actix_web::http::header::CACHE_CONTROL;
use actix_web::{HttpResponse, ResponseError};
use serde_json::{Map, Value, json};

use crate::gateway::observe::{REQUEST_ID, request_id};
use protocol::ErrorCode;
use session::dispatch::MethodError;

/// An error of a method, as an HTTP response.
#[derive(Debug)]
pub(super) struct ApiError {
    pub(super) status: u16,
    pub(super) error: MethodError,
}

impl fmt::Display for ApiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.error.fmt(f)
    }
}

impl From<MethodError> for ApiError {
    fn from(error: MethodError) -> Self {
        Self { status: ErrorCode::named(error.code()).map_or(400, ErrorCode::http_status), error }
    }
}

impl ResponseError for ApiError {
    fn status_code(&self) -> StatusCode {
        StatusCode::from_u16(self.status).unwrap_or(StatusCode::BAD_REQUEST)
    }

    fn error_response(&self) -> HttpResponse<BoxBody> {
        let details: Option<Value> = self.error.as_failure().details.and_then(|details| details.read().ok());
        // The details say what is wrong; the message only says that something is.
        let error_text = details.as_ref().and_then(|details| details["errors"].as_array());
        let error_text =
            error_text.map(|errors| errors.iter().filter_map(Value::as_str).collect::<Vec<_>>().join("; "));
        let text = error_text.unwrap_or_else(|| self.error.message().to_owned());
        let more = details.map_or_else(|| json!({}), |details| json!({ "details": details }));
        failure(self.status, self.error.code(), &text, &more)
    }
}

/// Builds a failure response.
pub(super) fn failure(status: u16, code: &str, text: &str, more: &Value) -> HttpResponse {
    let id = request_id();
    let mut body = json!({ "success": false, "error": text, "code": code, "requestId": id });
    if let (Some(body), Some(more)) = (body.as_object_mut(), more.as_object()) {
        body.extend(more.clone());
    }
    let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    HttpResponse::build(status)
        .insert_header((CACHE_CONTROL, "no-store"))
        .insert_header((REQUEST_ID, id))
        .json(body)
}

/// Builds a success response, with members beside `data`.
pub(super) fn success(data: Value, beside: Map<String, Value>) -> HttpResponse {
    let mut body = Map::from_iter([("success".to_owned(), true.into()), ("data".to_owned(), data)]);
    body.extend(beside);
    let id = request_id();
    body.insert("requestId".to_owned(), id.as_str().into());
    HttpResponse::Ok().insert_header((CACHE_CONTROL, "no-store")).insert_header((REQUEST_ID, id)).json(body)
}
