//! The memory of a replay buffer.

use super::{Entry, KEEP_BYTES, ReplayBuffer};

impl ReplayBuffer {
    /// Gives back the spare capacity.
    pub(crate) fn shrink_to_fit(&mut self) {
        self.bytes.drain(..std::mem::take(&mut self.start));
        self.bytes.shrink_to_fit();
        self.entries.shrink_to_fit();
    }

    /// Evicts all messages, as a full buffer does its oldest.
    pub(crate) fn evict_all(&mut self) {
        while !self.entries.is_empty() {
            self.lost = self.first();
            self.drop_first();
        }
        self.shrink_to_fit();
    }

    /// Frees the room that an empty buffer keeps for a busy peer.
    pub(crate) fn release_if_empty(&mut self) {
        if self.entries.is_empty() {
            self.shrink_to_fit();
        }
    }

    /// About the memory of the buffer, in bytes. Much spare capacity is mostly untouched pages.
    pub(crate) fn memory_bytes(&self) -> usize {
        let spare = self.start + KEEP_BYTES.min(self.bytes.capacity() - self.bytes.len());
        self.held + spare + self.entries.capacity() * size_of::<Entry>()
    }
}
