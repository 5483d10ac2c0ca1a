//! Carries a link over a connection, and after a cut over the next one, which begins with what the
//! other end has missed.

use std::future::{poll_fn, ready};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BytesMut};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, split};
use tokio::time::{Instant, sleep_until, timeout};

use super::frame::{LinkFrame, StreamId};
use super::multiplexer::Multiplexer;
use super::ring::RetransmissionRing;
use super::{LinkMetrics, LinkStream, MultiplexedLink};

/// A quiet link sends a ping this often, and ends if nothing arrives for `SILENCE_MAX`.
const PING: Duration = Duration::from_secs(1);
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(5);

const READ_BYTES: usize = 64 * 1024;

/// The I/O of one end of a link. Dropping it ends the link, so no stream is left waiting.
pub(crate) struct LinkDriver {
    end: DriverState,
    input: LinkInput,
    ring: RetransmissionRing,
}

/// What both directions use.
struct DriverState {
    link: MultiplexedLink,
    metrics: Arc<LinkMetrics>,
    opened: Box<dyn Fn(LinkStream, SocketAddr) + Send + Sync>,
    /// When the last bytes have arrived, over whichever connection.
    heard: Arc<Mutex<Instant>>,
}

#[derive(Default)]
struct LinkInput {
    /// The beginning of a frame. Its rest may come over the next connection.
    partial: BytesMut,
    received: u64,
}

impl LinkDriver {
    /// Creates a link. `opened` is called with each stream that the other end opens.
    pub(crate) fn new(
        metrics: Arc<LinkMetrics>,
        opened: impl Fn(LinkStream, SocketAddr) + Send + Sync + 'static,
    ) -> Self {
        let link = MultiplexedLink(Arc::new(Mutex::new(Multiplexer::new(Arc::clone(&metrics)))));
        metrics.links.inc();
        let (input, ring) = Default::default();
        let heard = Arc::new(Mutex::new(Instant::now()));
        Self { end: DriverState { link, metrics, opened: Box::new(opened), heard }, input, ring }
    }

    /// A handle to the link.
    pub(crate) fn link(&self) -> MultiplexedLink {
        self.end.link.clone()
    }

    /// The bytes that have arrived over all connections.
    pub(crate) fn received(&self) -> u64 {
        self.input.received
    }

    /// Returns a function for the time of the last received bytes. It does not borrow the driver.
    pub(super) fn last_heard(&self) -> impl Fn() -> Instant + use<> {
        let heard = Arc::clone(&self.end.heard);
        move || *heard.lock()
    }

    /// Carries the link until the connection is cut; the other end has `received` bytes so far.
    /// After that, or after this future is dropped, it can go on over another one.
    ///
    /// # Errors
    /// If the other node is silent, breaks the protocol, or has missed more than the ring has.
    pub(crate) async fn carry(
        &mut self,
        connection: impl AsyncRead + AsyncWrite,
        received: u64,
    ) -> io::Result<()> {
        let Self { end, input, ring } = self;
        let too_much = || io::Error::other("the other node has missed more than can be retransmitted");
        let missed = ring.after(received).ok_or_else(too_much)?.to_vec();
        end.metrics.retransmitted_bytes.inc_by(missed.len() as u64);
        // A suspended end waits for this sign that the other one can go on too.
        end.link.with(|link| link.send(0, LinkFrame::Ping));
        let (from, to) = split(connection);
        tokio::select! {
            ended = end.receive(from, input) => ended?,
            _cut = end.send(to, missed, ring) => {}
        }
        end.link.with(Multiplexer::suspend);
        Ok(())
    }
}

impl DriverState {
    async fn receive(&self, mut from: impl AsyncRead + Unpin, input: &mut LinkInput) -> io::Result<()> {
        loop {
            // Rolling fan-out: what arrives while one slice of clients is written to joins the
            // writes to the next.
            let readers_wait = self.link.with(Multiplexer::wake_readers);
            if readers_wait {
                tokio::task::yield_now().await;
            }
            input.partial.reserve(READ_BYTES);
            let deadline = *self.heard.lock() + SILENCE_MAX;
            let read = tokio::select! {
                biased;
                read = from.read_buf(&mut input.partial) => read,
                () = ready(()), if readers_wait => continue,
                () = sleep_until(deadline) => return Err(io::ErrorKind::TimedOut.into()),
            };
            let Ok(bytes @ 1..) = read else { return Ok(()) };
            *self.heard.lock() = Instant::now();
            input.received += bytes as u64;
            self.metrics.received_bytes.inc_by(bytes as u64);
            let mut new = Vec::new();
            let handled = self.link.with(|link| receive_frames(link, &mut input.partial, &mut new));
            for (id, client) in new {
                (self.opened)(LinkStream { link: self.link.clone(), id }, client);
            }
            handled?;
            self.link.enforce_backlog_limit().await;
        }
    }

    /// Writes `frames`, and then all new ones.
    async fn send(
        &self,
        mut to: impl AsyncWrite + Unpin,
        mut frames: Vec<u8>,
        ring: &mut RetransmissionRing,
    ) -> io::Result<()> {
        loop {
            to.write_all(&frames).await?;
            to.flush().await?;
            self.metrics.sent_bytes.inc_by(frames.len() as u64);
            frames.clear();
            let waiting = poll_fn(|cx| self.link.with(|link| link.poll_output(&mut frames, cx.waker())));
            if timeout(PING, waiting).await.is_err() {
                LinkFrame::Ping.write(0, &mut frames);
            }
            ring.push(&frames);
        }
    }
}

/// Handles the whole frames in `input`, and adds the streams that they open to `new`.
fn receive_frames(
    link: &mut Multiplexer,
    input: &mut BytesMut,
    new: &mut Vec<(StreamId, SocketAddr)>,
) -> io::Result<()> {
    link.resume();
    let mut rest = &input[..];
    while let Some((id, frame)) = LinkFrame::read(&mut rest)? {
        link.receive(id, frame)?;
        if let LinkFrame::Open(client) = frame {
            new.push((id, client));
        }
    }
    link.fan_out();
    input.advance(input.len() - rest.len());
    Ok(())
}

impl Drop for DriverState {
    fn drop(&mut self) {
        self.metrics.links.dec();
        self.link.with(Multiplexer::break_off);
    }
}
