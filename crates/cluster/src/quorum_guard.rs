//! A node that stops keeps voting while the quorum depends on it, because another node is still
//! starting. So a rolling restart that goes on too early does not cost the leader its majority.

use std::io::ErrorKind;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::{sleep, timeout};

use crate::node::RaftNode;
use crate::reports::ClusterPeer;
use crate::wire::{NodeRequest, NodeResponse};

/// How long a node that stops waits for the others to become ready.
pub(crate) const WAIT_MAX: Duration = Duration::from_secs(10);

/// The wait is logged once it is longer than an answer takes.
const NOTICEABLE: Duration = Duration::from_millis(500);

/// Time between looks at a node that is not ready, and at the leader.
const RETRY: Duration = Duration::from_millis(50);

impl RaftNode {
    /// Completes when the other voters are a quorum without this follower, or when waiting is of no
    /// use.
    pub(crate) async fn guard_quorum(&self) {
        let voters = self.voters();
        if !voters.iter().any(|peer| peer.id == self.id() && !peer.leads) {
            return;
        }
        let limit = async {
            sleep(NOTICEABLE).await;
            tracing::info!("this node keeps voting until the others are a majority without it");
            match timeout(WAIT_MAX - NOTICEABLE, self.leader_lost()).await {
                Ok(()) => tracing::info!("this node stops voting: it has no leader"),
                Err(_) => tracing::warn!("this node stops although the others are no majority without it"),
            }
        };
        tokio::select! {
            () = self.others_are_ready_or_gone(&voters) => {}
            () = limit => {}
        }
    }

    /// Completes when a majority of the voters is ready, or too few are left for one.
    async fn others_are_ready_or_gone(&self, voters: &[ClusterPeer]) {
        let others = voters.iter().filter(|peer| peer.id != self.id());
        let mut pending = FuturesUnordered::from_iter(others.map(|peer| self.becomes_ready(peer)));
        let mut missing = voters.len() / 2 + 1;
        while (1..=pending.len()).contains(&missing) {
            missing -= usize::from(pending.next().await == Some(true));
        }
    }

    /// Waits until a node is ready. Returns `false` if it refuses connections or stops too, as when
    /// the whole cluster is shut down. One that starts has its port open, and is silent at first.
    async fn becomes_ready(&self, peer: &ClusterPeer) -> bool {
        loop {
            match self.ask_member(peer.id, &peer.address, NodeRequest::Describe).await {
                Ok(NodeResponse::Description(node)) if node.problem.is_none() => {
                    if !node.is_unready {
                        return true;
                    }
                }
                Err(error) if error.kind() == ErrorKind::TimedOut => {}
                _ => return false,
            }
            sleep(RETRY).await;
        }
    }

    async fn leader_lost(&self) {
        while self.has_majority() {
            sleep(RETRY).await;
        }
    }
}
