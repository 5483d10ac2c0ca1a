//! Administration: the state of the cluster, and changes that somebody asks for.

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::{ChangeMembers, Instant};
use serde::Serialize;

use crate::admin_request::AdminRequest;
use crate::administrator::AdminError;
use crate::handler::error;
use crate::node::RaftNode;
use crate::raft_types::Member;
use crate::reports::{
    ClusterLeader, ClusterPeer, ClusterSnapshot, ClusterStatus, ClusterTlsStatus, LeaderTransferred,
    LogIndices, NodeAdded, NodePromoted, NodeRemoved, NodeRole, SnapshotReport, SnapshotTaken,
    StatisticsReset,
};
use crate::wire::{NodeRequest, NodeResponse};

/// How long a change waits for the end of an election.
const ELECTION_WAIT: Duration = Duration::from_secs(1);

impl RaftNode {
    /// Executes a request of the operator of the cluster.
    pub(crate) async fn administer(&self, request: AdminRequest) -> NodeResponse {
        match request {
            AdminRequest::Status => done(self.status()),
            AdminRequest::Latency => done(self.statistics.latency()),
            AdminRequest::Uptime { events, sessions } => done(self.statistics.uptime(events, sessions)),
            AdminRequest::Snapshots { events } => done(self.snapshots(events)),
            AdminRequest::Reset { statistics } if self.statistics.reset(&statistics) => {
                done(StatisticsReset { reset: statistics })
            }
            AdminRequest::Reset { statistics } => {
                error(format!("there are no statistics of {statistics}: latency, uptime or snapshots"))
            }
            AdminRequest::Snapshot => {
                self.take_snapshot().await.map_or_else(error, |revision| done(SnapshotTaken { revision }))
            }
            _ if !self.leads_after_election().await => self.redirect(),
            AdminRequest::Add { node, address } => {
                self.add(node.as_deref(), &address).await.map_or_else(error, done)
            }
            AdminRequest::Promote { node } => self.promote(&node).await.map_or_else(error, done),
            AdminRequest::Remove { node } => self.remove(&node).await.map_or_else(error, done),
            AdminRequest::Transfer { node } => self.transfer(node.as_deref()).await.map_or_else(error, done),
        }
    }

    /// Whether this node is the leader, once an election is over. After a transfer, the winner can
    /// be the last to know.
    pub(crate) async fn leads_after_election(&self) -> bool {
        let waiting = self.raft.wait(Some(ELECTION_WAIT));
        let elected = waiting.metrics(|now| now.current_leader.is_some(), "an election").await;
        elected.is_ok() && self.raft.is_leader()
    }

    /// The response of a follower to a request for the leader.
    pub(crate) fn redirect(&self) -> NodeResponse {
        let leader = self.leader().map(|(_, member)| member.address);
        let text = match leader {
            Some(_) => "another node leads the cluster",
            None => "this node knows no leader; try again",
        };
        NodeResponse::Error { text: text.to_owned(), leader }
    }

    /// Finds a node by its name or id.
    pub(crate) fn find(&self, name: &str) -> Result<ClusterPeer, AdminError> {
        let mut found = self.peers();
        found.retain(|peer| peer.name == name || peer.id.to_string() == name);
        match <[ClusterPeer; 1]>::try_from(found) {
            Ok([peer]) => Ok(peer),
            Err(found) if found.is_empty() => Err(AdminError::Unknown(name.to_owned())),
            Err(found) => {
                let ids = Vec::from_iter(found.iter().map(|peer| peer.id.to_string())).join(", ");
                let text = format!(
                    "several nodes are named {name}, because one replaces another: use its id ({ids})"
                );
                Err(AdminError::Refused(text))
            }
        }
    }

    /// Invites a new node. It joins by itself, which may take a while.
    async fn add(&self, name: Option<&str>, address: &str) -> Result<NodeAdded, String> {
        let silent = |error| format!("the node at {address} does not answer: {error}");
        let found = match self.ask(address, NodeRequest::Describe).await.map_err(silent)? {
            NodeResponse::Description(found) => found,
            other => return Err(format!("the node at {address} cannot be added: {}", other.into_error())),
        };
        let known = found.member.name;
        if let Some(name) = name.filter(|name| *name != known) {
            return Err(format!("the node at {address} is named {known}, not {name}"));
        }
        self.check_not_removed(found.node).await?;
        match self.find(&found.node.to_string()) {
            Ok(peer) if peer.address == found.member.address => {}
            Ok(peer) => return Err(format!("{known} is a member already, at {}", peer.address)),
            Err(_) => {
                let invitation = NodeRequest::Invite { join: self.member.address.clone() };
                if let NodeResponse::Error { text, .. } =
                    self.ask(address, invitation).await.map_err(silent)?
                {
                    return Err(text);
                }
            }
        }
        Ok(NodeAdded { added: known, address: address.to_owned() })
    }

    async fn promote(&self, name: &str) -> Result<NodePromoted, String> {
        let _changing = self.changing.lock().await;
        let peer = self.find(name).map_err(|error| error.to_string())?;
        if !peer.votes {
            let promoted = self.promote_learner(&peer).await;
            promoted.map_err(|problem| format!("{} cannot vote yet: {problem}", peer.name))?;
        }
        Ok(NodePromoted { node: peer.name, votes: true })
    }

    async fn remove(&self, name: &str) -> Result<NodeRemoved, String> {
        let peer = self.find(name).map_err(|error| error.to_string())?;
        let _changing = self.changing.lock().await;
        let voters = BTreeSet::from_iter(self.metrics().membership_config.voter_ids());
        let votes = voters.contains(&peer.id);
        if votes {
            self.check_removable(&peer, &voters).await?;
        }
        let ClusterPeer { id, name, .. } = peer;
        let change = match votes {
            true => ChangeMembers::RemoveVoters(BTreeSet::from([id])),
            false => ChangeMembers::RemoveNodes(BTreeSet::from([id])),
        };
        let changed = self.change(change, false).await;
        changed.map(|()| NodeRemoved { removed: name }).map_err(|error| error.to_string())
    }

    pub(crate) async fn transfer(&self, name: Option<&str>) -> Result<LeaderTransferred, String> {
        self.transfer_to(self.successor(name).await?, name).await
    }

    fn snapshots(&self, events: usize) -> SnapshotReport {
        let current = self.replica.snapshot_file().map(|file| file.meta);
        SnapshotReport {
            log_bytes: self.log.bytes() as u64,
            threshold_bytes: self.snapshot_threshold() as u64,
            ..self.statistics.snapshots(current.as_ref(), events)
        }
    }

    /// Describes the node and what it knows of the others.
    pub(crate) fn status(&self) -> ClusterStatus {
        let (now, peers, tls) = (self.metrics(), self.peers(), self.options.tls.enabled());
        let leader = peers.iter().find(|peer| peer.leads).cloned();
        let (snapshot, indices) = (self.replica.snapshot_file().map(|file| file.meta), self.indices());
        ClusterStatus {
            node: NodeRole {
                id: self.id(),
                name: self.member.name.clone(),
                term: now.current_term,
                state: format!("{:?}", now.state).to_lowercase(),
            },
            leader: leader.map(|ClusterPeer { id, name, address, .. }| ClusterLeader {
                id,
                name,
                address,
                is_leader: id == self.id(),
            }),
            majority: self.has_quorum(),
            catching_up: !self.catch_up.is_reached(&indices, now.state.is_leader()),
            indices,
            level: self.level(),
            peers,
            snapshot: snapshot.map(|meta| ClusterSnapshot {
                revision: meta.revision,
                index: meta.at.index,
                term: meta.at.term,
            }),
            tls: ClusterTlsStatus { enabled: tls, verify_peer: tls },
        }
    }

    pub(crate) fn indices(&self) -> LogIndices {
        let now = self.metrics();
        LogIndices {
            last_log: now.last_log_index,
            commit_index: now.cluster_committed.or(now.local_committed).map(|at| at.index),
            applied_index: now.last_applied.map(|at| at.index),
        }
    }

    pub(crate) fn peers(&self) -> Vec<ClusterPeer> {
        let now = self.metrics();
        let membership = now.membership_config.membership();
        // Until the change is committed, the cluster needs a majority of the former voters too.
        let committed = self.server_metrics().committed_membership_config;
        let voter_sets =
            || committed.membership().get_joint_config().iter().chain(membership.get_joint_config());
        let peer = |(id, member): (&u64, &Member)| {
            let matched = now.replication.as_ref().and_then(|all| all.get(id)).copied().flatten();
            let contact = now.heartbeat.as_ref().and_then(|all| all.get(id)).copied().flatten();
            ClusterPeer {
                id: *id,
                name: member.name.clone(),
                address: member.address.clone(),
                clients: member.clients.clone(),
                votes: voter_sets().all(|voters| voters.contains(id)),
                leads: now.current_leader == Some(*id),
                match_index: matched.map(|at| at.index),
                contact_ms: contact.map(|last| last.elapsed().as_millis() as u64),
                differs_in: self.drift.of(*id),
            }
        };
        membership.nodes().map(peer).collect()
    }
}

pub(crate) fn done(report: impl Serialize) -> NodeResponse {
    serde_json::to_value(report).map_or_else(error, NodeResponse::Done)
}
