//! Semi-synchronous replication of volatile topics to standbys, from which another hub continues
//! them at the same positions. Without I/O.
//!
//! Subscribers get a publication at once, and its publisher is answered when each standby has it.
//! `queue` has the topics that have changed, `record` is what is sent of one, and `replica` the
//! copy on a standby.

mod queue;
mod record;
mod replica;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::Ordering;

pub(super) use self::queue::{ChangeQueue, ReplicationCursor};
pub use self::record::TopicChanges;
use self::record::TopicRecord;
pub use self::replica::TopicReplica;
use super::Hub;
use super::topic::{Topic, TopicState};

/// The most standbys of a hub.
pub const STANDBYS_MAX: usize = 2;

/// The primary's side of the replication to one standby (a replication slot). Each has a queue of
/// its own, so one standby stays current while another gets its first copy.
#[derive(Debug)]
pub struct ReplicationSource {
    hub: Hub,
    slot: usize,
}

impl Hub {
    /// Makes these namespaces replicated, unless they are durable or want no standby. The hub must
    /// not have been used yet.
    pub fn replicate(&self, namespaces: &[String]) -> [ReplicationSource; STANDBYS_MAX] {
        for namespace in namespaces.iter().filter_map(|name| self.namespace(name)) {
            let options = namespace.options();
            namespace.replicated.store(options.standby && !options.durable, Ordering::Relaxed);
        }
        std::array::from_fn(|slot| ReplicationSource { hub: self.clone(), slot })
    }

    /// Notes that the standbys must learn the state of a topic.
    pub(super) fn mark_changed(&self, topic: &Arc<Topic>, state: &mut TopicState) {
        if is_replicated(topic) {
            for (queue, cursor) in self.0.changes.iter().zip(&mut state.replication) {
                queue.push(topic, cursor);
            }
        }
    }

    /// Notes that the standbys must know a topic, because its position is given out.
    pub(super) fn mark_observed(&self, topic: &Arc<Topic>, state: &mut TopicState) {
        if is_replicated(topic) {
            let slots = self.0.changes.iter().zip(&mut state.replication);
            slots.filter(|(_, cursor)| cursor.is_new()).for_each(|(queue, cursor)| queue.push(topic, cursor));
        }
    }

    /// Waits until each standby has all changes so far, or is given up. `false` if the hub is
    /// closed before that.
    pub(super) async fn replicated(&self) -> bool {
        let entries = self.0.changes.each_ref().map(ChangeQueue::last_entry);
        for (queue, entry) in self.0.changes.iter().zip(entries) {
            if !queue.replicated(entry).await {
                return false;
            }
        }
        true
    }
}

fn is_replicated(topic: &Topic) -> bool {
    topic.namespace.is_replicated() && topic.pattern.is_none()
}

impl ReplicationSource {
    fn queue(&self) -> &ChangeQueue {
        &self.hub.0.changes[self.slot]
    }

    /// Continues topics of the previous primary, before the hub is used. Positions of any other
    /// topic belong to another history. Of several copies of a topic, the first counts.
    pub fn restore(&self, page: TopicChanges) {
        page.topics.into_iter().for_each(|record| record.restore(&self.hub));
    }

    /// Begins with an empty standby: all topics count as changed. Publishers do not wait for it
    /// yet.
    pub fn start(&self) {
        self.queue().start();
        for topic in self.hub.0.table.select(is_replicated) {
            let cursor = &mut topic.state.lock().replication[self.slot];
            cursor.sent = 0;
            self.queue().push(&topic, cursor);
        }
    }

    /// Makes publishers wait for the standby from now on.
    pub fn make_synchronous(&self) {
        self.queue().make_synchronous();
    }

    /// Gives the standby up, and releases the publishers. Its copy must not be used any more.
    pub fn stop(&self) {
        self.queue().stop();
    }

    /// The number of topics that have changed since they were taken.
    pub fn pending(&self) -> usize {
        self.queue().len()
    }

    /// Completes when a topic is pending.
    pub async fn changed(&self) {
        self.queue().filled().await;
    }

    /// Takes pending topics, the longest waiting first, until they have about `bytes` of JSON.
    pub fn take_changes(&self, bytes: usize) -> TopicChanges {
        TopicChanges::collect(bytes, || self.queue().pop().map(|topic| TopicRecord::take(&topic, self.slot)))
    }

    /// Notes that the standby has everything that was taken, and releases its publishers.
    pub fn acknowledge(&self) {
        self.queue().acknowledge();
    }
}
