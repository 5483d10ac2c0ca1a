//! Topics that Redis clients know as channels: SUBSCRIBE hears them, and PUBLISH publishes there.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use futures_util::{StreamExt, stream};
use hub::{
    DeliveryError, Frame, Hub, Listener, NotPersisted, PreparedPublication, PublishError, PublishRequest,
    SubscribeError, SubscribeRequest, Subscription,
};
use protocol::{Decoded, Dialect, Incoming, Payload, TopicPattern};
use redis::{ChannelPublication, ChannelTopics, Channels};
use serde_json::Value;
use serde_json::value::RawValue;
use tokio::sync::Semaphore;

/// Publications of one connection that are on their way together, and so share a commit or a round
/// trip to the standby.
const IN_FLIGHT_MAX: usize = 128;

/// Those of all connections, on durable and on volatile topics each: only the first wait for the
/// disk. The others that the hub allows are for other publishers.
const IN_FLIGHT_TOTAL: usize = 256;

/// The topics that match `atlas.topics`.
#[derive(Debug)]
pub(super) struct TopicChannels {
    topics: Vec<String>,
    patterns: Arc<[TopicPattern]>,
    hub: Hub,
    durable_in_flight: Semaphore,
    volatile_in_flight: Semaphore,
    _subscriptions: Vec<Subscription>,
}

impl TopicChannels {
    /// Subscribes to topics, and delivers their publications to `channels` until this is dropped.
    ///
    /// # Errors
    /// If the namespace of a topic does not exist, or allows no patterns.
    pub(super) fn open(
        hub: &Hub,
        topics: &[String],
        channels: &Arc<Channels>,
    ) -> Result<Self, SubscribeError> {
        let patterns = topics.iter().map(|topic| TopicPattern::new(topic)).collect::<Result<Vec<_>, _>>()?;
        let patterns: Arc<[TopicPattern]> = patterns.into();
        let subscribe = |(place, topic): (usize, &String)| {
            let (channels, patterns) = (Arc::clone(channels), Arc::clone(&patterns));
            let request = SubscribeRequest {
                topic,
                session: None,
                user: None,
                dialect: Dialect::LEGACY,
                listener: Arc::new(Deliverer { channels, patterns, place }),
                since: None,
                filter: None,
                presence: false,
                about: None,
            };
            let started = hub.subscribe(request)?;
            started.subscription.release();
            Ok(started.subscription)
        };
        let subscriptions = topics.iter().enumerate().map(subscribe);
        let subscriptions = subscriptions.collect::<Result<Vec<_>, SubscribeError>>()?;
        Ok(Self {
            topics: topics.to_owned(),
            patterns,
            hub: hub.clone(),
            durable_in_flight: Semaphore::new(IN_FLIGHT_TOTAL),
            volatile_in_flight: Semaphore::new(IN_FLIGHT_TOTAL),
            _subscriptions: subscriptions,
        })
    }

    fn in_flight(&self, topic: &str) -> &Semaphore {
        match self.hub.namespace(topic).is_some_and(|namespace| namespace.options().durable) {
            true => &self.durable_in_flight,
            false => &self.volatile_in_flight,
        }
    }

    async fn prepare(&self, message: &ChannelPublication) -> Result<PreparedPublication, PublishError> {
        let ChannelPublication { topic, data } = message;
        // Before it is parsed.
        let limit = self.hub.namespace(topic).map_or(0, |namespace| namespace.options().max_size.0);
        if data.len() > limit {
            return Err(PublishError::TooLarge { bytes: data.len(), limit });
        }
        let payload = as_json(data).map_or_else(|| Payload::json(&String::from_utf8_lossy(data)), Ok);
        self.hub.prepare(PublishRequest::new(topic, payload.map_err(PublishError::Data)?)).await
    }

    /// The subscribers of a topic, without the one that stands for the channel.
    fn subscribers(&self, topic: &str) -> usize {
        self.hub.subscribers(topic).saturating_sub(self.topics.iter().any(|own| own == topic).into())
    }
}

/// The data as JSON, if it is JSON that every client can read. A text in quotes is a text with
/// quotes.
fn as_json(data: &[u8]) -> Option<Payload> {
    let json: &RawValue = protocol::parse_json(data).ok()?;
    let payload = (!json.get().starts_with('"')).then(|| Payload::json(json).ok())??;
    payload.as_raw().check_portable().is_ok().then_some(payload)
}

impl ChannelTopics for TopicChannels {
    fn contains(&self, channel: &str) -> bool {
        self.patterns.iter().any(|pattern| pattern.matches(channel))
    }

    fn publish<'a>(
        &'a self,
        messages: &'a [ChannelPublication],
    ) -> BoxFuture<'a, Vec<Result<usize, String>>> {
        // A publication has its place in the topic after its first poll, and those are in order.
        let published = stream::iter(messages)
            .then(move |message| async move {
                (self.in_flight(&message.topic).acquire().await, self.prepare(message).await)
            })
            .map(move |(place, prepared)| async move {
                let _place = place;
                self.hub.publish_prepared(prepared?).await
            })
            .buffered(IN_FLIGHT_MAX);
        let answers = published.zip(stream::iter(messages)).map(|(published, message)| match published {
            Ok(_) => Ok(self.subscribers(&message.topic)),
            Err(error) => Err(format!("{} {error}", error_code(&error))),
        });
        Box::pin(answers.collect())
    }
}

/// The code that a write gets in the same situation.
fn error_code(error: &PublishError) -> &'static str {
    match error {
        PublishError::NotPersisted(NotPersisted::Full) => "OOM",
        PublishError::NotPersisted(NotPersisted::DiskFull) => "MISCONF",
        PublishError::NotPersisted(NotPersisted::OutcomeUnknown) | PublishError::NotReplicated => "UNCERTAIN",
        PublishError::NotPersisted(NotPersisted::Unavailable) | PublishError::Stopped => "TRYAGAIN",
        _ => "ERR",
    }
}

/// Passes publications on to the channels.
struct Deliverer {
    channels: Arc<Channels>,
    patterns: Arc<[TopicPattern]>,
    /// Which of the patterns it is subscribed to.
    place: usize,
}

impl Listener for Deliverer {
    fn deliver(&self, frame: &Frame) -> Result<(), DeliveryError> {
        let text = std::str::from_utf8(frame.payload()).unwrap_or_default();
        if let Decoded::Message(Incoming::Notification(publication)) = Dialect::LEGACY.decode_text(text) {
            if self.patterns[..self.place].iter().any(|earlier| earlier.matches(&publication.topic)) {
                return Ok(());
            }
            let data = publication.data.map(|data| data.bytes).unwrap_or(b"null");
            // A text is sent as it is, anything else as JSON.
            match protocol::parse_json(data) {
                Ok(Value::String(text)) => {
                    self.channels.deliver(publication.topic.as_bytes(), text.as_bytes())
                }
                _ => self.channels.deliver(publication.topic.as_bytes(), data),
            };
        }
        Ok(())
    }

    fn waiting(&self) -> usize {
        0
    }

    fn close_slow(&self) {}
}
