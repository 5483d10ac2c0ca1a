//! Reassembly of a message from its fragments, or from several reads.

use super::decoder::{Event, Violation};
use super::text::TextCheck;

/// A message that is being collected.
#[derive(Debug)]
pub(super) struct Message {
    text: bool,
    pub(super) bytes: Vec<u8>,
    check: TextCheck,
    /// The total length so far, including bytes that were not kept.
    pub(super) len: u64,
    /// The last fragment had no FIN bit, so the next data frame continues the message.
    pub(super) fragmented: bool,
}

impl Message {
    pub(super) fn new(text: bool, expected: usize) -> Self {
        let bytes = Vec::with_capacity(expected);
        Self { text, bytes, check: TextCheck::default(), len: 0, fragmented: false }
    }

    /// Keeps at most `keep` bytes, counts all of them, and validates the text that is kept.
    pub(super) fn add(&mut self, piece: &[u8], keep: usize) -> Result<(), Violation> {
        self.len += piece.len() as u64;
        let room = keep.saturating_sub(self.bytes.len());
        self.bytes.extend_from_slice(&piece[..piece.len().min(room)]);
        if self.text && !self.check.more(&self.bytes) {
            return Err(Violation::Utf8);
        }
        Ok(())
    }

    pub(super) fn event(&self, keep: usize) -> Result<Event<'_>, Violation> {
        if self.len > keep as u64 {
            return Ok(Event::TooLong { bytes: self.len, prefix: &self.bytes });
        }
        if !self.text {
            return Ok(Event::Binary(&self.bytes));
        }
        if !self.check.complete(&self.bytes) {
            return Err(Violation::Utf8);
        }
        std::str::from_utf8(&self.bytes).map(Event::Text).map_err(|_| Violation::Utf8)
    }
}
