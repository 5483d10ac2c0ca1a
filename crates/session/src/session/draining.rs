//! A session on a server, or behind a node, that stops.

use tokio::sync::watch;

use super::state::SessionState;
use super::{ConnectionEpoch, Session};
use crate::dispatch::Peer;
use crate::link::Link;
use crate::shared::DrainPhase;
use base::ConnectionId;

/// Kept among the extensions of a session, which cost nothing until they are used.
#[derive(Default)]
struct Draining {
    /// The node that forwards its connection stops or is lost, and it cannot be resumed.
    sent_away: bool,
    /// The connection on which a request was refused. Later ones must not overtake it.
    refused: Option<ConnectionId>,
}

/// See [`Session::lost_nodes`].
#[derive(Default)]
struct LostNodes(u64);

impl Session {
    /// Whether no request is running, and no message waits in a queue.
    pub(super) fn is_idle(&self, state: &SessionState) -> bool {
        // In this order: a request is running before it leaves the backlog.
        state.backlog.as_ref().is_none_or(|backlog| backlog.is_done()) && self.requests.is_empty()
    }

    /// Whether the server or another peer waits for a response of this one.
    pub(super) fn owes_answers(&self) -> bool {
        !self.pending.is_empty() || self.shared.proxied.waits_for(self.id)
    }

    /// Decides whether a request runs although new ones are refused: the drain waits for something
    /// of this peer, which may depend on it. Or it waits anyway, and the request `reports_work`.
    pub(crate) fn admit_nested_request(&self, link: &Link, reports_work: bool) -> bool {
        let is_awaited = match self.shared.drain_phase() {
            DrainPhase::Refusing => {
                self.shared.admits_nested_requests() && (reports_work || self.owes_answers())
            }
            _ => self.owes_answers() || self.has_compound_requests(),
        };
        self.extensions().with(|draining: &mut Draining| {
            if !is_awaited {
                draining.refused = Some(link.id());
            }
            draining.refused != Some(link.id())
        })
    }

    /// Before a notification in a drain. The peer repeats a refused request on its next connection,
    /// so it must repeat the notification too, after it. Later requests would be refused anyway.
    pub(crate) fn keep_order(&self, link: &Link, epoch: ConnectionEpoch) {
        let refused = self.extensions().with(|draining: &mut Draining| draining.refused);
        if refused == Some(link.id()) && self.is_confirming() {
            self.state.lock().inbound.stop(epoch);
        }
    }

    /// Notes that the client is absent or back, in a protocol that keeps the session connected
    /// meanwhile. As in a drain, its long polls return, and calls of its methods wait for it. As
    /// after a disconnect, its workers get no leases, the calls that it was answering are lost, and
    /// it leaves the presence of its topics after their grace.
    pub fn set_absent(&self, is_absent: bool) {
        let state = self.state.lock();
        let link = state.lifecycle.link();
        link.inspect(|link| link.set_refusing(is_absent));
        let is_here = link.is_some() && !is_absent;
        self.presence.get_or_init(|| watch::Sender::new(is_here)).send_replace(is_here);
        drop(state);
        if is_absent {
            return self.mark_away();
        }
        self.resume_subscriptions();
        self.forget_drain();
    }

    /// Whether the client is absent. It may also be true of one that is disconnected.
    pub(super) fn is_absent(&self) -> bool {
        self.presence.get().is_some_and(|is_here| !*is_here.borrow())
    }

    pub(super) fn forget_drain(&self) {
        self.extensions().with(|draining: &mut Draining| *draining = Draining::default());
    }

    /// Notes that the node that forwards its connection stops or is lost. Its client comes back,
    /// so its leases and methods wait for it even if the session ends.
    pub fn mark_sent_away(&self) {
        self.extensions().with(|draining: &mut Draining| draining.sent_away = !self.is_resumable());
        self.extensions().with(|LostNodes(count)| *count += 1);
    }

    /// How often the node that forwarded its connection was lost, or has sent it away. The number
    /// grows before the session is disconnected.
    pub fn lost_nodes(&self) -> u64 {
        self.extensions().with(|LostNodes(count)| *count)
    }

    /// Whether this server stops, or the session ends with the node that forwards it.
    pub fn is_sent_away(&self) -> bool {
        self.shared.drain_phase() != DrainPhase::Running
            || self.extensions().with(|draining: &mut Draining| draining.sent_away)
    }
}
