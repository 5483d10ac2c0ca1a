//! Topics that Redis clients know as channels: SUBSCRIBE hears them, and PUBLISH publishes there.

use std::sync::Arc;

use hub::{
    DeliveryError, Frame, Hub, Listener, PublishError, PublishRequest, SubscribeError, SubscribeRequest,
    Subscription,
};
use protocol::{Decoded, Dialect, Incoming, Payload, TopicPattern};
use redis::{ChannelTopics, Channels};
use serde_json::Value;
use serde_json::value::RawValue;

use super::publish_queue::PublishQueue;

/// The topics that match `atlas.topics`.
#[derive(Debug)]
pub(super) struct TopicChannels {
    topics: Vec<String>,
    patterns: Arc<[TopicPattern]>,
    hub: Hub,
    queue: PublishQueue,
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
        let queue = PublishQueue::new(hub);
        let topics = topics.to_owned();
        Ok(Self { topics, patterns, hub: hub.clone(), queue, _subscriptions: subscriptions })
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
    fn publish(&self, channel: &[u8], data: &[u8]) -> Option<Result<usize, String>> {
        let topic = std::str::from_utf8(channel).ok()?;
        if !self.patterns.iter().any(|pattern| pattern.matches(topic)) {
            return None;
        }
        if self.hub.namespace(topic).is_some_and(|namespace| namespace.is_mirror()) {
            return Some(Err(PublishError::Mirror(topic.to_owned()).to_string()));
        }
        let longest = self.hub.namespace(topic).map_or(0, |namespace| namespace.options().max_size.0);
        if data.len() > longest {
            return Some(Err(format!("a publication on this topic has at most {longest} bytes")));
        }
        let payload = as_json(data).map_or_else(|| Payload::json(&String::from_utf8_lossy(data)), Ok);
        let queued = payload.map_err(|error| error.to_string()).and_then(|payload| {
            self.queue.push(PublishRequest::new(topic, payload)).map_err(|full| full.to_string())
        });
        // Our own subscription is no reader.
        let own = usize::from(self.topics.iter().any(|own| own == topic));
        Some(queued.map(|()| self.hub.subscribers(topic).saturating_sub(own)))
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
