//! Calls for the node that had this address before. They show a risk of split brain: a new node
//! must not begin a second cluster, and the old nodes of a recovered cluster must not run.

use std::time::Duration;

use tokio::time::Instant;

use crate::node::RaftNode;

/// Time between errors in the log.
const REPORT_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(crate) struct Predecessor {
    is_called: bool,
    reported: Option<Instant>,
}

impl RaftNode {
    /// Why this node must not begin a cluster yet. If it knows no others to ask, it gives them the
    /// time of an election to call.
    pub(crate) fn risk_of_split_brain(&self, knows_nobody: bool) -> Option<&'static str> {
        let is_early = self.started.elapsed() < 5 * self.options.election_timeout.get();
        match self.predecessor.lock().is_called {
            // It has data of its own, so it cannot join.
            true if self.replica.imported() => Some(
                "a cluster calls the node that had this address before: to begin a new one with the store in \
                this directory, stop all nodes of that cluster, then start this one again",
            ),
            true => Some(
                "a cluster calls the node that had this address before: start this one with --join ADDRESS, \
                or start it again when that cluster has stopped",
            ),
            false => (knows_nobody && is_early)
                .then_some("it begins one in a moment, unless a running cluster calls it"),
        }
    }

    /// A caller has expected `node` at this address.
    pub(crate) fn note_call_for(&self, node: u64) {
        let is_foreign = self.is_voter() && !self.is_or_was_member(node);
        let mut predecessor = self.predecessor.lock();
        predecessor.is_called = true;
        if is_foreign && predecessor.reported.is_none_or(|at| at.elapsed() >= REPORT_INTERVAL) {
            predecessor.reported = Some(Instant::now());
            tracing::error!(
                called = node,
                "a node that is no member calls this address: if it is of the cluster from before a recovery, \
                stop all its nodes, or clients may use both (split brain)"
            );
        }
    }
}
