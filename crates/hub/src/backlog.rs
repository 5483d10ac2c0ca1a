//! The publications that wait for one subscriber, bounded by their number, and by the memory of all
//! backlogs of its connection.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use tokio::sync::OwnedSemaphorePermit;

use super::listener::Listener;
use super::options::{NamespaceOptions, SlowPolicy};
use super::publication::Publication;

/// The minimum limit of a backlog that is not the subscriber's fault.
const HELD_MAX: usize = 1_000;

/// The memory of the backlogs of one listener beyond which their oldest publications are dropped,
/// in units of [`HubDeps::burst_bytes`](super::HubDeps::burst_bytes).
const BURSTS_MAX: usize = 64;

/// The memory of the publications that wait for one listener, in all its subscriptions.
#[derive(Debug, Default)]
pub struct BacklogBytes {
    live: AtomicUsize,
    replayed: AtomicUsize,
}

impl BacklogBytes {
    pub(super) fn replayed(&self) -> usize {
        self.replayed.load(Relaxed)
    }
}

/// Publications that wait for a subscriber.
pub(super) struct SubscriberBacklog {
    /// Nothing is sent: the subscription was not confirmed to the client, or is being authorized.
    pub(super) held: bool,
    /// Whether the shard drains it periodically.
    pub(super) listed: bool,
    /// The number of dropped publications.
    pub(super) missed: u64,
    queue: VecDeque<Arc<Publication>>,
    /// The number of replayed publications at the front of the queue. The history bounds them, not
    /// the policy.
    replays: usize,
    /// The memory of those replays, if they were read from the store.
    pub(super) replay_memory: Option<OwnedSemaphorePermit>,
    /// The memory of the queued publications that are not replays.
    own_bytes: usize,
    listener: Arc<dyn Listener>,
}

impl SubscriberBacklog {
    pub(super) fn new(listener: &Arc<dyn Listener>, replays: Vec<Arc<Publication>>) -> Box<Self> {
        if let Some(bytes) = listener.backlog_bytes() {
            bytes.replayed.fetch_add(replays.iter().map(|it| it.weight()).sum(), Relaxed);
        }
        let (listener, queue) = (Arc::clone(listener), VecDeque::from(replays));
        let replays = queue.len();
        Box::new(Self {
            held: false,
            listed: false,
            missed: 0,
            replays,
            replay_memory: None,
            own_bytes: 0,
            queue,
            listener,
        })
    }

    pub(super) fn front(&self) -> Option<&Arc<Publication>> {
        self.queue.front()
    }

    pub(super) fn is_replaying(&self) -> bool {
        self.replays > 0
    }

    pub(super) fn pop(&mut self) -> Option<Arc<Publication>> {
        self.remove(0)
    }

    fn remove(&mut self, index: usize) -> Option<Arc<Publication>> {
        let (publication, is_replay) = (self.queue.remove(index)?, index < self.replays);
        match is_replay {
            true => self.replays -= 1,
            false => self.own_bytes -= publication.weight(),
        }
        if self.replays == 0 {
            self.replay_memory = None;
        }
        if let Some(bytes) = self.listener.backlog_bytes() {
            if is_replay { &bytes.replayed } else { &bytes.live }.fetch_sub(publication.weight(), Relaxed);
        }
        Some(publication)
    }

    fn live_bytes(&self) -> usize {
        self.listener.backlog_bytes().map_or(0, |bytes| bytes.live.load(Relaxed))
    }

    /// Whether the backlog must drop publications to bound the memory of its listener. A short
    /// backlog has a higher limit, or a long one of another topic would keep it empty.
    fn exceeds_memory(&self, burst: usize) -> bool {
        let bursts = if self.own_bytes > burst { BURSTS_MAX } else { BURSTS_MAX * 3 / 2 };
        self.live_bytes() > burst.saturating_mul(bursts)
    }

    /// Queues a publication. Returns how many others were dropped for it. Unless it supersedes
    /// them, the subscriber notices: its connection is closed, or it gets a gap notification.
    pub(super) fn push(
        &mut self,
        publication: &Arc<Publication>,
        rules: &NamespaceOptions,
        burst: usize,
    ) -> usize {
        let before = self.queue.len();
        if rules.slow == SlowPolicy::Latest && !self.held {
            self.remove_superseded(publication);
        }
        // Waiting for a confirmation, or behind a replay, is not the subscriber's fault.
        let patient = self.held || rules.slow == SlowPolicy::Disconnect;
        let limit = if patient { rules.slow_queue.max(HELD_MAX) } else { rules.slow_queue };
        while (self.queue.len() - self.replays >= limit || self.exceeds_memory(burst))
            && self.remove(self.replays).is_some()
        {
            self.missed += 1;
        }
        let dropped = before - self.queue.len();
        // The latest publication of each subscription is kept, and a connection may have many.
        let is_too_long = self.live_bytes() / 2 > burst.saturating_mul(BURSTS_MAX);
        if is_too_long || (dropped > 0 && self.closes_on_overflow(rules)) {
            self.listener.close_slow();
        }
        if let Some(bytes) = self.listener.backlog_bytes() {
            bytes.live.fetch_add(publication.weight(), Relaxed);
        }
        self.own_bytes += publication.weight();
        self.queue.push_back(Arc::clone(publication));
        dropped
    }

    /// Whether a dropped publication closes the connection at once.
    pub(super) fn closes_on_overflow(&self, rules: &NamespaceOptions) -> bool {
        rules.slow == SlowPolicy::Disconnect && !self.held
    }

    fn remove_superseded(&mut self, by: &Publication) {
        // An ephemeral publication must not replace one that the history keeps.
        let is_older = |it: &Arc<Publication>| {
            it.kind == by.kind && it.topic == by.topic && it.about.ephemeral == by.about.ephemeral
        };
        if let Some(at) = self.queue.iter().skip(self.replays).position(is_older) {
            self.remove(self.replays + at);
        }
    }
}

impl Drop for SubscriberBacklog {
    fn drop(&mut self) {
        while self.pop().is_some() {}
    }
}

impl fmt::Debug for SubscriberBacklog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { held, missed, queue, .. } = self;
        write!(f, "{} waiting, {missed} missed, held: {held}", queue.len())
    }
}

#[cfg(test)]
#[path = "backlog_tests.rs"]
mod tests;
