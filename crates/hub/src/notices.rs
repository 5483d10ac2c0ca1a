//! Notifications to the subscribers of a topic that are no publications: gaps and presence.

use std::sync::Arc;

use super::Hub;
use super::fanout::FanoutCompletion;
use super::publication::{About, Publication, PublicationKind};
use super::topic::{Topic, TopicState};
use protocol::Payload;

/// The reason of a gap if the hub has fallen behind a durable history.
pub(super) const LAGGED: &str = "lagged";

/// The reason of a gap if publications of another server may be missing.
pub(super) const UNREACHABLE: &str = "unreachable";

impl Hub {
    /// Notifies the subscribers of a topic that publications are missing; `missed` is 0 if their
    /// number is unknown.
    pub(super) fn notify_gap(&self, topic: &Topic, state: &TopicState, missed: u64, reason: &str) {
        let data = serde_json::json!({ "topic": &*topic.name, "missed": missed, "reason": reason });
        if let Ok(data) = Payload::json(&data) {
            self.notify_subscribers(topic, state, PublicationKind::Gap, data);
        }
    }

    /// Sends the subscribers of a topic a notification that has no position.
    pub(super) fn notify_subscribers(
        &self,
        topic: &Topic,
        state: &TopicState,
        kind: PublicationKind,
        data: Payload,
    ) {
        let at = (topic.position(state.history.offset()), self.next_sequence());
        let now_ms = self.0.deps.clock.now_ms();
        let publication = Arc::new(Publication::new(kind, &topic.name, at, now_ms, data, About::default()));
        self.enqueue_on_shards(topic, state, &publication, &self.fanout(FanoutCompletion::default()));
    }
}
