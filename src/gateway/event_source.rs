//! Keeps an `EventSource` reconnecting while the server is unavailable. A browser gives up for good
//! on a 503, but tries again after a stream that ends: so it gets an empty one instead.

use actix_web::HttpResponse;
use actix_web::dev::ServiceResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{ACCEPT, CACHE_CONTROL};

/// The content type of server-sent events.
pub(super) const EVENTS: &str = "text/event-stream";

/// A comment. An empty line after it could reset the id of the client's last event.
const BODY: &str = ": the server is unavailable, try again\n";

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
    response.into_response(empty.body(BODY))
}

/// The same where no HTTP server runs: the whole response, if `head` is the request of an
/// `EventSource`. It has no data, so a page of any origin may read it.
pub(crate) fn empty_event_stream(head: &[u8]) -> Option<String> {
    let mut headers = [httparse::EMPTY_HEADER; 96];
    let mut request = httparse::Request::new(&mut headers);
    request.parse(head).ok()?;
    let header = |name| {
        let found = request.headers.iter().find(|header| header.name.eq_ignore_ascii_case(name));
        str::from_utf8(found?.value).ok()
    };
    let (origin, length) = (header("origin").unwrap_or("*"), BODY.len());
    is_event_source(request.method?, request.path?.split('?').next()?, header("accept")).then(|| {
        format!(
            "HTTP/1.1 200 OK\r\ncontent-type: {EVENTS}\r\ncontent-length: {length}\r\n\
             access-control-allow-origin: {origin}\r\naccess-control-allow-credentials: true\r\n\
             cache-control: no-store\r\nconnection: close\r\n\r\n{BODY}"
        )
    })
}

/// The status of a response for metrics and logs, where a refusal must not look like a success.
pub(super) fn reported_status<B>(response: &HttpResponse<B>) -> StatusCode {
    match response.extensions().contains::<Unavailable>() {
        true => StatusCode::SERVICE_UNAVAILABLE,
        false => response.status(),
    }
}

/// Only the streams of topics and studies count: they are meant to be opened again.
fn is_event_source(method: &str, path: &str, accept: Option<&str>) -> bool {
    method == "GET" && path.ends_with("/stream") && accept == Some(EVENTS)
}
