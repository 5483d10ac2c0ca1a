//! Logs the loss of the quorum. Raft does not tell it: a follower keeps its leader until another
//! one is elected, and a leader that is cut off never steps down.

use std::sync::Arc;
use std::time::Duration;

use openraft::metrics::RaftServerMetrics;
use tokio::time::sleep;

use crate::node::{HOUSEKEEPING, RaftNode};
use crate::raft_types::RaftTypes;

impl RaftNode {
    /// Warns when there has been no leader with a majority for longer than an election takes.
    pub(crate) async fn watch_quorum(self: Arc<Self>) {
        // Counts checks, so that a pause of this process does not look like a lost quorum.
        let (mut without, mut is_reported) = (Duration::ZERO, false);
        loop {
            sleep(HOUSEKEEPING).await;
            without += HOUSEKEEPING;
            if self.has_quorum() || !self.belongs() {
                without = Duration::ZERO;
                if std::mem::take(&mut is_reported) {
                    tracing::info!("the cluster has a majority again");
                }
            } else if !is_reported && without > 4 * self.options.election_timeout.get() {
                is_reported = true;
                match self.awaits_peers(&self.server_metrics()) {
                    true => {
                        tracing::warn!("the cluster takes no writes until most of cluster.peers have joined")
                    }
                    false => tracing::warn!("this node reaches no leader with a majority of the nodes"),
                }
            }
        }
    }

    /// Whether there is a leader that can write, as far as this node knows.
    pub(crate) fn has_quorum(&self) -> bool {
        self.has_majority() && !self.awaits_peers(&self.server_metrics())
    }

    /// Whether this node leads a new cluster, which takes no writes before most of its nodes would
    /// have them.
    pub(crate) fn awaits_peers(&self, now: &RaftServerMetrics<RaftTypes>) -> bool {
        now.state.is_leader()
            && now.membership_config.voter_ids().count() <= self.options.peers.len() / 2
            && self.replica.is_untouched()
    }
}
