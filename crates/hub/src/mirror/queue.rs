//! The topics that a mirror has to ask its owner for. Pure.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use tokio::sync::oneshot;

use super::{SequencedPublication, SyncPriority};
use crate::topic::Topic;

/// The most that is held for all queued topics. The owner's answer has the rest, or shows the gap.
const HELD_BYTES_MAX: usize = 16 << 20;

/// Roughly what a publication takes beside its data.
const PUBLICATION_BYTES: usize = 1_024;

/// Topics to synchronize: first those that somebody or something waits for, by priority and
/// once each.
#[derive(Debug, Default)]
pub(super) struct SyncQueue {
    /// By the id of the topic.
    urgent: HashMap<u64, PendingSync>,
    /// The ids in order, for each priority. Those that are no longer in `urgent` are skipped.
    high: VecDeque<u64>,
    low: VecDeque<u64>,
    held_bytes: usize,
    unchecked: Vec<Arc<Topic>>,
    /// The next pass, which waits so that one that is begun again and again still reaches its end.
    next_pass: Vec<Arc<Topic>>,
}

/// A topic to synchronize. Dropping it releases its waiters.
#[derive(Debug)]
pub(super) struct PendingSync {
    pub(super) topic: Arc<Topic>,
    /// Publications that did not follow the position of the topic when they arrived.
    pub(super) held: Vec<SequencedPublication>,
    waiters: Vec<oneshot::Sender<()>>,
    /// The highest one that it is queued with.
    priority: Option<SyncPriority>,
}

impl PendingSync {
    fn of(topic: Arc<Topic>) -> Self {
        Self { topic, held: Vec::new(), waiters: Vec::new(), priority: None }
    }

    /// Tells its waiters that the owner has answered.
    pub(super) fn finish(self) {
        self.waiters.into_iter().for_each(|waiter| _ = waiter.send(()));
    }

    fn held_bytes(&self) -> usize {
        self.held.iter().map(weight).sum()
    }
}

impl SyncQueue {
    pub(super) fn add_waiter(
        &mut self,
        topic: &Arc<Topic>,
        priority: SyncPriority,
        done: oneshot::Sender<()>,
    ) {
        self.entry(topic, priority).waiters.push(done);
    }

    pub(super) fn hold(&mut self, topic: &Arc<Topic>, publication: SequencedPublication) {
        let (bytes, sync) = (self.held_bytes + weight(&publication), self.entry(topic, SyncPriority::High));
        if bytes <= HELD_BYTES_MAX {
            sync.held.push(publication);
            self.held_bytes = bytes;
        }
    }

    pub(super) fn held(&self, topic: &Topic) -> &[SequencedPublication] {
        self.urgent.get(&topic.id).map_or(&[], |sync| &sync.held)
    }

    /// Offers the held publications of a topic to `takes`, and keeps the others.
    pub(super) fn retry_held(&mut self, topic: &Topic, mut takes: impl FnMut(&SequencedPublication) -> bool) {
        let Some(sync) = self.urgent.get_mut(&topic.id) else { return };
        self.held_bytes -= sync.held_bytes();
        sync.held.retain(|publication| !takes(publication));
        self.held_bytes += sync.held_bytes();
    }

    /// Plans a pass over topics that are probably current.
    pub(super) fn check_later(&mut self, topics: Vec<Arc<Topic>>) {
        self.next_pass = topics;
    }

    pub(super) fn pop(&mut self) -> Option<PendingSync> {
        let mut ids = std::iter::from_fn(|| self.high.pop_front().or_else(|| self.low.pop_front()));
        if let Some(sync) = ids.find_map(|id| self.urgent.remove(&id)) {
            self.held_bytes -= sync.held_bytes();
            return Some(sync);
        }
        if self.unchecked.is_empty() {
            self.unchecked = std::mem::take(&mut self.next_pass);
        }
        self.unchecked.pop().map(PendingSync::of)
    }

    fn entry(&mut self, topic: &Arc<Topic>, priority: SyncPriority) -> &mut PendingSync {
        let sync = self.urgent.entry(topic.id).or_insert_with(|| PendingSync::of(Arc::clone(topic)));
        if sync.priority < Some(priority) {
            sync.priority = Some(priority);
            match priority {
                SyncPriority::High => self.high.push_back(topic.id),
                SyncPriority::Low => self.low.push_back(topic.id),
            }
        }
        sync
    }
}

fn weight(publication: &SequencedPublication) -> usize {
    PUBLICATION_BYTES + publication.request.data.len()
}
