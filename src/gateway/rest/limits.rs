//! The middleware of the REST API: enforces the rate limit of the address, reports the limits in
//! every response, and gives errors their body.

use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::middleware::Next;
use actix_web::{Error, HttpMessage};

use super::answer::RestError;
use crate::gateway::rate_limit;
use session::dispatch::{RateLimitExceeded, RateLimitStatus, Transport};

pub(in crate::gateway) async fn limit<B: MessageBody + 'static>(
    request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<BoxBody>, Error> {
    let failure = |error| RestError::of(&error, false).response(request.request());
    let refusal = |exceeded: RateLimitExceeded| failure(exceeded.into());
    let by_address = match rate_limit::admit(&request, Transport::Rest, refusal, failure).await {
        Ok(left) => left,
        Err(refusal) => return Ok(request.into_response(*refusal)),
    };
    let mut response = next.call(request).await?.map_into_boxed_body();
    let failed = response.response().error().and_then(|error| error.as_error::<RestError>());
    let answered = failed.map(|failure| (failure.response(response.request()), failure.limit()));
    let mut exceeded = None;
    if let Some((answer, limit)) = answered {
        response = response.into_response(answer);
        exceeded = limit;
    }
    let by_caller = response.request().extensions().get::<RateLimitStatus>().copied();
    // The headers describe one limit: the one that refused the request, if one has.
    if let Some(left) = exceeded.or(by_caller).or(by_address) {
        rate_limit::set_headers(response.headers_mut(), left);
    }
    Ok(response)
}
