//! The retransmission ring of a link: its newest bytes, numbered from its first one.

use std::collections::VecDeque;

use super::multiplexer::OUTPUT_BYTES_MAX;

/// One full write, and as much again in the buffers of the connection.
pub(super) const RING_BYTES: usize = 2 * OUTPUT_BYTES_MAX;

#[derive(Debug, Default)]
pub(super) struct RetransmissionRing {
    bytes: VecDeque<u8>,
    /// The number of all bytes that were pushed.
    sent: u64,
}

impl RetransmissionRing {
    /// Appends bytes, and forgets the oldest.
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.sent += bytes.len() as u64;
        let newest = &bytes[bytes.len().saturating_sub(RING_BYTES)..];
        self.bytes.drain(..(self.bytes.len() + newest.len()).saturating_sub(RING_BYTES));
        self.bytes.reserve_exact(RING_BYTES - self.bytes.len());
        self.bytes.extend(newest);
    }

    /// The bytes after the first `received`; `None` if some are forgotten, or fewer were sent.
    pub(super) fn after(&mut self, received: u64) -> Option<&[u8]> {
        let missed = usize::try_from(self.sent.checked_sub(received)?).ok()?;
        let start = self.bytes.len().checked_sub(missed)?;
        Some(&self.bytes.make_contiguous()[start..])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_has_all_missed_bytes_or_none() {
        let (mut ring, mut all) = (RetransmissionRing::default(), Vec::new());
        for length in [0, 7, RING_BYTES - 10, 100, RING_BYTES + 1, 5] {
            let before = all.len();
            all.extend((before..before + length).map(|at| (at % 251) as u8));
            ring.push(&all[before..]);
            let oldest = all.len().saturating_sub(RING_BYTES);
            for received in [0, oldest.saturating_sub(1), oldest, before, all.len(), all.len() + 1] {
                let expected = all.get(received..).filter(|_| received >= oldest);
                assert!(ring.after(received as u64) == expected, "{received} of {}", all.len());
            }
        }
    }
}
