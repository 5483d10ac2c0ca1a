//! The replay buffer of a session: sent messages that must be sent again after a resume, unless the
//! peer has them. Without I/O or a clock of its own.
//!
//! Messages are numbered from 1 in the order in which they were sent. The numbers are not on the
//! wire: a connection keeps its order, so both sides count. A peer that knows our extensions
//! acknowledges what its application has handled; of others it is only known what their socket has
//! taken.

mod memory;
mod writes;

use std::collections::VecDeque;
use std::sync::Arc;

use crate::message_pool::MessagePool;

/// The limits of the buffer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BufferLimits {
    /// The number of messages.
    pub(crate) messages_max: usize,
    /// Their size in bytes.
    pub(crate) bytes_max: usize,
}

/// The buffer is full, and the message was not taken.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct BufferFull;

/// What happens to a buffered message when the process ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Durability {
    /// It is persisted, because nothing could create it again.
    Durable,
    /// A response or progress. It is created again, or stored with its request.
    Transient,
    /// A response or a request that the next process must not replay. A placeholder is persisted
    /// instead.
    Withheld,
    /// The same for a notification.
    Volatile,
    /// A request that is answered, or whose caller no longer waits. A placeholder is also replayed
    /// instead.
    Withdrawn,
}

/// The messages that the peer may not have, the oldest first.
#[derive(Debug, Default)]
pub(crate) struct ReplayBuffer {
    /// The bytes of the inline messages, one after the other, from `start` on.
    bytes: Vec<u8>,
    start: usize,
    /// The size of all messages.
    held: usize,
    entries: VecDeque<Entry>,
    /// The number of the last message that was sent, whether it is buffered or not.
    sent: u64,
    /// The application of the peer has every message up to this number.
    acked: u64,
    /// A message was rejected while the peer was disconnected, so there is a gap.
    gap: bool,
    /// The last message that was evicted before the peer was known to have it.
    lost: u64,
    /// The numbers of persisted messages, the lowest first, and of those that can be deleted.
    written: VecDeque<u64>,
    done: Vec<u64>,
    /// Messages up to this number were checked for persistence.
    collected: u64,
    /// The number of a message minus its ordinal. Messages for a restored session are numbered
    /// from 1 until it resumes, and are then renumbered to follow the stored ones.
    shift: u64,
}

#[derive(Debug)]
enum Entry {
    /// Most messages are acknowledged soon, and need no allocation of their own.
    Inline { length: u32, kind: Durability },
    /// A durable message for a disconnected peer. The storage and other sessions share its bytes.
    Shared(Arc<[u8]>),
}

/// A buffer with more capacity than this shrinks when it is mostly empty.
const KEEP_BYTES: usize = 64 * 1024;

/// A peer that acknowledges this many messages at once is busy, and its empty buffer is kept.
const BUSY: usize = 32;

impl ReplayBuffer {
    /// Creates a buffer for the messages after number `sent`.
    pub(crate) fn after(sent: u64) -> Self {
        Self { sent, acked: sent, collected: sent, ..Self::default() }
    }

    /// Restores the buffer after a restart, for a peer that has everything up to `number`.
    /// `messages` are those that the previous process has persisted, `later` those that were sent
    /// since, while the position of the peer was unknown. The missing messages get new numbers,
    /// because the peer counts what it receives.
    pub(crate) fn restored(number: u64, messages: Vec<(u64, Vec<u8>)>, later: Option<&Self>) -> Self {
        let mut replay_buffer = Self::after(number);
        let known = later.filter(|later| later.collected > 0).map_or(u64::MAX, |later| later.acked);
        for (at, payload) in messages.into_iter().filter(|(at, _)| *at <= known) {
            replay_buffer.done.push(at);
            if at > number {
                replay_buffer.append(&payload, Durability::Durable);
            }
        }
        if let Some(later) = later {
            replay_buffer.shift = replay_buffer.sent;
            later.messages().for_each(|(_, payload, kind)| replay_buffer.append(payload, kind));
            replay_buffer.done.extend(later.written.iter().chain(&later.done));
            replay_buffer.gap = later.gap;
        }
        replay_buffer
    }

    /// Renumbers the buffered messages from behind `number`, once: the peer has no known position.
    pub(crate) fn start_numbering_after(&mut self, number: u64) {
        if self.collected == 0 {
            (self.sent, self.acked, self.collected) = (self.sent + number, number, number);
            self.shift += number;
        }
    }

    /// Records a gap: a message is lost, and the peer must be told.
    pub(crate) fn mark_gap(&mut self) {
        self.gap = true;
    }

    /// The number of the last lost message. A peer without it has missed something.
    pub(crate) fn lost(&self) -> u64 {
        if self.gap { u64::MAX } else { self.lost }
    }

    /// Marks a message as not persisted, because its write has failed.
    pub(crate) fn retry_write(&mut self, number: u64) {
        self.written.retain(|written| *written != number);
        self.done.push(number);
        self.collected = self.collected.min(number - 1);
    }

    /// Marks a persisted message for deletion again, because the deletion has failed.
    pub(crate) fn retry_delete(&mut self, number: u64) {
        self.done.push(number);
    }

    /// The number of the last message.
    pub(crate) fn sent(&self) -> u64 {
        self.sent
    }

    /// How many messages the peer has not acknowledged, whether they are buffered or not.
    pub(crate) fn unacknowledged(&self) -> usize {
        self.sent.saturating_sub(self.acked) as usize
    }

    #[cfg(test)]
    // The number of buffered messages.
    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Adds a message that is sent now. If the buffer is full, the oldest messages are evicted:
    /// most likely the peer has them, and if not, it is notified of the gap when it resumes.
    pub(crate) fn push(&mut self, payload: &[u8], kind: Durability, limits: BufferLimits) {
        while !self.fits(payload.len(), limits) && !self.entries.is_empty() {
            self.lost = self.first();
            self.drop_first();
        }
        self.append(payload, kind);
    }

    /// Adds a message for a disconnected peer, unless the buffer is full.
    pub(crate) fn try_push(
        &mut self,
        payload: &[u8],
        kind: Durability,
        limits: BufferLimits,
        pool: &MessagePool,
    ) -> Result<(), BufferFull> {
        if !self.fits(payload.len(), limits) {
            self.gap = true;
            return Err(BufferFull);
        }
        match kind {
            Durability::Durable => self.add(payload.len(), Entry::Shared(pool.intern(payload))),
            _ => self.append(payload, kind),
        }
        Ok(())
    }

    fn fits(&self, bytes: usize, limits: BufferLimits) -> bool {
        self.entries.len() < limits.messages_max && (self.held == 0 || self.held + bytes <= limits.bytes_max)
    }

    /// The size of the buffered messages in bytes.
    pub(crate) fn buffered_bytes(&self) -> usize {
        self.held
    }

    fn append(&mut self, payload: &[u8], kind: Durability) {
        self.bytes.extend_from_slice(payload);
        self.add(payload.len(), Entry::Inline { length: payload.len() as u32, kind });
    }

    fn add(&mut self, bytes: usize, entry: Entry) {
        (self.sent, self.held) = (self.sent + 1, self.held + bytes);
        self.entries.push_back(entry);
    }

    /// Removes the messages up to `number`: the application of the peer has handled them.
    pub(crate) fn acknowledge(&mut self, number: u64) {
        self.acked = self.acked.max(number.min(self.sent));
        let before = self.entries.len();
        while self.first() <= self.acked && !self.entries.is_empty() {
            self.drop_first();
        }
        // A busy peer fills the buffer again at once. The empty buffer of a quiet one is freed.
        if self.entries.is_empty() && before < BUSY {
            (self.bytes, self.entries) = (Vec::new(), VecDeque::new());
        }
    }

    /// The number of the oldest buffered message; without one, the next number.
    pub(crate) fn first(&self) -> u64 {
        self.sent + 1 - self.entries.len() as u64
    }

    fn drop_first(&mut self) {
        let number = self.first();
        match self.entries.pop_front() {
            Some(Entry::Inline { length, .. }) => {
                (self.start, self.held) = (self.start + length as usize, self.held - length as usize);
            }
            Some(Entry::Shared(payload)) => self.held -= payload.len(),
            None => return,
        }
        // After a failed write, a number may be in the list twice.
        while self.written.front().is_some_and(|written| *written <= number) {
            self.done.extend(self.written.pop_front());
        }
        if self.entries.is_empty() {
            self.start = 0;
            self.bytes.clear();
        } else if self.start > self.bytes.len() / 2 {
            self.bytes.drain(..self.start);
            self.start = 0;
        }
        // The limits count messages, not the room that a long one has left behind.
        if self.bytes.capacity() > KEEP_BYTES.max(4 * self.bytes.len()) {
            self.bytes.shrink_to(2 * self.bytes.len());
        }
    }

    /// Whether the buffer has every message after `number`.
    pub(crate) fn is_complete_after(&self, number: u64) -> bool {
        !self.gap && number <= self.sent && self.first() <= number + 1
    }

    /// The ordinal of a message: unlike its number, it stays when a restored session resumes.
    pub(crate) fn ordinal_of(&self, number: u64) -> u64 {
        number.saturating_sub(self.shift)
    }

    /// Marks a request, if it is still buffered, so that it is not replayed.
    pub(crate) fn withdraw(&mut self, ordinal: u64) {
        let at = (ordinal + self.shift).checked_sub(self.first());
        if let Some(Entry::Inline { kind, .. }) = at.and_then(|at| self.entries.get_mut(at as usize)) {
            *kind = Durability::Withdrawn;
        }
    }

    /// The messages after `number`, the oldest first. A withdrawn one is empty.
    pub(crate) fn messages_after(&self, number: u64) -> impl Iterator<Item = &[u8]> {
        let skipped = (number + 1).saturating_sub(self.first()) as usize;
        let all = self.messages().skip(skipped);
        all.map(|(_, payload, kind)| if kind == Durability::Withdrawn { &[] } else { payload })
    }

    fn messages(&self) -> impl Iterator<Item = (u64, &[u8], Durability)> {
        let mut at = self.start;
        self.entries.iter().zip(self.first()..).map(move |(entry, number)| match entry {
            Entry::Inline { length, kind } => {
                let from = at;
                at += *length as usize;
                (number, &self.bytes[from..at], *kind)
            }
            Entry::Shared(payload) => (number, &payload[..], Durability::Durable),
        })
    }

    /// Drops all messages and clears the gap: the peer starts again from here.
    pub(crate) fn drop_all(&mut self) {
        self.acknowledge(self.sent);
        self.gap = false;
    }

    /// Drops all messages for a peer that counts, and skips one number. A peer that does not hear
    /// of the gap cannot have that number, so it is told again.
    pub(crate) fn drop_all_with_gap(&mut self) {
        self.drop_all();
        self.sent += 1;
        (self.acked, self.lost) = (self.sent, self.sent);
    }

    /// The first inconsistency in the buffer.
    #[cfg(any(debug_assertions, feature = "testing"))]
    pub(crate) fn difference(&self) -> Option<String> {
        let bytes = self.messages().map(|(_, payload, _)| payload.len()).sum::<usize>();
        let held = self.buffered_bytes();
        if held != bytes {
            return Some(format!("{held} bytes are buffered for messages of {bytes} bytes"));
        }
        let stale = self.written.iter().find(|number| **number < self.first())?;
        Some(format!("message {stale} is persisted, but no longer buffered"))
    }
}

#[cfg(test)]
#[path = "mod_tests.rs"]
mod tests;
