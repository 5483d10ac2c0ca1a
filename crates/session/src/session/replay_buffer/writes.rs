//! What a replay buffer has yet to write to the storage, and to delete there.

use std::sync::Arc;

use super::{Durability, Entry, ReplayBuffer};

impl ReplayBuffer {
    /// Whether there are persisted messages to delete.
    pub(crate) fn has_pending_deletes(&self) -> bool {
        !self.done.is_empty()
    }

    /// Whether any buffered message is persisted.
    pub(crate) fn has_persisted(&self) -> bool {
        !self.written.is_empty()
    }

    /// Takes the changes since the last call: messages to persist, and persisted ones to delete.
    /// `all` also includes messages that are not durable, for a graceful shutdown.
    pub(crate) fn collect(&mut self, all: bool) -> PendingWrites {
        let from = if all { 0 } else { self.collected };
        let wanted = |number: u64, kind| number > from && (all || kind == Durability::Durable);
        let new: Vec<(u64, Arc<[u8]>)> = self
            .messages()
            .zip(&self.entries)
            .filter(|((number, _, kind), _)| wanted(*number, *kind))
            .map(|((number, payload, kind), entry)| match (entry, kind) {
                (Entry::Shared(payload), _) => (number, Arc::clone(payload)),
                (_, Durability::Durable | Durability::Transient) => (number, payload.into()),
                _ => (number, Arc::default()),
            })
            .collect();
        if all {
            self.written.clear();
        }
        self.written.extend(new.iter().map(|(number, _)| *number));
        self.collected = self.sent;
        PendingWrites { new, done: std::mem::take(&mut self.done) }
    }
}

/// The changes between the buffer and its persisted copy.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct PendingWrites {
    /// The messages to persist, with their numbers. A withheld one is empty.
    pub(crate) new: Vec<(u64, Arc<[u8]>)>,
    /// The numbers of the messages to delete.
    pub(crate) done: Vec<u64>,
}
