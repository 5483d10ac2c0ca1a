//! A session: the state of a peer on the server, whichever connection it has.
//!
//! `state` is what its one lock guards. `state_machine` decides about connections, and `lifecycle`
//! performs the effects. `outbound` sends messages, `replay_buffer` keeps them for a resume,
//! `request_log` deduplicates requests. `resume_state` is persisted, `restore` loads it.

mod client_history;
mod compound_requests;
mod connection_drain;
#[cfg(any(debug_assertions, feature = "testing"))]
mod consistency;
mod disconnected;
mod draining;
mod ending;
mod event_queue;
mod failed_writes;
mod handover;
mod in_flight;
mod inbound_counter;
mod lifecycle;
mod memory;
mod options;
mod outbound;
mod owner;
mod peer;
mod publication_listener;
mod replay_buffer;
mod request_expiry;
mod request_log;
mod reservation;
mod restore;
mod resume_state;
mod small_map;
mod socket_progress;
mod state;
mod state_machine;
mod stored_subscriptions;
mod subscribe_options;
mod subscriptions;
mod topic_presence;

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock, Weak};

use arc_swap::ArcSwap;
use parking_lot::{Mutex, Once};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

pub use client_history::ClientHistory;
pub use compound_requests::{CompoundRequest, CompoundRequests};
pub use connection_drain::ConnectionDrain;
pub(crate) use disconnected::DisconnectedUsage;
pub(super) use inbound_counter::ConnectionEpoch;
pub use memory::RetainedBytes;
pub use options::SessionOptions;
pub use outbound::write_message_frame;
pub(super) use outbound::{MessageScope, opcode_of};
pub(super) use request_log::RequestStatus;
pub(super) use reservation::{INSTANCE_MAX, ResumingClient};
pub(super) use subscribe_options::publish;
pub use subscribe_options::{
    SessionSubscribeError, SubscribeOptions, SubscribeResult, SubscriptionAuthorization,
};
pub(super) use subscriptions::ResumePositions;

use self::in_flight::InFlightRequests;
use self::state::SessionState;
use self::state_machine::{ResumeTokens, TokenState};
use self::subscriptions::Subscriptions;
use super::link::Link;
use super::output_commit::UnsavedEffects;
use super::pending::PendingRequests;
use super::read_time;
use super::request_sequencer::{HandlingGuard, RequestBacklog, RequestSequencer};
use super::shared::ServerState;
use crate::dispatch::{Extensions, Peer, RunningCalls, SendError, SessionData, Starling};
use base::{Random, StarlingId};
use identity::{KeyEpoch, Principal};
use protocol::{Dialect, EncodeError, Outgoing, TOPIC_DRAINING};

/// The session of one peer.
#[derive(Debug)]
pub struct Session {
    id: StarlingId,
    dialect: Dialect,
    /// Read by every request without a lock; replaced under that of `state`.
    principal: ArcSwap<Principal>,
    created_at: u64,
    /// The epoch of the signing keys at its creation.
    key_epoch: KeyEpoch,
    me: Weak<Self>,
    state: Mutex<SessionState>,
    subscriptions: Subscriptions,
    /// The memory of the backlogs of a peer without positions. For others, their link counts it.
    backlog_bytes: hub::BacklogBytes,
    extensions: Extensions,
    data: SessionData,
    tokens: TokenState,
    /// Loads `data` from the storage, for a session of the previous process.
    data_loading: Once,
    /// The journal knows that the session has changes.
    changed: AtomicBool,
    ended_token: OnceLock<CancellationToken>,
    /// Whether there is a connection, for callers that watch it.
    presence: OnceLock<watch::Sender<bool>>,
    pub(super) shared: Arc<ServerState>,
    pub(super) pending: PendingRequests,
    pub(super) requests: InFlightRequests,
    pub(super) unsaved: UnsavedEffects,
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
        let (now_ms, key_epoch) = (shared.clock.now_ms(), shared.tokens.key_epoch());
        let session = Self::with_id(StarlingId::generate(), shared, dialect, principal, now_ms, key_epoch);
        // Nothing of it is in the storage.
        session.data_loading.call_once(|| ());
        session
    }

    fn with_id(
        id: StarlingId,
        shared: &Arc<ServerState>,
        dialect: Dialect,
        principal: Principal,
        created_at: u64,
        key_epoch: KeyEpoch,
    ) -> Arc<Self> {
        Arc::new_cyclic(|me| Self {
            id,
            dialect,
            principal: ArcSwap::from_pointee(principal),
            created_at,
            key_epoch,
            me: me.clone(),
            state: Mutex::default(),
            subscriptions: Subscriptions::default(),
            backlog_bytes: hub::BacklogBytes::default(),
            extensions: Extensions::default(),
            data: SessionData::new(shared.session_options.data_bytes_max.0),
            tokens: TokenState::default(),
            data_loading: Once::new(),
            changed: AtomicBool::new(false),
            ended_token: OnceLock::new(),
            presence: OnceLock::new(),
            shared: Arc::clone(shared),
            pending: PendingRequests::default(),
            requests: InFlightRequests::default(),
            unsaved: UnsavedEffects::default(),
            running_calls: RunningCalls::default(),
        })
    }

    /// The queue for the messages of a new connection.
    pub(super) fn next_sequencer(&self, link: &Arc<Link>) -> RequestSequencer {
        let mut state = self.state.lock();
        let previous = state.backlog.take();
        let next = RequestSequencer::new(previous, link, &self.shared.in_flight);
        state.backlog = Some(next.backlog());
        next
    }

    /// What the last connection has received and not processed yet.
    pub(super) fn backlog(&self) -> Option<Arc<RequestBacklog>> {
        self.state.lock().backlog.clone()
    }

    /// Counts a message of the connection with this epoch, which is part of its backlog until the
    /// guard is dropped. `None` if another connection has taken the session over.
    pub(super) fn count_received<'a>(
        &self,
        epoch: ConnectionEpoch,
        backlog: &'a RequestBacklog,
    ) -> Option<HandlingGuard<'a>> {
        let mut state = self.state.lock();
        if state.inbound.count(epoch) { Some(backlog.begin_handling()) } else { None }
    }

    /// Whether the connection with this epoch still has the session.
    pub(super) fn is_current(&self, epoch: ConnectionEpoch) -> bool {
        self.state.lock().inbound.is_current(epoch)
    }

    /// The number of received messages.
    pub(super) fn received(&self) -> u64 {
        self.state.lock().inbound.counted()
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
        let state = self.state.lock();
        let unread = state.lifecycle.link().map_or(0, |link| link.waiting_bytes());
        let waiting_bytes = (unread + state.share.message_bytes) as u64;
        SessionLoad { requests: self.requests.count(), waiting_bytes }
    }

    /// Whether a token was issued.
    pub(super) fn is_resumable(&self) -> bool {
        matches!(self.tokens.get(), ResumeTokens::Issued | ResumeTokens::Revoked { issued: true })
    }

    /// Takes the lock.
    pub(super) fn has_ended(&self) -> bool {
        self.state.lock().lifecycle.has_ended()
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
        let sent = self.state.lock().send(payload, scope, self.dialect, &self.shared);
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
