//! Whether the cluster can count on a node, as its next leader or for its quorum (the strict
//! reconfiguration check of etcd). Raft itself takes any change of leader or members, and then
//! waits for nodes that may never answer.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use futures_util::future::join_all;
use tokio::time::timeout;

use crate::description::Description;
use crate::node::RaftNode;
use crate::reports::ClusterPeer;
use crate::wire::{NodeRequest, NodeResponse};

impl RaftNode {
    /// What is wrong with this node although it answers. Heartbeats do not tell the leader.
    pub(crate) fn problem(&self) -> Option<&'static str> {
        let stalled = || self.replica.is_disk_stalled().then_some("its disk is stalled");
        let is_stopping = self.draining.load(Ordering::Relaxed) || self.closing.is_cancelled();
        is_stopping.then_some("it is stopping").or_else(stalled)
    }

    /// The nodes that vote.
    pub(crate) fn voters(&self) -> Vec<ClusterPeer> {
        self.peers().into_iter().filter(|peer| peer.votes).collect()
    }

    /// Whether a follower answers the heartbeats of this node.
    pub(crate) fn hears(&self, peer: &ClusterPeer) -> bool {
        !peer.leads && peer.contact_ms.is_some_and(|ms| ms < self.options.election_timeout.as_ms())
    }

    /// Whether the followers that answer its heartbeats are a majority without this node.
    pub(crate) fn followers_are_majority(&self) -> bool {
        let voters = self.voters();
        voters.iter().filter(|peer| self.hears(peer)).count() > voters.len() / 2
    }

    /// On the leader: checks that a node is up, and less than an election timeout behind.
    pub(crate) async fn check_eligible(&self, peer: &ClusterPeer) -> Result<(), String> {
        if peer.id == self.id() {
            return self.problem().map_or(Ok(()), |problem| Err(problem.to_owned()));
        }
        self.description_of(peer).await?.problem.map_or(Ok(()), Err)?;
        let (committed, waiting) = (self.indices().commit_index, self.raft.wait(None));
        let caught_up = waiting.metrics(
            |now| {
                now.replication.as_ref().and_then(|all| *all.get(&peer.id)?).map(|at| at.index) >= committed
            },
            "a follower catches up",
        );
        match timeout(self.options.election_timeout.get(), caught_up).await {
            Ok(Ok(_)) => Ok(()),
            _ => Err("it is behind the leader's log".to_owned()),
        }
    }

    /// Asks a member for its description, which names its problem if it has one.
    pub(crate) async fn description_of(&self, peer: &ClusterPeer) -> Result<Description, String> {
        match self.ask_member(peer.id, &peer.address, NodeRequest::Describe).await {
            Ok(NodeResponse::Description(found)) => Ok(found),
            Ok(other) => Err(other.into_error().to_string()),
            Err(error) => Err(format!("it does not answer ({error})")),
        }
    }

    /// On the leader: checks that one of the `voters` can be removed. That takes a majority both
    /// with it and without it (joint consensus).
    pub(crate) async fn check_removable(
        &self,
        peer: &ClusterPeer,
        voters: &BTreeSet<u64>,
    ) -> Result<(), String> {
        let name = &peer.name;
        if voters.len() == 1 {
            return Err(format!("{name} is the last node that votes: it cannot be removed"));
        }
        // For its clients that would be a crash. It cannot hand over here: it would wait for this
        // request to end.
        if peer.id == self.id() && self.transfers.has_sessions() {
            return Err(format!(
                "{name} serves all clients: let another node lead first (helios cluster transfer)"
            ));
        }
        let rest = self.peers().into_iter().filter(|other| other.id != peer.id && voters.contains(&other.id));
        let eligible = self.check_quorum(&Vec::from_iter(rest)).await.map_err(|problems| {
            format!(
                "without {name} there would be no majority: remove or repair the others first ({problems})"
            )
        })?;
        if eligible > voters.len() / 2 {
            return Ok(());
        }
        self.check_eligible(peer).await.map_err(|problem| {
            format!("the majority for this change needs {name}, but {problem}: remove it while it runs")
        })
    }

    /// Checks that a majority of these voters is eligible, and returns how many are.
    async fn check_quorum(&self, voters: &[ClusterPeer]) -> Result<usize, String> {
        let checks = voters.iter().map(async |peer| {
            self.check_eligible(peer).await.err().map(|problem| format!("{}: {problem}", peer.name))
        });
        let problems = Vec::from_iter(join_all(checks).await.into_iter().flatten());
        if 2 * problems.len() < voters.len() {
            Ok(voters.len() - problems.len())
        } else {
            Err(problems.join("; "))
        }
    }
}
