//! The parameters of `universe:*` about commits and merges.

use std::collections::{BTreeMap, HashSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use universes::{ConflictResolution, MergeSide, MergeStrategy};

/// Parameters of `universe:commit`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UniverseCommitParams {
    /// The universe.
    pub(crate) universe: String,
    /// The commit message.
    #[serde(default)]
    pub(crate) message: String,
    /// The author; by default the name of the caller.
    pub(crate) author: Option<String>,
    /// A display name.
    pub(crate) name: Option<String>,
    /// A description.
    pub(crate) description: Option<String>,
    /// Labels to find the commit by.
    #[serde(default)]
    pub(crate) tags: Vec<String>,
}

/// Parameters of `universe:log`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UniverseLogParams {
    /// The universe; required if `from` is missing.
    pub(crate) universe: Option<String>,
    /// A snapshot, commit, alias or tag to start from.
    pub(crate) from: Option<String>,
    /// The maximum number of commits to return, at most 10000.
    pub(crate) limit: Option<usize>,
}

/// Parameters of `universe:restore`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct UniverseRestoreParams {
    /// The universe.
    pub(crate) universe: String,
    /// The snapshot, commit, alias or tag to restore.
    pub(crate) to: String,
    /// Whether only the files are restored, and the JSON and the keys stay as they are.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) files_only: bool,
}

/// Parameters of `universe:diff`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UniverseDiffParams {
    /// A universe, or a snapshot, commit, alias or tag.
    pub(crate) from: String,
    /// The universe, snapshot, commit, alias or tag to compare with.
    pub(crate) to: String,
    /// The maximum number of paths to list, at most 10000.
    pub(crate) limit: Option<usize>,
    /// Whether the response includes the values.
    #[serde(default)]
    pub(crate) values: bool,
}

/// Parameters of `universe:tag`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UniverseTagParams {
    /// The name of the tag.
    pub(crate) name: String,
    /// The universe whose last commit is tagged.
    pub(crate) universe: Option<String>,
    /// The snapshot, commit, alias or tag to set the tag on.
    pub(crate) at: Option<String>,
    /// Whether to delete the tag.
    #[serde(default)]
    pub(crate) delete: bool,
}

/// Parameters of `universe:tags`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct UniverseTagsParams {
    /// Only the tag of this name.
    pub(crate) name: Option<String>,
    /// Only the tags on the commits with these ids.
    pub(crate) commits: Option<HashSet<String>>,
    /// How many tags to skip.
    pub(crate) offset: usize,
    /// The maximum number of tags: 1000 by default, and at most.
    pub(crate) limit: Option<usize>,
}

/// Parameters of `universe:gc`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct UniverseGcParams {
    /// The number of latest commits to keep for each universe; all by default.
    pub(crate) commits: Option<usize>,
    /// Keeps commits that are younger than this, such as "7d", whatever their number.
    pub(crate) younger_than: Option<String>,
}

/// Parameters of `universe:materialize`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct UniverseMaterializeParams {
    /// The universe, snapshot, commit, alias or tag to write.
    pub(crate) from: String,
    /// The output directory, below the configured one.
    pub(crate) output_dir: String,
    /// Glob patterns of which one must match; an empty list matches all.
    #[serde(default)]
    pub(crate) include: Vec<String>,
    /// Glob patterns of which none may match.
    #[serde(default)]
    pub(crate) exclude: Vec<String>,
}

/// Parameters of `universe:merge`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct UniverseMergeParams {
    /// The universe to merge into; "main" stands for the KV keys of the application.
    pub(crate) target: String,
    /// The universes to merge, in this order.
    pub(crate) sources: Vec<String>,
    /// The merge strategy, "three-way" by default.
    pub(crate) strategy: Option<MergeStrategy>,
    /// The side that wins conflicts.
    pub(crate) on_conflict: Option<MergeSide>,
    /// Resolutions of single conflicts, by path.
    #[serde(default)]
    pub(crate) resolutions: BTreeMap<String, ConflictResolution>,
    /// The commit message.
    pub(crate) message: Option<String>,
}
