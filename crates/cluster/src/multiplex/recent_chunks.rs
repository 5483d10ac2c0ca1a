//! Deduplication: both ends of a link remember the last chunks of each direction, by the same rule.

use std::collections::VecDeque;

use bytes::Bytes;

/// The chunks that every version remembers.
const CHUNKS: usize = 16;

/// The limits of a deep memory. It holds a whole round of the hub, whose publications go to one
/// subscriber after the other: with less, each is forgotten before it is sent again.
const DEEP_CHUNKS: usize = 256;
const DEEP_BYTES: usize = 1 << 20;

/// Shorter chunks are compared with the newest ones only: most are answers, which never repeat.
const LONG_BYTES: usize = 4 * 1024;

/// The last chunks, the newest first. The age of one is its place.
#[derive(Debug, Default)]
pub(super) struct RecentChunks {
    chunks: VecDeque<Bytes>,
    bytes: usize,
    is_deep: bool,
}

impl RecentChunks {
    /// Remembers more from now on. The receiver of a direction must do so before its sender.
    pub(super) fn deepen(&mut self) {
        self.is_deep = true;
    }

    pub(super) fn remember(&mut self, chunk: Bytes) {
        self.bytes += chunk.len();
        self.chunks.push_front(chunk);
        let most = if self.is_deep { DEEP_CHUNKS } else { CHUNKS };
        while self.chunks.len() > most || self.bytes > DEEP_BYTES {
            self.bytes -= self.chunks.pop_back().map_or(0, |oldest| oldest.len());
        }
    }

    /// Finds an equal chunk.
    pub(super) fn age_of(&self, chunk: &[u8]) -> Option<u32> {
        let depth = if chunk.len() < LONG_BYTES { CHUNKS } else { DEEP_CHUNKS };
        self.chunks.iter().take(depth).position(|recent| recent == chunk).map(|age| age as u32)
    }

    /// Finds a chunk by its address.
    pub(super) fn age_of_shared(&self, chunk: &[u8]) -> Option<u32> {
        self.chunks.iter().position(|recent| std::ptr::eq(&**recent, chunk)).map(|age| age as u32)
    }

    pub(super) fn get(&self, age: u32) -> Option<&Bytes> {
        self.chunks.get(age as usize)
    }
}
