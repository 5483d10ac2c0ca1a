//! Semi-synchronous replication of volatile topics to a standby, from which another hub continues
//! them at the same positions. Without I/O.
//!
//! Subscribers get a publication at once, and its publisher is answered when the standby has it.
//! `queue` has the topics that have changed, `record` is what is sent of one, and `replica` the
//! copy on the standby.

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

/// The primary's side of replication. A hub has one at most.
#[derive(Debug)]
pub struct ReplicationSource(Hub);

impl Hub {
    /// Makes these namespaces replicated, unless they are durable or want no standby. The hub must
    /// not have been used yet.
    pub fn replicate(&self, namespaces: &[String]) -> ReplicationSource {
        for namespace in namespaces.iter().filter_map(|name| self.namespace(name)) {
            let options = namespace.options();
            namespace.replicated.store(options.standby && !options.durable, Ordering::Relaxed);
        }
        ReplicationSource(self.clone())
    }

    /// Notes that the standby must learn the state of a topic.
    pub(super) fn mark_changed(&self, topic: &Arc<Topic>, state: &mut TopicState) {
        if topic.namespace.is_replicated() && topic.pattern.is_none() {
            self.0.changes.push(topic, &mut state.replication);
        }
    }
}

impl ReplicationSource {
    fn queue(&self) -> &ChangeQueue {
        &self.0.0.changes
    }

    /// Continues topics of the previous primary, before the hub is used. Positions of any other
    /// topic belong to another history.
    pub fn restore(&self, page: TopicChanges) {
        page.topics.into_iter().for_each(|record| record.restore(&self.0));
    }

    /// Begins with an empty standby: all topics count as changed. Publishers do not wait for it
    /// yet.
    pub fn start(&self) {
        self.queue().start();
        for topic in self.0.0.table.select(|topic| topic.namespace.is_replicated()) {
            let mut state = topic.state.lock();
            state.replication.sent = 0;
            self.0.mark_changed(&topic, &mut state);
        }
    }

    /// Makes publishers wait for the standby from now on.
    pub fn make_synchronous(&self) {
        self.queue().make_synchronous();
    }

    /// Goes on without a standby, and releases the publishers. Its copy must not be used any more.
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
        TopicChanges::collect(bytes, || self.queue().pop().map(|topic| TopicRecord::take(&topic)))
    }

    /// Notes that the standby has everything that was taken, and releases its publishers.
    pub fn acknowledge(&self) {
        self.queue().acknowledge();
    }
}
