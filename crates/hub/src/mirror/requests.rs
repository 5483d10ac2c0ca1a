//! Callers of the hub that wait until a mirror has a topic.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout_at};

use crate::Hub;
use crate::position::Position;
use crate::subscribe::SubscribeError;
use crate::topic::Topic;

/// How long a caller waits for the owner: longer than the fail-over of a cluster.
const OWNER_WAIT: Duration = Duration::from_secs(5);

/// The way to the [`super::TopicMirror`] of a namespace.
#[derive(Debug)]
pub(crate) struct SyncRequests(mpsc::Sender<SyncRequest>);

/// Requests that the mirror has not queued yet. Callers beyond them do not wait.
const REQUESTS_MAX: usize = 1 << 20;

/// A caller that asks for more topics at once has a low priority.
const HIGH_PRIORITY_TOPICS_MAX: usize = 16;

/// Keeps a caller with thousands of topics from delaying the others (head-of-line blocking).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum SyncPriority {
    Low,
    High,
}

#[derive(Debug)]
pub(super) struct SyncRequest {
    pub(super) topic: Arc<Topic>,
    pub(super) priority: SyncPriority,
    /// Told when the owner has answered, and dropped if it cannot be reached.
    pub(super) done: oneshot::Sender<()>,
}

impl SyncRequests {
    pub(super) fn new() -> (Self, mpsc::Receiver<SyncRequest>) {
        let (sender, receiver) = mpsc::channel(REQUESTS_MAX);
        (Self(sender), receiver)
    }

    /// Asks for a topic. The receiver ends once it is synchronized, or cannot be.
    pub(crate) fn request(&self, topic: &Arc<Topic>, priority: SyncPriority) -> oneshot::Receiver<()> {
        let (done, ended) = oneshot::channel();
        // Without this request, the next publication synchronizes the topic.
        let _ = self.0.try_send(SyncRequest { topic: Arc::clone(topic), priority, done });
        ended
    }
}

impl Hub {
    /// Waits for the mirrors among these topics that are new here, or have not reached `since`.
    pub(crate) async fn sync_mirrors(
        &self,
        names: &[String],
        since: Option<Position>,
    ) -> Result<(), SubscribeError> {
        let priority =
            if names.len() > HIGH_PRIORITY_TOPICS_MAX { SyncPriority::Low } else { SyncPriority::High };
        let requests: Vec<_> =
            names.iter().filter_map(|name| self.request_sync(name, since, priority)).collect();
        let deadline = Instant::now() + OWNER_WAIT;
        for request in requests {
            // Boxed, or each caller would have room for a timer.
            let answered = Box::pin(timeout_at(deadline, request)).await;
            answered.ok().and_then(Result::ok).ok_or(SubscribeError::OwnerUnreachable)?;
        }
        Ok(())
    }

    fn request_sync(
        &self,
        name: &str,
        since: Option<Position>,
        priority: SyncPriority,
    ) -> Option<oneshot::Receiver<()>> {
        let mirror = self.namespace(name)?.mirror.get()?;
        let topic = self.topic(name).ok()?;
        let mut state = topic.state.lock();
        self.postpone_eviction(&topic, &mut state);
        let is_current = state.loaded && since.is_none_or(|since| topic.has_reached(&state, since));
        (!is_current).then(|| mirror.request(&topic, priority))
    }
}
