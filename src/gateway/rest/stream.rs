//! Server-sent events (SSE): streams the notifications of a running method, then its result or
//! error.

use std::time::Duration;

use actix_web::HttpResponse;
use actix_web::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use actix_web::web::Bytes;
use futures_util::stream;
use schemars::JsonSchema;
use serde_json::{Value as Json, json};
use tokio::sync::mpsc;

use super::answer::RestError;
use super::request::RestRequest;
pub(super) use crate::gateway::event_source::EVENTS;

/// A server-sent event.
#[derive(JsonSchema)]
#[expect(dead_code, reason = "it describes the events for OpenAPI")]
pub(super) struct ServerSentEvent {
    /// JSON.
    data: String,
    /// What has happened.
    event: Option<String>,
    /// Send it as `Last-Event-ID` to go on after this event.
    id: Option<String>,
}

/// Backpressure: the most unread notifications; beyond that, the method gets a slow consumer
/// error.
const WAITING_MAX: usize = 256;

/// Heartbeat: an empty comment is sent this often, so that proxies do not close the connection.
pub(in crate::gateway) const QUIET: Duration = Duration::from_secs(15);

/// The head of the response is sent after this time at the latest; errors before that have their
/// own HTTP status.
const HEAD: Duration = Duration::from_millis(250);

type Result = std::result::Result<Json, RestError>;

/// Calls a method and streams its notifications. If it fails before the first one, the client gets
/// a normal error response. The method is cancelled when the client disconnects.
pub(super) async fn answer(
    rest: RestRequest,
    method: String,
    payload: Json,
) -> std::result::Result<HttpResponse, RestError> {
    let long_poll = rest.begin_long_poll()?;
    let (progress, mut notifications) = mpsc::channel(WAITING_MAX);
    let (done, mut result) = mpsc::channel::<Result>(1);
    let (alive, gone) = mpsc::channel::<()>(1);
    actix_rt::spawn(async move {
        tokio::select! {
            // A task of its own, so that a slow reader does not delay the method.
            result = rest.call_by_name(&method, payload, Some(progress)) => drop(done.send(result).await),
            () = alive.closed() => {}
        }
    });
    let first = tokio::select! {
        biased;
        Some((topic, data)) = notifications.recv() => event(&topic, &data),
        result = result.recv() => match result {
            Some(Err(failure)) => return Err(failure),
            Some(Ok(data)) => return Ok(events(stream::iter([Ok(finished(Ok(data)))]))),
            None => Bytes::new(),
        },
        // Tells the client early that the response is a stream.
        () = tokio::time::sleep(HEAD) => Bytes::from_static(b":\n\n"),
    };
    // The connection counts as long polling while the stream lasts.
    let state = (Some(first), notifications, Some(result), (gone, long_poll));
    Ok(events(stream::unfold(state, |(first, mut notifications, result, gone)| async {
        if let Some(first) = first {
            return Some((Ok(first), (None, notifications, result, gone)));
        }
        let mut waited = result?;
        let next = tokio::select! {
            biased;
            Some((topic, data)) = notifications.recv() => event(&topic, &data),
            result = waited.recv() => return Some((Ok(finished(result?)), (None, notifications, None, gone))),
            () = tokio::time::sleep(QUIET) => Bytes::from_static(b":\n\n"),
        };
        Some((Ok(next), (None, notifications, Some(waited), gone)))
    })))
}

/// A response that lasts for as long as the body has events.
pub(super) fn events(
    body: impl stream::Stream<Item = std::result::Result<Bytes, actix_web::Error>> + 'static,
) -> HttpResponse {
    HttpResponse::Ok()
        .insert_header((CONTENT_TYPE, EVENTS))
        .insert_header((CACHE_CONTROL, "no-store"))
        // Tells proxies to forward each event at once instead of buffering.
        .insert_header(("x-accel-buffering", "no"))
        .streaming(body)
}

fn finished(result: Result) -> Bytes {
    match result {
        Ok(data) => event("result", &json!({ "data": data })),
        Err(failure) => event("error", &json!({ "error": failure.error_json() })),
    }
}

/// Formats an event. JSON contains no line breaks.
fn event(name: &str, data: &Json) -> Bytes {
    Bytes::from(format!("event: {name}\ndata: {data}\n\n"))
}
