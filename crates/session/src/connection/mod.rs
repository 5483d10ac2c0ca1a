//! The actor of one WebSocket connection: reads frames, calls its handler, and writes the outbox.
//!
//! It owns the raw socket that an HTTP upgrade left behind. All connections of a worker thread read
//! into one buffer, so an idle connection has none. The actor has no mailbox messages: others reach
//! it through its [`Link`], which saves a queue per connection and a message per publication.
//! Backpressure: while its outbox does not drain or its handler is full, the actor does not read,
//! and the peer is slowed down by TCP.

mod reading;

use std::sync::Arc;
use std::task::{Context as TaskContext, Poll};
use std::{net::IpAddr, pin::Pin};

use actix::fut::ActorFuture;
use actix::{Actor, ActorContext, AsyncContext, Context};
use bytes::{Buf, Bytes, BytesMut};

use self::reading::Reading;
use super::connection_traits::{ConnectionHandler, SocketStream};
use super::heartbeat::{self, Liveness, Timing};
use super::link::{Link, NextWrite};
use super::options::ConnectionOptions;
use super::outbox;
use super::websocket::{Decoder, FrameLimits};
use crate::ConnectionMetrics;
use base::wake_after_others;

/// The actor of one socket.
pub struct Connection<T: SocketStream, S: ConnectionHandler> {
    socket: T,
    handler: S,
    link: Arc<Link>,
    decoder: Decoder,
    /// Bytes that were read and not handled yet, at first those that came with the handshake.
    unread: BytesMut,
    writing: Bytes,
    /// Bytes written since the last report to the link.
    written: usize,
    /// Bytes read since the last report to the link.
    received: u32,
    /// The last write was blocked: the socket took no more bytes.
    write_blocked: bool,
    timing: Timing,
    read_pause_bytes: usize,
    phase: Phase,
    /// Our close frame was taken for writing. Nothing is written after it.
    close_taken: bool,
    /// The heartbeat watches the close.
    close_watched: bool,
    closed: bool,
}

/// The phase of the closing handshake.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    /// Messages are read.
    Open,
    /// Our close frame is being sent and the peer's is awaited. Messages are ignored.
    Closing,
    /// The peer has sent its close frame or violated the framing. Everything it sends is ignored.
    Discarding {
        /// Whether to wait for its end of the stream, so that no reset loses our close frame.
        linger: bool,
    },
}

/// The result of a flush.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Flushed {
    All,
    Blocked,
    /// The close frame is written.
    Closed,
    Broken,
}

/// The number of reads in one poll before the other connections of the thread are served.
const READS_PER_POLL: usize = 8;

impl<T: SocketStream, S: ConnectionHandler> Connection<T, S> {
    /// Starts the actor on this thread, and returns its handle. `unread` came with the handshake.
    pub fn start_on(
        (socket, address): (T, Option<IpAddr>),
        unread: BytesMut,
        handler: S,
        options: &ConnectionOptions,
        metrics: &Arc<ConnectionMetrics>,
    ) -> Arc<Link> {
        let timing = Timing::of(options);
        let liveness = Liveness::starting(heartbeat::now());
        let link = Link::new(address, options.outbox_bytes_max.0, Arc::clone(metrics), liveness);
        let limits = FrameLimits {
            message_bytes_max: options.message_bytes_max.0,
            frame_bytes_max: options.frame_bytes_max.0,
        };
        let connection = Self {
            socket,
            handler,
            link: Arc::clone(&link),
            decoder: Decoder::new(limits),
            unread,
            writing: Bytes::new(),
            written: 0,
            received: 0,
            write_blocked: false,
            timing,
            read_pause_bytes: options.read_pause_bytes.0,
            phase: Phase::Open,
            close_taken: false,
            close_watched: false,
            closed: false,
        };
        connection.start();
        link
    }

    /// Reads and writes. Ready when the connection has ended.
    fn drive(&mut self, cx: &mut TaskContext<'_>) -> Poll<()> {
        self.link.arm(cx.waker());
        let (mut reads, mut slice) = (0, None);
        loop {
            let flushed = self.flush(cx);
            if flushed == Flushed::Broken || self.link.is_expired() {
                return Poll::Ready(());
            }
            if !self.close_watched && self.link.is_closing() {
                self.close_watched = true;
                heartbeat::watch_close(&self.link, self.timing);
            }
            if flushed == Flushed::Closed && self.after_close_frame(cx) {
                return Poll::Ready(());
            }
            let blocked = flushed == Flushed::Blocked;
            if blocked && self.link.waiting() > self.read_pause_bytes && self.phase == Phase::Open {
                return self.wait(true);
            }
            if reads == READS_PER_POLL {
                wake_after_others(cx);
                return self.wait(blocked);
            }
            match self.read(cx, &mut slice) {
                Reading::Some => reads += 1,
                Reading::Long => reads = READS_PER_POLL,
                Reading::Ended => return Poll::Ready(()),
                Reading::Nothing
                    if blocked || self.link.prepare_to_wait(false, std::mem::take(&mut self.written)) =>
                {
                    return self.wait(blocked);
                }
                Reading::Nothing => {}
            }
        }
    }

    fn wait(&mut self, blocked: bool) -> Poll<()> {
        let buffered = self.decoder.buffered_bytes() + self.unread.len() + self.handler.buffered_bytes();
        self.link.report_buffered(buffered, std::mem::take(&mut self.received) as usize);
        self.link.prepare_to_wait(blocked, std::mem::take(&mut self.written));
        Poll::Pending
    }

    /// Writes until the outbox is empty or the socket takes no more.
    fn flush(&mut self, cx: &mut TaskContext<'_>) -> Flushed {
        if self.write_blocked && self.link.is_muted() {
            self.writing.clear();
        }
        loop {
            while self.writing.has_remaining() {
                match Pin::new(&mut self.socket).poll_write(cx, &self.writing) {
                    Poll::Ready(Ok(0) | Err(_)) => return Flushed::Broken,
                    Poll::Ready(Ok(count)) => {
                        self.writing.advance(count);
                        self.written += count;
                        self.link.metrics().sent_bytes.inc_by(count as u64);
                        // A blocked socket that takes bytes again has a live peer, even if its pong
                        // waits behind data that we do not read.
                        if std::mem::take(&mut self.write_blocked) {
                            self.link.heard(false, heartbeat::now());
                        }
                    }
                    Poll::Pending => {
                        self.write_blocked = true;
                        return Flushed::Blocked;
                    }
                }
            }
            outbox::recycle(std::mem::take(&mut self.writing));
            match self.link.next(std::mem::take(&mut self.written)) {
                NextWrite::Bytes(bytes) => self.writing = bytes,
                NextWrite::Close(bytes) => {
                    self.writing = bytes;
                    if self.phase == Phase::Open {
                        self.phase = Phase::Closing;
                    }
                    self.close_taken = true;
                }
                NextWrite::Nothing => break,
            }
        }
        match Pin::new(&mut self.socket).poll_flush(cx) {
            Poll::Ready(Ok(())) if self.close_taken => Flushed::Closed,
            Poll::Ready(Ok(())) => Flushed::All,
            Poll::Ready(Err(_)) => Flushed::Broken,
            Poll::Pending => Flushed::Blocked,
        }
    }

    /// Called once our close frame is written. Returns whether the actor can stop.
    fn after_close_frame(&mut self, cx: &mut TaskContext<'_>) -> bool {
        match self.phase {
            Phase::Discarding { linger: false } => {
                let _ = Pin::new(&mut self.socket).poll_shutdown(cx);
                true
            }
            Phase::Discarding { linger: true } => {
                // The peer sees the end of our stream; `read` waits for the end of its own.
                let _ = Pin::new(&mut self.socket).poll_shutdown(cx);
                false
            }
            _ => false,
        }
    }

    fn report_closed(&mut self) {
        if !std::mem::replace(&mut self.closed, true) {
            let code = self.link.gone(std::mem::take(&mut self.written));
            self.handler.closed(code);
        }
    }
}

impl<T: SocketStream, S: ConnectionHandler> Actor for Connection<T, S> {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Context<Self>) {
        self.handler.opened(&self.link);
        heartbeat::watch(&self.link, self.timing);
        // The clock of an idle thread stood still until now.
        self.link.heard(true, heartbeat::now());
        ctx.spawn(Pump);
    }

    fn stopped(&mut self, _: &mut Context<Self>) {
        self.report_closed();
    }
}

impl<T: SocketStream, S: ConnectionHandler> Drop for Connection<T, S> {
    /// Reports the end of the socket to the handler, after a panic as well.
    fn drop(&mut self) {
        self.report_closed();
    }
}

/// Drives the socket whenever the actor is woken.
struct Pump;

impl<T: SocketStream, S: ConnectionHandler> ActorFuture<Connection<T, S>> for Pump {
    type Output = ();

    fn poll(
        self: Pin<&mut Self>,
        connection: &mut Connection<T, S>,
        ctx: &mut Context<Connection<T, S>>,
        task: &mut TaskContext<'_>,
    ) -> Poll<()> {
        connection.drive(task).map(|()| ctx.terminate())
    }
}
