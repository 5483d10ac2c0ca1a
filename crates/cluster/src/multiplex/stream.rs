//! The connection of one client on a link.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::MultiplexedLink;
use super::frame::{LinkFrame, StreamId};

/// A stream of a link. It behaves like a TCP connection, and ends when it is dropped.
#[derive(Debug)]
pub(crate) struct LinkStream {
    pub(super) link: MultiplexedLink,
    pub(super) id: StreamId,
}

impl LinkStream {
    /// Tells the other node that this one serves the client. To refuse it, drop the stream.
    pub(crate) fn accept(&self) {
        self.link.with(|link| link.send(self.id, LinkFrame::Accept));
    }

    pub(super) async fn accepted(self) -> io::Result<Self> {
        poll_fn(|cx| self.link.with(|link| link.poll_accepted(self.id, cx.waker()))).await?;
        Ok(self)
    }
}

impl AsyncRead for LinkStream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, to: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.link.with(|link| link.poll_read(self.id, to, cx.waker()))
    }
}

impl AsyncWrite for LinkStream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.link.with(|link| link.poll_write(self.id, bytes, cx.waker()))
    }

    /// The task of the link sends everything as soon as it can.
    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.link.with(|link| link.send(self.id, LinkFrame::Finish));
        Poll::Ready(Ok(()))
    }
}

impl Drop for LinkStream {
    fn drop(&mut self) {
        self.link.with(|link| link.close(self.id));
    }
}
