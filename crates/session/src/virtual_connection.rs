//! A connection without a socket of its own: its messages travel in another way, such as in the
//! packets of another protocol. Everything above it is as for a WebSocket: the session, its limits,
//! its rights.

use std::future::poll_fn;
use std::net::IpAddr;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};

use bytes::{Buf, BytesMut};
use serde_json::Value;

use super::connection_session::ConnectionSession;
use super::connection_traits::ConnectionHandler;
use super::heartbeat::{self, Liveness};
use super::link::{Forwarder, Link, NextWrite};
use super::memory::MemoryCharge;
use super::session::{CompoundRequests, ConnectionDrain, Session};
use super::shared::ServerState;
use super::unread::Backlog;
use base::{Clock, StarlingId};
use protocol::{Codec, EncodeError, Outgoing, Raw, RequestId};

/// A connection without a socket.
#[derive(Debug)]
pub struct VirtualConnection {
    handler: ConnectionSession,
    link: Arc<Link>,
    message_bytes_max: usize,
    clock: Clock,
    /// Frames that were taken from the link and not returned yet.
    frames: BytesMut,
    /// Bytes that were taken since the last report to the link.
    taken: usize,
    /// The session had no room when it was asked last.
    was_full: bool,
}

/// What happens on the side of the server.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum VirtualEvent {
    /// A message to the peer, in the dialect of the session.
    Message(String),
    /// The server asks whether the peer is alive ([`VirtualConnection::answer_ping`]).
    Ping,
    /// The session has room again ([`VirtualConnection::is_full`]).
    Room,
    /// The server has closed the connection, with this code and reason.
    Closed(u16, String),
}

impl VirtualConnection {
    /// Opens the connection. Its session must write JSON.
    pub fn open(mut handler: ConnectionSession, address: Option<IpAddr>, shared: &ServerState) -> Self {
        let liveness = Liveness::starting(heartbeat::now());
        let limit = shared.options.get().outbox_bytes_max.0;
        let link = Link::new(address, limit, Arc::clone(&shared.connection_metrics), liveness);
        handler.opened(&link);
        let message_bytes_max = shared.options.get().message_bytes_max.0;
        let clock = shared.clock.clone();
        Self { handler, link, message_bytes_max, clock, frames: BytesMut::new(), taken: 0, was_full: false }
    }

    /// Notes that another node of a cluster has the socket of the peer.
    pub fn set_forwarder(&self, forwarder: Box<dyn Forwarder>) {
        self.link.set_forwarder(forwarder);
    }

    /// The id of the session.
    pub fn session_id(&self) -> Option<StarlingId> {
        self.handler.session_id()
    }

    /// Returns what tells a drain of requests that consist of several calls.
    pub fn compound_requests(&self) -> CompoundRequests {
        CompoundRequests(self.handler.session())
    }

    /// Begins a graceful drain, for a protocol that ends its transport itself.
    pub fn drain(&self) -> Option<ConnectionDrain> {
        Some(ConnectionDrain::new(self.handler.session()?, Arc::clone(&self.link)))
    }

    /// Passes a message of the peer on, unless the server has closed the connection.
    pub fn receive(&mut self, text: &str) {
        if self.link.is_closing() {
            return;
        }
        self.link.heard(true, heartbeat::now());
        match text.len() <= self.message_bytes_max {
            true => self.handler.text(text),
            false => self.handler.too_long(text.len() as u64, &text.as_bytes()[..self.message_bytes_max]),
        }
        self.report_buffered(text.len());
    }

    /// Counts memory that the other protocol holds for the peer, until the result is dropped.
    pub fn charge(&self, bytes: usize) -> MemoryCharge {
        self.link.charge(bytes)
    }

    /// Its session, for [`Link::set_owner`] of the socket that carries it.
    pub fn owner(&self) -> Weak<Session> {
        self.link.owner()
    }

    /// Creates a backlog whose bytes are charged to the connection.
    pub(super) fn backlog(&self) -> Arc<Backlog> {
        Arc::new(Backlog::charged_to(&self.link))
    }

    fn report_buffered(&self, received: usize) {
        self.link.report_buffered(self.handler.buffered_bytes(), received);
    }

    /// Calls a method for the peer. The response is one of the next messages.
    ///
    /// # Errors
    /// If the payload is too long for a message.
    pub fn call(&mut self, id: &RequestId, method: &str, payload: Option<&Value>) -> Result<(), EncodeError> {
        let payload = payload.map(Value::to_string);
        let payload = payload.as_deref().map(Raw::json);
        self.write(&Outgoing::Request { id, method, payload, peer: None, trace: None })
    }

    /// As [`VirtualConnection::call`], but a call that is too long for a message gets a response
    /// that says so.
    pub fn call_or_refuse(&mut self, id: &RequestId, method: &str, payload: Option<&Value>) {
        let Err(EncodeError::TooLarge { bytes, .. }) = self.call(id, method, payload) else { return };
        // The start of a request, from which the session reads the id.
        let mut start = Vec::new();
        let request = Outgoing::Request { id, method: "", payload: None, peer: None, trace: None };
        if Codec::Json.encode(&request, self.clock.now_ms(), &mut start).is_ok() && !self.link.is_closing() {
            self.handler.too_long(bytes as u64, &start);
        }
    }

    /// Notifies the server for the peer.
    ///
    /// # Errors
    /// If the data is too long for a message.
    pub fn notify(&mut self, topic: &str, data: Option<&Value>) -> Result<(), EncodeError> {
        let data = data.map(Value::to_string);
        let data = data.as_deref().map(Raw::json);
        self.write(&Outgoing::Notification { request_id: None, topic, progress: false, data, peer: None })
    }

    /// Answers a call of the server for the peer.
    ///
    /// # Errors
    /// If the data is too long for a message.
    pub fn respond(&mut self, id: &RequestId, data: Option<&Value>) -> Result<(), EncodeError> {
        let data = data.map(Value::to_string);
        self.write(&Outgoing::Response { id, result: Ok(data.as_deref().map(Raw::json)), peer: None })
    }

    fn write(&mut self, message: &Outgoing<'_>) -> Result<(), EncodeError> {
        let mut text = Vec::new();
        Codec::Json.encode(message, self.clock.now_ms(), &mut text)?;
        self.receive(&String::from_utf8_lossy(&text));
        Ok(())
    }

    /// The size of the longest message.
    pub(super) fn message_bytes_max(&self) -> usize {
        self.message_bytes_max
    }

    /// Whether the server has not closed the connection.
    pub fn is_open(&self) -> bool {
        self.link.is_open()
    }

    /// The peer is alive.
    pub fn answer_ping(&mut self) {
        self.link.heard(false, heartbeat::now());
    }

    /// Backpressure: while this is `true`, no message should be passed on.
    pub fn is_full(&mut self) -> bool {
        self.was_full = self.handler.is_full();
        self.was_full
    }

    /// Waits for what happens next. Cancelling it loses nothing.
    pub async fn next(&mut self) -> VirtualEvent {
        poll_fn(|cx| self.poll_next(cx)).await
    }

    /// As [`VirtualConnection::next`], but while it `is_paused`, only an eviction is noticed.
    pub(super) async fn next_unless(&mut self, is_paused: bool) -> VirtualEvent {
        poll_fn(|cx| {
            if is_paused {
                self.link.arm(cx.waker());
            }
            if is_paused && !self.link.is_evicted() { Poll::Pending } else { self.poll_next(cx) }
        })
        .await
    }

    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<VirtualEvent> {
        self.link.arm(cx.waker());
        loop {
            if let Some((opcode, payload)) = take_frame(&mut self.frames) {
                match opcode {
                    TEXT => {
                        let text = String::from_utf8_lossy(&payload).into_owned();
                        return Poll::Ready(VirtualEvent::Message(text));
                    }
                    PING => return Poll::Ready(VirtualEvent::Ping),
                    _ => {}
                }
                continue;
            }
            match self.link.next(std::mem::take(&mut self.taken)) {
                NextWrite::Bytes(bytes) => {
                    self.taken = bytes.len();
                    self.frames.extend_from_slice(&bytes);
                }
                NextWrite::Close(frame) => {
                    let payload = take_frame(&mut BytesMut::from(&frame[..])).map(|(_, payload)| payload);
                    let payload = payload.unwrap_or_default();
                    let code =
                        payload.get(..2).map_or(NO_CODE, |code| u16::from_be_bytes([code[0], code[1]]));
                    let reason = String::from_utf8_lossy(payload.get(2..).unwrap_or_default()).into_owned();
                    return Poll::Ready(VirtualEvent::Closed(code, reason));
                }
                // Evicted twice before its close frame was taken.
                NextWrite::Nothing if self.link.is_expired() => {
                    return Poll::Ready(VirtualEvent::Closed(self.link.gone(0), self.link.close_reason()));
                }
                NextWrite::Nothing if self.was_full && !self.handler.is_full() => {
                    self.was_full = false;
                    return Poll::Ready(VirtualEvent::Room);
                }
                NextWrite::Nothing => {
                    // An idle connection has no buffer.
                    if self.frames.is_empty() {
                        self.frames = BytesMut::new();
                    }
                    self.report_buffered(0);
                    if self.link.prepare_to_wait(false, 0) {
                        return Poll::Pending;
                    }
                }
            }
        }
    }

    /// Closes the connection as a peer does that leaves. It counts as a lost connection if its
    /// forwarder is lost, or if it is dropped instead.
    pub fn close(self) {
        if self.link.is_forwarder_lost() {
            return;
        }
        self.link.close_with(NORMAL, "".into());
        while let NextWrite::Bytes(_) = self.link.next(0) {}
    }
}

/// The close code of a peer that leaves, and the one that stands for none.
const NORMAL: u16 = 1000;
const NO_CODE: u16 = 1005;

impl Drop for VirtualConnection {
    fn drop(&mut self) {
        let code = self.link.gone(0);
        self.handler.closed(code);
    }
}

/// Opcodes of frames.
const TEXT: u8 = 0x1;
const PING: u8 = 0x9;

/// Takes a whole frame of a server: unmasked and unfragmented.
fn take_frame(bytes: &mut BytesMut) -> Option<(u8, BytesMut)> {
    let opcode = bytes.first()? & 0xF;
    let (head, length) = match bytes.get(1)? {
        126 => (4, u16::from_be_bytes(bytes.get(2..4)?.try_into().ok()?) as usize),
        127 => (10, u64::from_be_bytes(bytes.get(2..10)?.try_into().ok()?) as usize),
        short => (2, usize::from(*short)),
    };
    if bytes.len() < head + length {
        return None;
    }
    bytes.advance(head);
    Some((opcode, bytes.split_to(length)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::websocket::{Opcode, write_frame};

    #[test]
    fn frames_are_taken_as_they_were_written() {
        let payloads = [0, 1, 125, 126, 65_535, 65_536].map(|length| vec![b'x'; length]);
        let mut written = Vec::new();
        payloads.iter().for_each(|payload| write_frame(Opcode::Text, payload, &mut written));
        let (mut bytes, mut taken) = (BytesMut::new(), Vec::new());
        for piece in written.chunks(1_000) {
            bytes.extend_from_slice(piece);
            taken.extend(std::iter::from_fn(|| take_frame(&mut bytes)).map(|(opcode, payload)| {
                assert_eq!(opcode, TEXT);
                payload.to_vec()
            }));
        }
        assert_eq!(taken, payloads);
    }
}
