//! The subscribers of a thread that have a backlog to drain, by connection.
//!
//! Those of one connection and namespace share a socket and its limit (`slow_bytes`), so they take
//! turns (round-robin). If the client does not read, they cost one attempt, however many they are.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::namespace::TopicNamespace;
use super::subscriber::Subscriber;

/// The topic and the slot of a subscriber.
pub(super) type SubscriberPlace = (u64, usize);

/// The pause after an attempt to drain, for each queue that still lags. It is several times
/// what an attempt takes, so stalled connections get only a part of the thread's time.
const PAUSE_EACH: Duration = Duration::from_micros(1);

/// A subscriber is in here exactly while its backlog is marked as `listed`.
#[derive(Debug, Default)]
pub(super) struct LaggingSubscribers {
    /// By the addresses of their listener and namespace.
    queues: BTreeMap<(usize, usize), VecDeque<SubscriberPlace>>,
    paused_until: Option<Instant>,
}

impl LaggingSubscribers {
    /// Adds a subscriber if it has a backlog that is not held.
    pub(super) fn track(&mut self, sub: &mut Subscriber, namespace: &TopicNamespace, place: SubscriberPlace) {
        if let Some(backlog) = &mut sub.backlog
            && !backlog.held
            && !std::mem::replace(&mut backlog.listed, true)
        {
            self.queues.entry(queue_of(sub, namespace)).or_default().push_back(place);
        }
    }

    /// Removes a subscriber.
    pub(super) fn untrack(
        &mut self,
        sub: &mut Subscriber,
        namespace: &TopicNamespace,
        place: SubscriberPlace,
    ) {
        if sub.backlog.as_mut().is_some_and(|backlog| std::mem::take(&mut backlog.listed))
            && let Some(queue) = self.queues.get_mut(&queue_of(sub, namespace))
        {
            queue.retain(|it| *it != place);
        }
    }

    /// Calls `still_lags` for the subscribers of each queue, until one does: that one comes last
    /// next time. Returns whether any remain.
    pub(super) fn drain(&mut self, mut still_lags: impl FnMut(SubscriberPlace) -> bool) -> bool {
        if self.paused_until.is_some_and(|until| Instant::now() < until) {
            return true;
        }
        self.queues.retain(|_, queue| {
            let lagging = std::iter::from_fn(|| queue.pop_front()).find(|place| still_lags(*place));
            queue.extend(lagging);
            lagging.is_some()
        });
        let count = self.queues.len() as u32;
        self.paused_until = (count > 0).then(|| Instant::now() + PAUSE_EACH * count);
        count > 0
    }

    #[cfg(any(debug_assertions, feature = "testing"))]
    pub(super) fn places(&self) -> impl Iterator<Item = SubscriberPlace> {
        self.queues.values().flatten().copied()
    }
}

fn queue_of(sub: &Subscriber, namespace: &TopicNamespace) -> (usize, usize) {
    (Arc::as_ptr(&sub.listener).addr(), std::ptr::from_ref(namespace).addr())
}

#[cfg(test)]
#[path = "lagging_tests.rs"]
mod tests;
