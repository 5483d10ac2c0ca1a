//! A leader to which the others cannot connect hands over. In such an asymmetric partition, caused
//! by a firewall for example, Raft goes on: the leader opens its connections. But followers open
//! those for their clients, so they could serve nobody.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep;

use crate::node::RaftNode;
use crate::reports::ClusterPeer;
use crate::wire::{NodeRequest, NodeResponse};

/// Time between probes. Two in a row must fail.
const INTERVAL: Duration = Duration::from_secs(5);

impl RaftNode {
    /// Lets another node lead whenever a majority cannot connect to this one.
    pub(crate) async fn watch_reachability(self: Arc<Self>) {
        let mut was_unreachable = false;
        loop {
            sleep(INTERVAL).await;
            let successor = self.better_connected().await;
            let is_confirmed = std::mem::replace(&mut was_unreachable, successor.is_some());
            let Some(successor) = successor.filter(|_| is_confirmed) else { continue };
            let address = &self.member.address;
            tracing::warn!(address, "this leader hands over: the other nodes cannot connect to its address");
            self.give_way_to(successor).await;
            was_unreachable = false;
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

    /// A follower that can lead, if a majority reaches each other but not this leader.
    async fn better_connected(&self) -> Option<ClusterPeer> {
        if !self.can_be_replaced() {
            return None;
        }
        let voters = self.voters();
        let majority = voters.len() / 2 + 1;
        let probes = voters.into_iter().filter(|peer| !peer.leads).map(async |peer| {
            let answer = self.ask(&peer.address, NodeRequest::ProbeLeader).await;
            let is_cut_off = matches!(answer, Ok(NodeResponse::Done(is_cut_off)) if is_cut_off == true);
            (is_cut_off && self.check_eligible(&peer).await.is_ok()).then_some(peer)
        });
        let mut cut_off = Vec::from_iter(join_all(Vec::from_iter(probes)).await.into_iter().flatten());
        if cut_off.len() >= majority && self.can_be_replaced() { cut_off.pop() } else { None }
    }

    async fn reaches(&self, peer: &ClusterPeer) -> bool {
        peer.id == self.id() || self.description_of(peer).await.is_ok()
    }
}
