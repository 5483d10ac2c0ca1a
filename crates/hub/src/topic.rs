//! A topic, and the lock that orders its publications.

use std::ops::RangeInclusive;
use std::sync::Arc;

use parking_lot::{Mutex, RwLock};

use super::history::HistoryBuffer;
use super::namespace::TopicNamespace;
use super::position::Position;
use super::presence::Presence;
use super::replication::{ReplicationCursor, STANDBYS_MAX};
use super::shard::Shard;
use protocol::TopicPattern;

/// A topic, or a pattern that has subscribers.
#[derive(Debug)]
pub(super) struct Topic {
    pub(super) name: Arc<str>,
    /// The key of the topic in the tables of shards.
    pub(super) id: u64,
    pub(super) namespace: Arc<TopicNamespace>,
    pub(super) pattern: Option<TopicPattern>,
    /// The last position of each earlier primary, if the topic was taken over. What one of them has
    /// published after that is lost, and the epoch tells it from what has its offset now. On a
    /// mirror these are the epochs of the owner, and the last one has no end.
    pub(super) foreign_epochs: RwLock<Box<[Position]>>,
    pub(super) state: Mutex<TopicState>,
}

/// The mutable state of a topic.
#[derive(Debug, Default)]
pub(super) struct TopicState {
    pub(super) history: HistoryBuffer,
    /// The shards with subscribers of this topic, and how many each has.
    pub(super) shards: Vec<(Arc<Shard>, usize)>,
    pub(super) presence: Option<Box<Presence>>,
    pub(super) replication: [ReplicationCursor; STANDBYS_MAX],
    /// Whether the history was loaded: from the store, or on a mirror from the owner.
    pub(super) loaded: bool,
    /// The topic was evicted from the table: callers that hold it must look it up again.
    pub(super) gone: bool,
    /// Whether an expiry and an idle check are scheduled.
    pub(super) expiry_planned: bool,
    pub(super) idle_planned: bool,
    /// Counts uses of the topic, so that a topic in use is not evicted.
    pub(super) used: u32,
    /// The offset when a subscriber last left.
    pub(super) left_at: u64,
}

impl Topic {
    pub(super) fn new(
        name: Arc<str>,
        id: u64,
        namespace: Arc<TopicNamespace>,
        pattern: Option<TopicPattern>,
        offset: u64,
    ) -> Self {
        let state = TopicState { history: HistoryBuffer::after(offset), ..TopicState::default() };
        Self { name, id, namespace, pattern, foreign_epochs: RwLock::default(), state: Mutex::new(state) }
    }

    /// Returns the position of an offset.
    pub(super) fn position(&self, offset: u64) -> Position {
        let foreign = self.foreign_epochs.read().iter().find(|end| offset <= end.offset).copied();
        Position { epoch: foreign.map_or_else(|| self.namespace.epoch(), |end| end.epoch), offset }
    }

    /// Whether the topic is at a position, or has passed through it.
    pub(super) fn has_reached(&self, state: &TopicState, position: Position) -> bool {
        position.offset <= state.history.offset() && self.position(position.offset) == position
    }

    /// Returns the last position of each epoch among these offsets.
    pub(super) fn epoch_ends(&self, offsets: RangeInclusive<u64>) -> Vec<Position> {
        let (first, last) = offsets.into_inner();
        let (newest, foreign) = (self.position(last), self.foreign_epochs.read());
        foreign.iter().copied().filter(|end| (first..last).contains(&end.offset)).chain([newest]).collect()
    }
}

impl TopicState {
    /// Returns the number of subscribers.
    pub(super) fn subscribers(&self) -> usize {
        self.shards.iter().map(|(_, count)| count).sum()
    }

    /// Counts a new subscriber in a shard.
    pub(super) fn enter(&mut self, shard: &Arc<Shard>) {
        match self.shards.iter_mut().find(|(known, _)| Arc::ptr_eq(known, shard)) {
            Some((_, count)) => *count += 1,
            None => {
                self.shards.reserve_exact(1);
                self.shards.push((Arc::clone(shard), 1));
            }
        }
    }

    /// Removes a subscriber in a shard from the count.
    pub(super) fn leave(&mut self, shard: &Arc<Shard>) {
        self.left_at = self.history.offset();
        let Some(at) = self.shards.iter().position(|(known, _)| Arc::ptr_eq(known, shard)) else { return };
        self.shards[at].1 -= 1;
        if self.shards[at].1 == 0 {
            self.shards.swap_remove(at);
        }
    }

    /// Whether the topic has subscribers, history or members, so that it must not be evicted.
    /// A mirror can fetch its history again.
    pub(super) fn is_in_use(&self, namespace: &TopicNamespace) -> bool {
        !self.shards.is_empty()
            || (self.history.len() > 0 && !namespace.is_mirror())
            || self.presence.as_ref().is_some_and(|it| !it.is_empty())
    }
}
