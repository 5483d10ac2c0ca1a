//! Flow control of one stream of a link: a window in each direction, and the chunks that wait for
//! its reader.

use std::collections::VecDeque;
use std::io;
use std::task::Waker;
use std::time::Duration;

use bytes::{Buf, Bytes};
use tokio::io::ReadBuf;
use tokio::time::Instant;

use super::frame::{CHUNK_BYTES_MAX, violation};

/// The bytes of a stream that may be on their way or unread. A slow reader holds up nobody else.
pub(super) const WINDOW_BYTES: usize = 64 * 1024;

/// What a chunk counts beside its bytes, so that the window also bounds the memory of tiny ones.
const CHUNK_COST: usize = 64;

/// A reader may be more than a window behind its groups for this long, and by so many bytes: in a
/// burst, that much arrives before its turn. On one server, the buffer of its socket would take it.
pub(super) const BURST: Duration = Duration::from_millis(250);
pub(super) const BURST_BYTES: usize = 4 << 20;

/// The unread part of a chunk and, for a chunk of a group, its time of arrival.
pub(super) type UnreadChunk = (Bytes, Option<Instant>);

#[derive(Debug, Default)]
pub(super) struct StreamState {
    pub(super) unread: VecDeque<UnreadChunk>,
    /// What counts against the window of each direction.
    sent_bytes: usize,
    pub(super) received_bytes: usize,
    /// The part of `received_bytes` that was read, and not yet credited.
    read_bytes: usize,
    /// The unread bytes of its groups, which are outside the window.
    multicast_bytes: usize,
    /// Since when they exceed a window.
    behind_since: Option<Instant>,
    /// Whether the reader has fallen behind by more than a burst, and has not caught up yet.
    congested: bool,
    /// The same, as the other end has reported it.
    pub(super) peer_congested: bool,
    /// The place of its writer in the queue for room on the link. It keeps that until it writes.
    pub(super) turn: Option<u64>,
    pub(super) peer: PeerPhase,
    pub(super) reader: Option<Waker>,
    pub(super) writer: Option<Waker>,
    /// Waits until the other end has closed the stream.
    pub(super) close_watcher: Option<Waker>,
}

/// What the other end has said of a stream.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(super) enum PeerPhase {
    #[default]
    Deciding,
    Open,
    Finished,
    Closed,
}

impl StreamState {
    pub(super) fn new(peer: PeerPhase) -> Self {
        Self { peer, ..Self::default() }
    }

    /// Whether the window has room for so many bytes.
    pub(super) fn fits(&self, bytes: usize) -> bool {
        self.sent_with(bytes) <= WINDOW_BYTES
    }

    /// Counts bytes to be sent, if they fit into the window.
    pub(super) fn reserve(&mut self, bytes: usize) -> bool {
        let fits = self.fits(bytes);
        if fits {
            self.sent_bytes = self.sent_with(bytes);
        }
        fits
    }

    fn sent_with(&self, bytes: usize) -> usize {
        self.sent_bytes + bytes + CHUNK_COST * bytes.div_ceil(CHUNK_BYTES_MAX)
    }

    /// The other end has room for so many more bytes.
    pub(super) fn credit(&mut self, bytes: usize) {
        self.sent_bytes = self.sent_bytes.saturating_sub(bytes);
    }

    /// Keeps a chunk for the reader.
    pub(super) fn receive(&mut self, chunk: &Bytes) -> io::Result<()> {
        self.received_bytes += CHUNK_COST + chunk.len();
        if self.received_bytes > WINDOW_BYTES {
            return Err(violation("a stream exceeds its window"));
        }
        self.unread.push_back((chunk.clone(), None));
        Ok(())
    }

    /// Keeps a chunk of a group for the reader. Returns whether the stream has become congested.
    pub(super) fn receive_multicast(&mut self, chunk: &Bytes, now: Instant) -> bool {
        self.multicast_bytes += CHUNK_COST + chunk.len();
        self.unread.push_back((chunk.clone(), Some(now)));
        self.multicast_bytes > WINDOW_BYTES
            && (now - *self.behind_since.get_or_insert(now) > BURST || self.multicast_bytes > BURST_BYTES)
            && !std::mem::replace(&mut self.congested, true)
    }

    /// Ends the congestion if the reader has caught up. Returns whether it did.
    pub(super) fn end_congestion(&mut self) -> bool {
        self.multicast_bytes == 0 && std::mem::take(&mut self.congested)
    }

    /// Reads what has arrived. Returns a credit for the other end, once that is worth a frame.
    pub(super) fn read(&mut self, to: &mut ReadBuf<'_>) -> Option<usize> {
        let mut read = 0;
        while let Some((chunk, _)) = self.unread.front_mut().filter(|_| to.remaining() > 0) {
            let length = chunk.len().min(to.remaining());
            to.put_slice(&chunk[..length]);
            chunk.advance(length);
            read += length;
            if chunk.is_empty() {
                read += CHUNK_COST;
                self.unread.pop_front();
            }
        }
        // Whichever chunks these were, the sums are right once all are read.
        let of_groups = read.min(self.multicast_bytes);
        self.multicast_bytes -= of_groups;
        self.behind_since.take_if(|_| self.multicast_bytes <= WINDOW_BYTES);
        self.read_bytes += read - of_groups;
        // An idle stream keeps no room for a burst.
        if self.unread.is_empty() {
            self.unread.shrink_to(8);
        }
        (self.read_bytes >= WINDOW_BYTES / 2).then(|| {
            self.received_bytes -= self.read_bytes;
            std::mem::take(&mut self.read_bytes)
        })
    }
}
