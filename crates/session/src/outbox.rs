//! The outbox of one socket: a bounded queue of frames that joins small frames into few writes and
//! shares large ones with other outboxes.

use std::cell::RefCell;
use std::collections::VecDeque;

use bytes::Bytes;

use super::memory::{Footprint, FrameBuffer};
use super::websocket::{Opcode, frame_head};

/// Shared frames of this size or more are queued without a copy; smaller ones are cheaper to copy.
const SHARE_BYTES: usize = 4 * 1024;

/// The head of a frame with 126 bytes to 64 KiB. Another one moves the payload.
const USUAL_HEAD_BYTES: usize = 4;

/// Room for a short answer, so that a new buffer does not grow piece by piece.
const USUAL_FRAME_BYTES: usize = 256;

/// A larger buffer is freed when it is written.
const SPARE_BYTES_MAX: usize = 64 * 1024;

thread_local! {
    /// The buffer of a finished write, for the next outbox. Connections of a thread mostly write
    /// one after the other, so that their answers need no allocation, and idle ones have no buffer.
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
    /// The bytes that were taken last. All of them are in memory until the last one is written.
    taken: FrameBuffer,
    /// Bytes that were pushed and not yet reported as written.
    waiting: usize,
    /// Of these, bytes that do not count against the limit: those replayed after a resume, and a
    /// burst of answers.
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
        self.take_spare();
        self.admit(used + payload.len(), limit)?;
        self.open.reserve(used + payload.len());
        self.open.extend_from_slice(&head[..used]);
        self.open.extend_from_slice(payload);
        self.messages += u32::from(matches!(opcode, Opcode::Text | Opcode::Binary));
        Ok(())
    }

    /// Queues the message that `encode` appends to the buffer, which saves a copy. Returns its
    /// payload; `None`, with nothing queued, if `encode` returns `false` or the outbox is full.
    pub(super) fn push_in_place(
        &mut self,
        opcode: Opcode,
        limit: usize,
        encode: impl FnOnce(&mut Vec<u8>) -> bool,
    ) -> Option<&[u8]> {
        self.take_spare();
        let start = self.open.len();
        self.open.reserve(USUAL_FRAME_BYTES);
        self.open.extend_from_slice(&[0; USUAL_HEAD_BYTES]);
        let is_encoded = encode(&mut self.open);
        let length = self.open.len() - start - USUAL_HEAD_BYTES;
        let (head, used) = frame_head(opcode, length);
        if !is_encoded || self.admit(used + length, limit).is_err() {
            self.open.truncate(start);
            self.open.shrink_to_fit();
            return None;
        }
        match used {
            USUAL_HEAD_BYTES => self.open[start..start + used].copy_from_slice(&head[..used]),
            _ => drop(self.open.splice(start..start + USUAL_HEAD_BYTES, head[..used].iter().copied())),
        }
        self.messages += 1;
        Some(&self.open[start + used..])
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

    /// Stops counting the bytes that wait against the limit.
    pub(super) fn exempt_all(&mut self) {
        self.exempt = self.waiting;
    }

    /// Whether some of the bytes that wait do not count against the limit.
    pub(super) fn has_exempt(&self) -> bool {
        self.exempt > 0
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

    /// Counts a message that was written past the empty outbox.
    pub(super) fn mark_bypassed(&mut self) {
        if let Some(marks) = &mut self.marks {
            marks.done += 1;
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
        let bytes = self.pop();
        self.taken = bytes.as_ref().map(FrameBuffer::of).unwrap_or_default();
        bytes
    }

    fn pop(&mut self) -> Option<Bytes> {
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

    /// Adds the frames that wait to the memory of a connection.
    pub(super) fn measure(&self, footprint: &mut Footprint) {
        footprint.bytes += self.open.len();
        footprint.frames.push(self.taken);
        footprint.frames.extend(self.sealed.iter().map(FrameBuffer::of));
    }

    /// Whether there is nothing left to take.
    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty() && self.sealed.is_empty()
    }

    /// Whether a message of this length can be pushed.
    pub(super) fn has_room(&self, length: usize, limit: usize) -> bool {
        self.admits(frame_head(Opcode::Text, length).1 + length, limit)
    }

    /// Only an empty outbox takes it: a slow reader would collect buffers that are nearly empty.
    fn take_spare(&mut self) {
        if self.waiting == 0 {
            self.open = SPARE.take();
        }
    }

    fn admits(&self, bytes: usize, limit: usize) -> bool {
        let counted = self.waiting - self.exempt;
        counted == 0 || counted.saturating_add(bytes) <= limit
    }

    fn admit(&mut self, bytes: usize, limit: usize) -> Result<(), OutboxFull> {
        // One long message does not count, or the next short one would close even the fastest peer.
        if bytes > limit / 2 && self.exempt == 0 {
            self.exempt = bytes;
        } else if !self.admits(bytes, limit) {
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
#[path = "outbox_tests.rs"]
mod tests;
