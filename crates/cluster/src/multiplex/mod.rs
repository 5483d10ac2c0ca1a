//! Multiplexing: the HTTP and WebSocket clients of a follower share one connection to the leader.
//!
//! Each client is a stream with flow control of its own. A chunk that was sent a moment ago is
//! only referred to (deduplication), so a publication crosses the link once, and the follower does
//! the fan-out to its sockets. Nothing is retransmitted: a link that fails ends all its streams, and
//! their clients resume their sessions.

mod frame;
mod metrics;
mod multiplexer;
#[cfg(test)]
mod simulation;
mod stream;
#[cfg(test)]
mod tests;

use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use bytes::{Buf, BytesMut};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, split};
use tokio::time::timeout;

use self::frame::{LinkFrame, StreamId};
pub(crate) use self::metrics::LinkMetrics;
use self::multiplexer::Multiplexer;
pub(crate) use self::stream::LinkStream;

/// A quiet link sends a ping this often, and ends if nothing arrives for `SILENCE_MAX`.
const PING: Duration = Duration::from_secs(1);
const SILENCE_MAX: Duration = Duration::from_secs(5);

const READ_BYTES: usize = 64 * 1024;

/// A handle to one end of a link. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct MultiplexedLink(Arc<Mutex<Multiplexer>>);

/// A link while it runs. However its task ends, no stream is left waiting.
struct RunningLink {
    link: MultiplexedLink,
    metrics: Arc<LinkMetrics>,
}

impl MultiplexedLink {
    /// Creates a link on a connection. The future carries it until the connection fails, and calls
    /// `opened` with each stream that the other end opens.
    pub(crate) fn start<C: AsyncRead + AsyncWrite, F: Fn(LinkStream, SocketAddr)>(
        connection: C,
        metrics: Arc<LinkMetrics>,
        opened: F,
    ) -> (Self, impl Future<Output = io::Result<()>> + use<C, F>) {
        let link = Self(Arc::new(Mutex::new(Multiplexer::new(Arc::clone(&metrics)))));
        metrics.links.inc();
        let running = RunningLink { link: link.clone(), metrics };
        let (from, to) = split(connection);
        let run = async move {
            tokio::select! {
                ended = running.receive(from, opened) => ended,
                ended = running.send(to) => ended,
            }
        };
        (link, run)
    }

    /// Opens a stream for a client.
    ///
    /// # Errors
    /// If the other node refuses it, or the link is lost.
    pub(crate) async fn open(&self, client: SocketAddr) -> io::Result<LinkStream> {
        let id = self.with(|link| link.open(client));
        LinkStream { link: self.clone(), id }.accepted().await
    }

    /// Whether it has ended.
    pub(crate) fn is_broken(&self) -> bool {
        self.0.lock().is_broken()
    }

    /// Changes the state under its lock, and then wakes the tasks that can go on.
    fn with<T>(&self, change: impl FnOnce(&mut Multiplexer) -> T) -> T {
        let mut link = self.0.lock();
        let result = change(&mut link);
        let wakers = std::mem::take(&mut link.wakers);
        drop(link);
        wakers.into_iter().for_each(Waker::wake);
        result
    }
}

impl RunningLink {
    async fn receive(&self, from: impl AsyncRead, opened: impl Fn(LinkStream, SocketAddr)) -> io::Result<()> {
        let (mut from, mut input) = (std::pin::pin!(from), BytesMut::new());
        loop {
            input.reserve(READ_BYTES);
            match timeout(SILENCE_MAX, from.read_buf(&mut input)).await?? {
                0 => return Ok(()),
                bytes => self.metrics.received_bytes.inc_by(bytes as u64),
            }
            let mut new = Vec::new();
            let handled = self.link.with(|link| receive_frames(link, &mut input, &mut new));
            new.into_iter()
                .for_each(|(id, client)| opened(LinkStream { link: self.link.clone(), id }, client));
            handled?;
        }
    }

    async fn send(&self, to: impl AsyncWrite) -> io::Result<()> {
        let (mut to, mut frames) = (std::pin::pin!(to), Vec::new());
        loop {
            let waiting = poll_fn(|cx| self.link.with(|link| link.poll_output(&mut frames, cx.waker())));
            if timeout(PING, waiting).await.is_err() {
                LinkFrame::Ping.write(0, &mut frames);
            }
            to.write_all(&frames).await?;
            to.flush().await?;
            self.metrics.sent_bytes.inc_by(frames.len() as u64);
            frames.clear();
        }
    }
}

/// Handles the whole frames in `input`, and adds the streams that they open to `new`.
fn receive_frames(
    link: &mut Multiplexer,
    input: &mut BytesMut,
    new: &mut Vec<(StreamId, SocketAddr)>,
) -> io::Result<()> {
    let mut rest = &input[..];
    while let Some((id, frame)) = LinkFrame::read(&mut rest)? {
        link.receive(id, frame)?;
        if let LinkFrame::Open(client) = frame {
            new.push((id, client));
        }
    }
    input.advance(input.len() - rest.len());
    Ok(())
}

impl Drop for RunningLink {
    fn drop(&mut self) {
        self.metrics.links.dec();
        self.link.with(Multiplexer::break_off);
    }
}
