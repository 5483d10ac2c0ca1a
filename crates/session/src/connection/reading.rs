//! The read side of a connection: bytes from its socket become messages for its handler.

use std::cell::RefCell;
use std::pin::Pin;
use std::task::{Context as TaskContext, Poll, ready};

use bytes::{Buf, BytesMut};
use tokio::io::ReadBuf;

use super::{Connection, Phase};
use crate::connection_traits::{ConnectionHandler, SocketStream};
use crate::heartbeat;
use crate::read_time::ReadScope;
use crate::websocket::{Event, Opcode};
use base::TimeSlice;

pub(super) enum Reading {
    Some,
    /// Bytes were read, and handling them has used up the time slice.
    Long,
    Nothing,
    Ended,
}

/// The maximum size of one read, and the size of the read buffer that each thread has.
const READ_BYTES: usize = 64 * 1024;

thread_local! {
    static READ_BUFFER: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

impl<T: SocketStream, S: ConnectionHandler> Connection<T, S> {
    /// Whether reading must pause until the handler has room and wakes the connection.
    fn is_full(&self) -> bool {
        self.phase == Phase::Open && self.handler.is_full()
    }

    pub(super) fn read(&mut self, cx: &mut TaskContext<'_>, slice: &mut Option<TimeSlice>) -> Reading {
        if self.is_full() {
            return Reading::Nothing;
        }
        let mut buffer = READ_BUFFER.take();
        if buffer.is_empty() {
            buffer.resize(READ_BYTES, 0);
        }
        let reading = match self.fill(cx, &mut buffer) {
            Poll::Pending => Reading::Nothing,
            Poll::Ready(0) => Reading::Ended,
            Poll::Ready(count) => {
                self.link.metrics().received_bytes.inc_by(count as u64);
                self.received += count as u32;
                self.handle_bytes(&mut buffer[..count], slice.get_or_insert_with(TimeSlice::begin))
            }
        };
        READ_BUFFER.set(buffer);
        reading
    }

    /// Reads bytes. 0 is the end of the stream, or an error.
    fn fill(&mut self, cx: &mut TaskContext<'_>, buffer: &mut [u8]) -> Poll<usize> {
        if !self.unread.is_empty() {
            let count = self.unread.len().min(buffer.len());
            self.unread.copy_to_slice(&mut buffer[..count]);
            if self.unread.is_empty() {
                self.unread = BytesMut::new();
            }
            return Poll::Ready(count);
        }
        let mut target = ReadBuf::new(buffer);
        let read = ready!(Pin::new(&mut self.socket).poll_read(cx, &mut target));
        Poll::Ready(read.map_or(0, |()| target.filled().len()))
    }

    fn handle_bytes(&mut self, mut bytes: &mut [u8], slice: &TimeSlice) -> Reading {
        let (_read, mut spoken, mut is_long) = (ReadScope::enter(), false, false);
        while !bytes.is_empty() && !matches!(self.phase, Phase::Discarding { .. }) {
            // Once a close was requested, no message is handled any more.
            if self.phase == Phase::Open && self.link.is_closing() {
                self.phase = Phase::Closing;
            }
            let (consumed, event) = match self.decoder.decode(bytes) {
                Ok(step) => (step.consumed, step.event),
                Err(violation) => {
                    self.link.close(violation.close_code(), violation.to_string());
                    self.phase = Phase::Discarding { linger: true };
                    break;
                }
            };
            match event {
                None | Some(Event::Pong) => {}
                Some(Event::Close(close)) => {
                    let (code, reason) = close.unwrap_or((1005, ""));
                    self.link.close_with(code, reason.to_owned().into());
                    self.phase = Phase::Discarding { linger: false };
                }
                Some(Event::Ping(payload)) => {
                    let _ = self.link.send(Opcode::Pong, payload);
                }
                Some(_) if self.phase != Phase::Open => {}
                Some(message) => {
                    spoken = true;
                    match message {
                        Event::Text(text) => self.handler.text(text),
                        Event::Binary(bytes) => self.handler.binary(bytes),
                        Event::TooLong { bytes, prefix } => self.handler.too_long(bytes, prefix),
                        Event::Close(_) | Event::Ping(_) | Event::Pong => {}
                    }
                }
            }
            bytes = &mut std::mem::take(&mut bytes)[consumed..];
            is_long = slice.is_used();
            // Answers go first: the rest is handled after the next write to the socket.
            if !bytes.is_empty() && (is_long || self.is_full() || self.link.waiting() > self.read_pause_bytes)
            {
                self.put_back(bytes);
                break;
            }
        }
        self.decoder.give_back();
        self.link.heard(spoken, heartbeat::now());
        if is_long { Reading::Long } else { Reading::Some }
    }

    /// Keeps bytes that were read and not handled. They are handled before all others.
    fn put_back(&mut self, bytes: &[u8]) {
        let mut unread = BytesMut::with_capacity(bytes.len() + self.unread.len());
        unread.extend_from_slice(bytes);
        unread.extend_from_slice(&self.unread);
        self.unread = unread;
    }
}
