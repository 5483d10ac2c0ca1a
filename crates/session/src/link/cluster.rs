//! The methods of a link that only a cluster uses: which node forwards it, its multicast groups,
//! and how its client moves to another node.

use std::fmt::Debug;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use super::{CloseState, Link, QueuedPayload, State};
use crate::websocket::{Opcode, write_frame};
use hub::RemoteSocket;

/// A longer message to a member of groups goes through the outbox, which writes it in parts.
const WRITE_THROUGH_BYTES_MAX: usize = 32 * 1024;

/// The reason of a disconnect that the client has not caused.
pub(super) const FORWARDER_LOST: &str = "the node that forwarded the connection is lost";

/// The node of a cluster that has the socket of a connection.
pub trait Forwarder: Debug + Send {
    /// The id of the node.
    fn node(&self) -> u64;

    /// Whether the link to the node has ended.
    fn is_lost(&self) -> bool;

    /// Counts a request that the node has forwarded.
    fn count_request(&self);

    /// Writes frames that many connections get to the stream of this one: all of them without
    /// waiting, or nothing.
    fn try_write_shared(&self, frames: &Bytes) -> bool;

    /// The socket as a member of multicast groups, if the version of the node has them.
    fn remote_socket(&self) -> Option<&dyn RemoteSocket>;

    /// Makes the socket drop out of all multicast groups.
    fn leave_groups(&self);
}

impl State {
    /// Precedes whatever a multicast must neither overtake nor bypass.
    pub(super) fn leave_groups(&mut self) {
        if std::mem::take(&mut self.in_groups) {
            self.forwarder.iter().for_each(|forwarder| forwarder.leave_groups());
        }
    }
}

impl Link {
    /// Notes that another node of a cluster forwards the connection.
    pub fn set_forwarder(&self, forwarder: Box<dyn Forwarder>) {
        self.state.lock().forwarder = Some(forwarder);
        self.is_forwarded.store(true, Ordering::Relaxed);
    }

    /// Counts a request, if another node forwards the connection.
    pub(crate) fn count_forwarded_request(&self) {
        if self.is_forwarded.load(Ordering::Relaxed) {
            self.state.lock().forwarder.iter().for_each(|forwarder| forwarder.count_request());
        }
    }

    /// The node of a cluster that forwards the connection, if one does.
    pub(crate) fn forwarding_node(&self) -> Option<u64> {
        self.state.lock().forwarder.as_deref().map(Forwarder::node)
    }

    /// Whether the connection is about to end, because the node that forwards it is lost.
    pub(crate) fn is_forwarder_lost(&self) -> bool {
        self.state.lock().forwarder.as_deref().is_some_and(Forwarder::is_lost)
    }

    /// Whether the connection has ended with the node that forwarded it.
    pub(crate) fn has_lost_forwarder(&self) -> bool {
        matches!(&self.state.lock().closing, CloseState::Gone { code: 1006, reason } if reason == FORWARDER_LOST)
    }

    /// As [`hub::Listener::with_remote_socket`].
    pub(crate) fn with_forwarder(&self, join: &mut dyn FnMut(&dyn RemoteSocket)) -> bool {
        let state = &mut *self.state.lock();
        let socket = state.forwarder.as_deref().and_then(Forwarder::remote_socket);
        let (Some(socket), CloseState::Open) = (socket, &state.closing) else { return false };
        if state.outbox.waiting() == 0 && state.watcher.is_none() {
            state.in_groups = true;
            join(socket);
        }
        true
    }

    /// Passes a shared frame to the forwarder if nothing waits before it. That takes no system
    /// call, so waking the actor would be most of its cost. A member of groups passes any message
    /// this way, to stay in them.
    pub(super) fn write_through(&self, state: &mut State, payload: &QueuedPayload<'_>) -> bool {
        let is_idle = state.outbox.waiting() == 0 && state.watcher.is_none();
        let Some(forwarder) = state.forwarder.as_deref().filter(|_| is_idle) else { return false };
        let write = |frame: &Bytes, is_message: bool| {
            let written = forwarder.try_write_shared(frame);
            if written {
                self.metrics.messages_sent.inc_by(is_message.into());
                self.metrics.sent_bytes.inc_by(frame.len() as u64);
            }
            written
        };
        let written = match *payload {
            QueuedPayload::Frame(frame) => write(frame, true),
            QueuedPayload::Message(opcode, bytes)
                if state.in_groups && bytes.len() <= WRITE_THROUGH_BYTES_MAX =>
            {
                let mut frame = Vec::new();
                write_frame(opcode, bytes, &mut frame);
                write(&frame.into(), matches!(opcode, Opcode::Text | Opcode::Binary))
            }
            QueuedPayload::Message(..) => false,
        };
        match written {
            true => state.outbox.mark_bypassed(),
            false => state.leave_groups(),
        }
        written
    }

    pub(crate) fn set_refusing(&self, is_refusing: bool) {
        self.is_refusing.store(is_refusing, Ordering::SeqCst);
    }

    /// Whether new requests are refused, because the node that forwards the connection stops.
    pub(crate) fn is_refusing(&self) -> bool {
        self.is_refusing.load(Ordering::SeqCst)
    }

    /// Notes that the client opens another connection when it is asked to move.
    pub fn set_can_move(&self) {
        self.can_move.store(true, Ordering::Relaxed);
    }

    /// Whether the client opens another connection when it is asked to move.
    pub(crate) fn can_move(&self) -> bool {
        self.can_move.load(Ordering::Relaxed)
    }

    /// Ends the messages in both directions after the queued ones, but keeps the socket until
    /// either side closes it.
    pub(crate) fn defer_close(&self) {
        let mut state = self.state.lock();
        if state.closing == CloseState::Open {
            state.leave_groups();
            state.closing = CloseState::Deferred;
        }
    }

    /// Whether the socket is still kept after [`Link::defer_close`].
    pub(crate) fn is_deferred(&self) -> bool {
        self.state.lock().closing == CloseState::Deferred
    }

    /// If the socket has not taken everything yet, nothing more is written. It stays open, because
    /// the peer still has to read what the kernel has.
    pub(crate) fn mute_if_behind(&self) {
        let mut state = self.state.lock();
        if state.outbox.waiting() > 0 && matches!(state.closing, CloseState::Requested { .. }) {
            state.outbox.clear();
            state.closing = CloseState::Muted;
        }
    }

    /// Whether the actor must drop the bytes that it has taken.
    pub(crate) fn is_muted(&self) -> bool {
        self.state.lock().closing == CloseState::Muted
    }
}

#[cfg(test)]
#[path = "cluster_tests.rs"]
mod tests;
