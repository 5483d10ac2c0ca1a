//! The retransmission buffer of an origin: its last publications, by sequence number. Pure.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::wire::{Encoded, Fetch, SequenceRange};

/// What an entry takes in memory beside its text.
const ENTRY_BYTES: usize = 48;

/// The bytes at which a segment ends, whatever NATS allows.
const SEGMENT_BYTES: usize = 512 << 10;

/// The last publications of one namespace. Times are milliseconds of a monotonic clock.
#[derive(Debug)]
pub(crate) struct SendBuffer {
    entries: VecDeque<Buffered>,
    /// The number of the oldest entry.
    first: u64,
    bytes: usize,
    bytes_max: usize,
    /// The time of the newest publication that was evicted.
    evicted_ms: Option<u64>,
}

#[derive(Debug)]
struct Buffered {
    at_ms: u64,
    /// `None` stands for publications that cannot be sent.
    publication: Option<Encoded>,
}

impl Buffered {
    fn bytes(&self) -> usize {
        ENTRY_BYTES + self.publication.as_ref().map_or(0, |text| text.get().len())
    }
}

impl SendBuffer {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { entries: VecDeque::new(), first: 0, bytes: 0, bytes_max, evicted_ms: None }
    }

    /// The number that the next publication gets.
    pub(crate) fn end(&self) -> u64 {
        self.first + self.entries.len() as u64
    }

    /// Numbers a publication. The oldest ones beyond the limit are evicted, but never the newest.
    pub(crate) fn push(&mut self, publication: Option<Encoded>, now_ms: u64) {
        let entry = Buffered { at_ms: now_ms, publication };
        self.bytes += entry.bytes();
        while self.bytes > self.bytes_max
            && let Some(oldest) = self.entries.pop_front()
        {
            self.bytes -= oldest.bytes();
            self.first += 1;
            self.evicted_ms = Some(oldest.at_ms);
        }
        self.entries.push_back(entry);
    }

    /// Returns what a fetch asks for, or its beginning: less than `bytes_max`. A publication that
    /// is larger by itself counts as lost.
    pub(crate) fn read(&self, fetch: Fetch, bytes_max: usize, now_ms: u64) -> SequenceRange {
        let first = match fetch {
            Fetch::From(number) => number.min(self.end()),
            Fetch::SinceMs(since_ms) => self.first_since(since_ms),
            Fetch::WithinMs(age_ms) => self.first_since(now_ms.saturating_sub(age_ms)),
        };
        let mut segment =
            SequenceRange { first, lost: self.first.saturating_sub(first), publications: Vec::new() };
        let mut bytes = 0;
        for entry in self.entries.range(first.saturating_sub(self.first) as usize..) {
            match entry.publication.as_ref().filter(|_| bytes + entry.bytes() <= bytes_max) {
                Some(publication) if bytes < SEGMENT_BYTES => {
                    bytes += entry.bytes();
                    segment.publications.push(Arc::clone(publication));
                }
                None if bytes == 0 => segment.lost += 1,
                _ => break,
            }
        }
        segment
    }

    /// The number of the first publication since a time; that of the last evicted one if it is too
    /// late for that.
    fn first_since(&self, since_ms: u64) -> u64 {
        match self.evicted_ms {
            Some(evicted_ms) if evicted_ms >= since_ms => self.first - 1,
            _ => self.first + self.entries.partition_point(|entry| entry.at_ms < since_ms) as u64,
        }
    }
}
