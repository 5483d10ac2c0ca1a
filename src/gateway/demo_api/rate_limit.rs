//! Rate limit of `/api`: a number of requests per address and time window, reported in response
//! headers.

use std::net::IpAddr;

use actix_web::Error;
use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::header::{HeaderName, HeaderValue, RETRY_AFTER};
use actix_web::middleware::Next;
use actix_web::web::Data;
use serde_json::json;

use super::answer::failure;
use crate::gateway::observe;
use crate::gateway::state::GatewayState;
use base::network;

/// Enforces the limit as middleware, and reports it in the response headers.
pub(in super::super) async fn limit<B: MessageBody + 'static>(
    request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<BoxBody>, Error> {
    let gateway = request.app_data::<Data<GatewayState>>().cloned();
    let limited = gateway.and_then(|gateway| {
        // Read once: the options may change meanwhile.
        let (limit, window) = {
            let options = gateway.options.get();
            (options.api_requests_max, options.api_window.get())
        };
        (limit > 0).then_some((gateway, limit, window))
    });
    let Some((gateway, limit, window)) = limited else {
        return Ok(next.call(request).await?.map_into_boxed_body());
    };
    let address = observe::address_of(&request).map_or(IpAddr::from([0, 0, 0, 0]), network);
    let now_ms = gateway.shared.clock.now_ms();
    let left = gateway.api_rate.take(address, limit, window.as_millis() as u64, now_ms);
    let mut response = if left.allowed {
        next.call(request).await?.map_into_boxed_body()
    } else {
        gateway.shared.connection_metrics.rate_limited.with_label_values(&["demo"]).inc();
        let text = format!("Too many requests; try again in {} s", left.reset_s);
        let answer =
            failure(429, "RATE_LIMIT_EXCEEDED", &text, &json!({ "limit": limit, "reset": left.reset_s }));
        request.into_response(answer).map_into_boxed_body()
    };
    let headers = response.headers_mut();
    let mut set_header = |name: &'static str, text: String| {
        if let Ok(value) = HeaderValue::from_str(&text) {
            headers.insert(HeaderName::from_static(name), value);
        }
    };
    set_header("ratelimit-policy", format!("{limit};w={}", window.as_secs()));
    set_header("ratelimit-limit", limit.to_string());
    set_header("ratelimit-remaining", left.remaining.to_string());
    set_header("ratelimit-reset", left.reset_s.to_string());
    if !left.allowed {
        headers.insert(RETRY_AFTER, HeaderValue::from(left.reset_s));
    }
    Ok(response)
}
