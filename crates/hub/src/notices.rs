//! Notifications to the subscribers of a topic that are no publications: gaps and presence.

use std::sync::Arc;

use super::Hub;
use super::fanout::FanoutCompletion;
use super::publication::{About, Publication, PublicationKind};
use super::subscriber::Subscriber;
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
        if let Some(data) = gap(topic, missed, reason) {
            self.notify_subscribers(topic, state, PublicationKind::Gap, data);
        }
    }

    /// Gives a new subscriber the gap that the others got when their mirror lost its owner.
    pub(super) fn note_unreachable_owner(&self, topic: &Topic, state: &TopicState, new: &mut Subscriber) {
        if topic.namespace.is_owner_unreachable()
            && let Some(data) = gap(topic, 0, UNREACHABLE)
        {
            let notice = self.notice(topic, state, PublicationKind::Gap, data);
            new.offer(&notice, topic.namespace.options(), &self.0.deps);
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
        let notice = self.notice(topic, state, kind, data);
        self.enqueue_on_shards(topic, state, &notice, &self.fanout(FanoutCompletion::default()));
    }

    fn notice(
        &self,
        topic: &Topic,
        state: &TopicState,
        kind: PublicationKind,
        data: Payload,
    ) -> Arc<Publication> {
        let at = (topic.position(state.history.offset()), self.next_sequence());
        Arc::new(Publication::new(kind, &topic.name, at, self.0.deps.clock.now_ms(), data, About::default()))
    }
}

fn gap(topic: &Topic, missed: u64, reason: &str) -> Option<Payload> {
    Payload::json(&serde_json::json!({ "topic": &*topic.name, "missed": missed, "reason": reason })).ok()
}
