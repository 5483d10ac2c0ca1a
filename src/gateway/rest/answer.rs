//! Responses of the REST API: bare objects, envelopes and errors.

use std::fmt;

use actix_web::http::StatusCode;
use actix_web::http::header::{CACHE_CONTROL, RETRY_AFTER, WWW_AUTHENTICATE};
use actix_web::{HttpRequest, HttpResponse, HttpResponseBuilder, ResponseError};
use serde::Serialize;
use serde_json::{Value as Json, json};

use crate::gateway::health::iso_time;
use crate::gateway::observe::request_id_of;
use crate::gateway::state::GatewayState;
use protocol::ErrorCode;
use session::dispatch::{MethodError, RateLimitStatus};

/// What the handler of a route returns.
pub(super) type RestResult = Result<HttpResponse, RestError>;

/// An error response.
#[derive(Debug)]
pub(super) struct RestError {
    status: u16,
    code: String,
    message: String,
    details: Option<Json>,
}

impl RestError {
    /// An error that does not come from a method.
    pub(super) fn plain(status: u16, code: &str, message: impl Into<String>) -> Self {
        Self { status, code: code.to_owned(), message: message.into(), details: None }
    }

    /// Converts the error of a method. For an anonymous caller, a missing permission becomes 401,
    /// because it may be allowed after authenticating.
    pub(super) fn of(error: &MethodError, anonymous: bool) -> Self {
        let known = ErrorCode::named(error.code());
        let details: Option<Json> = error.as_failure().details.and_then(|details| details.read().ok());
        let (code, message, details) = (error.code().to_owned(), error.message().to_owned(), details);
        let denied = anonymous && known == Some(ErrorCode::PermissionDenied);
        let needed = |details: &Json| details["permission"].is_string() || details["topic"].is_string();
        if denied && details.as_ref().is_some_and(needed) {
            let of = ErrorCode::Unauthenticated;
            let (code, status) = (of.as_str().to_owned(), of.http_status());
            return Self { status, code, message: of.text().to_owned(), details };
        }
        let status = known.map_or(400, ErrorCode::http_status);
        Self { status, code, message, details: details.map(|details| fields(known, details)) }
    }

    /// Replaces the status of the error table.
    pub(super) fn with_status(self, status: u16) -> Self {
        Self { status, ..self }
    }

    /// Whether it is temporary: see [`ErrorCode::is_unavailable`].
    pub(super) fn is_unavailable(&self) -> bool {
        ErrorCode::named(&self.code).is_some_and(ErrorCode::is_unavailable)
    }

    /// Makes it a 503 if it is temporary, so that the reader of a stream tries again.
    pub(super) fn for_stream(self) -> Self {
        if self.is_unavailable() { self.with_status(503) } else { self }
    }

    /// Builds the response to a request.
    pub(super) fn response(&self, request: &HttpRequest) -> HttpResponse {
        let mut answer = self.head();
        answer.json(json!({ "status": "error", "error": self.error_json(), "meta": meta(request) }))
    }

    fn head(&self) -> HttpResponseBuilder {
        let mut answer = no_store(self.status_code());
        if self.status == 401 {
            answer.insert_header((WWW_AUTHENTICATE, "Bearer realm=\"helios\""));
        }
        if let Some(reset) = self.details.as_ref().and_then(|details| details["reset"].as_u64()) {
            answer.insert_header((RETRY_AFTER, reset.to_string()));
        } else if self.status == 503 {
            answer.insert_header((RETRY_AFTER, "1"));
        }
        answer
    }

    /// Names the invalid fields as `name` says, and the first one in the message too.
    pub(super) fn with_fields(mut self, name: impl Fn(&str) -> String) -> Self {
        for error in self.details.iter_mut().filter_map(Json::as_array_mut).flatten() {
            if let Some(field) = error["field"].as_str() {
                let first = field.split('.').next().unwrap_or_default();
                error["field"] = format!("{}{}", name(first), &field[first.len()..]).into();
            }
        }
        let first = self.details.as_ref().map(|details| &details[0]);
        if let Some((field, text)) = first.and_then(|it| it["field"].as_str().zip(it["message"].as_str())) {
            self.message = format!("{}: {field}: {text}", self.message);
        }
        self
    }

    /// The state of the rate limit that refused the request, if one has.
    pub(super) fn limit(&self) -> Option<RateLimitStatus> {
        let number = |name: &str| self.details.as_ref()?[name].as_u64();
        let (limit, reset_s) = (number("limit")?, number("reset")?);
        Some(RateLimitStatus { limit, remaining: 0, reset_s, window_s: number("window").unwrap_or(reset_s) })
    }

    /// The error object, as in a response or an event stream.
    pub(super) fn error_json(&self) -> Json {
        let mut error = json!({ "code": self.code, "message": self.message });
        if let Some(details) = &self.details {
            error["details"] = details.clone();
        }
        error
    }
}

/// Splits validation errors into objects with field, such as `options.depth`, and message.
fn fields(code: Option<ErrorCode>, details: Json) -> Json {
    let ours = code == Some(ErrorCode::ValidationError);
    let Some(errors) = details["errors"].as_array().filter(|_| ours) else { return details };
    let field = |text: &Json| {
        let text = text.as_str().unwrap_or_default();
        let (place, message) = text.split_once(": ").unwrap_or(("payload", text));
        // A missing member is an error of its object.
        let missing = message.strip_prefix('"').and_then(|it| it.strip_suffix("\" is a required property"));
        let (place, message) = match missing {
            Some(name) => (format!("{}/{name}", place.trim_start_matches("payload")), "is required"),
            None => (place.to_owned(), message),
        };
        // A JSON Pointer elsewhere; here as forms name their fields.
        json!({ "field": place.trim_start_matches('/').replace('/', "."), "message": message })
    };
    errors.iter().map(field).collect()
}

/// The metadata of a response.
pub(super) fn meta(request: &HttpRequest) -> Json {
    let gateway = request.app_data::<actix_web::web::Data<GatewayState>>();
    let now_ms = gateway.map(|gateway| gateway.shared.clock.now_ms()).unwrap_or_default();
    json!({
        "timestamp": iso_time(now_ms),
        "request_id": request_id_of(request).to_string(),
        "version": "1.0",
    })
}

impl fmt::Display for RestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code, self.message)
    }
}

impl ResponseError for RestError {
    fn status_code(&self) -> StatusCode {
        StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }

    /// Without a body: it needs the request, so the middleware of all routes adds it.
    fn error_response(&self) -> HttpResponse {
        self.head().finish()
    }
}

/// A response with a bare object.
pub(super) fn bare(status: StatusCode, data: &impl Serialize) -> HttpResponse {
    no_store(status).json(data)
}

/// A response with an object in an envelope.
pub(super) fn envelope(request: &HttpRequest, data: impl Serialize) -> HttpResponse {
    #[derive(Serialize)]
    struct Envelope<T> {
        data: T,
        meta: Json,
        status: &'static str,
    }
    no_store(StatusCode::OK).json(Envelope { data, meta: meta(request), status: "success" })
}

pub(super) fn no_store(status: StatusCode) -> HttpResponseBuilder {
    let mut answer = HttpResponse::build(status);
    answer.insert_header((CACHE_CONTROL, "no-store"));
    answer
}
