//! The memory of a replay buffer whose peer is disconnected.

use super::{Entry, ReplayBuffer};

impl ReplayBuffer {
    /// Gives back the spare capacity.
    pub(crate) fn shrink_to_fit(&mut self) {
        self.bytes.drain(..std::mem::take(&mut self.start));
        self.bytes.shrink_to_fit();
        self.entries.shrink_to_fit();
    }

    /// About the memory of the messages and their entries, in bytes.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.held + self.entries.len() * size_of::<Entry>()
    }
}
