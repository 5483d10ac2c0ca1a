//! The periodic work of a node: its log, requests without an outcome, and its statistics.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use crate::node::{HOUSEKEEPING, RaftNode};
use crate::state_machine::blocking;
use crate::statistics::RaftState;

/// Time between saves of the statistics, and their file.
const SAVE: Duration = Duration::from_secs(30);
pub(crate) const STATISTICS: &str = "cluster-statistics.json";

/// How long a node that stops waits for that file.
const LAST_SAVE: Duration = Duration::from_secs(5);

impl RaftNode {
    /// Replaces a long log by a snapshot, and answers requests that no majority has confirmed.
    pub(crate) async fn run_maintenance(self: Arc<Self>) {
        let mut asked = None;
        loop {
            tokio::time::sleep(HOUSEKEEPING).await;
            if self.log.failure().is_some() {
                return self.consensus_ended();
            }
            self.count_time();
            self.measure_lag();
            self.replica.give_up_after(self.options.commit_timeout.get());
            self.resume();
            self.log.write_committed();
            // It waits for a majority, which the rest must not.
            self.spawn(Arc::clone(&self).finish_change());
            if !self.compact_log(&mut asked).await {
                return;
            }
        }
    }

    fn count_time(&self) {
        let now = self.metrics();
        let purged = now.purged.map_or(0, |purged| purged.index);
        // A node that follows a leader asks nobody, so what it knew of the others goes stale.
        let follows = !now.state.is_leader() && !now.state.is_candidate() && self.has_majority();
        let members = now.membership_config.membership().nodes().filter(|_| !follows);
        let peers = Vec::from_iter(members.map(|(_, member)| member.name.clone()));
        self.statistics.tick(RaftState { state: now.state, term: now.current_term, purged }, &peers);
    }

    fn measure_lag(&self) {
        let mut followers = if self.raft.is_leader() { self.peers() } else { Vec::new() };
        followers.retain(|peer| peer.id != self.id());
        // A replacement has the name of the dead node before it. The last one counts.
        followers.sort_by_key(|peer| Reverse(peer.contact_ms.unwrap_or(u64::MAX)));
        self.statistics.update_lag(&self.indices(), &followers);
    }

    /// Apart from the maintenance, which must go on during a disk stall.
    pub(crate) async fn keep_statistics(self: Arc<Self>) {
        loop {
            // First, so that a run that ends at once by a crash counts too.
            self.save_statistics(false).await;
            tokio::time::sleep(SAVE).await;
        }
    }

    pub(crate) async fn save_statistics(&self, stopping: bool) {
        let (replica, bytes) = (self.replica.clone(), self.statistics.save(stopping));
        let saved = blocking(self.mode, move || replica.write_note(STATISTICS, &bytes));
        // A periodic one waits, or each would block another thread during a disk stall.
        let limit = if stopping { LAST_SAVE } else { Duration::MAX };
        if let Err(error) = tokio::time::timeout(limit, saved).await.unwrap_or_else(|late| Err(late.into())) {
            tracing::warn!(%error, "the statistics of this node were not saved");
        }
    }
}
