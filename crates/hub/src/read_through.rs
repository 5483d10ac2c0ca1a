//! Memory is a read-through cache for durable histories: what `history_bytes_max` has kept out of
//! it is read from the store. Only the publications that were asked for are read, on the thread
//! that asks and under the topic's lock.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::Hub;
use super::backlog::BacklogBytes;
use super::history::HistoryBuffer;
use super::position::Position;
use super::publication::Publication;
use super::subscribe::PositionLost;
use super::topic::{Topic, TopicState};

/// The bytes of a permit of [`ReplayMemory`].
const UNIT: usize = 1_024;

/// A listener gets no replay from the store while its unread replays exceed `history_bytes_max`
/// divided by this.
const LISTENER_PART: usize = 16;

/// The publications that a subscriber has missed.
#[derive(Default)]
pub(super) struct Replay {
    pub(super) publications: Vec<Arc<Publication>>,
    /// Held until they are sent, if they were read from the store.
    pub(super) memory: Option<OwnedSemaphorePermit>,
}

/// Bounds the memory of replays from the store: unlike others, each has a copy of its own.
#[derive(Debug)]
pub(super) struct ReplayMemory(Arc<Semaphore>);

impl Replay {
    /// Keeps the publications that are `wanted`, and the memory for those.
    pub(super) fn retain(&mut self, wanted: impl Fn(&Publication) -> bool) {
        self.publications.retain(|it| wanted(it));
        let units = || self.publications.iter().map(|it| it.weight()).sum::<usize>().div_ceil(UNIT);
        self.memory = self.memory.take().and_then(|mut all| all.split(units()));
    }
}

impl ReplayMemory {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self(Arc::new(Semaphore::new(bytes_max / UNIT)))
    }

    fn take(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.0).try_acquire_many_owned(bytes.div_ceil(UNIT).try_into().ok()?).ok()
    }
}

impl Hub {
    /// Returns the publications after a position, for a listener whose backlogs take `waiting`.
    pub(super) fn replay(
        &self,
        topic: &Arc<Topic>,
        state: &TopicState,
        since: Position,
        waiting: Option<&BacklogBytes>,
    ) -> Result<Replay, PositionLost> {
        if topic.pattern.is_some() {
            return Err(PositionLost::Pattern);
        }
        let (unread, bytes_max) =
            (waiting.map_or(0, BacklogBytes::replayed), self.0.options.history_bytes_max.0);
        match state.history.since(topic.position(since.offset).epoch, since) {
            // Replays that are not read would keep histories in memory, one after the other.
            Ok(missed) if !missed.is_empty() && unread > bytes_max => Err(PositionLost::Expired),
            Ok(publications) => Ok(Replay { publications, memory: None }),
            Err(PositionLost::Expired) if unread <= bytes_max / LISTENER_PART => {
                self.replay_stored(topic, state, since).ok_or(PositionLost::Expired)
            }
            Err(lost) => Err(lost),
        }
    }

    fn replay_stored(&self, topic: &Arc<Topic>, state: &TopicState, since: Position) -> Option<Replay> {
        if state.history.offset() - since.offset > topic.namespace.options().history_size as u64 {
            return None;
        }
        let stored = self.read_through(topic, state, since.offset, usize::MAX)?;
        let publications = stored.since(since.epoch, since).ok()?;
        Some(Replay { publications, memory: Some(self.0.replay_memory.take(stored.bytes())?) })
    }

    /// Reads up to `limit` publications after an offset from the store, as far as the namespace
    /// keeps them. `None` if the history in memory has all of those that exist.
    pub(super) fn read_through(
        &self,
        topic: &Arc<Topic>,
        state: &TopicState,
        after: u64,
        limit: usize,
    ) -> Option<HistoryBuffer> {
        let rules = topic.namespace.options();
        if !rules.durable || !state.history.is_crowded_out_after(after) {
            return None;
        }
        // The store may be ahead: the subscriber gets those publications as they are delivered.
        let end = state.history.offset().min(after.saturating_add(limit as u64));
        let mut history = HistoryBuffer::after(after);
        for publication in self.read_stored(topic, after + 1..=end)?.publications {
            history.push(publication, rules, usize::MAX);
        }
        history.expire(self.0.deps.clock.now_ms(), rules.history_age.as_ms());
        Some(if history.offset() == end { history } else { HistoryBuffer::after(end) })
    }
}
