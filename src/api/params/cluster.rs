//! The parameters of `cluster:*`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Parameters of methods about one node.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct AboutNode {
    /// The name of the node; the leader if absent.
    pub(crate) node: Option<String>,
    /// The most events to list.
    pub(crate) events: Option<usize>,
    /// The most runs of the process to list.
    pub(crate) sessions: Option<usize>,
}

/// Parameters of `cluster:reset`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ClusterResetParams {
    /// The name of the node; the leader if absent.
    pub(crate) node: Option<String>,
    /// The statistics to reset: "latency", "uptime" or "snapshots".
    pub(crate) statistics: String,
}

/// Parameters of `cluster:addNode`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ClusterAddNodeParams {
    /// Its name, if it must be that one.
    pub(crate) node: Option<String>,
    /// Its address and port for other nodes.
    pub(crate) address: String,
}

/// Parameters of methods that change one node.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct OneNode {
    /// Its name or id.
    pub(crate) node: String,
}

/// Parameters of methods that choose a node by themselves.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct AnyNode {
    /// The name of the node: for a transfer, the node with the most entries if absent; otherwise
    /// the leader.
    pub(crate) node: Option<String>,
}
