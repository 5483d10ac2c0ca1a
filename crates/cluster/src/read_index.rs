//! Linearizable reads (ReadIndex). The leader confirms that it still leads. A follower asks it for
//! its commit index, and waits until it has applied that much. Its own store then has every write
//! that was answered before the question.

use std::io;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use openraft::ReadPolicy;
use store::StoreError;
use tokio::time::timeout;

use crate::leader_channel::LeaderChannel;
use crate::node::RaftNode;
use crate::options::ReadConsistency;
use crate::relay::Relay;
use crate::wire::NodeRequest;

const UNCONFIRMED: &str = "no majority has confirmed the leader";

/// Makes reads from the store of this node linearizable, whether it leads or follows.
#[derive(Debug)]
pub struct ReadIndex(LeaderChannel);

impl ReadIndex {
    /// Creates it for the node of a relay. It connects to the leader when it is used.
    pub fn new(relay: Relay) -> Self {
        Self(LeaderChannel::new(relay))
    }

    /// Waits until this node has applied every write that was answered before the call.
    ///
    /// # Errors
    /// If the leader changes or has no majority, or after four election timeouts.
    pub fn catch_up(&mut self) -> BoxFuture<'_, io::Result<()>> {
        async move {
            let index = serde_json::from_value(self.0.ask(NodeRequest::ReadIndex, Vec::new()).await?.0)?;
            let node = &self.0.relay.node;
            let limit = 2 * node.options.election_timeout.get();
            let applied = node.raft.wait(Some(limit)).applied_index_at_least(Some(index), "read").await;
            applied.map(drop).map_err(|_| io::Error::other("this node is behind the leader"))
        }
        .boxed()
    }
}

impl RaftNode {
    /// Confirms that this node leads, and returns the index up to which a reader must have applied
    /// the log.
    pub(crate) async fn read_index(&self) -> Result<u64, &'static str> {
        let policy = match self.options.reads {
            ReadConsistency::Linearizable => ReadPolicy::ReadIndex,
            ReadConsistency::Lease | ReadConsistency::Local => ReadPolicy::LeaseRead,
        };
        if !self.may_read_by(&policy) {
            return Err(UNCONFIRMED);
        }
        match timeout(2 * self.options.election_timeout.get(), self.raft.get_read_linearizer(policy)).await {
            Ok(Ok(confirmed)) => Ok(confirmed.read_log_id().index()),
            Ok(Err(_)) | Err(_) => Err(UNCONFIRMED),
        }
    }

    /// Lets reads go on once this node knows that it has every write before them.
    pub(crate) async fn confirm_reads(self: Arc<Self>) {
        loop {
            let reads = self.replica.pending_reads().await;
            match self.options.reads {
                ReadConsistency::Linearizable => reads.answer(&self.confirm(ReadPolicy::ReadIndex).await),
                ReadConsistency::Lease => reads.answer(&self.confirm(ReadPolicy::LeaseRead).await),
                ReadConsistency::Local => {
                    let term = self.replica.leads_in().filter(|_| self.has_majority());
                    reads.answer_locally(&term.ok_or_else(|| self.replica.not_leader()));
                }
            }
        }
    }

    /// Makes sure that this node leads, and has applied everything that was committed before.
    /// Returns the term.
    async fn confirm(&self, policy: ReadPolicy) -> Result<u64, StoreError> {
        if !self.may_read_by(&policy) {
            return Err(self.replica.not_leader());
        }
        // If another node leads now, what this one waits for may never come.
        let limit = 2 * self.options.election_timeout.get();
        let confirmed = timeout(limit, self.raft.ensure_linearizable(policy)).await;
        match confirmed {
            Ok(Ok(_)) => self.replica.leads_in().ok_or_else(|| self.replica.not_leader()),
            Ok(Err(_)) | Err(_) => Err(self.replica.not_leader()),
        }
    }
}
