//! Publishes the events of universes to their topics.

use std::time::Duration;

use serde_json::{Value as Json, json};
use tokio::sync::broadcast::error::RecvError;

use super::UniverseDeps;
use crate::api::UniverseShape;
use hub::{Hub, PublishRequest};
use protocol::Payload;
use universes::{UniverseId, Universes};

/// The topic for the creation of universes.
pub(super) const CREATED: &str = "universes:created";

/// The topic for operations on any universe.
pub(super) const OPERATION: &str = "universe:operation";

/// Returns the topic for operations on one universe. A segment of a topic has only letters and
/// digits and starts with a letter.
pub(super) fn topic_of(id: UniverseId) -> String {
    format!("universe:u{}", id.to_string().replace('-', ""))
}

/// Whether this is one of those topics, and not one of the application in their namespaces.
pub(super) fn is_topic(topic: &str) -> bool {
    let is_id = |id: &str| id.len() == 32 && id.bytes().all(|digit| digit.is_ascii_hexdigit());
    [CREATED, OPERATION].contains(&topic) || topic.strip_prefix("universe:u").is_some_and(is_id)
}

impl UniverseDeps {
    /// Publishes that universes were created.
    pub(super) async fn publish_created(&self, universes: &[UniverseShape], took: Duration) {
        let limit = self.bytes_max(CREATED);
        let report = || {
            let report = |universes: &[UniverseShape]| {
                json!({
                    "count": universes.len(),
                    "executionTime": took.as_secs_f64() * 1_000.0,
                    "universes": universes,
                    "timestamp": self.now_ms(),
                })
            };
            let whole = report(universes);
            if whole.to_string().len() <= limit {
                return whole;
            }
            // Subscribers can request what does not fit into a message.
            let shortened: Vec<_> = universes.iter().map(UniverseShape::shortened).collect();
            let mut short = report(&shortened);
            short["shortened"] = true.into();
            short
        };
        publish(&self.topics.hub, CREATED, report).await;
    }

    /// Counts an operation on a universe and publishes it.
    pub(super) async fn publish_operation(
        &self,
        id: UniverseId,
        operation: &str,
        result: &Json,
        took: Duration,
    ) {
        self.count(id, operation);
        let report = || {
            let report = |result: &Json| operation_event(id, operation, result, took, self.now_ms());
            let whole = report(result);
            if whole.to_string().len() <= self.bytes_max(OPERATION) {
                return whole;
            }
            // Subscribers can request what does not fit into a message.
            let mut short = report(&json!({ "type": result["type"] }));
            short["shortened"] = true.into();
            short
        };
        publish(&self.topics.hub, OPERATION, report).await;
        publish(&self.topics.hub, &topic_of(id), report).await;
    }

    /// Returns the maximum size of a publication on a topic.
    fn bytes_max(&self, topic: &str) -> usize {
        self.topics.hub.namespace(topic).map_or(0, |rules| rules.options().max_size.0)
    }

    fn now_ms(&self) -> u64 {
        self.universes.now_ms()
    }
}

/// Publishes the deletion of universes whose time to live has passed.
pub fn publish_universe_expirations(universes: Universes, hub: Hub) -> impl Future<Output = ()> {
    let mut expirations = universes.expirations();
    async move {
        loop {
            match expirations.recv().await {
                Ok(expired) => publish_deletions(&hub, &expired, universes.now_ms()).await,
                Err(RecvError::Lagged(_)) => tracing::warn!("some expired universes were not published"),
                Err(RecvError::Closed) => return,
            }
        }
    }
}

/// Tells the subscribers of universes that were deleted without a request of their own. Not those
/// of [`OPERATION`]: thousands of events at once would make them slow consumers.
pub(super) async fn publish_deletions(hub: &Hub, deleted: &[UniverseId], now_ms: u64) {
    for id in deleted {
        let report = || operation_event(*id, "delete", &deletion(*id, 1), Duration::ZERO, now_ms);
        publish(hub, &topic_of(*id), report).await;
        tokio::task::coop::consume_budget().await;
    }
}

/// The result in the event of a deletion.
pub(super) fn deletion(id: UniverseId, count: usize) -> Json {
    json!({ "type": "deletion", "universeId": id, "removedCount": count })
}

fn operation_event(id: UniverseId, operation: &str, result: &Json, took: Duration, now_ms: u64) -> Json {
    json!({
        "universeId": id,
        "operation": operation,
        "result": result,
        "executionTime": took.as_secs_f64() * 1_000.0,
        "timestamp": now_ms,
    })
}

/// Publishes an event if the topic has an audience.
async fn publish(hub: &Hub, topic: &str, report: impl Fn() -> Json) {
    let is_exported = [CREATED, OPERATION].contains(&topic) && hub.is_exported(topic);
    if !is_exported && !hub.has_audience(topic) {
        return;
    }
    let Ok(data) = Payload::json(&report()) else { return };
    let request = PublishRequest::new(topic, data);
    if let Err(error) = hub.start_publication(request).await {
        tracing::warn!(%error, topic, "an event of universes could not be published");
    }
}
