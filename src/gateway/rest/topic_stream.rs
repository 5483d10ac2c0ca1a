//! `/api/v1/topics/{topic}/stream` and `/poll`: publications as server-sent events (SSE), as lines
//! of JSON, and by long polling, for pages and programs without our client.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{ACCEPT, CACHE_CONTROL, CONTENT_TYPE};
use actix_web::web::{Bytes, Path};
use futures_util::stream;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use serde_json::value::RawValue;

use super::answer::{RestError, bare};
use super::method_route::{self, MethodRoute, RouteAccess};
use super::own_handler::{OwnHandler, own};
use super::request::RestRequest;
use super::stream::{EVENTS, ServerSentEvent, events};
use super::topic_follower::{FollowedEvent, TopicFollower};
use super::{body, topic_session};
use crate::api::{self, EmptyParams};
use session::Feed;

/// The content type of lines of JSON.
const LINES: &str = "application/x-ndjson";

/// The most publications in the answer to a poll.
const POLL_MAX: usize = 100;

pub(super) const ROUTES: &[MethodRoute] = &[
    following("stream_topic", "/topics/{topic}/stream", STREAM),
    following("poll_topic", "/topics/{topic}/poll", POLL),
];

const fn following(operation: &'static str, path: &'static str, handler: OwnHandler) -> MethodRoute {
    let route = method_route::bare(operation, "get", path, api::TOPIC_HISTORY.name);
    route.access(RouteAccess::Optional).handled_by(handler.waiting())
}

#[derive(Deserialize, JsonSchema)]
struct StreamQuery {
    /// Begin after this position; from now on if absent.
    since: Option<String>,
    /// The tags that publications must have, as JSON.
    filter: Option<String>,
    /// Include join and leave events.
    #[serde(default)]
    presence: bool,
}

/// How events are written.
#[derive(Clone, Copy)]
pub(super) enum EventFormat {
    ServerSentEvents,
    Lines,
}

const STREAM: OwnHandler = own(
    |route| route.to(stream),
    "Streams the publications of a topic as server-sent events, or as lines with `Accept: application/x-ndjson`. Each \
     has the data {position, data, at, tags?, from?} and its position as the id, so `EventSource` goes on after a \
     disconnect. An event `gap` says that publications were missed.",
)
.taking::<StreamQuery>()
.answering::<ServerSentEvent>()
.media_type(EVENTS)
.reading(&[("header", "last-event-id", "Like since: the id of the client's last event")]);

async fn stream(rest: RestRequest, topic: Path<String>) -> Result<HttpResponse, RestError> {
    let StreamQuery { since, filter, presence } = body::query(&rest.request)?;
    let header = |name: &str| rest.request.headers().get(name).and_then(|value| value.to_str().ok());
    let last = header("last-event-id").filter(|last| !last.is_empty()).map(str::to_owned);
    let format = match header(ACCEPT.as_str()) {
        Some(accepted) if accepted.contains(LINES) => EventFormat::Lines,
        _ => EventFormat::ServerSentEvents,
    };
    let (topic, since) = (topic.into_inner(), last.or(since));
    if topic.contains('*') || filter.is_some() || presence {
        let filter = filter.map(|filter| protocol::parse_json(&filter)).transpose();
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

#[derive(Serialize, JsonSchema)]
struct Polled {
    /// `since` of the next request.
    position: String,
    /// Each is {position, data, at, tags?, from?}.
    #[schemars(with = "Vec<serde_json::Value>")]
    publications: Vec<Box<RawValue>>,
    /// Why publications were missed, if some were.
    #[serde(skip_serializing_if = "Option::is_none")]
    gap: Option<String>,
}

const POLL: OwnHandler = own(
    |route| route.to(poll),
    "Waits for publications (long polling). Answers at once if there are some after `since`, or if it is missing: then \
     with the current position. After 15 seconds without any, the list is empty.",
)
.taking::<EmptyParams>()
.answering::<Polled>()
.reading(&[("query", "since", "The position of the last answer")]);

async fn poll(rest: RestRequest, topic: Path<String>) -> Result<HttpResponse, RestError> {
    let StreamQuery { since, .. } = body::query(&rest.request)?;
    let is_first = since.is_none();
    let mut follower = TopicFollower::open(rest, topic.into_inner(), since.as_deref()).await?;
    let (mut publications, mut gap) = (Vec::<Box<RawValue>>::new(), None);
    if is_first {
        let position = follower.position().to_string();
        return Ok(bare(StatusCode::OK, &Polled { position, publications, gap }));
    }
    loop {
        match follower.next().await {
            FollowedEvent::Publication(_, text) => publications.extend(RawValue::from_string(text)),
            FollowedEvent::Gap(_, reason) => gap = Some(reason.to_string()),
            FollowedEvent::Refused(error) => return Err(error),
            FollowedEvent::Quiet | FollowedEvent::Stopping | FollowedEvent::Gone => break,
        }
        if gap.is_some() || !follower.has_more() || publications.len() == POLL_MAX {
            break;
        }
    }
    Ok(bare(StatusCode::OK, &Polled { position: follower.position().to_string(), publications, gap }))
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
                Self::ServerSentEvents => self.event(None, "error", &json!({ "error": error.error_json() })),
                Self::Lines => self.event(None, "error", &error.error_json()),
            },
            FollowedEvent::Stopping => self.event(None, "end", &"\"the server stops\""),
            FollowedEvent::Gone => String::new(),
        }
    }
}
