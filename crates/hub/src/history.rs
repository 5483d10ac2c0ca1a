//! The history of a topic: a replay buffer of its last publications, bounded in number, bytes and
//! age. Pure, without I/O.

use std::collections::VecDeque;
use std::sync::Arc;

use super::options::NamespaceOptions;
use super::position::Position;
use super::publication::Publication;
use super::subscribe::PositionLost;

/// The last publications of a topic, and its current offset.
#[derive(Debug, Default)]
pub(super) struct HistoryBuffer {
    entries: VecDeque<Arc<Publication>>,
    bytes: usize,
    /// The offset of the last publication.
    offset: u64,
    /// Publications up to this offset are no longer available.
    lost: u64,
    /// Whether the publication at `lost` was evicted only because of `history_bytes_max`.
    is_crowded_out: bool,
}

impl HistoryBuffer {
    /// Creates an empty history that continues after `offset`.
    pub(super) fn after(offset: u64) -> Self {
        Self { offset, lost: offset, ..Self::default() }
    }

    /// Returns the offset of the last publication.
    pub(super) fn offset(&self) -> u64 {
        self.offset
    }

    /// Returns the approximate size in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Iterates over the stored publications, oldest first.
    pub(super) fn entries(&self) -> impl DoubleEndedIterator<Item = &Arc<Publication>> {
        self.entries.iter()
    }

    /// Returns the number of stored publications.
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns how many of the newest publications can be replayed and take at most `bytes`.
    pub(super) fn recoverable_within(&self, bytes: usize) -> usize {
        let recoverable = self.entries.len().min((self.offset - self.lost) as usize);
        if self.bytes <= bytes {
            return recoverable;
        }
        let newest_first = self.entries.iter().rev().take(recoverable);
        newest_first.scan(bytes, |room, it| room.checked_sub(it.weight()).map(|rest| *room = rest)).count()
    }

    /// Whether publications after an offset are missing only because memory was short.
    pub(super) fn is_crowded_out_after(&self, offset: u64) -> bool {
        self.is_crowded_out && offset < self.lost
    }

    /// Advances to `offset` without storing anything: no earlier position can be recovered.
    pub(super) fn skip_to(&mut self, offset: u64) {
        self.offset = offset;
        self.lost = offset;
    }

    /// Appends a publication and evicts the oldest ones beyond the limits.
    pub(super) fn push(
        &mut self,
        publication: Arc<Publication>,
        limits: &NamespaceOptions,
        bytes_max: usize,
    ) {
        // After a gap in the offsets, everything before it is incomplete and is dropped.
        if publication.position.offset != self.offset + 1 {
            (self.entries, self.bytes) = (VecDeque::new(), 0);
            self.lost = publication.position.offset - 1;
        }
        self.offset = publication.position.offset;
        self.bytes += publication.weight();
        self.entries.push_back(publication);
        while self.entries.len() > limits.history_size || self.bytes > limits.history_bytes.0 {
            self.drop_first();
        }
        while self.bytes > bytes_max {
            self.drop_first();
            self.is_crowded_out = true;
        }
    }

    /// Evicts publications older than `age_ms`. Returns when the next one expires.
    pub(super) fn expire(&mut self, now_ms: u64, age_ms: u64) -> Option<u64> {
        while self.entries.front().is_some_and(|first| first.at_ms.saturating_add(age_ms) <= now_ms) {
            self.drop_first();
        }
        self.entries.front().map(|first| first.at_ms.saturating_add(age_ms))
    }

    fn drop_first(&mut self) {
        let Some(first) = self.entries.pop_front() else { return };
        self.bytes -= first.weight();
        (self.lost, self.is_crowded_out) = (self.lost.max(first.position.offset), false);
        if self.entries.is_empty() {
            self.entries = VecDeque::new();
        }
    }

    /// Returns all publications after a position. `epoch` is the one that its offset has here.
    pub(super) fn since(
        &self,
        epoch: u32,
        position: Position,
    ) -> Result<Vec<Arc<Publication>>, PositionLost> {
        if position.epoch != epoch {
            return Err(PositionLost::OtherHistory);
        }
        if position.offset > self.offset {
            return Err(PositionLost::Ahead);
        }
        if position.offset < self.lost {
            return Err(PositionLost::Expired);
        }
        let behind = |it: &&Arc<Publication>| it.position.offset > position.offset;
        Ok(self.entries.iter().filter(behind).cloned().collect())
    }
}

#[cfg(test)]
#[path = "history_tests.rs"]
mod tests;
