//! Publications that leave this server, and those that come from another one.

use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use serde::{Deserialize, Serialize};

use super::Hub;
use super::fanout::FanoutCompletion;
use super::namespace::TopicNamespace;
use super::notices::UNREACHABLE;
use super::position::Position;
use super::publish::PublishedBy;
use super::publish_error::PublishError;
use super::publish_request::PublishRequest;
use super::topic::Topic;

/// Takes the publications of this server to others.
pub trait Outlet: Send + Sync + Debug + 'static {
    /// Takes a publication. It is called in the order of each topic and under its lock, so it must
    /// not wait.
    fn forward(&self, namespace: &str, publication: &PublishRequest, stamp: PublicationStamp);
    /// Notes that publications of a namespace were not forwarded.
    fn forward_gap(&self, namespace: &str);
}

/// The place that the owner of a topic has given a publication.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PublicationStamp {
    /// The position of the topic before it. Its epoch differs after a fail-over.
    pub after: Position,
    /// Its own position; the same as `after` if it is ephemeral.
    pub position: Position,
    /// The time of publication, in milliseconds since the Unix epoch.
    #[serde(rename = "at")]
    pub at_ms: u64,
}

impl Hub {
    /// Publishes what another server has published: it does not go to the [`Outlet`] again, and is
    /// not written to a durable history. Waits while too many publications are on their way.
    ///
    /// # Errors
    /// As for [`Hub::publish`]. The subscribers of the topic are notified of the gap then.
    pub async fn publish_remote(&self, request: PublishRequest) -> Result<(), PublishError> {
        let topic = request.topic.clone();
        let published = self.admit(&request).await.and_then(|permit| {
            self.publish_here(
                request,
                PublishedBy::Remote,
                FanoutCompletion { receipt: None, _permit: Some(permit) },
            )
        });
        if published.is_err()
            && !self.is_closed()
            && let Some(namespace) = self.namespace(&topic)
        {
            self.report_gap(namespace, || {
                self.0.table.get(&topic).into_iter().chain(namespace.patterns.matching(&topic))
            });
        }
        published.map(drop)
    }

    /// Tells the subscribers of all topics in a namespace that publications of another server may
    /// be missing. Those who are disconnected learn it when they return: no position from before
    /// can be recovered.
    pub fn report_remote_gap(&self, namespace: &str) {
        let Some(namespace) = self.namespace(namespace) else { return };
        let topics = || self.0.table.select(|topic| topic.namespace.name() == namespace.name());
        self.report_gap(namespace, || topics().into_iter().chain(namespace.patterns.list()));
    }

    fn report_gap<Topics: Iterator<Item = Arc<Topic>>>(
        &self,
        namespace: &TopicNamespace,
        find: impl Fn() -> Topics,
    ) {
        // For topics that are not in memory, also those that leave it during the loop.
        namespace.floor.fetch_add(1, Ordering::Relaxed);
        for topic in find() {
            let mut state = topic.state.lock();
            if topic.pattern.is_none() {
                let next = state.history.offset() + 1;
                state.history.skip_to(next);
            }
            self.notify_gap(&topic, &state, 0, UNREACHABLE);
        }
        namespace.floor.fetch_add(1, Ordering::Relaxed);
    }

    /// Tells other servers that publications of durable topics may not have come through
    /// [`Hub::deliver_persisted`].
    pub fn forward_durable_gap(&self) {
        let Some(outlet) = &self.0.deps.outlet else { return };
        let durable = self.0.namespaces.all().filter(|namespace| namespace.options().durable);
        durable.for_each(|namespace| outlet.forward_gap(namespace.name()));
    }
}
