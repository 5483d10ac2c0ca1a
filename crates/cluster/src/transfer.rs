//! Leadership transfer. The server of the node, if it has one, first hands its clients over.

use std::cmp::Reverse;
use std::sync::OnceLock;
use std::time::Duration;

use tokio::sync::{Semaphore, mpsc, oneshot};

use crate::node::RaftNode;
use crate::reports::{ClusterPeer, LeaderTransferred};
use crate::wire::NodeRequest;

/// A leadership transfer that waits for the server of this node. To refuse it, drop it.
#[derive(Debug)]
pub struct TransferRequest {
    ready: oneshot::Sender<()>,
    /// Closed at the end of the transfer.
    over: oneshot::Receiver<()>,
}

impl TransferRequest {
    /// Lets the transfer go on, and completes when it has succeeded or failed.
    pub async fn proceed(self) {
        // Nobody waits if the node has stopped meanwhile.
        let _ = self.ready.send(());
        let _ = self.over.await;
    }
}

/// The leadership transfers of a node.
#[derive(Debug)]
pub(crate) struct Transfers {
    /// One at a time.
    turn: Semaphore,
    /// The way to the server, if the node has one.
    server: OnceLock<mpsc::Sender<TransferRequest>>,
}

impl Default for Transfers {
    fn default() -> Self {
        Self { turn: Semaphore::new(1), server: OnceLock::new() }
    }
}

impl Transfers {
    /// Makes transfers wait for the receiver, until it is closed. Only the first one gets them.
    pub(crate) fn subscribe(&self) -> mpsc::Receiver<TransferRequest> {
        let (sender, requests) = mpsc::channel(1);
        self.server.get_or_init(|| sender);
        requests
    }

    /// Waits until the server has handed over. It learns of the end of the transfer when the result
    /// is dropped.
    async fn prepare(&self) -> Result<oneshot::Sender<()>, String> {
        let ((ready, prepared), (end, over)) = (oneshot::channel(), oneshot::channel());
        if let Some(server) = self.server.get()
            && server.send(TransferRequest { ready, over }).await.is_ok()
        {
            prepared.await.map_err(|_| "the leader stops, or has changed meanwhile")?;
        }
        Ok(end)
    }
}

impl RaftNode {
    /// Whether this node takes clients of others. During a transfer, they wait there for the next
    /// leader.
    pub(crate) fn takes_clients(&self) -> bool {
        self.leads() && self.transfers.turn.available_permits() > 0
    }

    /// The node that is to lead: the named one if it can, or else the other voter with the most
    /// entries.
    pub(crate) async fn successor(&self, name: Option<&str>) -> Result<ClusterPeer, String> {
        let mut voters = self.peers().into_iter().filter(|peer| peer.votes);
        let Some(name) = name else {
            // In an idle cluster, a node that has failed has all entries too.
            let rank = |peer: &ClusterPeer| (peer.match_index, Reverse(peer.contact_ms.unwrap_or(u64::MAX)));
            let best = voters.filter(|peer| peer.id != self.id()).max_by_key(rank);
            return best.ok_or_else(|| "there is no other node that votes".to_owned());
        };
        let id = self.find(name).map_err(|error| error.to_string())?.id;
        let peer = voters.find(|peer| peer.id == id);
        let peer = peer.ok_or_else(|| format!("{name} cannot lead: it does not vote yet"))?;
        match self.ask(&peer.address, NodeRequest::Describe).await {
            Ok(_) => Ok(peer),
            Err(error) => Err(format!("{name} cannot lead: it does not answer ({error})")),
        }
    }

    /// How long a successor may take to lead.
    pub(crate) fn transfer_timeout(&self) -> Duration {
        4 * self.options.election_timeout.get()
    }

    /// Hands leadership over, and waits until the successor leads.
    pub(crate) async fn transfer_to(&self, successor: ClusterPeer) -> Result<LeaderTransferred, String> {
        let ClusterPeer { id, name, .. } = successor;
        if id != self.id() {
            let _turn = self.transfers.turn.acquire().await.map_err(|error| error.to_string())?;
            let _end = self.transfers.prepare().await?;
            self.raft.trigger().transfer_leader(id).await.map_err(|error| error.to_string())?;
            let limit = self.transfer_timeout();
            let took_over = self.raft.wait(Some(limit)).current_leader(id, "a transfer of leadership").await;
            took_over.map_err(|_| format!("{name} did not take over in time"))?;
        }
        Ok(LeaderTransferred { leader: Some(name) })
    }
}
