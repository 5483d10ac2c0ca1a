//! The status of a cluster, as one node sees it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The committed entries that a node may lack and still be ready. A rolling restart must wait for
/// one that lacks more: until then it does not count for a majority.
const LAG_MAX: u64 = 1_000;

/// A node, and what it knows of the others.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ClusterStatus {
    /// The node that answers.
    pub node: NodeRole,
    /// The leader, if one is known.
    pub leader: Option<ClusterLeader>,
    /// The log positions of this node.
    pub indices: LogIndices,
    /// False on a leader that a majority has not answered lately.
    pub majority: bool,
    /// Whether this node waits for a snapshot, or lacks what was committed while it was away.
    #[serde(default)]
    pub catching_up: bool,
    /// The protocol level that all nodes understand.
    pub level: u32,
    /// All nodes, including this one.
    pub peers: Vec<ClusterPeer>,
    /// The current snapshot of this node.
    pub snapshot: Option<ClusterSnapshot>,
    /// How the nodes are connected.
    pub tls: ClusterTlsStatus,
}

/// A node and its role.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct NodeRole {
    /// Its id, which no other node ever gets.
    pub id: u64,
    /// Its name.
    pub name: String,
    /// Its current term.
    pub term: u64,
    /// leader, follower, candidate, learner or shutdown.
    pub state: String,
}

/// The leader of a cluster.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ClusterLeader {
    /// Its id.
    pub id: u64,
    /// Its name.
    pub name: String,
    /// Its address for other nodes.
    pub address: String,
    /// Whether it is the node that answers.
    pub is_leader: bool,
}

/// Positions in the Raft log.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct LogIndices {
    /// The last entry.
    pub last_log: Option<u64>,
    /// The last entry that a majority has.
    pub commit_index: Option<u64>,
    /// The last entry that is in the store.
    pub applied_index: Option<u64>,
}

impl ClusterStatus {
    /// Why this node is not ready; `None` if it hears a leader, has caught up and is a voter.
    pub fn problem(&self) -> Option<&'static str> {
        let votes = self.peers.iter().any(|peer| peer.id == self.node.id && peer.votes);
        if self.leader.is_none() || !self.majority {
            Some("no leader")
        } else if self.catching_up || self.indices.lag_of(self.indices.applied_index) > LAG_MAX {
            Some("catching up")
        } else {
            (!votes).then_some("not a voter")
        }
    }
}

impl LogIndices {
    /// The replication lag of a node that has the entries up to `index`: the committed ones that
    /// it lacks.
    pub fn lag_of(&self, index: Option<u64>) -> u64 {
        self.commit_index.unwrap_or(0).saturating_sub(index.unwrap_or(0))
    }
}

/// A member of a cluster.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ClusterPeer {
    /// Its id.
    pub id: u64,
    /// Its name.
    pub name: String,
    /// Its address for other nodes.
    pub address: String,
    /// The address of its store's port; empty without one.
    pub clients: String,
    /// False for a learner.
    pub votes: bool,
    /// Whether it is the leader.
    pub leads: bool,
    /// The last entry that it has. Only the leader knows.
    pub match_index: Option<u64>,
    /// Milliseconds since its last answer. Only the leader knows.
    pub contact_ms: Option<u64>,
    /// The options in which it differs from the node that answers; null if they were not compared.
    #[serde(default)]
    pub differs_in: Option<Vec<String>>,
}

/// The position of a snapshot.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ClusterSnapshot {
    /// The revision of the store in it.
    pub revision: u64,
    /// The last entry in it.
    pub index: u64,
    /// The term of that entry.
    pub term: u64,
}

/// TLS between the nodes.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ClusterTlsStatus {
    /// Whether it is used.
    pub enabled: bool,
    /// Whether both sides show a certificate.
    pub verify_peer: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_ready_once_it_has_caught_up_and_votes() {
        let status = |applied: u64, votes: bool| ClusterStatus {
            leader: Some(ClusterLeader::default()),
            majority: true,
            indices: LogIndices { last_log: None, commit_index: Some(5_000), applied_index: Some(applied) },
            peers: vec![ClusterPeer { votes, ..ClusterPeer::default() }],
            ..ClusterStatus::default()
        };
        assert_eq!(status(10, true).problem(), Some("catching up"));
        assert_eq!(status(4_990, false).problem(), Some("not a voter"));
        assert_eq!(status(4_990, true).problem(), None);
    }
}
