//! How fast the other nodes answer.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The round trips from a node to the others.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct LatencyReport {
    /// Each node that was asked, by name.
    pub peers: BTreeMap<String, PeerLatency>,
    /// All of them together.
    pub aggregated: LatencyStatistics,
    /// How many of them are healthy.
    pub health_summary: PeerHealthSummary,
}

/// The round trips to one node.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct PeerLatency {
    /// All requests together.
    #[serde(flatten)]
    pub all: LatencyStatistics,
    /// By kind: append_entries, request_vote, install_snapshot.
    pub requests: BTreeMap<String, LatencyStatistics>,
    /// Its last answer, in seconds since the Unix epoch.
    pub last_contact_unix: Option<u64>,
    /// False after three failures in a row.
    pub reachable: bool,
    /// Whether it is reachable and has answered lately.
    pub connection_healthy: bool,
    /// Failures since its last answer.
    pub consecutive_errors: u64,
}

/// The latest round trips, in milliseconds. Without samples the times are null.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct LatencyStatistics {
    /// The mean.
    pub avg: Option<f64>,
    /// The shortest.
    pub min: Option<f64>,
    /// The longest.
    pub max: Option<f64>,
    /// The median.
    pub p50: Option<f64>,
    /// The 90th percentile.
    pub p90: Option<f64>,
    /// The 99th percentile.
    pub p99: Option<f64>,
    /// The latest.
    pub last: Option<f64>,
    /// All requests since the start or the last reset.
    pub sample_count: u64,
    /// Those without an answer.
    pub error_count: u64,
    /// Their share, from 0 to 1.
    pub error_rate: f64,
}

/// The number of nodes by the health of their connection.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct PeerHealthSummary {
    /// Those that answer.
    pub healthy: usize,
    /// The others.
    pub unhealthy: usize,
}
