//! The rate limit of an address, which is checked before authentication, and the headers that
//! report rate limits.

use actix_web::HttpResponse;
use actix_web::dev::ServiceRequest;
use actix_web::http::header::{HeaderMap, HeaderName, HeaderValue, RETRY_AFTER};
use actix_web::web::Data;

use super::observe;
use super::state::GatewayState;
use session::dispatch::{MethodError, RateLimitExceeded, RateLimitStatus, Transport};

/// Whether a path is a login, by its own route or by method name: these have a rate limit of their
/// own.
fn is_login(path: &str) -> bool {
    let name = path.strip_prefix("/api/v1/auth/").or_else(|| path.strip_prefix("/api/v1/rpc/auth:"));
    name.is_some_and(|name| ["login", "refresh", "register"].contains(&name))
}

/// Takes a token for the address of a request. Returns what is left, if a limit applies. On a read
/// replica, the request passes the read barrier here.
///
/// # Errors
/// The response to a request over the limit, with the body that `refusal` gives it. On a read
/// replica also that of `failure`, if the leader does not answer.
pub(super) async fn admit(
    request: &ServiceRequest,
    transport: Transport,
    refusal: impl FnOnce(RateLimitExceeded) -> HttpResponse,
    failure: impl FnOnce(MethodError) -> HttpResponse,
) -> Result<Option<RateLimitStatus>, Box<HttpResponse>> {
    let Some(gateway) = request.app_data::<Data<GatewayState>>() else { return Ok(None) };
    let (address, entering) = (observe::address_of(request), is_login(request.match_info().as_str()));
    let limits = gateway.shared.registry.limits();
    let mut taken = limits.address(transport, address, entering);
    // The buckets of a replica only keep a flood away from the leader.
    if let (Ok(_), Some(barrier)) = (&taken, &gateway.read_barrier) {
        // Boxed, or each request of the main port would have room for it.
        taken =
            Box::pin(barrier.pass(limits.charge_of_address(transport, address))).await.map_err(failure)?;
    }
    taken.map_err(|exceeded| {
        let status = exceeded.status();
        let mut response = refusal(exceeded);
        response.headers_mut().insert(RETRY_AFTER, status.reset_s.into());
        set_headers(response.headers_mut(), status);
        Box::new(response)
    })
}

/// Reports the state of a rate limit.
pub(super) fn set_headers(headers: &mut HeaderMap, left: RateLimitStatus) {
    let RateLimitStatus { limit, remaining, reset_s, window_s } = left;
    if let Ok(policy) = HeaderValue::from_str(&format!("{limit};w={window_s}")) {
        headers.insert(HeaderName::from_static("ratelimit-policy"), policy);
    }
    for (name, number) in
        [("ratelimit-limit", limit), ("ratelimit-remaining", remaining), ("ratelimit-reset", reset_s)]
    {
        headers.insert(HeaderName::from_static(name), number.into());
    }
}
