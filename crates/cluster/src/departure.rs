//! A node that stops tells the others, so that its clients keep their sockets until they have
//! moved.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, timeout};

use crate::node::RaftNode;
use crate::wire::{Departure, NodeRequest};

/// How long a leader that stops waits for a follower to take note of it.
const NOTICE_WAIT: Duration = Duration::from_millis(200);

impl RaftNode {
    /// Takes note that another node stops. Returns whether the server of this one has heard of it.
    pub(crate) fn note_departure(&self, departure: Departure) -> bool {
        let now = self.server_metrics();
        if now.current_leader == Some(departure.node) {
            *self.ending_term.lock() = Some((now.vote.leader_id.term, Instant::now()));
        }
        self.departures.send(departure).is_ok()
    }

    /// Whether the leader of a term is handing over, and so closes the connections of its clients
    /// itself. Its notice expires, because the term goes on after a transfer that has failed.
    pub(crate) fn is_handing_over(&self, term: u64) -> bool {
        let limit = NOTICE_WAIT + self.transfer_timeout();
        self.ending_term.lock().is_some_and(|(ending, since)| ending == term && since.elapsed() < limit)
    }

    /// Tells the followers that this leader stops. One that does not hear it disconnects its
    /// clients at the change.
    pub(crate) async fn announce_handover(&self) {
        let (departure, members) =
            (Departure { node: self.id(), window_ms: 0 }, self.server_metrics().membership_config);
        let others = members.membership().nodes().filter(|(id, _)| **id != self.id());
        let notices =
            others.map(|(_, member)| (self.ask)(member.address.clone(), NodeRequest::Leaving(departure)));
        drop(timeout(NOTICE_WAIT, join_all(notices)).await);
    }
}
