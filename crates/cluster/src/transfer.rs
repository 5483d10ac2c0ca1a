//! Leadership transfer. The server of the node, if it has one, first hands its clients over.

use std::cmp::Reverse;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::sync::{Semaphore, mpsc, oneshot};

use crate::node::RaftNode;
use crate::reports::{ClusterPeer, LeaderTransferred};

/// Time between attempts to hand over. One that fails disconnects all clients.
const RETRY: Duration = Duration::from_secs(30);

/// A leadership transfer that waits for the server of this node. To refuse it, drop it.
#[derive(Debug)]
pub struct TransferRequest {
    ready: oneshot::Sender<()>,
    /// Closed at the end of the transfer.
    over: oneshot::Receiver<()>,
    still_serves: Arc<AtomicBool>,
}

impl TransferRequest {
    /// Makes the other nodes keep their new clients for the next leader. Until then, they forward
    /// them to this one.
    pub fn hold_clients(&self) {
        // SeqCst: a client that reserves its place in the queue after this call must be refused.
        self.still_serves.store(false, Ordering::SeqCst);
    }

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
    /// Whether the server takes new clients although a transfer has begun.
    still_serves: Arc<AtomicBool>,
    /// Whether the server has sessions, rather than the port of the store alone.
    has_sessions: AtomicBool,
}

impl Default for Transfers {
    fn default() -> Self {
        Self {
            turn: Semaphore::new(1),
            server: OnceLock::new(),
            still_serves: Arc::default(),
            has_sessions: AtomicBool::new(false),
        }
    }
}

impl Transfers {
    /// Makes transfers wait for the receiver, until it is closed. Only the first one gets them.
    pub(crate) fn subscribe(&self, has_sessions: bool) -> mpsc::Receiver<TransferRequest> {
        self.has_sessions.store(has_sessions, Ordering::Relaxed);
        let (sender, requests) = mpsc::channel(1);
        self.server.get_or_init(|| sender);
        requests
    }

    /// Waits until the server has handed over. It learns of the end of the transfer when the result
    /// is dropped.
    async fn prepare(&self) -> Result<oneshot::Sender<()>, String> {
        let ((ready, prepared), (end, over)) = (oneshot::channel(), oneshot::channel());
        self.still_serves.store(true, Ordering::Relaxed);
        let request = TransferRequest { ready, over, still_serves: Arc::clone(&self.still_serves) };
        if let Some(server) = self.server.get()
            && server.send(request).await.is_ok()
        {
            prepared.await.map_err(|_| "the leader stops, or has changed meanwhile")?;
        }
        self.still_serves.store(false, Ordering::Relaxed);
        Ok(end)
    }

    /// Whether the node has a server, whose sessions a transfer hands over.
    pub(crate) fn has_sessions(&self) -> bool {
        self.has_sessions.load(Ordering::Relaxed)
    }

    /// Whether a transfer has begun and not ended.
    pub(crate) fn is_running(&self) -> bool {
        self.turn.available_permits() == 0
    }
}

impl RaftNode {
    /// Whether this node takes clients of others. During a transfer, they wait there for the next
    /// leader.
    pub(crate) fn takes_clients(&self) -> bool {
        self.leads() && (!self.transfers.is_running() || self.transfers.still_serves.load(Ordering::SeqCst))
    }

    /// The node that is to lead: the named one if it is eligible, or else the other eligible voter
    /// with the most entries.
    pub(crate) async fn successor(&self, name: Option<&str>) -> Result<ClusterPeer, String> {
        if let Some(name) = name {
            let peer = self.find(name).map_err(|error| error.to_string())?;
            return self.check_successor(&peer).await.map(|()| peer);
        }
        let mut voters = self.peers();
        voters.retain(|peer| peer.votes && peer.id != self.id());
        // In an idle cluster, a node that has failed has all entries too.
        voters.sort_by_key(|peer| (Reverse(peer.match_index), peer.contact_ms.unwrap_or(u64::MAX)));
        let mut problems = Vec::new();
        for peer in voters {
            match self.check_successor(&peer).await {
                Ok(()) => return Ok(peer),
                Err(problem) => problems.push(problem),
            }
        }
        Err(if problems.is_empty() {
            "there is no other node that votes".to_owned()
        } else {
            problems.join("; ")
        })
    }

    /// Raft never cancels a transfer: it writes nothing more until another node leads.
    async fn check_successor(&self, peer: &ClusterPeer) -> Result<(), String> {
        let checked =
            if peer.votes { self.check_eligible(peer).await } else { Err("it does not vote yet".to_owned()) };
        checked.map_err(|problem| format!("{} cannot lead: {problem}", peer.name))
    }

    /// How long a successor may take to lead.
    pub(crate) fn transfer_timeout(&self) -> Duration {
        4 * self.options.election_timeout.get()
    }

    /// Whether this node leads, and the others can elect a successor without its vote.
    pub(crate) fn can_be_replaced(&self) -> bool {
        self.leads() && !self.transfers.is_running() && self.followers_are_majority()
    }

    /// Hands over because this node has a fault. If that fails, it waits until the next attempt is
    /// due.
    pub(crate) async fn give_way_to(&self, successor: ClusterPeer) {
        // Its fault may keep it from learning who has taken over.
        if let Err(reason) = self.transfer_to(successor, None).await
            && self.leads()
        {
            tracing::warn!(reason, "leadership was not handed over");
            tokio::time::sleep(RETRY).await;
        }
    }

    /// Hands leadership over to the [`RaftNode::successor`] for `name`, and waits until it leads.
    pub(crate) async fn transfer_to(
        &self,
        mut successor: ClusterPeer,
        name: Option<&str>,
    ) -> Result<LeaderTransferred, String> {
        if successor.id != self.id() {
            let _turn = self.transfers.turn.acquire().await.map_err(|error| error.to_string())?;
            let _end = self.transfers.prepare().await?;
            if self.draining.load(Ordering::Relaxed) {
                return Err("the leader stops, and hands over when its server has drained".to_owned());
            }
            // The server may have taken seconds to finish its requests.
            match self.check_successor(&successor).await {
                Ok(()) => {}
                // Nobody is served meanwhile, so a silent node is not asked twice.
                Err(problem) if name.is_some() => return Err(problem),
                Err(_) => successor = self.successor(None).await?,
            }
            self.let_lead(&successor).await?;
        }
        Ok(LeaderTransferred { leader: Some(successor.name) })
    }

    /// Hands leadership over because this node stops. Its server has drained already.
    pub(crate) async fn hand_over(&self) -> Result<(), String> {
        let _turn = self.transfers.turn.acquire().await.map_err(|error| error.to_string())?;
        if !self.leads_after_election().await {
            return Ok(());
        }
        self.let_lead(&self.successor(None).await?).await
    }

    async fn let_lead(&self, successor: &ClusterPeer) -> Result<(), String> {
        let (id, limit) = (successor.id, self.transfer_timeout());
        self.raft.trigger().transfer_leader(id).await.map_err(|error| error.to_string())?;
        let took_over = self.raft.wait(Some(limit)).current_leader(id, "a transfer of leadership").await;
        took_over.map(drop).map_err(|_| format!("{} did not take over in time", successor.name))
    }
}
