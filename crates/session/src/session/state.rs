//! The mutable state of a session, under one lock: lifecycle, delivery, idempotency and intake.
//!
//! A takeover changes all four, and nobody sees it half done. Lock order: this lock, then those of
//! the link, the journal or the index of accounts. That of the subscriptions follows it for a peer
//! with our extensions; for any other it comes first, because publications pass through this state.
//! Listeners and hooks run without it.

use std::net::IpAddr;
use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use super::disconnected::DisconnectedShare;
use super::event_queue::EventQueue;
use super::inbound_counter::InboundCounter;
use super::replay_buffer::ReplayBuffer;
use super::resume_state::ResumeState;
use super::state_machine::Lifecycle;
use crate::link::Link;
use crate::recovery::SessionRecord;
use crate::request_sequencer::RequestBacklog;

/// What the lock of a session guards.
#[derive(Debug, Default)]
pub(super) struct SessionState {
    pub(super) lifecycle: Lifecycle<Arc<Link>>,
    /// The address of the last connection after it is closed, for calls that still run.
    pub(super) last_address: Option<IpAddr>,
    /// The record of a session of the previous process, until its peer has sent its position. Its
    /// messages and requests are in the storage until then.
    pub(super) dormant: Option<Box<SessionRecord>>,
    /// Events that listeners have not heard yet.
    pub(super) events: EventQueue,
    /// Ends what the current page has registered. See `SessionPeer::page_ended`.
    pub(super) page_token: Option<CancellationToken>,

    /// The number of messages for the application so far, as long as there is no replay buffer.
    /// Without those of multicast groups, whose members count no publications.
    pub(super) sent: u64,
    /// The replay buffer, once the session can be resumed.
    pub(super) replay_buffer: Option<Box<ReplayBuffer>>,
    /// The number before the first message that this link counts as written.
    pub(super) marked_from: u64,
    /// What the session counts for the limits of disconnected ones.
    pub(super) share: DisconnectedShare,

    /// The request log and the client that may resume. Only a session with a token has them.
    pub(super) resume: Option<Box<ResumeState>>,

    /// The messages that were received.
    pub(super) inbound: InboundCounter,
    /// What the last connection has received and not processed yet.
    pub(super) backlog: Option<Arc<RequestBacklog>>,
}

impl SessionState {
    /// Whether there is a connection that is not closing.
    pub(super) fn is_connected(&self) -> bool {
        self.lifecycle.link().is_some_and(|link| link.is_open())
    }

    /// Whether each message is kept for a replay.
    pub(super) fn is_buffering(&self) -> bool {
        self.replay_buffer.is_some() || self.dormant.is_some()
    }
}
