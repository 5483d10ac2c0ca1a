//! Rate limit middleware: checks the limit of the address before authentication, and reports the
//! limits in every response.

use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::header::{HeaderMap, HeaderName, HeaderValue};
use actix_web::middleware::Next;
use actix_web::web::Data;
use actix_web::{Error, HttpMessage};

use super::super::observe;
use super::answer::RestError;
use crate::gateway::state::GatewayState;
use session::dispatch::{MethodError, RateLimitStatus, Transport};

/// Whether a path is a login, by its own route or by method name: these have a rate limit of their
/// own.
fn is_login(path: &str) -> bool {
    let name = path.strip_prefix("/api/v1/auth/").or_else(|| path.strip_prefix("/api/v1/rpc/auth:"));
    name.is_some_and(|name| ["login", "refresh", "register"].contains(&name))
}

/// Enforces the rate limit of the address, and reports the state of the limits in the response
/// headers.
pub(in crate::gateway) async fn limit<B: MessageBody + 'static>(
    request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<BoxBody>, Error> {
    let gateway = request.app_data::<Data<GatewayState>>().cloned();
    let address = observe::address_of(&request);
    let entering = is_login(request.match_info().as_str());
    let asked =
        gateway.map(|gateway| gateway.shared.registry.limits().address(Transport::Rest, address, entering));
    let by_address = match asked.transpose() {
        Ok(left) => left.flatten(),
        Err(exceeded) => {
            let (limit, reset_s, window_s) = (exceeded.limit, exceeded.reset_s(), exceeded.window_s);
            let answer = RestError::of(&MethodError::from(exceeded), false).response(request.request());
            let mut response = request.into_response(answer).map_into_boxed_body();
            set_headers(response.headers_mut(), RateLimitStatus { limit, remaining: 0, reset_s, window_s });
            return Ok(response);
        }
    };
    let mut response = match next.call(request).await {
        Ok(response) => response.map_into_boxed_body(),
        Err(error) => return Err(error),
    };
    let failed = response.response().error().and_then(|error| error.as_error::<RestError>());
    let answered = failed.map(|failure| (failure.response(response.request()), failure.limit()));
    let mut exceeded = None;
    if let Some((answer, limit)) = answered {
        response = response.into_response(answer).map_into_boxed_body();
        exceeded = limit;
    }
    let by_caller = response.request().extensions().get::<RateLimitStatus>().copied();
    // The headers describe one limit: the one that refused the request, if one has.
    if let Some(left) = exceeded.or(by_caller).or(by_address) {
        set_headers(response.headers_mut(), left);
    }
    Ok(response)
}

fn set_headers(headers: &mut HeaderMap, left: RateLimitStatus) {
    let RateLimitStatus { limit, remaining, reset_s, window_s } = left;
    let mut set = |name: &'static str, text: String| {
        if let Ok(value) = HeaderValue::from_str(&text) {
            headers.insert(HeaderName::from_static(name), value);
        }
    };
    set("ratelimit-policy", format!("{limit};w={window_s}"));
    set("ratelimit-limit", limit.to_string());
    set("ratelimit-remaining", remaining.to_string());
    set("ratelimit-reset", reset_s.to_string());
}
