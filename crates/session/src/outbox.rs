//! The outbox of one socket: a bounded queue of frames that joins small frames into few writes and
//! shares large ones with other outboxes.

use std::cell::RefCell;
use std::collections::VecDeque;

use bytes::Bytes;

use super::websocket::{Opcode, frame_head};

/// Shared frames of this size or more are queued without a copy; smaller ones are cheaper to copy.
const SHARE_BYTES: usize = 4 * 1024;

/// A larger buffer is freed when it is written.
const SPARE_BYTES_MAX: usize = 64 * 1024;

thread_local! {
    /// The buffer of a finished write, for the next outbox. Connections of a thread mostly write one after the other, so
    /// that their answers need no allocation, and idle ones have no buffer.
    static SPARE: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Keeps the buffer of bytes that are written, unless it is shared.
pub(super) fn recycle(written: Bytes) {
    if written.is_unique() {
        let mut buffer = Vec::from(written);
        buffer.clear();
        SPARE.with_borrow_mut(|spare| {
            if (spare.capacity()..=SPARE_BYTES_MAX).contains(&buffer.capacity()) {
                *spare = buffer;
            }
        });
    }
}

/// Queued frames, in the order in which they were pushed.
#[derive(Debug, Default)]
pub(super) struct Outbox {
    sealed: VecDeque<Bytes>,
    open: Vec<u8>,
    /// Bytes that were pushed and not yet reported as written.
    waiting: usize,
    /// Of these, bytes that were replayed after a resume. They do not count against the limit.
    exempt: usize,
    marks: Option<Box<Marks>>,
    /// Messages that were pushed since they were counted.
    messages: u32,
}

/// Counts written messages, for peers that send no acknowledgements.
#[derive(Debug, Default)]
struct Marks {
    /// Bytes pushed and bytes written since the counting began.
    pushed: u64,
    written: u64,
    /// The offset at which each message ends that is not written yet.
    ends: VecDeque<u64>,
    /// The number of messages that are written.
    done: u64,
}

/// The outbox has reached its limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct OutboxFull;

impl Outbox {
    /// Queues a message, unless more than `limit` bytes would wait. A message over the limit is
    /// taken while no other byte waits, because it could never be sent otherwise.
    pub(super) fn push(&mut self, opcode: Opcode, payload: &[u8], limit: usize) -> Result<(), OutboxFull> {
        let (head, used) = frame_head(opcode, payload.len());
        // Only an empty outbox takes the spare buffer: a slow reader would collect buffers that are nearly empty.
        if self.waiting == 0 {
            self.open = SPARE.take();
        }
        self.admit(used + payload.len(), limit)?;
        self.open.reserve(used + payload.len());
        self.open.extend_from_slice(&head[..used]);
        self.open.extend_from_slice(payload);
        self.messages += u32::from(matches!(opcode, Opcode::Text | Opcode::Binary));
        Ok(())
    }

    /// Queues a whole frame that is shared with other outboxes.
    pub(super) fn push_shared(&mut self, frame: &Bytes, limit: usize) -> Result<(), OutboxFull> {
        self.admit(frame.len(), limit)?;
        self.messages += 1;
        // A single frame is written as it is. Several small ones are worth joining into one write.
        if frame.len() < SHARE_BYTES && !self.is_empty() {
            self.open.extend_from_slice(frame);
        } else {
            self.seal();
            self.sealed.push_back(frame.clone());
        }
        Ok(())
    }

    /// Queues a replayed message. The replay buffer has bounded it already.
    pub(super) fn push_replayed(&mut self, opcode: Opcode, payload: &[u8]) {
        let before = self.waiting;
        // Without a limit it cannot fail.
        let _ = self.push(opcode, payload, usize::MAX);
        self.exempt += self.waiting - before;
    }

    /// Starts to count written messages.
    pub(super) fn mark_from_now(&mut self) {
        let pushed = self.waiting as u64;
        self.marks.get_or_insert_with(|| Box::new(Marks { pushed, ..Marks::default() }));
    }

    /// Includes the last pushed message in the count.
    pub(super) fn mark(&mut self) {
        if let Some(marks) = &mut self.marks {
            marks.ends.push_back(marks.pushed);
        }
    }

    /// How many of the marked messages are written.
    pub(super) fn marked_written(&self) -> u64 {
        self.marks.as_ref().map_or(0, |marks| marks.done)
    }

    /// How many messages were pushed since the last call.
    pub(super) fn count_messages(&mut self) -> u32 {
        std::mem::take(&mut self.messages)
    }

    /// Takes the next bytes to write.
    pub(super) fn take(&mut self) -> Option<Bytes> {
        let Some(first) = self.sealed.pop_front() else {
            return (!self.open.is_empty()).then(|| std::mem::take(&mut self.open).into());
        };
        if first.len() >= SHARE_BYTES || !self.sealed.is_empty() || self.open.is_empty() {
            return Some(first);
        }
        let rest = std::mem::take(&mut self.open);
        Some([&first[..], &rest].concat().into())
    }

    /// Drops everything that was not taken.
    pub(super) fn clear(&mut self) {
        self.sealed.clear();
        self.open = Vec::new();
    }

    /// Reports `count` bytes as written.
    pub(super) fn written(&mut self, count: usize) {
        self.waiting = self.waiting.saturating_sub(count);
        self.exempt = self.exempt.saturating_sub(count);
        let Some(marks) = &mut self.marks else { return };
        marks.written += count as u64;
        while marks.ends.front().is_some_and(|end| *end <= marks.written) {
            marks.ends.pop_front();
            marks.done += 1;
        }
    }

    /// Bytes that wait, including those that were taken and are not written yet.
    pub(super) fn waiting(&self) -> usize {
        self.waiting
    }

    /// Whether there is nothing left to take.
    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty() && self.sealed.is_empty()
    }

    /// Whether a message of this length can be pushed.
    pub(super) fn has_room(&self, length: usize, limit: usize) -> bool {
        self.admits(frame_head(Opcode::Text, length).1 + length, limit)
    }

    fn admits(&self, bytes: usize, limit: usize) -> bool {
        let counted = self.waiting - self.exempt;
        counted == 0 || counted.saturating_add(bytes) <= limit
    }

    fn admit(&mut self, bytes: usize, limit: usize) -> Result<(), OutboxFull> {
        if !self.admits(bytes, limit) {
            return Err(OutboxFull);
        }
        self.waiting += bytes;
        if let Some(marks) = &mut self.marks {
            marks.pushed += bytes as u64;
        }
        Ok(())
    }

    fn seal(&mut self) {
        if !self.open.is_empty() {
            self.sealed.push_back(Bytes::from(std::mem::take(&mut self.open)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_keep_their_order_and_small_ones_are_joined() {
        let mut outbox = Outbox::default();
        let large = Bytes::from(vec![7; SHARE_BYTES]);
        outbox.push(Opcode::Text, b"a", usize::MAX).unwrap();
        outbox.push_shared(&Bytes::from_static(b"bc"), usize::MAX).unwrap();
        outbox.push_shared(&large, usize::MAX).unwrap();
        outbox.push(Opcode::Text, b"d", usize::MAX).unwrap();
        assert_eq!(outbox.take().unwrap(), b"\x81\x01abc"[..]);
        let shared = outbox.take().unwrap();
        assert_eq!(shared.as_ptr(), large.as_ptr(), "not copied");
        assert_eq!(outbox.take().unwrap(), b"\x81\x01d"[..]);
        assert_eq!(outbox.take(), None);
        assert!(outbox.is_empty());
    }

    #[test]
    fn a_written_buffer_serves_the_next_outbox_that_is_empty() {
        let (mut first, mut second) = (Outbox::default(), Outbox::default());
        first.push(Opcode::Text, b"a long answer", usize::MAX).unwrap();
        let written = first.take().unwrap();
        let buffer = written.as_ptr();
        recycle(written);
        first.push(Opcode::Text, b"behind", usize::MAX).unwrap();
        second.push(Opcode::Text, b"next", usize::MAX).unwrap();
        let next = second.take().unwrap();
        assert_eq!((&next[..], next.as_ptr()), (&b"\x81\x04next"[..], buffer));
    }

    #[test]
    fn what_was_sent_before_does_not_count_against_the_bound() {
        let mut outbox = Outbox::default();
        outbox.push_replayed(Opcode::Text, &[0; 98]);
        outbox.push_replayed(Opcode::Text, &[0; 98]);
        outbox.push(Opcode::Text, &[0; 98], 150).unwrap();
        assert_eq!(outbox.push(Opcode::Text, &[0; 98], 150), Err(OutboxFull));
        outbox.written(200);
        assert_eq!(outbox.waiting(), 100);
        assert_eq!(outbox.push(Opcode::Text, &[0; 98], 150), Err(OutboxFull));
    }

    #[test]
    fn a_message_is_written_when_its_last_byte_is() {
        let mut outbox = Outbox::default();
        outbox.push(Opcode::Text, b"before", usize::MAX).unwrap();
        outbox.mark_from_now();
        for text in [b"one", b"two"] {
            outbox.push(Opcode::Text, text, usize::MAX).unwrap();
            outbox.mark();
        }
        outbox.push(Opcode::Ping, b"", usize::MAX).unwrap();
        outbox.written(12);
        assert_eq!(outbox.marked_written(), 0);
        outbox.written(1);
        assert_eq!(outbox.marked_written(), 1);
        outbox.written(7);
        assert_eq!(outbox.marked_written(), 2);
    }

    #[test]
    fn the_bound_counts_what_is_being_written() {
        let mut outbox = Outbox::default();
        outbox.push(Opcode::Text, &[0; 98], 150).unwrap();
        let taken = outbox.take().unwrap();
        assert_eq!(outbox.push(Opcode::Text, &[0; 98], 150), Err(OutboxFull));
        outbox.written(taken.len());
        assert_eq!(outbox.waiting(), 0);
        outbox.push(Opcode::Text, &[0; 1_000], 150).unwrap();
        assert_eq!(outbox.push(Opcode::Text, b"", 150), Err(OutboxFull), "one long message, then no more");
    }
}
