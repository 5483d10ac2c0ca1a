//! Deduplication: both ends of a link remember the last chunks of each direction.

use std::collections::VecDeque;

use bytes::Bytes;

const CHUNKS: usize = 16;

/// The last chunks, the newest first. The age of one is its place.
#[derive(Debug, Default)]
pub(super) struct RecentChunks(VecDeque<Bytes>);

impl RecentChunks {
    pub(super) fn remember(&mut self, chunk: Bytes) {
        self.0.truncate(CHUNKS - 1);
        self.0.push_front(chunk);
    }

    /// Finds an equal chunk.
    pub(super) fn age_of(&self, chunk: &[u8]) -> Option<u32> {
        self.age_of_shared(chunk).or_else(|| self.find(|recent| recent == chunk))
    }

    /// Finds a chunk by its address.
    pub(super) fn age_of_shared(&self, chunk: &[u8]) -> Option<u32> {
        self.find(|recent| std::ptr::eq(recent, chunk))
    }

    fn find(&self, matches: impl Fn(&[u8]) -> bool) -> Option<u32> {
        self.0.iter().position(|recent| matches(recent)).map(|age| age as u32)
    }

    pub(super) fn get(&self, age: u32) -> Option<&Bytes> {
        self.0.get(age as usize)
    }
}
