//! Protects against requests from foreign web pages: DNS rebinding and cross-site request forgery
//! (CSRF).
//!
//! A page can point a host name of its own at this machine (DNS rebinding); browsers then treat the
//! server as part of the page's site. So the `Host` header must be an IP address, a loopback name,
//! or a name from the options. A page of another origin may also send requests without reading the
//! response (CSRF). Those that change something are refused unless the options allow the origin.

use actix_web::Error;
use actix_web::body::{EitherBody, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::header::{HeaderMap, HeaderName, ORIGIN, REFERER};
use actix_web::http::{Method, StatusCode};
use actix_web::middleware::Next;
use actix_web::web::Data;
use actix_web::{HttpMessage, HttpResponse};
use serde_json::json;

use super::origin_policy::{OriginPolicy, authority, unknown_host};
use super::problems::error_body;
use super::state::GatewayState;

/// Refuses forbidden cross-site requests, as middleware before all routes.
pub(super) async fn check<B: MessageBody + 'static>(
    request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<EitherBody<B>>, Error> {
    let refused = match request.app_data::<Data<GatewayState>>() {
        Some(gateway) => refusal(&gateway.web.get(), &request),
        None => None,
    };
    let Some((status, code, text)) = refused else {
        return Ok(next.call(request).await?.map_into_left_body());
    };
    let id = request.extensions().get::<protocol::RequestId>().map(|id| id.as_str().to_owned());
    let mut body = error_body(code, &text);
    body["error"]["request_id"] = json!(id);
    let answer = HttpResponse::build(status).json(body);
    Ok(request.into_response(answer).map_into_right_body())
}

static SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

/// A GET route that starts expensive work, as in the existing backend.
const EXPENSIVE_GET: &str = "/api/benchmarks";

/// The page that sends a GET request, as far as browsers reveal it: images and scripts come without
/// an `Origin`.
fn page_of(headers: &HeaderMap) -> Option<&str> {
    let text = |name: &HeaderName| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let foreign = text(&SEC_FETCH_SITE).is_some_and(|site| !matches!(site, "same-origin" | "none"));
    text(&ORIGIN).or(foreign.then_some("null")).or_else(|| text(&REFERER).map(origin_of))
}

/// The origin of a page's URL.
fn origin_of(page: &str) -> &str {
    let path = page.match_indices('/').nth(2).map(|(at, _)| at);
    path.map_or(page, |at| &page[..at])
}

fn refusal(web: &OriginPolicy, request: &ServiceRequest) -> Option<(StatusCode, &'static str, String)> {
    let authority = authority(request.uri(), request.headers());
    if !web.allows_host(authority) {
        return Some((StatusCode::MISDIRECTED_REQUEST, "HOST_UNKNOWN", unknown_host(authority)));
    }
    // Browsers do not let other origins read a response that we do not allow, and a read changes
    // nothing.
    let reads = [Method::GET, Method::HEAD, Method::OPTIONS].contains(request.method());
    let origin = match reads {
        true if request.match_info().as_str() != EXPENSIVE_GET => return None,
        true => page_of(request.headers())?,
        false => request.headers().get(ORIGIN)?.to_str().unwrap_or_default(),
    };
    if web.http.allow(origin, authority) {
        return None;
    }
    let text = format!(
        "the origin {origin:?} is not allowed: add it to gateway.cors_origin, or start with --allow-origin"
    );
    Some((StatusCode::FORBIDDEN, "ORIGIN_FORBIDDEN", text))
}
