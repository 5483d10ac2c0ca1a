//! How long a node has run, and in which role.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The uptime history of a node. A session is one run of its process.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct UptimeReport {
    /// The length of this run.
    pub current_seconds: u64,
    /// The length of all runs.
    pub total_uptime_seconds: u64,
    /// The downtime between the runs.
    pub total_downtime_seconds: u64,
    /// The longest run.
    pub longest_session_seconds: Option<u64>,
    /// The shortest run.
    pub shortest_session_seconds: Option<u64>,
    /// The mean length of a run.
    pub average_session_seconds: u64,
    /// The share of 24h, 7d, 30d and all in which it ran.
    pub uptime_percentage: BTreeMap<String, f64>,
    /// The time in each role.
    pub role_seconds: BTreeMap<String, u64>,
    /// The share of its uptime in which it led, from 0 to 1.
    pub leadership_ratio: f64,
    /// The terms in which it was a candidate.
    pub elections: u64,
    /// The terms in which it led.
    pub terms_as_leader: u64,
    /// Starts after the first one.
    pub restarts: u64,
    /// Runs that ended without a graceful shutdown.
    pub crashes: u64,
    /// The mean time between crashes.
    pub mtbf_seconds: f64,
    /// Starts, crashes and changes of role, the newest first.
    pub events: Vec<NodeEvent>,
    /// The runs, the newest first.
    pub sessions: Vec<NodeRun>,
}

/// A start, a crash or a change of role.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct NodeEvent {
    /// When, in milliseconds since the Unix epoch.
    pub at: u64,
    /// started, crashed, or the new role.
    pub r#type: String,
    /// The term of a new role.
    pub term: u64,
}

/// One run of the process. Times are in milliseconds since the Unix epoch.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct NodeRun {
    /// When it began.
    pub began: u64,
    /// When it was last known to run.
    pub seen: u64,
    /// Whether it ended with a graceful shutdown.
    pub stopped: bool,
}
