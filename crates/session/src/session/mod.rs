//! A session: the state of a peer on the server, whichever connection it has.
//!
//! `outbound` sends messages, `replay_buffer` keeps them for a resume, `request_log` deduplicates
//! requests. `lifecycle` attaches connections; `resume_state` is persisted, `restore` loads it.

#[cfg(any(debug_assertions, feature = "testing"))]
mod consistency;
mod ending;
mod event_queue;
mod in_flight;
mod inbound_counter;
mod lifecycle;
mod options;
mod outbound;
mod owner;
mod peer;
mod publication_listener;
mod replay_buffer;
mod request_log;
mod reservation;
mod restore;
mod resume_state;
mod small_map;
mod state;
mod subscribe_options;
mod subscriptions;

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock, Weak};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

pub(super) use inbound_counter::{ConnectionEpoch, InboundCounter};
pub use options::SessionOptions;
pub use outbound::write_message_frame;
pub(super) use outbound::{MessageScope, opcode_of};
pub(super) use request_log::RequestStatus;
pub(super) use reservation::{INSTANCE_MAX, ResumingClient};
pub(super) use subscribe_options::publish;
pub use subscribe_options::{SessionSubscribeError, SubscribeOptions, SubscribeResult};
pub(super) use subscriptions::ResumePositions;

use self::in_flight::InFlightRequests;
use self::outbound::Outbound;
use self::resume_state::ResumeState;
use self::state::{TokenState, Tokens};
use self::subscriptions::Subscriptions;
use super::link::Link;
use super::pending::PendingRequests;
use super::read_time;
use super::request_sequencer::{RequestBacklog, RequestSequencer};
use super::shared::ServerState;
use crate::dispatch::{Extensions, Peer, RunningCalls, SendError, SessionData, Starling};
use base::{Random, StarlingId};
use identity::Principal;
use protocol::{Dialect, EncodeError, Outgoing, TOPIC_DRAINING};

/// The session of one peer.
#[derive(Debug)]
pub struct Session {
    id: StarlingId,
    dialect: Dialect,
    principal: ArcSwap<Principal>,
    /// Locked while the principal is replaced.
    identity: Mutex<()>,
    created_at: u64,
    me: Weak<Self>,
    outbound: Mutex<Outbound>,
    pub(super) inbound_counter: InboundCounter,
    /// What the last connection has received and not processed yet.
    backlog: Mutex<Option<Arc<RequestBacklog>>>,
    /// The resume state. Only a session with a token has one.
    resume: Mutex<Option<Box<ResumeState>>>,
    subscriptions: Subscriptions,
    extensions: Extensions,
    data: SessionData,
    tokens: TokenState,
    /// The values that the session keeps by name were not loaded from the storage yet.
    is_data_stored: Mutex<bool>,
    /// The journal knows that the session has changes.
    changed: AtomicBool,
    ended_token: OnceLock<CancellationToken>,
    /// Ends what the current page has registered. See [`SessionPeer::page_ended`].
    page_token: Mutex<Option<CancellationToken>>,
    /// Whether there is a connection, for callers that watch it.
    presence: OnceLock<watch::Sender<bool>>,
    pub(super) shared: Arc<ServerState>,
    pub(super) pending: PendingRequests,
    pub(super) requests: InFlightRequests,
    running_calls: RunningCalls,
}

/// What a session occupies.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SessionLoad {
    /// Requests that are not answered yet.
    pub requests: u64,
    /// Bytes of messages that the client has not read yet, or that wait for it.
    pub waiting_bytes: u64,
}

impl Session {
    /// Creates a session without a connection.
    pub(super) fn new(shared: &Arc<ServerState>, dialect: Dialect, principal: Principal) -> Arc<Self> {
        Self::with_id(StarlingId::generate(), shared, dialect, principal, shared.clock.now_ms())
    }

    fn with_id(
        id: StarlingId,
        shared: &Arc<ServerState>,
        dialect: Dialect,
        principal: Principal,
        created_at: u64,
    ) -> Arc<Self> {
        Arc::new_cyclic(|me| Self {
            id,
            dialect,
            principal: ArcSwap::from_pointee(principal),
            identity: Mutex::default(),
            created_at,
            me: me.clone(),
            outbound: Mutex::default(),
            inbound_counter: InboundCounter::default(),
            backlog: Mutex::default(),
            resume: Mutex::default(),
            subscriptions: Subscriptions::default(),
            extensions: Extensions::default(),
            data: SessionData::new(shared.session_options.data_bytes_max.0),
            tokens: TokenState::default(),
            is_data_stored: Mutex::default(),
            changed: AtomicBool::new(false),
            ended_token: OnceLock::new(),
            page_token: Mutex::default(),
            presence: OnceLock::new(),
            shared: Arc::clone(shared),
            pending: PendingRequests::default(),
            requests: InFlightRequests::default(),
            running_calls: RunningCalls::default(),
        })
    }

    /// The queue for the messages of a new connection.
    pub(super) fn next_sequencer(&self, link: &Arc<Link>) -> RequestSequencer {
        let mut backlog = self.backlog.lock();
        let previous = backlog.take();
        let next = previous.map_or_else(RequestSequencer::default, |it| RequestSequencer::after(it, link));
        *backlog = Some(next.backlog());
        next
    }

    /// The handle that methods get.
    pub fn starling(self: &Arc<Self>) -> Starling {
        Starling::new(Arc::clone(self) as Arc<dyn Peer>)
    }

    /// The time of its creation, in milliseconds since the Unix epoch.
    pub fn created_at(&self) -> u64 {
        self.created_at
    }

    /// What the session occupies at the moment.
    pub fn load(&self) -> SessionLoad {
        let outbound = self.outbound.lock();
        let unread = outbound.lifecycle.link().map_or(0, |link| link.waiting_bytes());
        let waiting_bytes = (unread + outbound.waiting_bytes) as u64;
        SessionLoad { requests: self.requests.count(), waiting_bytes }
    }

    /// Whether a token was issued.
    pub(super) fn is_resumable(&self) -> bool {
        matches!(self.tokens.get(), Tokens::Issued | Tokens::Revoked { issued: true })
    }

    /// Takes the lock of `outbound`.
    pub(super) fn has_ended(&self) -> bool {
        self.outbound.lock().lifecycle.has_ended()
    }

    /// Notifies a peer that knows our extensions that the server is stopping.
    pub(super) fn announce_drain(self: &Arc<Self>, shared: &ServerState, random: &mut Random) {
        if self.dialect.extensions {
            // Fails for a disconnected peer. A connection that opens later is notified then.
            let _ = self.starling().notify(TOPIC_DRAINING, &shared.drain_advice(random));
        }
    }

    /// Encodes a message for this peer.
    pub(super) fn written(&self, message: &Outgoing<'_>) -> Result<Vec<u8>, EncodeError> {
        let mut payload = Vec::new();
        self.dialect.codec.encode(message, read_time::wall_ms(&self.shared.clock), &mut payload)?;
        Ok(payload)
    }

    /// Sends an encoded message.
    pub(super) fn send_written(&self, payload: &[u8], scope: MessageScope) -> Result<(), SendError> {
        let sent = self.outbound.lock().send(payload, scope, self.dialect, &self.shared);
        Ok(self.after_send(sent)?)
    }

    fn me(&self) -> Option<Arc<Self>> {
        self.me.upgrade()
    }
}

/// The size and the limit, if a message failed because it is too large.
pub(super) fn too_large(error: &SendError) -> Option<(usize, usize)> {
    match error {
        SendError::Encode(EncodeError::TooLarge { bytes, limit }) => Some((*bytes, *limit)),
        _ => None,
    }
}
