//! A tunnel: after an upgrade, bytes pass in both directions until both sides have closed.
//!
//! Idle tunnels are the common case (WebSockets), so none has a buffer of its own: what arrives is
//! read into a buffer of the thread, and only what the other side does not take at once is kept.

use std::cell::RefCell;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::BytesMut;
use tokio::io::AsyncWrite;

use super::{Deadline, ProxyTransport};

/// Bytes that one read takes at most.
const SCRATCH: usize = 64 * 1024;

thread_local! {
    static BUFFER: RefCell<BytesMut> = RefCell::new(BytesMut::with_capacity(SCRATCH));
}

/// How long nothing may move in a tunnel. Zero is no limit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TunnelTimeouts {
    /// While neither side has anything to say.
    pub(crate) silent: Duration,
    /// While the client leaves bytes unread, or does not answer the close of the backend.
    pub(crate) stalled: Duration,
}

/// One direction of a tunnel.
#[derive(Debug, Default)]
struct Direction {
    /// What was read and not yet taken by the other side.
    pending: BytesMut,
    ended: bool,
    closed: bool,
    bytes: u64,
}

impl Direction {
    /// Moves bytes until one side must wait. Ready once the stream has ended and that was passed
    /// on.
    fn poll_copy(
        &mut self,
        cx: &mut Context<'_>,
        from: &mut ProxyTransport,
        to: &mut ProxyTransport,
        moved: &mut bool,
    ) -> Poll<io::Result<()>> {
        loop {
            while !self.pending.is_empty() {
                if ready!(to.poll_drain(cx, &mut self.pending))? == 0 {
                    return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
                }
                *moved = true;
            }
            self.pending = BytesMut::new();
            if self.ended {
                if !self.closed {
                    ready!(Pin::new(&mut *to).poll_shutdown(cx))?;
                    self.closed = true;
                }
                return Poll::Ready(Ok(()));
            }
            ready!(Pin::new(&mut *to).poll_flush(cx))?;
            ready!(BUFFER.with_borrow_mut(|buffer| self.poll_read(cx, from, to, buffer)))?;
            *moved = true;
        }
    }

    /// Reads once into the buffer of the thread and writes from there.
    fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        from: &mut ProxyTransport,
        to: &mut ProxyTransport,
        buffer: &mut BytesMut,
    ) -> Poll<io::Result<()>> {
        buffer.clear();
        buffer.reserve(SCRATCH);
        let count = ready!(from.poll_fill(cx, buffer))?;
        self.ended = count == 0;
        self.bytes += count as u64;
        if count > 0
            && let Poll::Ready(written) = to.poll_drain(cx, buffer)
        {
            written?;
        }
        self.pending.extend_from_slice(buffer);
        Poll::Ready(Ok(()))
    }
}

/// Connects two streams until both have ended, one fails, or nothing has moved for too long.
/// `early` is what the backend sent together with its answer. Returns the bytes sent by the client
/// and by the backend.
pub(crate) async fn tunnel(
    mut client: ProxyTransport,
    mut backend: ProxyTransport,
    early: BytesMut,
    TunnelTimeouts { silent, stalled }: TunnelTimeouts,
    deadline: &mut Deadline,
) -> io::Result<(u64, u64)> {
    let mut up = Direction::default();
    let mut down = Direction { bytes: early.len() as u64, pending: early, ..Direction::default() };
    let stalled = [silent, stalled].into_iter().filter(|limit| !limit.is_zero()).min().unwrap_or_default();
    deadline.set(silent);
    poll_fn(|cx| {
        let mut moved = false;
        let sent = up.poll_copy(cx, &mut client, &mut backend, &mut moved)?;
        let received = down.poll_copy(cx, &mut backend, &mut client, &mut moved)?;
        if sent.is_ready() && received.is_ready() {
            return Poll::Ready(Ok::<_, io::Error>(()));
        }
        if moved {
            deadline.set(if down.ended || !down.pending.is_empty() { stalled } else { silent });
        }
        deadline.poll_passed(cx).map(|()| Err(io::ErrorKind::TimedOut.into()))
    })
    .await?;
    Ok((up.bytes, down.bytes))
}
