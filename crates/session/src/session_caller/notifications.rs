//! Routes the notifications of a session to the feeds of its caller.

use serde_json::{Value, json};

use super::{FeedAddress, FollowedTopic, SessionCaller, Waiting, read};
use crate::caller::{FeedItem, MethodFailure};
use crate::feed_data::FeedData;
use protocol::{ErrorCode, Notification, Raw, TOPIC_ENDED, TOPIC_GAP, TOPIC_PRESENCE};

/// Notifications about watched keys.
const CHANGES: &str = "kv:changes";
const CHANGES_ENDED: &str = "kv:ended";

impl SessionCaller {
    pub(super) fn notified(&mut self, notification: Notification<'_>) {
        let Notification { topic, data, published, .. } = notification;
        let address = || read::<FeedAddress>(data);
        match (&*topic, published) {
            (CHANGES, _) => {
                let FeedAddress { watch, changes, .. } = address();
                let events = watch.and_then(|number| self.watches.get(&number));
                if let Some(events) = events.filter(|_| !changes.is_empty()) {
                    // A reader that is gone has released the feed.
                    let _ = events.send(Ok(FeedItem::Event(FeedData::new(&self.backlog, data, None, 1))));
                }
            }
            (CHANGES_ENDED, _) => {
                if let Some(events) = address().watch.and_then(|number| self.watches.remove(&number)) {
                    let _ = events.send(Err(MethodFailure::missed(read(data))));
                }
            }
            (TOPIC_PRESENCE, _) => self.publish(&address().topic, FeedItem::Presence, data, None),
            (TOPIC_GAP, _) => {
                let FeedAddress { topic, pattern, .. } = address();
                let topic = pattern.unwrap_or(topic);
                self.end_topic(&topic, MethodFailure::missed(read(data)));
                self.call("topic:unsubscribe", Some(json!({ "topic": topic })), Waiting::Ended);
            }
            (TOPIC_ENDED, _) => {
                let topic = address().topic;
                let message = format!("the permission to subscribe to {topic} was revoked");
                let code = ErrorCode::PermissionDenied.as_str().to_owned();
                self.end_topic(&topic, MethodFailure { code, message, details: None });
            }
            (topic, Some(about)) => {
                let followed = about.pattern.as_deref().unwrap_or(topic);
                let (tags, from): (Value, Value) = (read(about.tags), read(about.from));
                let envelope = json!({
                    "topic": topic, "position": about.position, "at": about.at_ms, "tags": tags, "from": from,
                });
                if let Some(topic) = self.topics.get_mut(followed) {
                    topic.since = None;
                }
                self.publish(followed, FeedItem::Event, data, Some(envelope));
            }
            _ => {}
        }
    }

    /// Tells everybody who follows a topic why it has ended for them.
    fn end_topic(&mut self, topic: &str, error: MethodFailure) {
        for events in self.topics.remove(topic).into_iter().flat_map(|topic| topic.events) {
            let _ = events.send(Err(error.clone()));
        }
    }

    /// Passes an event on to everybody who follows a topic.
    fn publish(
        &self,
        topic: &str,
        item: fn(FeedData) -> FeedItem,
        data: Option<Raw<'_>>,
        envelope: Option<Value>,
    ) {
        let Some(FollowedTopic { events, .. }) = self.topics.get(topic) else { return };
        let data = FeedData::new(&self.backlog, data, envelope, events.len());
        events.iter().for_each(|events| drop(events.send(Ok(item(data.clone())))));
    }
}
