//! Binds a connection to its session.
//!
//! Most connections know their session when they open: a new one, or the one whose token came with
//! the handshake. A peer that has announced so in the handshake sends its token in the first
//! message. The messages behind it are buffered until the session is resumed.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::time::Duration;

use super::connection_traits::ConnectionHandler;
use super::inbound::InboundMessages;
use super::link::Link;
use super::manager::{ConnectionSlot, Starlings};
use super::message_counters::close_code_label;
use super::recovery::{OpenedSession, ResumeRequest};
use super::resume_message::parse_resume_request;
use super::session::Session;
use base::{StarlingId, TimeSlice};
use identity::Principal;
use protocol::{CloseCode, Dialect, TOPIC_AUTH_EXPIRED};

/// The handler of a connection that belongs to a session.
#[derive(Debug)]
pub struct ConnectionSession {
    starlings: Starlings,
    /// The place among the connections, released when this is dropped; `None` if the transport
    /// holds it.
    _slot: Option<ConnectionSlot>,
    state: State,
}

/// Everything is boxed: the state is part of the actor for as long as the connection lives.
#[derive(Debug)]
enum State {
    /// The socket is not open yet.
    Opening(Box<OpenedSession>),
    /// The socket is not open yet, and its first message will bring a token.
    AwaitingToken(Dialect, Box<Principal>),
    /// The session is being looked up.
    Resolving(PendingSession),
    /// The session handles the messages.
    Ready(Box<InboundMessages>),
    Gone,
}

/// The first message of a connection and those behind it, until the session is found.
type PendingSession = Rc<RefCell<BufferedMessages>>;

#[derive(Debug)]
struct BufferedMessages {
    dialect: Dialect,
    principal: Principal,
    link: Arc<Link>,
    /// The first message has arrived, or the wait for it has timed out.
    started: bool,
    frames: VecDeque<BufferedFrame>,
    bytes: usize,
    found: Option<Box<InboundMessages>>,
    /// The socket is closed.
    closed: bool,
}

/// A buffered frame.
#[derive(Debug)]
pub(super) enum BufferedFrame {
    Text(String),
    Binary(Vec<u8>),
    TooLong(u64, Vec<u8>),
}

impl BufferedFrame {
    pub(super) fn len(&self) -> usize {
        match self {
            Self::Text(text) => text.len(),
            Self::Binary(bytes) | Self::TooLong(_, bytes) => bytes.len(),
        }
    }
}

/// The limits of the buffer: frames, and their bytes.
const FRAMES_MAX: usize = 10_000;
const BYTES_MAX: usize = 16 << 20;

impl ConnectionSession {
    /// Creates the handler for a connection whose session is known.
    pub fn new(opened: OpenedSession, starlings: Starlings, slot: impl Into<Option<ConnectionSlot>>) -> Self {
        Self { starlings, _slot: slot.into(), state: State::Opening(Box::new(opened)) }
    }

    /// Creates the handler for a peer that sends its token in the first message.
    pub fn awaiting_token(
        dialect: Dialect,
        principal: Principal,
        starlings: Starlings,
        slot: ConnectionSlot,
    ) -> Self {
        Self { starlings, _slot: slot.into(), state: State::AwaitingToken(dialect, Box::new(principal)) }
    }

    /// Gives the session up: the handshake failed, and no socket was opened.
    pub fn abandon(self) {
        if let State::Opening(opened) = self.state {
            opened.abandon();
        }
    }

    /// The id of the session, once it is known and the connection is open.
    pub(super) fn session_id(&self) -> Option<StarlingId> {
        match &self.state {
            State::Ready(inbound) => Some(inbound.starling.id()),
            _ => None,
        }
    }

    /// The session, once it is known.
    pub(super) fn session(&self) -> Option<Arc<Session>> {
        match &self.state {
            State::Ready(inbound) => Some(Arc::clone(&inbound.session)),
            _ => None,
        }
    }

    fn handle_frame(&mut self, frame: BufferedFrame) {
        let State::Resolving(pending) = &self.state else { return };
        let found = pending.borrow_mut().found.take();
        if let Some(inbound) = found {
            inbound.handle_frame(&frame);
            self.state = State::Ready(inbound);
            return;
        }
        let mut buffered = pending.borrow_mut();
        if buffered.started || !buffered.start_resolving(&frame, pending, &self.starlings) {
            buffered.keep(frame);
        }
    }
}

impl BufferedMessages {
    fn keep(&mut self, frame: BufferedFrame) {
        self.bytes += frame.len();
        self.frames.push_back(frame);
    }

    fn is_full(&self) -> bool {
        match &self.found {
            Some(inbound) => inbound.sequencer.is_full(),
            None => self.frames.len() >= FRAMES_MAX || self.bytes >= BYTES_MAX,
        }
    }

    fn bytes(&self) -> usize {
        self.found.as_ref().map_or(self.bytes, |inbound| inbound.sequencer.bytes())
    }

    /// Starts the lookup of the session. Returns whether the frame was the resume request.
    fn start_resolving(
        &mut self,
        frame: &BufferedFrame,
        pending: &PendingSession,
        starlings: &Starlings,
    ) -> bool {
        self.started = true;
        let claim = parse_resume_request(self.dialect, frame);
        let is_claim = claim.is_some();
        actix_rt::spawn(resolve_session(Rc::clone(pending), claim, starlings.clone()));
        is_claim
    }
}

/// Finds or creates the session, binds the socket to it, and handles the buffered frames.
async fn resolve_session(pending: PendingSession, claim: Option<ResumeRequest>, starlings: Starlings) {
    let (dialect, known) = {
        let buffered = pending.borrow();
        (buffered.dialect, buffered.principal.clone())
    };
    let (principal, refusal) = match claim.as_ref().and_then(|claim| claim.access_token.as_deref()) {
        Some(token) => starlings.principal_of(token, known),
        None => (known, None),
    };
    let opened = match claim.as_ref().filter(|claim| !claim.token.is_empty() || claim.access_token.is_none())
    {
        Some(claim) => starlings.resume(claim, dialect, principal).await,
        None => starlings.new_session(dialect, principal),
    };
    if pending.borrow().closed {
        return opened.abandon();
    }
    let link = Arc::clone(&pending.borrow().link);
    let inbound = Box::new(InboundMessages::open(&opened, &starlings, &link));
    if let Some(reason) = refusal {
        let data = serde_json::json!({ "reason": reason, "graceMs": 0 });
        inbound.session.notify_credentials(TOPIC_AUTH_EXPIRED, &data);
    }
    let frames = std::mem::take(&mut pending.borrow_mut().frames);
    let (sequencer, mut pause) = (inbound.sequencer.clone(), None);
    let slice = TimeSlice::begin();
    for frame in frames {
        inbound.handle_frame(&frame);
        // The rest is queued behind a reserved place, and runs in later slices.
        pause = pause.or_else(|| slice.is_used().then(|| sequencer.reserve()));
    }
    pending.borrow_mut().found = Some(inbound);
    link.resume_reading();
    if let Some(slot) = pause {
        sequencer.mark_ready(slot, Box::new(|| {}), &link).await;
    }
}

/// Disconnects a peer that has announced a token and sends nothing within `limit`. The peer then
/// reconnects and resumes; a new session would replace the one it has. Very many peers may be
/// awaited at once, so this task holds next to nothing.
async fn time_out(pending: Weak<RefCell<BufferedMessages>>, limit: Duration) {
    tokio::time::sleep(limit).await;
    let Some(pending) = pending.upgrade() else { return };
    let started = {
        let mut buffered = pending.borrow_mut();
        buffered.closed || std::mem::replace(&mut buffered.started, true)
    };
    if !started {
        let link = Arc::clone(&pending.borrow().link);
        link.close(CloseCode::IdleTimeout, "the announced starling:resume has not arrived in time");
    }
}

impl ConnectionHandler for ConnectionSession {
    fn opened(&mut self, link: &Arc<Link>) {
        let metrics = link.metrics();
        metrics.connections.inc();
        metrics.connections_opened.inc();
        self.state = match std::mem::replace(&mut self.state, State::Gone) {
            State::Opening(opened) => {
                State::Ready(Box::new(InboundMessages::open(&opened, &self.starlings, link)))
            }
            State::AwaitingToken(dialect, principal) => {
                let buffered = BufferedMessages {
                    dialect,
                    principal: *principal,
                    link: Arc::clone(link),
                    started: false,
                    frames: VecDeque::new(),
                    bytes: 0,
                    found: None,
                    closed: false,
                };
                let pending = Rc::new(RefCell::new(buffered));
                let limit = self.starlings.shared().options.get().handshake_timeout.get();
                actix_rt::spawn(time_out(Rc::downgrade(&pending), limit));
                State::Resolving(pending)
            }
            other => other,
        };
    }

    fn text(&mut self, text: &str) {
        match &self.state {
            State::Ready(inbound) => inbound.text(text),
            _ => self.handle_frame(BufferedFrame::Text(text.to_owned())),
        }
    }

    fn binary(&mut self, bytes: &[u8]) {
        match &self.state {
            State::Ready(inbound) => inbound.binary(bytes),
            _ => self.handle_frame(BufferedFrame::Binary(bytes.to_owned())),
        }
    }

    fn too_long(&mut self, bytes: u64, prefix: &[u8]) {
        match &self.state {
            State::Ready(inbound) => inbound.too_long(bytes, prefix),
            _ => self.handle_frame(BufferedFrame::TooLong(bytes, prefix.to_owned())),
        }
    }

    fn is_full(&self) -> bool {
        match &self.state {
            State::Ready(inbound) => inbound.sequencer.is_full(),
            State::Resolving(pending) => pending.borrow().is_full(),
            _ => false,
        }
    }

    fn buffered_bytes(&self) -> usize {
        match &self.state {
            State::Ready(inbound) => inbound.sequencer.bytes(),
            State::Resolving(pending) => pending.borrow().bytes(),
            _ => 0,
        }
    }

    fn closed(&mut self, code: u16) {
        let metrics = &self.starlings.shared().connection_metrics;
        metrics.connections.dec();
        metrics.connections_closed.with_label_values(&[&close_code_label(code)]).inc();
        match std::mem::replace(&mut self.state, State::Gone) {
            State::Ready(inbound) => inbound.closed(code),
            State::Resolving(pending) => {
                let mut buffered = pending.borrow_mut();
                // The lookup may go on for a while, and no longer counts as a connection.
                (buffered.closed, buffered.frames) = (true, VecDeque::new());
                let found = buffered.found.take();
                drop(buffered);
                if let Some(inbound) = found {
                    inbound.closed(code);
                }
            }
            State::Opening(opened) => opened.abandon(),
            State::AwaitingToken(..) | State::Gone => {}
        }
    }
}
