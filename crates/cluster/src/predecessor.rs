//! Calls for the node that had this address before. They show a risk of split brain: a new node
//! must not begin a second cluster, and the old nodes of a recovered cluster must not run.

use std::time::Duration;

use tokio::time::Instant;

use crate::node::RaftNode;

/// Time between errors in the log.
const REPORT_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(crate) struct Predecessor {
    pub(crate) is_called: bool,
    reported: Option<Instant>,
}

impl RaftNode {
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
