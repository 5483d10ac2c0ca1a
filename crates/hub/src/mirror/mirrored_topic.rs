//! Log matching on one topic of a mirror: subscribers get a publication only after the one before
//! it, or after a gap.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;

use parking_lot::MutexGuard;

use super::{HistoryTail, SequencedPublication};
use crate::Hub;
use crate::fanout::Fanout;
use crate::history::HistoryBuffer;
use crate::notices::UNREACHABLE;
use crate::outlet::PublicationStamp;
use crate::position::Position;
use crate::publication::About;
use crate::subscribe::PositionLost;
use crate::topic::{Topic, TopicState};

/// A topic of a mirror, locked.
pub(super) struct MirroredTopic<'a> {
    hub: &'a Hub,
    topic: &'a Arc<Topic>,
    state: MutexGuard<'a, TopicState>,
    fanout: &'a Arc<Fanout>,
    /// The gaps that subscribers were notified of under this lock.
    pub(super) gaps: usize,
}

impl<'a> MirroredTopic<'a> {
    /// `None` if the topic was evicted.
    pub(super) fn lock(hub: &'a Hub, topic: &'a Arc<Topic>, fanout: &'a Arc<Fanout>) -> Option<Self> {
        Some(Self { hub, topic, state: topic.state.lock(), fanout, gaps: 0 }).filter(|it| !it.state.gone)
    }

    /// Publishes the next publication, and ignores one that the topic has. Returns `false` for any
    /// other.
    pub(super) fn append(&mut self, SequencedPublication { request, stamp }: &SequencedPublication) -> bool {
        if !request.ephemeral && !self.advance_epoch(stamp) {
            return self.has_reached(stamp.position);
        }
        let Self { hub, topic, state, fanout, .. } = self;
        let (data, about) = (request.data.clone(), About::new(request.tags.clone(), request.from.clone()));
        if hub.check_content(request).is_err() {
            if !request.ephemeral {
                state.history.skip_to(stamp.position.offset);
            }
            self.notify_gap(1, UNREACHABLE);
        } else if request.ephemeral {
            hub.publish_ephemeral(topic, state, stamp.at_ms, data, about, fanout);
        } else {
            hub.publish_locked(topic, state, (stamp.position.offset, stamp.at_ms), data, about, fanout);
        }
        true
    }

    /// If a publication is the next one: gives its offset its epoch, and returns `true`.
    fn advance_epoch(&self, PublicationStamp { after, position, .. }: &PublicationStamp) -> bool {
        let history = &self.state.history;
        let is_next = *after == self.topic.position(history.offset())
            && after.offset.checked_add(1) == Some(position.offset);
        if is_next && position.epoch != after.epoch {
            let kept = after.offset.saturating_sub(history.len() as u64)..=after.offset;
            self.set_epochs(self.topic.epoch_ends(kept), position.epoch);
        }
        is_next
    }

    /// Applies the answer to a query from `since`. Publications are `held` from before the query,
    /// so that the owner knows them, or from `later`.
    pub(super) fn synchronize(
        &mut self,
        since: Position,
        tail: &HistoryTail,
        (held, later): (&[SequencedPublication], &[SequencedPublication]),
    ) {
        if let Err(lost) = self.catch_up(since, tail) {
            self.notify_gap(0, lost.as_str());
            self.replace_history(tail, &Vec::from_iter(held.iter().chain(later)));
        } else if !held.iter().all(|it| self.append(it)) {
            // They come from a second owner, or from a leader whose successor lacks them.
            self.notify_gap(0, PositionLost::OtherHistory.as_str());
        }
    }

    /// Notes that the owner has no room for the topic. Its first publication asks again.
    pub(super) fn note_refusal(&mut self, held: &[SequencedPublication]) {
        self.state.loaded = true;
        let had_history = !self.topic.foreign_epochs.read().is_empty();
        if had_history || !held.is_empty() {
            self.notify_gap(0, UNREACHABLE);
        }
    }

    fn catch_up(&mut self, since: Position, tail: &HistoryTail) -> Result<(), PositionLost> {
        if tail.diverged && self.has_reached(since) {
            return Err(PositionLost::OtherHistory);
        }
        let is_whole = tail.publications.iter().all(|it| self.append(it)) && self.has_reached(tail.end);
        if is_whole { Ok(()) } else { Err(PositionLost::Expired) }
    }

    /// Takes the history of the owner. Subscribers get it from the first publication that has
    /// `arrived` here; those may reach further back than the owner's history.
    fn replace_history(&mut self, tail: &HistoryTail, arrived: &[&SequencedPublication]) {
        let mut start = tail.publications.first().map_or(tail.end, |first| first.stamp.after);
        let mut history = VecDeque::from_iter(&tail.publications);
        for publication in arrived.iter().rev() {
            if publication.stamp.position == start {
                start = publication.stamp.after;
                history.push_front(publication);
            }
        }
        self.hub.history_changed(self.state.history.bytes(), 0);
        (self.state.history, self.state.loaded) = (HistoryBuffer::after(start.offset), true);
        self.set_epochs(Vec::new(), start.epoch);
        let arrived: HashSet<_> = arrived.iter().map(|it| it.stamp.position).collect();
        let mut subscribers = std::mem::take(&mut self.state.shards);
        for publication in history {
            if arrived.contains(&publication.stamp.position) {
                self.state.shards.append(&mut subscribers);
            }
            self.append(publication);
        }
        self.state.shards.append(&mut subscribers);
    }

    fn notify_gap(&mut self, missed: u64, reason: &str) {
        if self.state.subscribers() > 0 {
            self.gaps += 1;
            self.hub.notify_gap(self.topic, &self.state, missed, reason);
        }
    }

    fn set_epochs(&self, mut ends: Vec<Position>, current: u32) {
        ends.push(Position { epoch: current, offset: u64::MAX });
        *self.topic.foreign_epochs.write() = ends.into();
    }

    fn has_reached(&self, position: Position) -> bool {
        self.topic.has_reached(&self.state, position)
    }
}
