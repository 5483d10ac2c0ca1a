//! The methods of a link that only a cluster uses: which node forwards it, and how its client moves to
//! another one.

use std::sync::atomic::Ordering;

use super::{CloseState, DIRECT, Link};

impl Link {
    /// Notes that this node of a cluster forwards the connection.
    pub fn set_forwarding_node(&self, node: u64) {
        self.via.store(node, Ordering::Relaxed);
    }

    /// The node of a cluster that forwards the connection, if one does.
    pub(crate) fn forwarding_node(&self) -> Option<u64> {
        Some(self.via.load(Ordering::Relaxed)).filter(|node| *node != DIRECT)
    }

    /// Notes that the client opens another connection when it is asked to move.
    pub fn set_can_move(&self) {
        self.can_move.store(true, Ordering::Relaxed);
    }

    /// Whether the client opens another connection when it is asked to move.
    pub(crate) fn can_move(&self) -> bool {
        self.can_move.load(Ordering::Relaxed)
    }

    /// Ends the messages in both directions after the queued ones, but keeps the socket until either side closes it.
    pub(crate) fn defer_close(&self) {
        let mut state = self.state.lock();
        if state.closing == CloseState::Open {
            state.closing = CloseState::Deferred;
        }
    }

    /// Whether the socket is still kept after [`Link::defer_close`].
    pub(crate) fn is_deferred(&self) -> bool {
        self.state.lock().closing == CloseState::Deferred
    }

    /// If the socket has not taken everything yet, nothing more is written. It stays open, because the peer still
    /// has to read what the kernel has.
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
