//! The answers to changes of a cluster.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A node that was invited. It joins by itself.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct NodeAdded {
    /// Its name.
    pub added: String,
    /// Its address for other nodes.
    pub address: String,
}

/// A learner that has become a voter.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct NodePromoted {
    /// Its name.
    pub node: String,
    /// Always true.
    pub votes: bool,
}

/// A node that was removed.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct NodeRemoved {
    /// Its name.
    pub removed: String,
}

/// A leadership transfer.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct LeaderTransferred {
    /// The name of the next leader.
    pub leader: Option<String>,
}

/// A snapshot that was taken.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct SnapshotTaken {
    /// The revision of the store in it.
    pub revision: u64,
}

/// Statistics that were reset.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct StatisticsReset {
    /// latency, uptime or snapshots.
    pub reset: String,
}
