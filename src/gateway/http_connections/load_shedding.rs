//! Load shedding: which requests are answered when connections or memory run out.

use std::sync::Arc;

use actix_http::ConnectionType;
use actix_web::body::{BodySize, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::Method;
use actix_web::http::header::{ORIGIN, RETRY_AFTER};
use actix_web::middleware::Next;
use actix_web::{Error, HttpResponse};

use super::memory::REQUEST_BYTES;
use super::metered_body::MeteredBody;
use super::{HttpConnection, MemoryReservation};
use crate::gateway::event_source::replace_unavailable;
use crate::gateway::problems::error_body;

/// Paths that are also answered in reserved slots.
const ALWAYS_ANSWERED: [&str; 5] = ["/health", "/livez", "/ready", "/readyz", "/metrics"];

/// Marks the connection as active, and refuses requests that its slot or the memory limit does not
/// allow.
pub(in super::super) async fn shed_load<B: MessageBody + 'static>(
    request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<MeteredBody>, Error> {
    let socket = request.request().conn_data::<Arc<HttpConnection>>().cloned();
    let _work = socket.as_ref().map(HttpConnection::begin);
    let always = ALWAYS_ANSWERED.contains(&request.path());
    let mut reserved = socket.as_ref().is_some_and(|socket| socket.is_reserved());
    if let Some(socket) = socket.as_ref().filter(|_| reserved && !always) {
        reserved = !socket.promote().await;
    }
    let is_over_share = !always && socket.as_ref().is_some_and(|socket| !socket.lend_to(request.head()));
    let mut held = socket.as_ref().map(MemoryReservation::new);
    // A request that may have changed something must not look as if it had not run. The exception
    // is our polling client: it polls by POST, and resumes after a refusal.
    let may_be_refused = request.method().is_safe() || request.path() == "/ws";
    let mut has_room = |bytes| always || held.as_mut().is_none_or(|held| held.grow(bytes));
    let mut response = match (reserved && !always) || is_over_share || !has_room(REQUEST_BYTES) {
        // After a CORS preflight that fails, a page sees a network error instead of the refusal.
        true if request.method() == Method::OPTIONS && request.headers().contains_key(ORIGIN) => {
            request.into_response(HttpResponse::NoContent().finish())
        }
        true => request.into_response(too_many()),
        false => next.call(request).await?.map_into_boxed_body(),
    };
    let fits = match response.response().body().size() {
        BodySize::Sized(bytes) => Some(has_room(bytes as usize)),
        BodySize::None | BodySize::Stream => None,
    };
    if fits == Some(false) && may_be_refused {
        response = response.into_response(too_many());
    }
    response = replace_unavailable(response);
    let keeps_alive = socket.is_none_or(|socket| socket.note_response(&response));
    if reserved || !keeps_alive {
        response.response_mut().head_mut().set_connection_type(ConnectionType::Close);
    }
    Ok(response.map_body(|_, body| MeteredBody::new(body, held, fits == Some(true))))
}

fn too_many() -> HttpResponse {
    let body = error_body("TOO_MANY_CONNECTIONS", "too many connections or requests: try again soon");
    HttpResponse::ServiceUnavailable().insert_header((RETRY_AFTER, "1")).json(body)
}
