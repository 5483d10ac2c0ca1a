//! One end of a link, without I/O: the streams with their flow control, and the bytes to send.

use std::collections::{HashMap, VecDeque};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Poll, Waker};

use bytes::{Buf, Bytes};
use foldhash::fast::RandomState;
use tokio::io::ReadBuf;

use super::frame::{CHUNK_BYTES_MAX, LinkFrame, StreamId, violation};
use super::metrics::LinkMetrics;

/// The bytes of a stream that may be on their way or unread. A slow reader holds up nobody else.
pub(super) const WINDOW_BYTES: usize = 64 * 1024;

/// What a chunk counts beside its bytes, so that the window also bounds the memory of tiny ones.
const CHUNK_COST: usize = 64;

/// The chunks that both ends remember.
const RECENT_CHUNKS: usize = 16;

/// Backpressure: while so many bytes wait for the link, no stream can write.
pub(super) const OUTPUT_BYTES_MAX: usize = 1 << 20;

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
    is_broken: bool,
    /// The tasks to wake once the lock is free.
    pub(super) wakers: Vec<Waker>,
    metrics: Arc<LinkMetrics>,
}

#[derive(Debug, Default)]
struct StreamState {
    unread: VecDeque<Bytes>,
    /// What counts against the window of each direction.
    sent_bytes: usize,
    received_bytes: usize,
    /// The part of `received_bytes` that was read, and not yet credited.
    read_bytes: usize,
    peer: PeerPhase,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

/// What the other end has said of a stream.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
enum PeerPhase {
    #[default]
    Deciding,
    Open,
    Finished,
    Closed,
}

impl Multiplexer {
    pub(super) fn new(metrics: Arc<LinkMetrics>) -> Self {
        let (sent, received) = Default::default();
        let (streams, output, wakers) = Default::default();
        Self { streams, last_id: 0, output, sender: None, sent, received, is_broken: false, wakers, metrics }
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
        self.streams.insert(id, StreamState { peer, ..StreamState::default() });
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
        if !self.is_broken {
            frame.write(id, &mut self.output);
            self.wakers.extend(self.sender.take());
        }
    }

    /// Waits until the other end has accepted a stream.
    pub(super) fn poll_accepted(&mut self, id: StreamId, waker: &Waker) -> Poll<io::Result<()>> {
        let stream = self.streams.get_mut(&id).filter(|_| !self.is_broken).ok_or_else(lost)?;
        match stream.peer {
            PeerPhase::Deciding => wait(&mut stream.reader, waker),
            PeerPhase::Closed if stream.unread.is_empty() => {
                Poll::Ready(Err(io::Error::other("the leader does not serve clients now")))
            }
            _ => Poll::Ready(Ok(())),
        }
    }

    /// Writes one chunk. Its length does not depend on the window, so equal messages are equal chunks.
    pub(super) fn poll_write(
        &mut self,
        id: StreamId,
        bytes: &[u8],
        waker: &Waker,
    ) -> Poll<io::Result<usize>> {
        let stream = self.streams.get_mut(&id).filter(|_| !self.is_broken).ok_or_else(lost)?;
        let chunk = &bytes[..bytes.len().min(CHUNK_BYTES_MAX)];
        if stream.peer == PeerPhase::Closed {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        if chunk.is_empty() {
            return Poll::Ready(Ok(0));
        }
        if stream.sent_bytes + CHUNK_COST + chunk.len() > WINDOW_BYTES
            || self.output.len() >= OUTPUT_BYTES_MAX
        {
            return wait(&mut stream.writer, waker);
        }
        stream.sent_bytes += CHUNK_COST + chunk.len();
        match self.sent.iter().position(|recent| recent == chunk) {
            Some(age) => {
                self.metrics.deduplicated_bytes.inc_by(chunk.len() as u64);
                self.send(id, LinkFrame::Repeat(age as u32));
            }
            None => {
                remember(&mut self.sent, chunk);
                self.send(id, LinkFrame::Data(chunk));
            }
        }
        Poll::Ready(Ok(chunk.len()))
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
            return if self.is_broken { Poll::Ready(Err(lost())) } else { wait(&mut stream.reader, waker) };
        }
        stream.read(to);
        if stream.read_bytes >= WINDOW_BYTES / 2 {
            let credit = std::mem::take(&mut stream.read_bytes);
            stream.received_bytes -= credit;
            self.send(id, LinkFrame::Credit(credit as u32));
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
                remember(&mut self.received, chunk);
                self.deliver(id, 0)?;
            }
            LinkFrame::Repeat(age) => self.deliver(id, age as usize)?,
            LinkFrame::Credit(bytes) => {
                if let Some(stream) = self.streams.get_mut(&id) {
                    stream.sent_bytes = stream.sent_bytes.saturating_sub(bytes as usize);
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
        stream.received_bytes += CHUNK_COST + chunk.len();
        if stream.received_bytes > WINDOW_BYTES {
            return Err(violation("a stream exceeds its window"));
        }
        stream.unread.push_back(chunk.clone());
        self.wakers.extend(stream.reader.take());
        Ok(())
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
            self.wakers.extend(self.streams.values_mut().filter_map(|stream| stream.writer.take()));
        }
        std::mem::swap(&mut self.output, empty);
        Poll::Ready(())
    }

    /// The link has ended: each stream fails once it has read what has arrived.
    pub(super) fn break_off(&mut self) {
        (self.is_broken, self.output) = (true, Vec::new());
        let waiting =
            self.streams.values_mut().flat_map(|stream| [stream.reader.take(), stream.writer.take()]);
        self.wakers.extend(waiting.flatten());
    }

    pub(super) fn is_broken(&self) -> bool {
        self.is_broken
    }
}

impl StreamState {
    fn read(&mut self, to: &mut ReadBuf<'_>) {
        while let Some(chunk) = self.unread.front_mut().filter(|_| to.remaining() > 0) {
            let length = chunk.len().min(to.remaining());
            to.put_slice(&chunk[..length]);
            chunk.advance(length);
            self.read_bytes += length;
            if chunk.is_empty() {
                self.read_bytes += CHUNK_COST;
                self.unread.pop_front();
            }
        }
        // An idle stream keeps no room for a burst.
        if self.unread.is_empty() {
            self.unread.shrink_to(4);
        }
    }
}

fn remember(recent: &mut VecDeque<Bytes>, chunk: &[u8]) {
    recent.truncate(RECENT_CHUNKS - 1);
    recent.push_front(Bytes::copy_from_slice(chunk));
}

fn wait<T>(slot: &mut Option<Waker>, waker: &Waker) -> Poll<T> {
    *slot = Some(waker.clone());
    Poll::Pending
}

fn lost() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionReset, "the link to the other node is lost")
}
