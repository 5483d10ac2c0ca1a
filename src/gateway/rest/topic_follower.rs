//! A client that follows a topic over HTTP: it reads the history at its own speed, and is woken by
//! publications.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use serde_json::value::RawValue;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use super::answer::RestError;
use super::request::RestRequest;
use super::stream::QUIET;
use crate::api::{self, TopicHistoryParams};
use crate::gateway::http_connections::ActiveRequest;
use hub::{
    DeliveryError, Frame, HistoryEntry, Listener, Position, Sender, StartedSubscription, SubscribeRequest,
    Subscription, Tags,
};
use protocol::{Codec, Dialect, ErrorCode};
use session::DrainPhase;

/// Time between looks at whether the server stops, and between checks of the permission.
const LOOK: Duration = Duration::from_secs(1);

/// The most publications that are read at once. They share their data with the history.
const PAGE: usize = 100;

/// What happens on a topic.
pub(super) enum FollowedEvent {
    /// A publication, as JSON in one line, with its position.
    Publication(Position, String),
    /// Publications were missed: the reason, and the position from which the topic continues.
    Gap(Position, &'static str),
    /// Nothing has happened for a while.
    Quiet,
    /// The client may not read the topic any more.
    Refused(RestError),
    /// The server stops, or cannot check the permission now.
    Stopping,
    /// The client is gone.
    Gone,
}

/// A client that reads a topic.
pub(super) struct TopicFollower {
    rest: RestRequest,
    topic: String,
    /// The last publication that it has.
    position: Position,
    /// Publications after that, as far as they are read.
    unsent: VecDeque<HistoryEntry>,
    /// When the permission to read the topic was checked last.
    checked: Instant,
    published: Arc<Published>,
    _subscription: Subscription,
    /// The connection counts as long polling while the client follows.
    _long_poll: Option<ActiveRequest>,
}

/// Notices that something was published. It is read from the history.
struct Published(Notify);

impl Listener for Published {
    fn deliver(&self, _: &Frame) -> Result<(), DeliveryError> {
        self.0.notify_one();
        Ok(())
    }

    fn waiting(&self) -> usize {
        0
    }

    fn close_slow(&self) {}
}

/// A publication as clients get it.
#[derive(Serialize)]
struct Publication<'a> {
    position: String,
    at: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    tags: &'a Option<Tags>,
    #[serde(skip_serializing_if = "Option::is_none")]
    from: &'a Option<Sender>,
    data: Option<Box<RawValue>>,
}

impl TopicFollower {
    /// Follows a topic after a position, or from now on.
    pub(super) async fn open(
        rest: RestRequest,
        topic: String,
        since: Option<&str>,
    ) -> Result<Self, RestError> {
        let invalid = |problem| RestError::plain(400, "VALIDATION_ERROR", format!("since: {problem}"));
        let since = since.map(str::parse::<Position>).transpose().map_err(invalid)?;
        // Checks the topic and the permission, and says where the topic is now.
        let newest = TopicHistoryParams { topic: topic.clone(), since: None, limit: Some(1) };
        let history = rest.call(api::TOPIC_HISTORY.with(&newest)).await.map_err(RestError::for_stream)?;
        let now = history.position.parse().ok();
        let position = since.or(now).ok_or_else(|| RestError::of(&ErrorCode::InternalError.into(), false))?;
        let long_poll = rest.begin_long_poll()?;
        let loaded = rest.gateway.shared.hub.preload_since(std::slice::from_ref(&topic), since).await;
        loaded.map_err(|error| RestError::plain(503, ErrorCode::MethodBusy.as_str(), error.to_string()))?;
        let published = Arc::new(Published(Notify::new()));
        let request = SubscribeRequest {
            topic: &topic,
            session: None,
            user: None,
            dialect: Dialect { codec: Codec::Json, extensions: true },
            listener: Arc::clone(&published) as Arc<dyn Listener>,
            since: None,
            filter: None,
            presence: false,
            about: None,
        };
        let subscribed = rest.gateway.shared.hub.subscribe(request);
        let StartedSubscription { subscription, .. } =
            subscribed.map_err(|error| RestError::plain(503, "TOO_MANY_TOPICS", error.to_string()))?;
        subscription.release();
        Ok(Self {
            rest,
            topic,
            position,
            unsent: VecDeque::new(),
            checked: Instant::now(),
            published,
            _subscription: subscription,
            _long_poll: long_poll,
        })
    }

    /// The last publication that the client has.
    pub(super) fn position(&self) -> Position {
        self.position
    }

    /// Whether the next publication is there already.
    pub(super) fn has_more(&self) -> bool {
        !self.unsent.is_empty()
    }

    /// Waits for the next event.
    pub(super) async fn next(&mut self) -> FollowedEvent {
        let quiet = Instant::now() + QUIET;
        loop {
            if let Some(gap) = self.read() {
                return gap;
            }
            let is_quiet = Instant::now() >= quiet;
            if (is_quiet || !self.unsent.is_empty())
                && self.checked.elapsed() >= LOOK
                && let Err(error) = self.check().await
            {
                return match self.rest.gateway.shared.drain_phase() {
                    DrainPhase::Refusing => FollowedEvent::Stopping,
                    _ if error.is_unavailable() => FollowedEvent::Stopping,
                    _ => FollowedEvent::Refused(error),
                };
            }
            if let Some(next) = self.unsent.pop_front() {
                self.position = next.position;
                return publication(&next);
            }
            if is_quiet {
                return FollowedEvent::Quiet;
            }
            if self.rest.gateway.shared.drain_phase() != DrainPhase::Running {
                return FollowedEvent::Stopping;
            }
            tokio::select! {
                () = self.published.0.notified() => {}
                () = self.rest.disconnected() => return FollowedEvent::Gone,
                () = sleep(LOOK) => {}
            }
        }
    }

    /// Reads the next publications, unless some are unsent. Returns an event if part of them is
    /// lost.
    fn read(&mut self) -> Option<FollowedEvent> {
        if !self.unsent.is_empty() {
            return None;
        }
        let hub = &self.rest.gateway.shared.hub;
        let (now, read) = hub.history(&self.topic, Some(self.position), PAGE).ok()?;
        match read {
            Ok(publications) => {
                self.unsent = publications.into();
                None
            }
            Err(lost) => {
                self.position = now;
                Some(FollowedEvent::Gap(now, lost.as_str()))
            }
        }
    }

    /// Checks again that the caller may read the topic: the login may have ended.
    async fn check(&mut self) -> Result<(), RestError> {
        self.checked = Instant::now();
        let params = TopicHistoryParams { topic: self.topic.clone(), since: None, limit: Some(1) };
        self.rest.call_again(api::TOPIC_HISTORY.with(&params)).await.map(drop)
    }
}

fn publication(entry: &HistoryEntry) -> FollowedEvent {
    let HistoryEntry { position, data, tags, from, at_ms } = entry;
    // Without a form in JSON, the data is null.
    let json = data.as_raw().translate(Codec::Json).ok();
    let data = json.and_then(|json| protocol::parse_json(&json).ok());
    let publication = Publication { position: position.to_string(), at: *at_ms, tags, from, data };
    let publication = serde_json::to_string(&publication).unwrap_or_default();
    // As the publisher has formatted it. In texts, line breaks are escaped.
    FollowedEvent::Publication(*position, publication.replace(['\n', '\r'], " "))
}
