//! The parameters of `universe:*` about universes and their state.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

use super::yes;

/// Parameters of `universe:analyze`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UniverseAnalyzeParams {
    /// The universe.
    pub(crate) universe: String,
}

/// Parameters of `universe:batch`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UniverseBatchParams {
    /// The operations, in order. A failed or invalid one does not stop the others.
    pub(crate) operations: Vec<Json>,
}

/// Parameters of `universe:benchmark`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UniverseBenchmarkParams {
    /// Whether to run the benchmark; otherwise the last result is returned, if there is one.
    #[serde(default = "yes")]
    pub(crate) run: bool,
}

/// Parameters of `universe:create`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct UniverseCreateParams {
    /// The number of universes, 1 by default.
    pub(crate) count: Option<usize>,
    /// The initial JSON state of each universe.
    pub(crate) state: Map<String, Json>,
    /// A display name.
    pub(crate) name: Option<String>,
    /// The type: what the universes are for, in one word; "default" by default.
    #[serde(rename = "type")]
    pub(crate) kind: Option<String>,
    /// Metadata of the application for each universe.
    pub(crate) metadata: Map<String, Json>,
}

/// Parameters of `universe:fork`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct UniverseForkParams {
    /// The universe to fork.
    pub(crate) universe: Option<String>,
    /// The same; "main" forks the KV keys of the application.
    pub(crate) from: Option<String>,
    /// A snapshot, commit, alias or tag to fork instead of the current state.
    pub(crate) at: Option<String>,
    /// The number of forks, 1 by default.
    pub(crate) count: Option<usize>,
    /// A JSON Merge Patch to apply to the state of each fork.
    #[serde(default)]
    pub(crate) changes: Map<String, Json>,
    /// A display name.
    pub(crate) name: Option<String>,
    /// The type: what the forks are for, in one word; that of the source by default.
    #[serde(rename = "type")]
    pub(crate) kind: Option<String>,
    /// Metadata of the application for each fork, in addition to that of the source.
    #[serde(default)]
    pub(crate) metadata: Map<String, Json>,
    /// Whether the metadata of the source is not inherited.
    #[serde(default)]
    pub(crate) fresh_metadata: bool,
}

/// Parameters of `universe:delete`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UniverseDeleteParams {
    /// The universe.
    pub(crate) universe: String,
}

/// Parameters of `universe:operate`, and an operation of `universe:batch`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UniverseOperateParams {
    /// The universe.
    pub(crate) universe: String,
    /// snapshot, clone, update, branch, merge, analyze, commit, restore, diff or materialize.
    pub(crate) operation: String,
    /// The parameters of the operation.
    #[serde(default)]
    pub(crate) params: Map<String, Json>,
}

/// Parameters of `universe:get`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UniverseGetParams {
    /// The universe.
    pub(crate) universe: String,
    /// A JSON Pointer to a part of the state; the whole state by default.
    #[serde(default)]
    pub(crate) pointer: String,
    /// A snapshot, commit, alias or tag to read instead of the current state.
    pub(crate) at: Option<String>,
    /// Whether to leave out the state.
    #[serde(default, rename = "withoutState")]
    pub(crate) without_state: bool,
}

/// Parameters of `universe:list`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct UniverseListParams {
    /// The cursor of the previous page.
    pub(crate) cursor: Option<String>,
    /// The maximum number of universes to return, at most 1000.
    pub(crate) limit: Option<usize>,
}

/// Parameters of `universe:update`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UniverseUpdateParams {
    /// The universe.
    pub(crate) universe: String,
    /// A JSON Merge Patch, or the whole new state.
    pub(crate) updates: Map<String, Json>,
    /// Whether `updates` is a patch; otherwise it replaces the whole state.
    #[serde(default = "yes")]
    pub(crate) merge: bool,
}

/// Parameters of `universe:write`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UniverseWriteParams {
    /// The universe.
    pub(crate) universe: String,
    /// The files to write or delete.
    pub(crate) files: Vec<WriteFile>,
}

/// A file to write or delete.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct WriteFile {
    /// The relative path, with / as separator.
    pub(crate) path: String,
    /// The content as text.
    pub(crate) text: Option<String>,
    /// The content in base64.
    pub(crate) base64: Option<String>,
    /// Whether to append the content to the existing file.
    #[serde(default)]
    pub(crate) append: bool,
    /// Whether to delete the file.
    #[serde(default)]
    pub(crate) delete: bool,
}

/// Parameters of `universe:files`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UniverseFilesParams {
    /// The universe.
    pub(crate) universe: String,
    /// Lists only paths with this prefix.
    #[serde(default)]
    pub(crate) prefix: String,
    /// The path after which the page starts.
    #[serde(default)]
    pub(crate) after: String,
    /// A snapshot, commit, alias or tag to read instead of the current state.
    pub(crate) at: Option<String>,
    /// The maximum number of files to return, at most 1000.
    pub(crate) limit: Option<usize>,
}

/// Parameters of `universe:read`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UniverseReadParams {
    /// The universe.
    pub(crate) universe: String,
    /// The path of the file.
    pub(crate) path: String,
    /// A snapshot, commit, alias or tag to read instead of the current state.
    pub(crate) at: Option<String>,
    /// The offset of the first byte to read.
    #[serde(default)]
    pub(crate) offset: usize,
}

/// Parameters of `universes:subscribe` and `universes:unsubscribe`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct UniverseEventsParams {
    /// The universe to watch; all of them by default.
    pub(crate) universe: Option<String>,
}
