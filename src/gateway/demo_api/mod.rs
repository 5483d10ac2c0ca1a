//! `/api/*`: universes over HTTP, in the format that existing front ends expect. Every route only
//! calls a method, which decides permissions, limits and metrics.
//!
//! Successful responses are `{success: true, data, requestId}`, failures `{success: false, error,
//! code, requestId}` with the status of the error table. Durations are texts with their unit, each
//! with a number beside it.

mod answer;
mod rate_limit;
mod statistics;
mod universes;

use actix_web::guard;
use actix_web::http::Method;
use actix_web::http::header::{ALLOW, HeaderValue};
use actix_web::middleware::from_fn;
use actix_web::web::{self, Payload, ServiceConfig};
use actix_web::{HttpRequest, HttpResponse, Resource, Route};
use serde_json::{Map, Value, json};

use self::answer::ApiError;
use super::expect::{BODY_BYTES_MAX, too_long};
use super::payload::{self, PayloadReadError};
use super::validators::is_json;
use protocol::{Codec, ErrorCode, Raw};
use session::dispatch::MethodError;

/// Endpoints that a 404 response lists.
const ENDPOINTS: [&str; 10] = [
    "GET /health",
    "GET /api/metrics",
    "GET /api/stats",
    "GET /api/universes",
    "POST /api/universes/create",
    "POST /api/universes/batch",
    "GET /api/universes/:id",
    "DELETE /api/universes/:id",
    "POST /api/universes/:id/operations",
    "GET /api/benchmarks",
];

/// Adds the routes.
pub(super) fn routes(config: &mut ServiceConfig) {
    config.service(
        web::scope("/api")
            .wrap(from_fn(rate_limit::limit))
            .service(at("/metrics", "GET", get_or_head().to(statistics::metrics)))
            .service(at("/stats", "GET", get_or_head().to(statistics::stats)))
            .service(at("/benchmarks", "GET", get_or_head().to(statistics::benchmarks)))
            .service(at("/universes", "GET", get_or_head().to(universes::list)))
            .service(at("/universes/create", "POST", web::post().to(universes::create)))
            .service(at("/universes/batch", "POST", web::post().to(universes::batch)))
            .service(
                at("/universes/{id}", "GET, DELETE", get_or_head().to(universes::get))
                    .route(web::delete().to(universes::delete)),
            )
            .service(at("/universes/{id}/operations", "POST", web::post().to(universes::operate)))
            .default_service(web::to(not_found)),
    );
}

/// A route for GET and HEAD.
fn get_or_head() -> Route {
    web::route().guard(guard::Any(guard::Get()).or(guard::Head()))
}

/// A resource with one route. Answers OPTIONS, and refuses other methods with 405.
fn at(path: &str, allowed: &'static str, route: Route) -> Resource {
    let options = web::route().guard(guard::fn_guard(|it| it.head().method == Method::OPTIONS));
    let preflight =
        move || async move { HttpResponse::NoContent().insert_header(("allow", allowed)).finish() };
    let refused = move |request: HttpRequest| async move {
        let text = format!("{} is not allowed at {}: use {allowed}", request.method(), request.path());
        let mut answer = answer::failure(405, "METHOD_NOT_ALLOWED", &text, &json!({}));
        answer.headers_mut().insert(ALLOW, HeaderValue::from_static(allowed));
        answer
    };
    web::resource(path.to_owned()).route(route).route(options.to(preflight)).default_service(web::to(refused))
}

async fn not_found() -> HttpResponse {
    answer::failure(404, "NOT_FOUND", "Endpoint not found", &json!({ "availableEndpoints": ENDPOINTS }))
}

/// Reads a JSON body; `None` if it is empty.
async fn read_json(request: &HttpRequest, body: Payload) -> Result<Option<Value>, ApiError> {
    let of = |code, text: String| ApiError(MethodError::of(code, text));
    let invalid = |text: String| of(ErrorCode::ValidationError, text);
    // Browsers send any other content type across sites without a CORS preflight.
    if !is_json(request) {
        return Err(invalid("the content type must be application/json".to_owned()));
    }
    let bytes = payload::read(request, body, BODY_BYTES_MAX).await.map_err(|unread| match unread {
        PayloadReadError::TooLong => {
            let error = MethodError::of(ErrorCode::ValueTooLarge, too_long(BODY_BYTES_MAX));
            ApiError(error.with_details(&json!({ "limit": BODY_BYTES_MAX })))
        }
        PayloadReadError::TimedOut => invalid("the body did not arrive in time".to_owned()),
        PayloadReadError::MemoryFull => {
            of(ErrorCode::MethodBusy, "too many requests are sending a body; try again soon".to_owned())
        }
        PayloadReadError::Broken(error) => invalid(format!("the body cannot be read: {error}")),
    })?;
    if bytes.is_empty() {
        return Ok(None);
    }
    let checked = Raw { codec: Codec::Json, bytes: &bytes }.check_keys();
    checked.map_err(|error| invalid(format!("the body is invalid: {error}")))?;
    let read = serde_json::from_slice(&bytes);
    read.map(Some).map_err(|error| invalid(format!("the body is not JSON: {error}")))
}

/// Reads a body that is a JSON object; an empty body counts as an empty object.
async fn object(request: &HttpRequest, body: Payload) -> Result<Map<String, Value>, ApiError> {
    match read_json(request, body).await? {
        None => Ok(Map::new()),
        Some(Value::Object(object)) => Ok(object),
        Some(_) => Err(MethodError::of(ErrorCode::ValidationError, "the body is not a JSON object").into()),
    }
}
