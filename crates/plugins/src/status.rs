//! What administrators see of a plugin.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::manifest::Manifest;

/// A plugin and its state.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PluginStatus {
    /// Its name.
    pub name: String,
    /// Where it comes from: `built-in`, `application` (compiled in) or `folder`.
    pub origin: String,
    /// Whether it works.
    pub state: PluginState,
    /// Why it does not work although it is enabled.
    pub problem: Option<String>,
    /// The settings that an administrator has given.
    pub settings: Json,
    /// What it is and may do; null if its manifest cannot be read.
    pub manifest: Option<Manifest>,
    /// What its calls have done since the server was started.
    pub stats: PluginStats,
}

/// Whether a plugin works.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum PluginState {
    /// It is not enabled.
    Disabled,
    /// It is called.
    Running,
    /// It has failed several times in a row, and is left alone for half a minute.
    Suspended,
    /// It is enabled and cannot be used.
    Failed,
}

/// What the calls of a plugin have done.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PluginStats {
    /// All calls.
    pub calls: u64,
    /// Calls that have failed.
    pub failures: u64,
    /// Commands that it has refused.
    pub refused: u64,
    /// Events that it was too slow for.
    pub dropped_events: u64,
    /// The mean time of a call in microseconds.
    pub average_us: f64,
    /// The last failure.
    pub last_error: Option<String>,
}
