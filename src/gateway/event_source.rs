//! Keeps an `EventSource` reconnecting while the server is unavailable. A browser gives up for good
//! on a 503, but tries again after a stream that ends: so it gets an empty one instead.

use actix_web::HttpResponse;
use actix_web::dev::ServiceResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{ACCEPT, CACHE_CONTROL};

/// The content type of server-sent events.
pub(super) const EVENTS: &str = "text/event-stream";

/// The empty stream: an SSE comment. A blank line after it could reset the `Last-Event-ID`.
pub(super) const EMPTY_STREAM: &str = ": the server is unavailable, try again\n";

/// Marks a response that stands for a 503.
struct Unavailable;

/// Replaces the 503 for an `EventSource`.
pub(super) fn replace_unavailable(response: ServiceResponse) -> ServiceResponse {
    let request = response.request();
    let accept = || request.headers().get(ACCEPT)?.to_str().ok();
    if response.status() != StatusCode::SERVICE_UNAVAILABLE
        || !is_event_source(request.method().as_str(), request.path(), accept())
    {
        return response;
    }
    // A new connection may lead to another node.
    let mut empty = HttpResponse::Ok();
    empty.content_type(EVENTS).insert_header((CACHE_CONTROL, "no-store")).force_close();
    empty.extensions_mut().insert(Unavailable);
    response.into_response(empty.body(EMPTY_STREAM))
}

/// The status of a response for metrics and logs, where a refusal must not look like a success.
pub(super) fn reported_status<B>(response: &HttpResponse<B>) -> StatusCode {
    match response.extensions().contains::<Unavailable>() {
        true => StatusCode::SERVICE_UNAVAILABLE,
        false => response.status(),
    }
}

/// Whether an `EventSource` requests the stream of a topic or a study, which it can open again.
pub(super) fn is_event_source(method: &str, path: &str, accept: Option<&str>) -> bool {
    method == "GET" && path.ends_with("/stream") && accept == Some(EVENTS)
}
