//! A leader to which the others cannot connect hands over. In such an asymmetric partition, caused
//! by a firewall for example, Raft goes on: the leader opens its connections. But followers open
//! those for their clients, so they could serve nobody.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use crate::node::RaftNode;
use crate::reports::ClusterPeer;
use crate::wire::{NodeRequest, NodeResponse};

/// Time between probes, and for how long all must fail.
const INTERVAL: Duration = Duration::from_secs(5);

/// Time between probes once one has failed, so that two short outages do not look like a long one.
const RETRY: Duration = Duration::from_millis(100);

impl RaftNode {
    /// Lets another node lead whenever a majority cannot connect to this one.
    pub(crate) async fn watch_reachability(self: Arc<Self>) {
        loop {
            sleep(INTERVAL).await;
            let Some(successor) = self.better_connected().await else { continue };
            let address = &self.member.address;
            tracing::warn!(address, "this leader hands over: the other nodes cannot connect to its address");
            self.give_way_to(successor).await;
        }
    }

    /// Answers [`NodeRequest::ProbeLeader`].
    pub(crate) async fn reaches_majority_but_not_leader(&self) -> bool {
        let voters = self.voters();
        let Some(leader) = voters.iter().find(|peer| peer.leads) else { return false };
        if self.reaches(leader).await {
            return false;
        }
        let probes = Vec::from_iter(voters.iter().filter(|peer| !peer.leads).map(|peer| self.reaches(peer)));
        join_all(probes).await.into_iter().filter(|is_reached| *is_reached).count() > voters.len() / 2
    }

    /// A follower that can lead, if a majority stays cut off from this leader.
    async fn better_connected(&self) -> Option<ClusterPeer> {
        let mut cut_off = self.cut_off_majority().await?;
        let since = Instant::now();
        while since.elapsed() < INTERVAL {
            sleep(RETRY).await;
            cut_off = self.cut_off_majority().await?;
        }
        let checks =
            cut_off.into_iter().map(async |peer| self.check_eligible(&peer).await.is_ok().then_some(peer));
        let mut eligible = Vec::from_iter(join_all(Vec::from_iter(checks)).await.into_iter().flatten());
        if eligible.len() > self.voters().len() / 2 && self.can_be_replaced() { eligible.pop() } else { None }
    }

    /// The followers that reach each other but not this leader, if they are a majority.
    async fn cut_off_majority(&self) -> Option<Vec<ClusterPeer>> {
        if !self.can_be_replaced() {
            return None;
        }
        let voters = self.voters();
        let majority = voters.len() / 2 + 1;
        let probes = voters.into_iter().filter(|peer| !peer.leads).map(async |peer| {
            let answer = self.ask(&peer.address, NodeRequest::ProbeLeader).await;
            matches!(answer, Ok(NodeResponse::Done(is_cut_off)) if is_cut_off == true).then_some(peer)
        });
        let cut_off = Vec::from_iter(join_all(Vec::from_iter(probes)).await.into_iter().flatten());
        (cut_off.len() >= majority).then_some(cut_off)
    }

    /// Whether a new connection to a node can be opened.
    async fn reaches(&self, peer: &ClusterPeer) -> bool {
        let is_peer = |answer| matches!(answer, NodeResponse::Description(found) if found.node == peer.id);
        peer.id == self.id() || self.ask(&peer.address, NodeRequest::Describe).await.is_ok_and(is_peer)
    }
}
