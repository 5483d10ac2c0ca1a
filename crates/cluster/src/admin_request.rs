//! What an operator can ask of a node.

use serde::{Deserialize, Serialize};

/// A request of the operator of the cluster.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AdminRequest {
    /// The state of the node.
    Status,
    /// How fast the other nodes answer this one.
    Latency,
    /// How long the node has run, and in which role.
    Uptime {
        /// How many events to list.
        events: usize,
        /// How many runs to list.
        sessions: usize,
    },
    /// The snapshots of the node.
    Snapshots {
        /// How many events to list.
        events: usize,
    },
    /// Forgets what one of the three is about.
    Reset {
        /// "latency", "uptime" or "snapshots".
        statistics: String,
    },
    /// Adds a node that runs and is new.
    Add {
        /// Its name, if it must be that one.
        node: Option<String>,
        /// Its address for other nodes.
        address: String,
    },
    /// Lets a node that only follows vote.
    Promote {
        /// Its name or id.
        node: String,
    },
    /// Removes a node.
    Remove {
        /// Its name or id.
        node: String,
    },
    /// Makes another node the leader.
    Transfer {
        /// Its name or id; `None` is the one with the most entries.
        node: Option<String>,
    },
    /// Takes a snapshot.
    Snapshot,
}
