//! `/api/v1/topics/{topic}/stream` and `/poll`: publications as server-sent events (SSE), as lines of JSON, and by
//! long polling, for pages and programs without our client.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{ACCEPT, CACHE_CONTROL, CONTENT_TYPE};
use actix_web::web::{self, Bytes, Path, ServiceConfig};
use futures_util::stream;
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;

use super::answer::{RestError, bare};
use super::request::RestRequest;
use super::shapes::ErrorAnswer;
use super::stream::{ServerSentEvent, events};
use super::topic_follower::{FollowedEvent, TopicFollower};
use super::{at, body, topic_session};
use session::Feed;

/// The content type of lines of JSON.
const LINES: &str = "application/x-ndjson";

/// The most publications in the answer to a poll.
const POLL_MAX: usize = 100;

pub(super) fn routes(config: &mut ServiceConfig) {
    config.service(at("/topics/{topic}/stream", "GET", [web::get().to(stream)])).service(at(
        "/topics/{topic}/poll",
        "GET",
        [web::get().to(poll)],
    ));
}

#[derive(Deserialize)]
struct StreamQuery {
    since: Option<String>,
    /// The tags that publications must have, as JSON.
    filter: Option<String>,
    #[serde(default)]
    presence: bool,
}

/// How events are written.
#[derive(Clone, Copy)]
pub(super) enum EventFormat {
    ServerSentEvents,
    Lines,
}

/// Streams the publications of a topic as server-sent events. The id of each is its position: after a
/// disconnect, `EventSource` sends the last one, and the stream goes on after it. With the header
/// `Accept: application/x-ndjson` each is a line of JSON instead.
#[utoipa::path(
    get, path = "/api/v1/topics/{topic}/stream", tag = "topics", operation_id = "stream_topic", security((), ("bearer" = []), ("key" = [])),
    params(
        ("topic" = String, Path, description = "The topic"),
        ("since" = Option<String>, Query, description = "Begin after this position; from now on if absent"),
        ("filter" = Option<String>, Query, description = "The tags that publications must have, as JSON"),
        ("presence" = Option<bool>, Query, description = "Include join and leave events"),
        ("last-event-id" = Option<String>, Header, description = "Like since: the id of the client's last event"),
    ),
    responses(
        (status = 200, content_type = "text/event-stream", body = ServerSentEvent, description = "Each event has data {position, data, at, tags?, from?}. An event gap says that publications were missed."),
        (status = "default", body = ErrorAnswer)
    )
)]
pub(super) async fn stream(rest: RestRequest, topic: Path<String>) -> Result<HttpResponse, RestError> {
    let StreamQuery { since, filter, presence } = body::query(&rest.request)?;
    let header = |name: &str| rest.request.headers().get(name).and_then(|value| value.to_str().ok());
    let last = header("last-event-id").filter(|last| !last.is_empty()).map(str::to_owned);
    let format = match header(ACCEPT.as_str()) {
        Some(accepted) if accepted.contains(LINES) => EventFormat::Lines,
        _ => EventFormat::ServerSentEvents,
    };
    let (topic, since) = (topic.into_inner(), last.or(since));
    if topic.contains('*') || filter.is_some() || presence {
        let filter = filter.map(|filter| serde_json::from_str(&filter)).transpose();
        let filter =
            filter.map_err(|error| RestError::plain(400, "VALIDATION_ERROR", format!("filter: {error}")))?;
        return topic_session::follow(rest, Feed::Topic { topic, since, filter, presence }, format).await;
    }
    let follower = TopicFollower::open(rest, topic, since.as_deref()).await?;
    let first = format.begin(&follower.position().to_string());
    let body = stream::unfold((Some(first), Some(follower)), move |(first, follower)| async move {
        let mut follower = follower?;
        if let Some(first) = first {
            return Some((Ok(Bytes::from(first)), (None, Some(follower))));
        }
        let event = follower.next().await;
        let ends = matches!(event, FollowedEvent::Refused(_) | FollowedEvent::Stopping | FollowedEvent::Gone);
        Some((Ok(format.write(&event).into()), (None, Some(follower).filter(|_| !ends))))
    });
    Ok(format.respond(body))
}

/// Waits for publications (long polling). Answers at once if there are some after `since`, or if it is missing:
/// then with the current position. After 15 seconds without any, the list is empty.
#[utoipa::path(
    get, path = "/api/v1/topics/{topic}/poll", tag = "topics", operation_id = "poll_topic", security((), ("bearer" = []), ("key" = [])),
    params(
        ("topic" = String, Path, description = "The topic"),
        ("since" = Option<String>, Query, description = "The position of the last answer"),
    ),
    responses(
        (status = 200, body = serde_json::Value, description = "{position, publications: [{position, data, at, tags?, from?}], gap?}. A gap says why publications were missed."),
        (status = "default", body = ErrorAnswer)
    )
)]
pub(super) async fn poll(rest: RestRequest, topic: Path<String>) -> Result<HttpResponse, RestError> {
    let StreamQuery { since, .. } = body::query(&rest.request)?;
    let is_first = since.is_none();
    let mut follower = TopicFollower::open(rest, topic.into_inner(), since.as_deref()).await?;
    let (mut publications, mut gap) = (Vec::<Box<RawValue>>::new(), None);
    if is_first {
        let now = follower.position().to_string();
        return Ok(bare(StatusCode::OK, &json!({ "position": now, "publications": publications })));
    }
    loop {
        match follower.next().await {
            FollowedEvent::Publication(_, text) => publications.extend(RawValue::from_string(text)),
            FollowedEvent::Gap(_, reason) => gap = Some(reason),
            FollowedEvent::Refused(error) => {
                return Ok(bare(StatusCode::FORBIDDEN, &json!({ "error": error })));
            }
            FollowedEvent::Quiet | FollowedEvent::Stopping | FollowedEvent::Gone => break,
        }
        if gap.is_some() || !follower.has_more() || publications.len() == POLL_MAX {
            break;
        }
    }
    let mut answer = json!({ "position": follower.position().to_string(), "publications": publications });
    if let Some(reason) = gap {
        answer["gap"] = reason.into();
    }
    Ok(bare(StatusCode::OK, &answer))
}

impl EventFormat {
    /// The response with these events.
    pub(super) fn respond(
        self,
        body: impl stream::Stream<Item = Result<Bytes, actix_web::Error>> + 'static,
    ) -> HttpResponse {
        match self {
            Self::ServerSentEvents => events(body),
            Self::Lines => HttpResponse::Ok()
                .insert_header((CONTENT_TYPE, LINES))
                .insert_header((CACHE_CONTROL, "no-store"))
                .insert_header(("x-accel-buffering", "no"))
                .streaming(body),
        }
    }

    /// Tells the client where the stream begins.
    pub(super) fn begin(self, position: &str) -> String {
        match self {
            Self::ServerSentEvents => format!("id: {position}\n\n"),
            Self::Lines => "\n".to_owned(),
        }
    }

    /// Tells proxies that the connection lives.
    pub(super) fn quiet(self) -> String {
        match self {
            Self::ServerSentEvents => ":\n\n".to_owned(),
            Self::Lines => "\n".to_owned(),
        }
    }

    /// An event with its position, and a name if it is no publication.
    pub(super) fn event(self, position: Option<&str>, name: &str, data: &impl std::fmt::Display) -> String {
        match (self, name) {
            (Self::Lines, "") => format!("{data}\n"),
            (Self::Lines, name) => format!("{{\"{name}\":{data}}}\n"),
            (Self::ServerSentEvents, name) => {
                let id = position.map(|position| format!("id: {position}\n")).unwrap_or_default();
                let name = if name.is_empty() { String::new() } else { format!("event: {name}\n") };
                format!("{id}{name}data: {data}\n\n")
            }
        }
    }

    fn write(self, event: &FollowedEvent) -> String {
        match event {
            FollowedEvent::Publication(at, data) => self.event(Some(&at.to_string()), "", data),
            FollowedEvent::Gap(now, reason) => {
                let gap = json!({ "reason": reason, "position": now.to_string() });
                self.event(Some(&now.to_string()), "gap", &gap)
            }
            FollowedEvent::Quiet => self.quiet(),
            FollowedEvent::Refused(error) => match self {
                Self::ServerSentEvents => self.event(None, "error", &json!({ "error": error })),
                Self::Lines => self.event(None, "error", error),
            },
            FollowedEvent::Stopping => self.event(None, "end", &"\"the server stops\""),
            FollowedEvent::Gone => String::new(),
        }
    }
}
