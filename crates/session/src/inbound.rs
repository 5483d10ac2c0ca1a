//! The inbound side of a connection: counts each message for its session, delays it while it must
//! wait for requests before it, and passes it on.

use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;

use tracing::debug;

use super::connection_session::BufferedFrame;
use super::link::Link;
use super::listeners::ServerEvent;
use super::manager::Starlings;
use super::recovery::OpenedSession;
use super::request_sequencer::{HandlingGuard, RequestBacklog, RequestSequencer};
use super::session::{ConnectionEpoch, Session};
use super::shared::DrainPhase;
use crate::dispatch::{Peer, Starling};
use crate::websocket::Opcode;
use base::Random;
use protocol::{
    CloseCode, Codec, Decoded, Foreign, Incoming, InvalidMessage, Notification, Violations,
    is_about_connection, json, msgpack,
};

/// The inbound messages of one connection, for one session.
#[derive(Clone, Debug)]
pub(super) struct InboundMessages {
    pub(super) session: Arc<Session>,
    pub(super) starling: Starling,
    pub(super) starlings: Starlings,
    pub(super) link: Arc<Link>,
    /// The right to receive messages for the session. The next connection takes it over.
    pub(super) epoch: ConnectionEpoch,
    pub(super) sequencer: RequestSequencer,
    /// The backlog of `sequencer`, kept here so that a message need not clone it.
    backlog: Arc<RequestBacklog>,
    /// The number of the current message, if it was delayed: later ones are counted already.
    pub(super) number: Option<u64>,
    /// The current message was delayed, and has arrived before the server began to refuse requests.
    pub(super) arrived_in_time: bool,
}

impl InboundMessages {
    /// Binds a connection to its session.
    pub(super) fn open(opened: &OpenedSession, starlings: &Starlings, link: &Arc<Link>) -> Self {
        let session = Arc::clone(&opened.session);
        // What this server knows of the session may be outdated, or have left the table already. A
        // client that is told so gives up what the next server has.
        if session.shared.drain_phase() == DrainPhase::Refusing {
            link.close(CloseCode::Restart, "the server restarts");
        }
        // `hello` would confirm messages whose effects are not saved. The peer reconnects.
        if session.has_unsaved_effects() {
            link.close(CloseCode::Restart, "earlier messages of the session are not saved yet");
        }
        let Some(epoch) = session.attach(link, opened) else {
            // The session ended, or was taken, after it was resumed. A new one is neither.
            return Self::open(&starlings.replacement_for(opened), starlings, link);
        };
        debug!(connection = %link.id(), starling = %session.id(), "connected");
        let (starlings, link) = (starlings.clone(), Arc::clone(link));
        let sequencer = session.next_sequencer(&link);
        let (starling, backlog, number) = (session.starling(), sequencer.backlog(), None);
        let inbound = Self {
            starling,
            session,
            starlings,
            link,
            epoch,
            sequencer,
            backlog,
            number,
            arrived_in_time: false,
        };
        inbound.notify_drain();
        inbound
    }

    /// Notifies the peer that the server is stopping, if it connected during the drain.
    fn notify_drain(&self) {
        let shared = &self.session.shared;
        if shared.drain_phase() != DrainPhase::Running {
            self.session.announce_drain(shared, &mut Random::from_system());
        }
        if shared.drain_phase() == DrainPhase::Refusing {
            self.link.close(CloseCode::Restart, "the server restarts");
        }
    }

    /// Handles a frame that was buffered until the session was found.
    pub(super) fn handle_frame(&self, frame: &BufferedFrame) {
        match frame {
            BufferedFrame::Text(text) => self.text(text),
            BufferedFrame::Binary(bytes) => self.binary(bytes),
            BufferedFrame::TooLong(bytes, prefix) => self.too_long(*bytes, prefix),
        }
    }

    /// Handles a frame that was counted when it arrived, and then delayed.
    fn handle_delayed(&self, frame: &BufferedFrame) {
        if !self.session.admits_queued() {
            return;
        }
        match frame {
            BufferedFrame::Text(text) => self.handle_text(text, self.session.dialect().decode_text(text)),
            BufferedFrame::Binary(bytes) => {
                self.handle_binary(bytes, self.session.dialect().decode_binary(bytes))
            }
            BufferedFrame::TooLong(bytes, prefix) => self.refuse_too_long(*bytes, prefix),
        }
    }

    pub(super) fn text(&self, text: &str) {
        self.link.show_received(Opcode::Text, text.as_bytes());
        let decoded = self.session.dialect().decode_text(text);
        let waits = self.must_wait(&decoded);
        let Continue(_handling) = self.count_message(&decoded) else { return };
        if waits {
            return self.delay(BufferedFrame::Text(text.to_owned()));
        }
        self.handle_text(text, decoded);
    }

    fn handle_text(&self, text: &str, decoded: Decoded<'_>) {
        if self.block_until_saved(&decoded) {
            return self.delay(BufferedFrame::Text(text.to_owned()));
        }
        let listeners = &self.session.shared.hooks.listeners;
        match &decoded {
            Decoded::Foreign(Foreign::Text) => listeners.call(&self.starling, ServerEvent::Text(text)),
            Decoded::Foreign(Foreign::Json) => listeners.call(&self.starling, ServerEvent::Json(text)),
            _ => {}
        }
        self.route(decoded);
    }

    pub(super) fn binary(&self, bytes: &[u8]) {
        self.link.show_received(Opcode::Binary, bytes);
        let decoded = self.session.dialect().decode_binary(bytes);
        let waits = self.must_wait(&decoded);
        let Continue(_handling) = self.count_message(&decoded) else { return };
        if waits {
            return self.delay(BufferedFrame::Binary(bytes.to_owned()));
        }
        self.handle_binary(bytes, decoded);
    }

    fn handle_binary(&self, bytes: &[u8], decoded: Decoded<'_>) {
        if self.block_until_saved(&decoded) {
            return self.delay(BufferedFrame::Binary(bytes.to_owned()));
        }
        if let Decoded::Foreign(_) = &decoded {
            self.session.shared.hooks.listeners.call(&self.starling, ServerEvent::Binary(bytes));
        }
        self.route(decoded);
    }

    pub(super) fn too_long(&self, bytes: u64, prefix: &[u8]) {
        let Some(_handling) = self.session.count_received(self.epoch, &self.backlog) else { return };
        if self.sequencer.is_blocked() {
            return self.delay(BufferedFrame::TooLong(bytes, prefix.to_owned()));
        }
        self.refuse_too_long(bytes, prefix);
    }

    fn refuse_too_long(&self, bytes: u64, prefix: &[u8]) {
        let request_id = match self.session.dialect().codec {
            Codec::Json => json::request_id_of_prefix(prefix),
            // A truncated array is invalid, but its first elements can be read.
            Codec::MsgPack => match msgpack::decode(prefix) {
                Decoded::Invalid(refusal) => refusal.request_id,
                _ => None,
            },
        };
        self.refuse(&InvalidMessage { violations: Violations::too_large(bytes), request_id });
    }

    /// Counts a message when it arrives. `Break` if another connection has taken the session over,
    /// or a drain leaves the message to the next one: the peer sends uncounted messages again.
    #[inline]
    fn count_message(&self, decoded: &Decoded<'_>) -> ControlFlow<(), Option<HandlingGuard<'_>>> {
        match decoded {
            Decoded::Foreign(_) => Continue(None),
            Decoded::Message(Incoming::Notification(notification))
                if is_connection_notification(notification) =>
            {
                if self.session.is_current(self.epoch) {
                    Continue(None)
                } else {
                    Break(())
                }
            }
            _ => {
                if let Decoded::Message(Incoming::Notification(Notification { request_id: None, .. })) =
                    decoded
                    && self.refuses_requests()
                {
                    self.session.keep_order(&self.link, self.epoch);
                }
                match self.session.count_received(self.epoch, &self.backlog) {
                    None => {
                        self.handle_uncounted(decoded);
                        Break(())
                    }
                    counted => Continue(counted),
                }
            }
        }
    }

    /// The drain of the server may wait for the peer's answer to a call, with its notifications.
    /// The next server will not know that call.
    #[cold]
    fn handle_uncounted(&self, decoded: &Decoded<'_>) {
        if self.session.shared.drain_phase() == DrainPhase::Refusing && self.session.is_current(self.epoch) {
            match decoded {
                Decoded::Message(Incoming::Response(response)) => self.response(response),
                Decoded::Message(Incoming::Notification(notification)) => _ = self.pass_to_call(notification),
                _ => {}
            }
        }
    }

    /// Whether a message must wait until the requests before it have started. Requests that are
    /// persisted before they run take a place in the queue themselves.
    #[inline]
    fn must_wait(&self, decoded: &Decoded<'_>) -> bool {
        self.sequencer.is_blocked()
            && !matches!(decoded, Decoded::Message(Incoming::Request(request)) if self.needs_write_ahead(request))
    }

    fn delay(&self, frame: BufferedFrame) {
        let number = Some(self.session.received());
        let arrived_in_time = self.arrived_in_time || !self.refuses_requests();
        let (inbound, length) = (Self { number, arrived_in_time, ..self.clone() }, frame.len());
        self.sequencer.enqueue(length, Box::new(move || inbound.handle_delayed(&frame)));
    }

    /// Detaches the session after the socket was closed.
    pub(super) fn closed(&self, code: u16) {
        debug!(starling = %self.session.id(), code, "disconnected");
        if self.link.has_lost_forwarder() {
            self.session.mark_sent_away();
        }
        self.session.detach(&self.link, code);
    }
}

/// Whether a notification is about the connection, so that it is neither counted nor forwarded.
pub(super) fn is_connection_notification(notification: &Notification<'_>) -> bool {
    notification.request_id.is_none()
        && notification.peer.is_none()
        && is_about_connection(&notification.topic)
}
