//! Publications for those who are there, such as "ann is typing": they are neither kept nor
//! replayed.

use std::sync::Arc;

use super::Hub;
use super::fanout::Fanout;
use super::publication::{About, Publication, PublicationKind};
use super::topic::{Topic, TopicState};
use protocol::Payload;

impl Hub {
    /// Publishes to the current subscribers alone.
    pub(super) fn publish_ephemeral(
        &self,
        topic: &Arc<Topic>,
        state: &mut TopicState,
        now_ms: u64,
        data: Payload,
        about: About,
        fanout: &Arc<Fanout>,
    ) -> Arc<Publication> {
        let at = (topic.position(state.history.offset()), self.next_sequence());
        let about = About { ephemeral: true, ..about };
        let publication =
            Arc::new(Publication::new(PublicationKind::Message, &topic.name, at, now_ms, data, about));
        self.0.deps.metrics.publications.inc();
        self.enqueue_on_shards(topic, state, &publication, fanout);
        self.count_publication_as_use(topic, state);
        publication
    }
}
