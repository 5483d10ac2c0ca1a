//! `/api/*`: universes over HTTP, in the format that existing front ends expect. Every route only
//! calls a method, which decides permissions, limits and metrics.
//!
//! Successful responses are `{success: true, data, requestId}`, failures `{success: false, error,
//! code, requestId}` with the status of the error table. Durations are texts with their unit, each
//! with a number beside it.

mod answer;
mod statistics;
mod universes;

use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::middleware::{Next, from_fn};
use actix_web::web::{self, Payload, ServiceConfig};
use actix_web::{Error, HttpRequest, HttpResponse, Resource, Route};
use serde_json::{Map, Value, json};

use self::answer::{ApiError, failure};
use super::expect::BODY_BYTES_MAX;
use super::resource::{get_or_head, resource};
use super::{payload, rate_limit};
use protocol::ErrorCode;
use session::dispatch::{MethodError, RateLimitExceeded, Transport};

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
            .wrap(from_fn(limit))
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

/// Adds the routes of a read replica. `limit` takes their requests through its read barrier.
pub(super) fn read_routes(config: &mut ServiceConfig) {
    config.service(
        web::scope("/api")
            .wrap(from_fn(limit))
            .service(at("/universes", "GET", get_or_head().to(universes::list)))
            .service(at("/universes/{id}", "GET", get_or_head().to(universes::get))),
    );
}

/// A resource of this API with one route.
fn at(path: &str, allowed: &'static str, route: Route) -> Resource {
    resource(path, allowed, [route], |_, status, code, text| failure(status, code, &text, &json!({})))
}

/// Enforces the rate limit of the address, and reports it in the response headers.
async fn limit<B: MessageBody + 'static>(
    request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<BoxBody>, Error> {
    let refusal = |exceeded: RateLimitExceeded| {
        let more = json!({ "limit": exceeded.limit, "reset": exceeded.reset_s() });
        let error = MethodError::from(exceeded);
        failure(429, error.code(), error.message(), &more)
    };
    let unavailable = |error| HttpResponse::from_error(ApiError::from(error));
    let left = match rate_limit::admit(&request, Transport::Demo, refusal, unavailable).await {
        Ok(left) => left,
        Err(refusal) => return Ok(request.into_response(*refusal)),
    };
    let mut response = next.call(request).await?.map_into_boxed_body();
    if let Some(left) = left {
        rate_limit::set_headers(response.headers_mut(), left);
    }
    Ok(response)
}

async fn not_found() -> HttpResponse {
    failure(404, "NOT_FOUND", "Endpoint not found", &json!({ "availableEndpoints": ENDPOINTS }))
}

/// Reads a JSON body; `None` if it is empty.
async fn read_json(request: &HttpRequest, body: Payload) -> Result<Option<Value>, ApiError> {
    let bytes = payload::read_json(request, body, BODY_BYTES_MAX).await;
    let bytes = bytes.map_err(|(status, error)| ApiError { status, error })?;
    let invalid =
        |error| MethodError::of(ErrorCode::ValidationError, format!("the body is not JSON: {error}"));
    Ok((!bytes.is_empty()).then(|| protocol::parse_json(&bytes)).transpose().map_err(invalid)?)
}

/// Reads a body that is a JSON object; an empty body counts as an empty object.
async fn object(request: &HttpRequest, body: Payload) -> Result<Map<String, Value>, ApiError> {
    match read_json(request, body).await? {
        None => Ok(Map::new()),
        Some(Value::Object(object)) => Ok(object),
        Some(_) => Err(MethodError::of(ErrorCode::ValidationError, "the body is not a JSON object").into()),
    }
}
