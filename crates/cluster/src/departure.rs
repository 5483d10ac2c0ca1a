//! A node that stops tells the others, so that its clients keep their sockets until they have
//! moved.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, timeout};

use crate::node::RaftNode;
use crate::wire::{Departure, NodeRequest, NodeResponse};

/// How long a node that stops waits for the others to say whether they can take its clients.
const PROBE_WAIT: Duration = Duration::from_secs(1);

impl RaftNode {
    /// Notes that this node stops. It still votes, but as a leader it would serve nobody.
    pub(crate) fn begin_drain(&self) {
        self.draining.store(true, Ordering::Relaxed);
        self.raft.runtime_config().elect(false);
    }

    /// The URL of this node, if it has one and can take clients.
    pub(crate) fn client_url(&self) -> Option<String> {
        let unable =
            self.problem().is_some() || self.lacks_link.load(Ordering::Relaxed) || !self.has_majority();
        let url = &self.options.client_url;
        (!url.is_empty() && !unable && self.leader().is_some()).then(|| url.clone())
    }

    /// Asks all members for their [`RaftNode::client_url`]. Heartbeats would not do: only the
    /// leader has them, and a node that stops still answers them.
    pub(crate) async fn client_urls(&self) -> Vec<String> {
        if self.options.client_url.is_empty() {
            return Vec::new();
        }
        let members = self.server_metrics().membership_config;
        let others = members.membership().nodes().filter(|(id, _)| **id != self.id());
        let probes = others.map(|(id, member)| {
            timeout(PROBE_WAIT, self.ask_member(*id, &member.address, NodeRequest::Describe))
        });
        let urls = join_all(probes).await.into_iter().filter_map(|answer| match answer {
            Ok(Ok(NodeResponse::Description(node))) => node.client_url,
            _ => None,
        });
        urls.chain(self.client_url()).collect()
    }

    /// Takes note that another node stops. Returns whether the server of this one has heard of it.
    pub(crate) fn note_departure(&self, departure: Departure) -> bool {
        let now = self.server_metrics();
        if now.current_leader == Some(departure.node) {
            *self.ending_term.lock() = Some((now.vote.leader_id.term, Instant::now()));
        }
        // A late notice of a handover must not move the clients that its sender now forwards.
        !departure.is_handover && self.departures.send(departure).is_ok()
    }

    /// Whether the leader of a term is handing over, and so closes the connections of its clients
    /// itself. Its notice expires, because the term goes on after a transfer that has failed.
    pub(crate) fn is_handing_over(&self, term: u64) -> bool {
        let limit = self.notice_wait() + self.transfer_timeout();
        self.ending_term.lock().is_some_and(|(ending, since)| ending == term && since.elapsed() < limit)
    }

    /// Tells the followers that this leader stops. One that does not hear it disconnects its
    /// clients at the change.
    pub(crate) async fn announce_handover(&self) {
        let departure = Departure { node: self.id(), window_ms: 0, urls: Vec::new(), is_handover: true };
        let mut awaited = Vec::new();
        for peer in self.peers().iter().filter(|peer| peer.id != self.id()) {
            let request = NodeRequest::Leaving(departure.clone());
            // A task, which outlasts the wait.
            let notice = tokio::spawn(self.ask_member(peer.id, &peer.address, request));
            awaited.extend(self.hears(peer).then_some(notice));
        }
        drop(timeout(self.notice_wait(), join_all(awaited)).await);
    }

    /// How long a leader waits for its followers to take note of a handover: the four round trips
    /// of a new connection, at the greatest distance that the heartbeat allows.
    fn notice_wait(&self) -> Duration {
        3 * self.options.heartbeat.get()
    }
}
