//! One end of a link, without I/O: the streams with their flow control, and the bytes to send.

use std::collections::{HashMap, VecDeque};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Poll, Waker};

use bytes::Bytes;
use foldhash::fast::RandomState;
use tokio::io::ReadBuf;

use super::frame::{CHUNK_BYTES_MAX, LinkFrame, StreamId, violation};
use super::metrics::LinkMetrics;
use super::stream_state::{PeerPhase, StreamState};

/// The chunks that both ends remember.
const RECENT_CHUNKS: usize = 16;

/// Backpressure: while so many bytes wait for the link, no stream can write.
pub(super) const OUTPUT_BYTES_MAX: usize = 1 << 20;

/// The readers that are woken together.
pub(super) const SLICE: usize = 8;

/// During a fan-out, the credits of so many slices share one write to the link.
const CREDIT_SLICES: usize = 32;

/// The state of one end of a link.
#[derive(Debug)]
pub(super) struct Multiplexer {
    streams: HashMap<StreamId, StreamState, RandomState>,
    last_id: StreamId,
    /// Frames that wait for the link, and the task that writes them.
    output: Vec<u8>,
    sender: Option<Waker>,
    /// The last chunks in each direction, the newest first.
    sent: VecDeque<Bytes>,
    received: VecDeque<Bytes>,
    phase: LinkPhase,
    /// The readers of streams with new bytes, in the order of their turns.
    readable: VecDeque<Waker>,
    /// The number of their slices so far, and the credits that wait for a later one.
    slices: usize,
    credits: Vec<(StreamId, usize)>,
    /// The tasks to wake once the lock is free.
    pub(super) wakers: Vec<Waker>,
    metrics: Arc<LinkMetrics>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum LinkPhase {
    Connected,
    /// It waits for a new connection. No stream can write: a session takes what was written for
    /// delivered, unless its client sends acknowledgements.
    Suspended,
    Broken,
}

impl Multiplexer {
    pub(super) fn new(metrics: Arc<LinkMetrics>) -> Self {
        let (sent, received, readable) = Default::default();
        let (streams, output, wakers) = Default::default();
        Self {
            streams,
            last_id: 0,
            output,
            sender: None,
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
        while self.streams.contains_key(&self.last_id.wrapping_add(1)) {
            self.last_id = self.last_id.wrapping_add(1);
        }
        self.last_id = self.last_id.wrapping_add(1);
        self.add(self.last_id, PeerPhase::Deciding);
        self.send(self.last_id, LinkFrame::Open(client));
        self.last_id
    }

    fn add(&mut self, id: StreamId, peer: PeerPhase) {
        self.streams.insert(id, StreamState::new(peer));
        self.metrics.clients.inc();
        self.metrics.forwarded.inc();
    }

    /// Ends a stream. The other end still reads what was written.
    pub(super) fn close(&mut self, id: StreamId) {
        if self.streams.remove(&id).is_some() {
            self.metrics.clients.dec();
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
        let has_room = self.has_room();
        let stream =
            self.streams.get_mut(&id).filter(|_| self.phase != LinkPhase::Broken).ok_or_else(lost)?;
        let chunk = &bytes[..bytes.len().min(CHUNK_BYTES_MAX)];
        if stream.peer == PeerPhase::Closed {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        if chunk.is_empty() {
            return Poll::Ready(Ok(0));
        }
        if !has_room || !stream.reserve(chunk.len()) {
            return wait(&mut stream.writer, waker);
        }
        self.send_chunk(id, chunk, || Bytes::copy_from_slice(chunk));
        Poll::Ready(Ok(chunk.len()))
    }

    /// Writes all of `bytes`, which other streams get too, or nothing.
    pub(super) fn try_write_shared(&mut self, id: StreamId, bytes: &Bytes) -> bool {
        let reserve =
            |stream: &mut StreamState| stream.peer != PeerPhase::Closed && stream.reserve(bytes.len());
        let fits = self.has_room() && self.streams.get_mut(&id).is_some_and(reserve);
        if fits {
            bytes
                .chunks(CHUNK_BYTES_MAX)
                .for_each(|chunk| self.send_chunk(id, chunk, || bytes.slice_ref(chunk)));
        }
        fits
    }

    fn has_room(&self) -> bool {
        self.phase == LinkPhase::Connected && self.output.len() < OUTPUT_BYTES_MAX
    }

    fn send_chunk(&mut self, id: StreamId, chunk: &[u8], to_owned: impl FnOnce() -> Bytes) {
        // Shared bytes are known by their address.
        match self.sent.iter().position(|recent| std::ptr::eq(&**recent, chunk) || recent == chunk) {
            Some(age) => {
                self.metrics.deduplicated_bytes.inc_by(chunk.len() as u64);
                self.send(id, LinkFrame::Repeat(age as u32));
            }
            None => {
                remember(&mut self.sent, to_owned());
                self.send(id, LinkFrame::Data(chunk));
            }
        }
    }

    /// Reads what has arrived; nothing at the end of the stream.
    pub(super) fn poll_read(
        &mut self,
        id: StreamId,
        to: &mut ReadBuf<'_>,
        waker: &Waker,
    ) -> Poll<io::Result<()>> {
        let stream = self.streams.get_mut(&id).ok_or_else(lost)?;
        if stream.unread.is_empty() && stream.peer < PeerPhase::Finished {
            return match self.phase {
                LinkPhase::Broken => Poll::Ready(Err(lost())),
                _ => wait(&mut stream.reader, waker),
            };
        }
        if let Some(credit) = stream.read(to) {
            self.credits.push((id, credit));
            if self.readable.is_empty() {
                self.send_credits();
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Handles a frame of the other end. Frames of a stream that was closed here may still arrive.
    pub(super) fn receive(&mut self, id: StreamId, frame: LinkFrame<'_>) -> io::Result<()> {
        match frame {
            LinkFrame::Open(_) if self.streams.contains_key(&id) => {
                return Err(violation("a stream is opened twice"));
            }
            LinkFrame::Open(_) => self.add(id, PeerPhase::Open),
            LinkFrame::Data(chunk) => {
                remember(&mut self.received, Bytes::copy_from_slice(chunk));
                self.deliver(id, 0)?;
            }
            LinkFrame::Repeat(age) => self.deliver(id, age as usize)?,
            LinkFrame::Credit(bytes) => {
                if let Some(stream) = self.streams.get_mut(&id) {
                    stream.credit(bytes as usize);
                    self.wakers.extend(stream.writer.take());
                }
            }
            LinkFrame::Accept => self.advance(id, PeerPhase::Open),
            LinkFrame::Finish => self.advance(id, PeerPhase::Finished),
            LinkFrame::Close => self.advance(id, PeerPhase::Closed),
            LinkFrame::Ping => {}
        }
        Ok(())
    }

    fn deliver(&mut self, id: StreamId, age: usize) -> io::Result<()> {
        let chunk = self.received.get(age).ok_or_else(|| violation("an unknown chunk is repeated"))?;
        let Some(stream) = self.streams.get_mut(&id) else { return Ok(()) };
        stream.receive(chunk)?;
        self.readable.extend(stream.reader.take());
        Ok(())
    }

    /// Wakes the readers whose turn it is. Returns whether more of them wait.
    pub(super) fn wake_readers(&mut self) -> bool {
        self.wakers.extend(self.readable.drain(..self.readable.len().min(SLICE)));
        self.slices = self.slices.wrapping_add(1);
        if self.readable.is_empty() || self.slices.is_multiple_of(CREDIT_SLICES) {
            self.send_credits();
        }
        !self.readable.is_empty()
    }

    fn send_credits(&mut self) {
        while let Some((id, bytes)) = self.credits.pop() {
            self.send(id, LinkFrame::Credit(bytes as u32));
        }
    }

    fn advance(&mut self, id: StreamId, phase: PeerPhase) {
        if let Some(stream) = self.streams.get_mut(&id) {
            stream.peer = stream.peer.max(phase);
            self.wakers.extend(stream.reader.take().into_iter().chain(stream.writer.take()));
        }
    }

    /// Exchanges the frames that wait for an empty buffer.
    pub(super) fn poll_output(&mut self, empty: &mut Vec<u8>, waker: &Waker) -> Poll<()> {
        if self.output.is_empty() {
            return wait(&mut self.sender, waker);
        }
        if self.output.len() >= OUTPUT_BYTES_MAX {
            self.wake_writers();
        }
        std::mem::swap(&mut self.output, empty);
        Poll::Ready(())
    }

    fn wake_writers(&mut self) {
        self.wakers.extend(self.streams.values_mut().filter_map(|stream| stream.writer.take()));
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
        let waiting =
            self.streams.values_mut().flat_map(|stream| [stream.reader.take(), stream.writer.take()]);
        self.wakers.extend(waiting.flatten().chain(self.readable.drain(..)));
    }

    pub(super) fn is_broken(&self) -> bool {
        self.phase == LinkPhase::Broken
    }
}

fn remember(recent: &mut VecDeque<Bytes>, chunk: Bytes) {
    recent.truncate(RECENT_CHUNKS - 1);
    recent.push_front(chunk);
}

fn wait<T>(slot: &mut Option<Waker>, waker: &Waker) -> Poll<T> {
    *slot = Some(waker.clone());
    Poll::Pending
}

fn lost() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionReset, "the link to the other node is lost")
}
