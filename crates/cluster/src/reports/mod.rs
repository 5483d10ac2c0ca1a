//! What a node answers to an [`AdminRequest`](crate::AdminRequest). Nodes of different versions
//! work together, so unknown members are ignored, and a new one needs a default.

mod changes;
mod latency;
mod snapshots;
mod status;
mod uptime;

pub use changes::{LeaderTransferred, NodeAdded, NodePromoted, NodeRemoved, SnapshotTaken, StatisticsReset};
pub use latency::{LatencyReport, LatencyStatistics, PeerHealthSummary, PeerLatency};
pub use snapshots::{SnapshotEvent, SnapshotReport};
pub use status::{
    ClusterLeader, ClusterPeer, ClusterSnapshot, ClusterStatus, ClusterTlsStatus, LogIndices, NodeRole,
};
pub use uptime::{NodeEvent, NodeRun, UptimeReport};
