//! What a node tells others about itself: for discovery, health checks and the clock.

use serde::{Deserialize, Serialize};
use store::DiskSpace;

use crate::node::RaftNode;
use crate::raft_types::Member;

/// Who a node is.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Description {
    /// Its id.
    pub node: u64,
    /// Its name and addresses.
    pub member: Member,
    /// Whether it belongs to a cluster.
    pub belongs: bool,
    /// Where the leader is, if it knows one.
    pub leader: Option<String>,
    /// Its `cluster.client_url`, while it can take clients.
    #[serde(default)]
    pub client_url: Option<String>,
    /// Its system clock, in milliseconds since the Unix epoch. Older versions do not say it.
    #[serde(default)]
    pub clock_ms: Option<u64>,
    /// Why it must not lead or count for a quorum now.
    #[serde(default)]
    pub problem: Option<String>,
    /// Whether it has no leader, is catching up or does not vote. Older versions do not say it.
    #[serde(default)]
    pub is_unready: bool,
    /// The id of the history of its cluster, if it has one.
    #[serde(default)]
    pub history: Option<u64>,
    /// Whether it has the data of a store without a cluster. Older versions do not say it.
    #[serde(default)]
    pub imported: Option<bool>,
    /// Whether its disk has plenty of room. Older versions do not say it.
    #[serde(default)]
    pub has_disk_space: bool,
}

impl RaftNode {
    pub(crate) fn describe(&self) -> Description {
        let leader = self.leader().map(|(_, member)| member.address);
        Description {
            node: self.id(),
            member: self.member.clone(),
            belongs: self.belongs(),
            leader,
            client_url: self.client_url(),
            clock_ms: Some(self.store().clock().unguarded_ms()),
            history: self.replica.history(),
            imported: Some(self.replica.imported()),
            has_disk_space: self.store().disk_space() == DiskSpace::Enough,
            problem: self.problem().map(str::to_owned),
            is_unready: self.status().problem().is_some(),
        }
    }
}
