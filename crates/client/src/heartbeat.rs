//! The heartbeat of a client: pings a silent server, and gives up on one that stays silent.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::SinkExt;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Interval, MissedTickBehavior, interval};
use tokio_tungstenite::tungstenite::Message;

use super::ClientError;
use super::connect::Socket;

/// Silence is counted in ticks, so that the time in which the client did not listen counts as one.
const TICKS: u32 = 10;

/// After so many silent ticks, each one sends a ping.
const PING_AFTER: u32 = 3;

#[derive(Debug)]
pub(super) struct Heartbeat {
    ticks: Interval,
    silent_ticks: u32,
    /// The progress of the stream at the last tick.
    progress: u64,
}

/// A stream that counts signs of life. Messages would not do: a long one may take any time.
#[derive(Debug)]
pub(super) struct WatchedStream {
    tcp: TcpStream,
    /// Reads, and writes that had to wait for the peer.
    progress: u64,
    is_write_blocked: bool,
}

impl Heartbeat {
    pub(super) fn new(timeout: Duration) -> Self {
        let mut ticks = interval((timeout / TICKS).max(Duration::from_millis(1)));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self { ticks, silent_ticks: 0, progress: 0 }
    }

    /// Sends the pings that are due. Is ready once the server has been silent for the timeout.
    pub(super) fn poll_timeout(&mut self, socket: &mut Socket, cx: &mut Context<'_>) -> Poll<ClientError> {
        loop {
            ready!(self.ticks.poll_tick(cx));
            let progress = socket.get_ref().get_ref().progress;
            let is_silent = std::mem::replace(&mut self.progress, progress) == progress;
            self.silent_ticks = if is_silent { self.silent_ticks + 1 } else { 0 };
            if self.silent_ticks >= TICKS {
                return Poll::Ready(ClientError::Timeout(self.ticks.period() * TICKS));
            }
            if self.silent_ticks >= PING_AFTER && socket.poll_ready_unpin(cx).is_ready() {
                // If the ping cannot be sent, the timeout reports the failure.
                let _ = socket.start_send_unpin(Message::Ping(Default::default()));
                let _ = socket.poll_flush_unpin(cx);
            }
        }
    }
}

impl WatchedStream {
    pub(super) fn new(tcp: TcpStream) -> Self {
        Self { tcp, progress: 0, is_write_blocked: false }
    }
}

impl AsyncRead for WatchedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        to: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.tcp).poll_read(cx, to);
        self.progress += u64::from(read.is_ready());
        read
    }
}

impl AsyncWrite for WatchedStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.tcp).poll_write(cx, bytes);
        self.progress += u64::from(self.is_write_blocked && written.is_ready());
        self.is_write_blocked = written.is_pending();
        written
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_shutdown(cx)
    }
}
