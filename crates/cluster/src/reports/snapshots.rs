//! The snapshots of a node.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The current snapshot of a node, and what happened since its start.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct SnapshotReport {
    /// `{term}-{index}` of the current snapshot.
    pub id: Option<String>,
    /// The last entry in it.
    pub index: Option<u64>,
    /// The term of that entry.
    pub term: Option<u64>,
    /// The revision of the store in it.
    pub revision: Option<u64>,
    /// Its bytes.
    pub size: Option<u64>,
    /// The time since it came into force.
    pub age_seconds: Option<u64>,
    /// Snapshots that this node has written.
    pub created: u64,
    /// Snapshots that another node has sent.
    pub received: u64,
    /// Snapshots that this node has started with.
    pub restored: u64,
    /// Snapshots that could not be written or received.
    pub failures: u64,
    /// The mean time to write one.
    pub mean_duration_ms: u64,
    /// The size of the log since the snapshot.
    pub log_bytes: u64,
    /// The size of the log at which the next one is taken.
    pub threshold_bytes: u64,
    /// What happened, the newest first.
    pub history: Vec<SnapshotEvent>,
}

/// What happened to a snapshot.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct SnapshotEvent {
    /// When, in milliseconds since the Unix epoch.
    pub at: u64,
    /// created, received, restored or failed.
    pub r#type: String,
    /// How long it took.
    pub duration_ms: u64,
    /// Its bytes.
    pub size: Option<u64>,
    /// The last entry in it.
    pub index: Option<u64>,
    /// The term of that entry.
    pub term: Option<u64>,
}
