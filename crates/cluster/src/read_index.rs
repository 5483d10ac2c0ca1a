//! Follower reads (ReadIndex): a node asks the leader for its commit index, and waits until it has
//! applied that much. Its own store then has every write that was answered before the question.

use std::fmt::{self, Debug};
use std::io;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use openraft::ReadPolicy;
use tokio::time::timeout;

use crate::network::{Dial, NodeLink};
use crate::node::RaftNode;
use crate::options::ReadConsistency;
use crate::relay::Relay;
use crate::tcp::TcpLink;
use crate::wire::{NodeRequest, NodeResponse};

/// Makes reads from the store of this node linearizable, whether it leads or follows.
pub struct ReadIndex {
    relay: Relay,
    /// The connection to the leader that has answered last, and its id.
    leader: Option<(u64, TcpLink)>,
}

impl ReadIndex {
    /// Creates it for the node of a relay. It connects to the leader when it is used.
    pub fn new(relay: Relay) -> Self {
        Self { relay, leader: None }
    }

    /// Waits until this node has applied every write that was answered before the call.
    ///
    /// # Errors
    /// If the leader changes or has no majority, or after four election timeouts.
    pub fn catch_up(&mut self) -> BoxFuture<'_, io::Result<()>> {
        async move {
            let (node, leader_changed) = (Arc::clone(&self.relay.node), self.relay.leader_changed());
            let limit = 2 * node.options.election_timeout.get();
            let index = tokio::select! {
                index = timeout(limit, self.ask_leader()) => {
                    index.map_err(|_| io::Error::other("the leader does not answer"))??
                }
                _ = leader_changed => return Err(io::Error::other("the leader has changed")),
            };
            let applied = node.raft.wait(Some(limit)).applied_index_at_least(Some(index), "read").await;
            applied.map(drop).map_err(|_| io::Error::other("this node is behind the leader"))
        }
        .boxed()
    }

    async fn ask_leader(&mut self) -> io::Result<u64> {
        let Relay { node, dialer, .. } = &self.relay;
        let (id, member) = node.leader().ok_or_else(|| io::Error::other("the cluster has no leader"))?;
        if id == node.id() {
            return node.read_index().await.map_err(io::Error::other);
        }
        let known = self.leader.take().filter(|(known, _)| *known == id);
        let mut link = known.map_or_else(|| dialer.dial(Some(id), &member.address), |(_, link)| link);
        let (response, _) = link.call(NodeRequest::ReadIndex, Vec::new()).await?;
        self.leader = Some((id, link));
        match response {
            NodeResponse::Done(index) => Ok(serde_json::from_value(index)?),
            other => Err(other.into_error()),
        }
    }
}

impl Debug for ReadIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ReadIndex").field(&self.relay).finish()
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
        match timeout(2 * self.options.election_timeout.get(), self.raft.get_read_linearizer(policy)).await {
            Ok(Ok(confirmed)) => Ok(confirmed.read_log_id().index()),
            Ok(Err(_)) | Err(_) => Err("no majority has confirmed the leader"),
        }
    }
}
