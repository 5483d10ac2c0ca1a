//! One end of a link, without I/O: the streams with their flow control, and the bytes to send.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Poll, Waker};

use bytes::Bytes;
use foldhash::fast::RandomState;

use super::eviction::GroupBacklog;
use super::frame::{CHUNK_BYTES_MAX, FIRST_GROUP, LinkFrame, StreamId};
use super::group_inbox::GroupInbox;
use super::group_table::GroupTable;
use super::metrics::LinkMetrics;
use super::recent_chunks::RecentChunks;
use super::stream_state::{PeerPhase, StreamState};

/// Backpressure: while so many bytes wait for the link, no stream can write.
pub(super) const OUTPUT_BYTES_MAX: usize = 1 << 20;

/// The rest is reserved for what many streams get. Bulk transfers must not dissolve a group: its
/// members would each need their own copy, and keep the link full for good.
const UNICAST_BYTES_MAX: usize = OUTPUT_BYTES_MAX / 2;

/// The last quarter is for groups alone: their members get answers by write-through too.
const WRITE_THROUGH_BYTES_MAX: usize = OUTPUT_BYTES_MAX / 4 * 3;

/// The waiting writers that are woken together. A few large ones fill a buffer, so waking thousands
/// for each would make a slow link cost the square of their number.
pub(super) const WRITER_SLICE: usize = 128;

/// The state of one end of a link.
#[derive(Debug)]
pub(super) struct Multiplexer {
    pub(super) streams: HashMap<StreamId, StreamState, RandomState>,
    last_id: StreamId,
    /// The multicast groups that this end sends to, and those that it receives for.
    pub(super) groups: GroupTable,
    pub(super) inbox: GroupInbox,
    pub(super) backlog: GroupBacklog,
    /// Frames that wait for the link, and the task that writes them.
    output: Vec<u8>,
    sender: Option<Waker>,
    /// The streams that wait for room there, by their turns, and the last turn that was given.
    blocked: BTreeMap<u64, StreamId>,
    last_turn: u64,
    pub(super) sent: RecentChunks,
    pub(super) received: RecentChunks,
    pub(super) phase: LinkPhase,
    /// The readers of streams with new bytes, in the order of their turns.
    pub(super) readable: VecDeque<Waker>,
    /// The number of their slices so far, and the credits that wait for a later one.
    pub(super) slices: usize,
    pub(super) credits: Vec<(StreamId, usize)>,
    /// The tasks to wake once the lock is free.
    pub(super) wakers: Vec<Waker>,
    pub(super) metrics: Arc<LinkMetrics>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum LinkPhase {
    Connected,
    /// It waits for a new connection. No stream can write: a session takes what was written for
    /// delivered, unless its client sends acknowledgements.
    Suspended,
    Broken,
}

impl Multiplexer {
    pub(super) fn new(metrics: Arc<LinkMetrics>) -> Self {
        let (sent, received, readable, groups, inbox) = Default::default();
        let (streams, backlog, output, wakers) = Default::default();
        Self {
            streams,
            last_id: 0,
            groups,
            inbox,
            backlog,
            output,
            sender: None,
            blocked: BTreeMap::new(),
            last_turn: 0,
            sent,
            received,
            phase: LinkPhase::Connected,
            readable,
            slices: 0,
            credits: Vec::new(),
            wakers,
            metrics,
        }
    }

    /// Begins a stream. Only one end of a link does.
    pub(super) fn open(&mut self, client: SocketAddr) -> StreamId {
        self.last_id = (self.last_id + 1) % FIRST_GROUP;
        while self.streams.contains_key(&self.last_id) {
            self.last_id = (self.last_id + 1) % FIRST_GROUP;
        }
        self.add(self.last_id, PeerPhase::Deciding);
        self.send(self.last_id, LinkFrame::Open(client));
        self.last_id
    }

    pub(super) fn add(&mut self, id: StreamId, peer: PeerPhase) {
        self.streams.insert(id, StreamState::new(peer));
        self.metrics.clients.inc();
        self.metrics.forwarded.inc();
    }

    /// Ends a stream. The other end still reads what was written.
    pub(super) fn close(&mut self, id: StreamId) {
        if self.streams.remove(&id).is_some() {
            self.metrics.clients.dec();
            self.leave_groups(id);
            self.send(id, LinkFrame::Close);
        }
    }

    /// Queues a frame.
    pub(super) fn send(&mut self, id: StreamId, frame: LinkFrame<'_>) {
        if !self.is_broken() {
            frame.write(id, &mut self.output);
            self.wakers.extend(self.sender.take());
        }
    }

    /// Waits until the other end has accepted a stream.
    pub(super) fn poll_accepted(&mut self, id: StreamId, waker: &Waker) -> Poll<io::Result<()>> {
        let stream =
            self.streams.get_mut(&id).filter(|_| self.phase != LinkPhase::Broken).ok_or_else(lost)?;
        match stream.peer {
            PeerPhase::Deciding => wait(&mut stream.reader, waker),
            PeerPhase::Closed if stream.unread.is_empty() => {
                Poll::Ready(Err(io::Error::other("the leader does not serve clients now")))
            }
            _ => Poll::Ready(Ok(())),
        }
    }

    /// Writes one chunk. Its length does not depend on the window, so equal messages are equal
    /// chunks.
    pub(super) fn poll_write(
        &mut self,
        id: StreamId,
        bytes: &[u8],
        waker: &Waker,
    ) -> Poll<io::Result<usize>> {
        let has_room = self.has_room() && self.output.len() < UNICAST_BYTES_MAX;
        let stream =
            self.streams.get_mut(&id).filter(|_| self.phase != LinkPhase::Broken).ok_or_else(lost)?;
        let chunk = &bytes[..bytes.len().min(CHUNK_BYTES_MAX)];
        if stream.peer == PeerPhase::Closed {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        if chunk.is_empty() {
            return Poll::Ready(Ok(0));
        }
        // Without room in its window, it waits for a credit instead.
        if !has_room && stream.fits(chunk.len()) {
            self.last_turn += 1;
            self.blocked.insert(*stream.turn.get_or_insert(self.last_turn), id);
        }
        if !has_room || !stream.reserve(chunk.len()) {
            return wait(&mut stream.writer, waker);
        }
        if let Some(turn) = stream.turn.take() {
            self.blocked.remove(&turn);
        }
        self.send_chunk(id, (chunk, self.sent.age_of(chunk)), || Bytes::copy_from_slice(chunk));
        Poll::Ready(Ok(chunk.len()))
    }

    /// Writes all of `bytes`, which other streams get too, or nothing.
    pub(super) fn try_write_shared(&mut self, id: StreamId, bytes: &Bytes) -> bool {
        let reserve =
            |stream: &mut StreamState| stream.peer != PeerPhase::Closed && stream.reserve(bytes.len());
        let has_room = self.has_room() && self.output.len() < WRITE_THROUGH_BYTES_MAX;
        let fits = has_room && self.streams.get_mut(&id).is_some_and(reserve);
        if fits {
            for chunk in bytes.chunks(CHUNK_BYTES_MAX) {
                let age = self.sent.age_of_shared(chunk).or_else(|| self.sent.age_of(chunk));
                self.send_chunk(id, (chunk, age), || bytes.slice_ref(chunk));
            }
        }
        fits
    }

    pub(super) fn has_room(&self) -> bool {
        self.phase == LinkPhase::Connected && self.output.len() < OUTPUT_BYTES_MAX
    }

    /// Sends a chunk, or only its age if it is a recent one.
    pub(super) fn send_chunk(
        &mut self,
        id: StreamId,
        (chunk, age): (&[u8], Option<u32>),
        to_owned: impl FnOnce() -> Bytes,
    ) {
        match age {
            Some(age) => {
                self.metrics.deduplicated_bytes.inc_by(chunk.len() as u64);
                self.send(id, LinkFrame::Repeat(age));
            }
            None => {
                self.sent.remember(to_owned());
                self.send(id, LinkFrame::Data(chunk));
            }
        }
    }

    /// Exchanges the frames that wait for an empty buffer.
    pub(super) fn poll_output(&mut self, empty: &mut Vec<u8>, waker: &Waker) -> Poll<()> {
        // Also if no frames wait: the writers of the last slice may have given up.
        self.wake_writers();
        if self.output.is_empty() {
            return wait(&mut self.sender, waker);
        }
        std::mem::swap(&mut self.output, empty);
        Poll::Ready(())
    }

    fn wake_writers(&mut self) {
        let blocked = std::iter::from_fn(|| self.blocked.pop_first());
        let writers = blocked.filter_map(|(_, id)| self.streams.get_mut(&id)?.writer.take());
        self.wakers.extend(writers.take(WRITER_SLICE));
    }

    /// The connection has ended: streams read what has arrived, and wait.
    pub(super) fn suspend(&mut self) {
        self.phase = LinkPhase::Suspended;
        self.wakers.extend(self.readable.drain(..));
    }

    /// Bytes have arrived, so there is a connection.
    pub(super) fn resume(&mut self) {
        if self.phase == LinkPhase::Suspended {
            self.phase = LinkPhase::Connected;
            self.wake_writers();
        }
    }

    /// The link has ended: each stream fails once it has read what has arrived.
    pub(super) fn break_off(&mut self) {
        (self.phase, self.output) = (LinkPhase::Broken, Vec::new());
        let waiting = self
            .streams
            .values_mut()
            .flat_map(|it| [it.reader.take(), it.writer.take(), it.close_watcher.take()]);
        self.wakers.extend(waiting.flatten().chain(self.readable.drain(..)));
    }

    pub(super) fn is_broken(&self) -> bool {
        self.phase == LinkPhase::Broken
    }
}

pub(super) fn wait<T>(slot: &mut Option<Waker>, waker: &Waker) -> Poll<T> {
    *slot = Some(waker.clone());
    Poll::Pending
}

pub(super) fn lost() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionReset, "the link to the other node is lost")
}

#[cfg(test)]
#[path = "multiplexer_tests.rs"]
mod tests;
