//! Serves a [`Caller`](super::Caller) by a session of its own: it can subscribe, and lasts as long
//! as the client.

mod notifications;

use std::collections::HashMap;
use std::sync::Arc;

use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Value, json};
use tokio::sync::{mpsc, oneshot};

use super::caller::{CallerAnswer, CallerCommand, Feed, FeedEvent, FeedItem, MethodFailure};
use super::memory::MemoryCharge;
use super::unread::Backlog;
use super::virtual_connection::{VirtualConnection, VirtualEvent};
use base::TimeSlice;
use protocol::{CloseCode, Codec, Decoded, Dialect, ErrorCode, Failure, Incoming, Raw, RequestId, Response};

/// The most feeds of one client.
const FEEDS_MAX: usize = 1_000;

/// The backlog at which a client is closed. It is only reached during a call, whose answer may be
/// behind further events.
const BACKLOG_BYTES_MAX: usize = 16 << 20;

type FeedSender = mpsc::UnboundedSender<FeedEvent>;

/// The session of a client, and what it waits for.
pub struct SessionCaller {
    connection: Box<VirtualConnection>,
    calls: HashMap<RequestId, Waiting>,
    topics: HashMap<String, FollowedTopic>,
    watches: HashMap<u64, FeedSender>,
    backlog: Arc<Backlog>,
}

/// Why the session of a caller has ended. A graceful shutdown waits until this is dropped.
#[derive(Debug)]
pub struct SessionEnd {
    /// The close code.
    pub code: u16,
    /// The reason for the close frame.
    pub reason: String,
    _connection: Option<Box<VirtualConnection>>,
}

/// What is read of a message of the server to find its feed.
#[derive(Default, Deserialize)]
#[serde(default)]
struct FeedAddress {
    topic: String,
    /// The subscription that `topic` has matched.
    pattern: Option<String>,
    watch: Option<u64>,
    changes: Vec<IgnoredAny>,
}

/// A topic that the session is subscribed to, for everybody who wants the same of it.
struct FollowedTopic {
    /// The filter, and whether presence is wanted.
    options: Value,
    /// The position that it has begun at, until its first publication.
    since: Option<String>,
    events: Vec<FeedSender>,
    /// What the subscription was answered with.
    subscribed: Option<Value>,
}

enum Waiting {
    Call(oneshot::Sender<(CallerAnswer, MemoryCharge)>),
    Topic(String),
    Keys(FeedSender),
    /// Nobody waits.
    Ended,
}

/// Decodes data, or gives the default if there is none or it cannot be read.
fn read<T: DeserializeOwned + Default>(data: Option<Raw<'_>>) -> T {
    data.and_then(|data| data.read().ok()).unwrap_or_default()
}

fn error(failure: &Failure<'_>) -> MethodFailure {
    MethodFailure {
        code: failure.code.to_string(),
        message: failure.message.to_string(),
        details: failure.details.and_then(|details| details.read().ok()),
    }
}

impl SessionCaller {
    /// Serves a caller with this connection until the caller or the session ends.
    pub async fn run(
        connection: VirtualConnection,
        mut commands: mpsc::UnboundedReceiver<CallerCommand>,
    ) -> Option<SessionEnd> {
        let (calls, topics, watches) = (HashMap::new(), HashMap::new(), HashMap::new());
        let mut own =
            Self { backlog: connection.backlog(), connection: Box::new(connection), calls, topics, watches };
        let mut slice = TimeSlice::begin();
        loop {
            slice.yield_if_used().await;
            let (is_full, backlog) = (own.connection.is_full(), own.backlog.bytes());
            if backlog > BACKLOG_BYTES_MAX.saturating_add(own.connection.message_bytes_max()) {
                own.connection.close();
                let (code, reason) = (CloseCode::SlowConsumer.code(), "slow consumer".to_owned());
                return Some(SessionEnd { code, reason, _connection: None });
            }
            // Back-pressure: the outbox then fills, as that of any slow consumer.
            let is_paused = own.backlog.is_full() && own.calls.is_empty();
            tokio::select! {
                // Answers are read before more is asked: many long ones would not fit into the
                // outbox.
                biased;
                event = own.connection.next_unless(is_paused) => match event {
                    VirtualEvent::Message(text) => own.receive(&text),
                    VirtualEvent::Room => {}
                    VirtualEvent::Ping => own.connection.answer_ping(),
                    VirtualEvent::Closed(code, reason) => {
                        return Some(SessionEnd { code, reason, _connection: Some(own.connection) });
                    }
                },
                () = own.backlog.has_room(), if is_paused => {}
                command = commands.recv(), if !is_full => match command {
                    Some(CallerCommand::Call { method, payload, answer }) => {
                        own.call(&method, payload, Waiting::Call(answer));
                    }
                    Some(CallerCommand::Follow { feed, events }) => own.follow(feed, events),
                    Some(CallerCommand::Release) => own.release(),
                    None => {
                        own.connection.close();
                        return None;
                    }
                },
            }
        }
    }

    fn call(&mut self, method: &str, payload: Option<Value>, waiting: Waiting) {
        let id = RequestId::generate();
        if let Err(wrong) = self.connection.call(&id, method, payload.as_ref()) {
            let message = wrong.to_string();
            let error = MethodFailure { code: "MESSAGE_TOO_LARGE".to_owned(), message, details: None };
            return self.answer(waiting, Err(error));
        }
        self.calls.insert(id, waiting);
    }

    fn follow(&mut self, feed: Feed, events: FeedSender) {
        let refuse = |events: FeedSender, code: &str, message: String| {
            drop(events.send(Err(MethodFailure { code: code.to_owned(), message, details: None })));
        };
        let count = self.topics.values().map(|topic| topic.events.len()).sum::<usize>() + self.watches.len();
        if count >= FEEDS_MAX {
            let text = format!("a connection has at most {FEEDS_MAX} subscriptions");
            return refuse(events, "REQUEST_LIMIT_EXCEEDED", text);
        }
        match feed {
            Feed::Topic { topic, since, filter, presence } => {
                let options = json!({ "filter": filter, "presence": presence });
                if let Some(followed) = self.topics.get_mut(&topic) {
                    // A session has one subscription to a topic.
                    if followed.options != options || (since.is_some() && since != followed.since) {
                        let text = format!("this connection follows {topic} already, with other options");
                        return refuse(events, "CONFLICT", text);
                    }
                    if let Some(subscribed) = followed.subscribed.clone() {
                        drop(events.send(Ok(FeedItem::Subscribed(subscribed))));
                    }
                    return followed.events.push(events);
                }
                let payload =
                    json!({ "topic": topic, "since": since, "filter": filter, "presence": presence });
                let followed = FollowedTopic { options, since, events: vec![events], subscribed: None };
                self.topics.insert(topic.clone(), followed);
                // The answer to an earlier subscription that was released is not about this one.
                self.calls.retain(|_, call| !matches!(call, Waiting::Topic(earlier) if *earlier == topic));
                self.call("topic:subscribe", Some(without_nulls(payload)), Waiting::Topic(topic));
            }
            Feed::Keys { prefix, since } => {
                let payload = json!({ "prefix": prefix, "from": since, "limit": 1 });
                self.call("kv:watch", Some(without_nulls(payload)), Waiting::Keys(events));
            }
        }
    }

    /// Ends the subscriptions that nobody follows any more.
    fn release(&mut self) {
        self.topics.values_mut().for_each(|topic| topic.events.retain(|events| !events.is_closed()));
        let ended: Vec<String> =
            self.topics.extract_if(|_, topic| topic.events.is_empty()).map(|(topic, _)| topic).collect();
        for topic in ended {
            self.call("topic:unsubscribe", Some(json!({ "topic": topic })), Waiting::Ended);
        }
        let ended: Vec<u64> =
            self.watches.extract_if(|_, events| events.is_closed()).map(|(number, _)| number).collect();
        for number in ended {
            self.call("kv:unwatch", Some(json!({ "watch": number })), Waiting::Ended);
        }
    }

    fn answer(&mut self, waiting: Waiting, result: Result<Option<Raw<'_>>, MethodFailure>) {
        match (waiting, result) {
            // The caller may be gone.
            (Waiting::Call(answer), result) => {
                let charge = self
                    .connection
                    .charge(result.as_ref().map_or(0, |data| data.map_or(0, |it| it.bytes.len())));
                drop(answer.send((result.map(read), charge)));
            }
            (Waiting::Topic(topic), Err(error)) => {
                let followers = self.topics.remove(&topic).map(|topic| topic.events).unwrap_or_default();
                followers.into_iter().for_each(|events| drop(events.send(Err(error.clone()))));
            }
            (Waiting::Topic(topic), Ok(subscribed)) => {
                if let Some(topic) = self.topics.get_mut(&topic) {
                    let subscribed: Value = read(subscribed);
                    let report =
                        |events: &FeedSender| drop(events.send(Ok(FeedItem::Subscribed(subscribed.clone()))));
                    topic.events.iter().for_each(report);
                    topic.subscribed = Some(subscribed);
                }
            }
            (Waiting::Keys(events), Ok(watch)) => {
                let is_left = events.is_closed();
                self.watches.extend(read::<FeedAddress>(watch).watch.map(|number| (number, events)));
                if is_left {
                    self.release();
                }
            }
            (Waiting::Keys(events), Err(error)) => drop(events.send(Err(error))),
            (Waiting::Ended, _) => {}
        }
    }

    fn receive(&mut self, text: &str) {
        let dialect = Dialect { codec: Codec::Json, extensions: true };
        let Decoded::Message(message) = dialect.decode_text(text) else { return };
        match message {
            Incoming::Response(Response { id, result, .. }) => {
                // A feed that a stopping server refuses ends with the session, like all others.
                let waits = result.as_ref().is_err_and(|it| it.code == ErrorCode::ServerDraining.as_str())
                    && matches!(self.calls.get(&id), Some(Waiting::Topic(_) | Waiting::Keys(_)));
                if !waits && let Some(waiting) = self.calls.remove(&id) {
                    self.answer(waiting, result.map_err(|failure| error(&failure)));
                }
            }
            Incoming::Notification(notification) => self.notified(notification),
            Incoming::Request(_) | Incoming::Error(_) | Incoming::Ack => {}
        }
    }
}

fn without_nulls(mut object: Value) -> Value {
    if let Some(members) = object.as_object_mut() {
        members.retain(|_, value| !value.is_null());
    }
    object
}
