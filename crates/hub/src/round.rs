//! Rolling fan-out: publications of one topic go round its subscribers, a slice at a time, and new
//! ones join at the slice whose turn it is. Without I/O.
//!
//! A write to a socket costs the same whatever it carries. When its turn comes, each subscriber
//! gets everything that was published since its last one, so under load one write carries many
//! publications, and none of them has waited for others to arrive.

use std::ops::Range;
use std::sync::Arc;

use super::batch::{JoinedFrames, PublicationBatch};
use super::fanout::Fanout;
use super::publication::Publication;

/// The slots of subscribers in one slice: about half a millisecond of writes.
pub(super) const SLICE: usize = 64;

/// The most publications in a round.
const PUBLICATIONS_MAX: usize = 256;

/// Roughly what a frame has around the data of its publication.
const ENVELOPE_BYTES: usize = 256;

/// A publication in the queue of a shard.
#[derive(Debug)]
pub(super) struct QueuedPublication {
    pub(super) topic: u64,
    pub(super) publication: Arc<Publication>,
    pub(super) fanout: Arc<Fanout>,
}

/// The publications that have not reached all subscribers of their topic yet, oldest first.
#[derive(Debug, Default)]
pub(super) struct Round {
    topic: u64,
    turn: Turn,
    publications: Vec<Arc<Publication>>,
    /// One for each publication.
    progress: Vec<RoundProgress>,
    /// The size of their data.
    bytes: usize,
    /// Shared by all slices, until a publication joins or completes.
    joined: JoinedFrames,
}

/// A place on the way round the subscribers.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Turn {
    lap: u64,
    slot: usize,
}

/// How far a publication has come.
#[derive(Debug)]
pub(super) struct RoundProgress {
    /// Where it has been everywhere: one lap after it joined.
    end: Turn,
    /// How many subscribers it was queued for.
    pub(super) delivered: usize,
    fanout: Arc<Fanout>,
}

impl Round {
    pub(super) fn is_empty(&self) -> bool {
        self.publications.is_empty()
    }

    /// Whether the next slice is the first one.
    pub(super) fn begins_lap(&self) -> bool {
        self.turn.slot == 0
    }

    pub(super) fn topic(&self) -> u64 {
        self.topic
    }

    /// Roughly the bytes that one subscriber gets when its turn comes.
    pub(super) fn frame_bytes(&self) -> usize {
        self.bytes + self.publications.len() * ENVELOPE_BYTES
    }

    /// Whether the next publication of the queue may join. One of another topic waits for the end
    /// of the round, so that a subscriber of both gets them in their order.
    pub(super) fn admits(&self, next: &QueuedPublication, bytes_max: usize) -> bool {
        self.is_empty()
            || (next.topic == self.topic
                && self.publications.len() < PUBLICATIONS_MAX
                && self.bytes < bytes_max)
    }

    pub(super) fn join(&mut self, QueuedPublication { topic, publication, fanout }: QueuedPublication) {
        if self.is_empty() {
            (self.topic, self.turn) = (topic, Turn::default());
        }
        self.bytes += publication.data.len();
        self.joined = JoinedFrames::default();
        self.publications.push(publication);
        self.progress.push(RoundProgress {
            end: Turn { lap: self.turn.lap + 1, ..self.turn },
            delivered: 0,
            fanout,
        });
    }

    /// The number of its publications.
    pub(super) fn len(&self) -> usize {
        self.publications.len()
    }

    /// Returns its publications but the first `count`.
    pub(super) fn after(&mut self, count: usize) -> (&[Arc<Publication>], &mut [RoundProgress]) {
        (&self.publications[count..], &mut self.progress[count..])
    }

    /// Returns the slots whose turn it is, and the publications that they have not had.
    pub(super) fn slice(&mut self) -> (Range<usize>, PublicationBatch<'_>, &mut [RoundProgress]) {
        let batch = PublicationBatch::new(&self.publications, &self.joined);
        (self.turn.slot..self.turn.slot + SLICE, batch, &mut self.progress)
    }

    /// Moves on to the next slice of `slots`, and completes the publications that have been round.
    /// Returns the size of their data.
    pub(super) fn advance(&mut self, slots: usize) -> usize {
        self.turn.slot += SLICE;
        if self.turn.slot >= slots {
            self.turn = Turn { lap: self.turn.lap + 1, slot: 0 };
        }
        let done = self.progress.partition_point(|progress| progress.end <= self.turn);
        if done > 0 {
            self.joined = JoinedFrames::default();
        }
        self.progress.drain(..done).for_each(|progress| progress.fanout.delivered(progress.delivered));
        let bytes = self.publications.drain(..done).map(|publication| publication.data.len()).sum();
        self.bytes -= bytes;
        bytes
    }
}

#[cfg(test)]
#[path = "round_tests.rs"]
pub(crate) mod tests;
