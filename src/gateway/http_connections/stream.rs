//! The stream of a connection while it is in HTTP: records activity, and fails when the connection
//! is evicted.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use actix_codec::{AsyncRead, AsyncWrite, ReadBuf};

use tokio::time::{Sleep, sleep};

use super::HttpConnection;
use cluster::ForwardingNode;

/// The direction in which bytes moved.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Direction {
    In,
    Out,
    None,
}

/// The stream of a connection that is in HTTP.
#[derive(Debug)]
pub(in super::super) struct HttpStream<T> {
    io: Option<T>,
    pub(in super::super) socket: Arc<HttpConnection>,
    /// The node of a cluster that forwards it.
    pub(in super::super) via: Option<ForwardingNode>,
    /// Set while the connection lingers: nothing more is written, and input is discarded until
    /// then.
    lingers: Option<Pin<Box<Sleep>>>,
}

/// How long input is discarded before closing. A socket closed with unread bytes is reset, and the
/// client loses the response.
const LINGER: Duration = Duration::from_secs(3);

impl<T: AsyncRead + AsyncWrite + Unpin> HttpStream<T> {
    pub(in super::super) fn new(io: T, socket: Arc<HttpConnection>) -> Self {
        Self { io: Some(io), socket, via: None, lingers: None }
    }

    pub(in super::super) fn forwarded_by(mut self, node: Option<ForwardingNode>) -> Self {
        self.via = node;
        self
    }

    /// Takes the stream out of HTTP.
    pub(in super::super) fn into_inner(mut self) -> Option<T> {
        self.io.take()
    }

    fn poll<R>(
        &mut self,
        cx: &mut Context<'_>,
        direction: Direction,
        work: impl FnOnce(Pin<&mut T>, &mut Context<'_>) -> Poll<io::Result<R>>,
    ) -> Poll<io::Result<R>> {
        let Some(io) = &mut self.io else { return Poll::Ready(Err(io::ErrorKind::NotConnected.into())) };
        if self.socket.ended.load(Ordering::Relaxed) {
            return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
        }
        let polled = work(Pin::new(io), cx);
        match &polled {
            Poll::Ready(_) => {
                if direction != Direction::None {
                    self.socket.active_ms.store(self.socket.sockets.now_ms(), Ordering::Relaxed);
                }
            }
            Poll::Pending => {
                let mut waker = self.socket.waker.lock();
                if !waker.as_ref().is_some_and(|known| known.will_wake(cx.waker())) {
                    *waker = Some(cx.waker().clone());
                }
                drop(waker);
                // The connection may have been evicted before the waker was stored.
                if self.socket.ended.load(Ordering::Relaxed) {
                    return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
                }
            }
        }
        polled
    }

    /// Notes since when a write or a flush waits for the client, or that none does.
    fn written<R>(&self, polled: Poll<io::Result<R>>) -> Poll<io::Result<R>> {
        if polled.is_pending() {
            let now_ms = self.socket.sockets.now_ms();
            let _ = self.socket.write_blocked_ms.compare_exchange(
                0,
                now_ms,
                Ordering::Relaxed,
                Ordering::Relaxed,
            );
        } else {
            self.socket.write_blocked_ms.store(0, Ordering::Relaxed);
        }
        polled
    }
}

impl<T> Drop for HttpStream<T> {
    fn drop(&mut self) {
        self.socket.release_slot();
    }
}

impl<T: AsyncRead + AsyncWrite + Unpin> AsyncRead for HttpStream<T> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = (buf.filled().len(), buf.remaining());
        let polled = self.poll(cx, Direction::In, |io, cx| io.poll_read(cx, buf));
        let ended = matches!(polled, Poll::Ready(Ok(()))) && before.1 > 0 && buf.filled().len() == before.0;
        if ended || matches!(polled, Poll::Ready(Err(_))) {
            self.socket.disconnected.cancel();
        }
        polled
    }
}

impl<T: AsyncRead + AsyncWrite + Unpin> AsyncWrite for HttpStream<T> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let polled = self.poll(cx, Direction::Out, |io, cx| io.poll_write(cx, bytes));
        self.written(polled)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let polled = self.poll(cx, Direction::None, AsyncWrite::poll_flush);
        self.written(polled)
    }

    /// Closes in stages (RFC 9112 §9.6): first the write side; the read side when the client has
    /// closed it, or after `LINGER`.
    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.lingers.is_none() {
            ready!(self.poll(cx, Direction::None, AsyncWrite::poll_shutdown))?;
            if !self.socket.refused.load(Ordering::Relaxed) {
                return Poll::Ready(Ok(()));
            }
            self.lingers = Some(Box::pin(sleep(LINGER)));
        }
        let mut dropped = [0; 8_192];
        loop {
            if self.lingers.as_mut().is_none_or(|sleep| sleep.as_mut().poll(cx).is_ready()) {
                return Poll::Ready(Ok(()));
            }
            let mut buf = ReadBuf::new(&mut dropped);
            match ready!(self.poll(cx, Direction::None, |io, cx| io.poll_read(cx, &mut buf))) {
                Ok(()) if !buf.filled().is_empty() => {}
                // Closed by the client as well, or broken.
                Ok(()) | Err(_) => return Poll::Ready(Ok(())),
            }
        }
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let polled = self.poll(cx, Direction::Out, |io, cx| io.poll_write_vectored(cx, parts));
        self.written(polled)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.as_ref().is_some_and(AsyncWrite::is_write_vectored)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, BufWriter, duplex};

    use super::super::HttpConnections;
    use super::*;
    use crate::gateway::GatewayOptions;
    use base::Live;

    #[tokio::test]
    async fn a_connection_is_no_longer_blocked_once_its_flush_completes() {
        let connections = HttpConnections::new(&Live::new(GatewayOptions::default()));
        let socket = connections.try_admit(connections.owner_of([127, 0, 0, 1].into())).unwrap();
        let (server, mut client) = duplex(1);
        // Like TLS, it takes more than the socket does.
        let mut stream = HttpStream::new(BufWriter::new(server), Arc::clone(&socket));
        stream.write_all(b"ab").await.unwrap();
        assert!(stream.flush().now_or_never().is_none() && !socket.is_quiet(u64::MAX));
        client.read_u8().await.unwrap();
        stream.flush().await.unwrap();
        assert!(socket.is_quiet(u64::MAX));
    }
}
