//! The parameters of `plugins:*`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

/// Parameters of `plugins:get`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PluginsGetParams {
    /// The name of the plugin.
    pub(crate) name: String,
}

/// Parameters of `plugins:setEach`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct PluginsSetEachParams {
    /// The changes, at most 100.
    #[schemars(length(max = 100))]
    pub(crate) changes: Vec<PluginsSetParams>,
    /// Only checks them.
    #[serde(default)]
    pub(crate) dry_run: bool,
}

/// Parameters of `plugins:set`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct PluginsSetParams {
    /// The name of the plugin.
    pub(crate) name: String,
    /// Whether it is enabled; by default as before.
    #[serde(default)]
    pub(crate) enabled: Option<bool>,
    /// Settings that change. Null gives one its default again.
    #[serde(default)]
    pub(crate) settings: Map<String, Json>,
    /// Whether settings that are not given get their defaults again.
    #[serde(default)]
    pub(crate) replace_settings: bool,
}

/// Parameters of `plugins:recorded`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PluginsRecordedParams {
    /// The name of the plugin.
    pub(crate) name: String,
    /// How many of the last entries to return, at most 1000; by default 100.
    #[serde(default)]
    pub(crate) limit: Option<usize>,
}
