//! A session on a server, or behind a node, that stops.

use super::Session;
use super::state::SessionState;
use crate::dispatch::Peer;
use crate::shared::DrainPhase;

/// Kept among the extensions of a session, which cost nothing until they are used.
#[derive(Default)]
struct Draining {
    /// The node that forwards its connection stops or is lost, and it cannot be resumed.
    sent_away: bool,
    /// One of its requests was refused. Later ones must not overtake it.
    refused: bool,
}

impl Session {
    /// Whether no request is running, and no message waits in a queue.
    pub(super) fn is_idle(&self, state: &SessionState) -> bool {
        // In this order: a request is running before it leaves the backlog.
        state.backlog.as_ref().is_none_or(|backlog| backlog.is_done()) && self.requests.is_empty()
    }

    /// Decides whether a request runs although the server refuses new ones: the drain waits for an
    /// answer of this peer, which may depend on it.
    pub(crate) fn admit_nested_request(&self) -> bool {
        let is_awaited = || {
            self.shared.admits_nested_requests()
                && (!self.pending.is_empty() || self.shared.proxied.waits_for(self.id))
        };
        self.extensions().with(|draining: &mut Draining| {
            draining.refused = draining.refused || !is_awaited();
            !draining.refused
        })
    }

    pub(crate) fn mark_sent_away(&self) {
        self.extensions().with(|draining: &mut Draining| draining.sent_away = !self.is_resumable());
    }

    /// Whether this server stops, or the session ends with the node that forwards it.
    pub fn is_sent_away(&self) -> bool {
        self.shared.drain_phase() != DrainPhase::Running
            || self.extensions().with(|draining: &mut Draining| draining.sent_away)
    }
}
