//! The answers of `universe:*`.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use universes::{CommitInsight, FileEntry, UniverseId};

/// A universe, with the metadata of the application beside these members. In an answer without room
/// for more it has only its id and name.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Universe")]
pub(crate) struct UniverseShape {
    #[schemars(with = "String")]
    pub(crate) id: UniverseId,
    pub(crate) name: Option<String>,
    #[serde(flatten)]
    pub(crate) details: Option<Box<UniverseDetails>>,
}

/// What is known of a universe beside its name.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct UniverseDetails {
    /// The universe that it was forked from.
    #[schemars(with = "Option<String>")]
    pub(crate) parent_id: Option<UniverseId>,
    pub(crate) created_at: u64,
    pub(crate) last_modified: u64,
    /// Bytes of the state as JSON.
    pub(crate) state_size: u64,
    pub(crate) snapshot_count: u64,
    pub(crate) children_count: u64,
    pub(crate) r#type: String,
    pub(crate) snapshot_id: String,
    pub(crate) commit_id: String,
    pub(crate) origin_id: String,
    /// Whether everything is committed.
    pub(crate) committed: bool,
    pub(crate) entries: u64,
    pub(crate) file_bytes: u64,
    pub(crate) key_bytes: u64,
    pub(crate) operations: u64,
    #[serde(flatten)]
    pub(crate) metadata: Map<String, Value>,
}

answers! {
    /// How long it took.
    #[derive(Deserialize)]
    Performance {
        execution_time: String,
        execution_time_us: u64,
    }
    /// Universes that were made.
    #[derive(Deserialize)]
    UniversesMade {
        universes: Vec<UniverseShape>,
        performance: Performance,
        /// There are too many for one message: only ids and names.
        shortened?: Option<bool>,
    }
    /// A universe with its state.
    #[derive(Deserialize)]
    UniverseState {
        #[schemars(with = "String")]
        id: UniverseId,
        metadata: UniverseShape,
        #[schemars(with = "Vec<String>")]
        children: Vec<UniverseId>,
        /// Any JSON; missing if it was not asked for.
        state?: Option<Value>,
    }
    #[derive(Deserialize)]
    UniverseList {
        universes: Vec<UniverseShape>,
        cursor: Option<String>,
        total: u64,
    }
    UniversesDeleted {
        removed_count: u64,
        /// The first 1,000 of them.
        #[schemars(with = "Vec<String>")]
        removed: Vec<UniverseId>,
    }
    UniverseUpdated {
        changes: u64,
        /// Bytes of JSON.
        size_change: i64,
    }
    UniverseWritten {
        changes: u64,
    }
    #[derive(Deserialize)]
    UniverseFiles {
        files: Vec<FileEntry>,
        /// The hash of all files. Pages and parts belong together if it is the same.
        files_id: String,
        after: Option<String>,
    }
    /// A part of a file.
    #[derive(Deserialize)]
    UniverseFilePart {
        path: String,
        /// The hash of all files, as in `universe:files`.
        files_id: String,
        /// The length of the whole file.
        bytes: u64,
        /// Where the next part begins; null at the end.
        next: Option<u64>,
        text?: Option<String>,
        /// Bytes that are not text.
        base64?: Option<String>,
    }
    /// A commit.
    #[derive(Deserialize)]
    UniverseCommit {
        commit_id: String,
        snapshot_id: String,
        alias: String,
        parents: Vec<String>,
        created_at: u64,
        message: String,
        author: Option<String>,
        name: Option<String>,
        description: Option<String>,
        tags: Vec<String>,
        automatic: bool,
        state_size: u64,
    }
    /// Commits, newest first.
    #[derive(Deserialize)]
    UniverseLog {
        commits: Vec<UniverseCommit>,
        /// `from` of the next page; null at the end.
        next: Option<String>,
    }
    #[derive(Deserialize)]
    UniverseCommitted {
        snapshot_id: String,
        commit_id: String,
        insight: CommitInsight,
    }
    /// A merge. Into `main` it has only `changes`.
    UniverseMerged {
        changes: u64,
        size_change?: Option<i64>,
        commit_id?: Option<String>,
        snapshot_id?: Option<String>,
    }
    /// A tag that was set or deleted.
    UniverseTagged {
        name?: Option<String>,
        commit_id?: Option<String>,
        deleted?: Option<bool>,
    }
    UniverseRestored {
        snapshot_id: String,
    }
    UniverseTag {
        name: String,
        commit_id: String,
    }
    UniverseTags {
        tags: Vec<UniverseTag>,
        /// How many there are in all pages.
        total: usize,
    }
    /// What has happened to universes since the start of the server. Means are null before the
    /// first operation.
    #[derive(Deserialize)]
    UniverseStatistics {
        universes: usize,
        universes_max: usize,
        created: u64,
        deleted: u64,
        operations: u64,
        failures: u64,
        mean_operation_ms: Option<f64>,
        operations_per_second: f64,
        /// The most universes at one time.
        peak: u64,
        batch_operations: u64,
        mean_creation_ms: Option<f64>,
        /// Operations that wait for the writer.
        waiting: usize,
        bytes_per_universe: Option<u64>,
        commits: u64,
        distribution: UniverseDistribution,
        /// Bytes of objects that are not in the object store yet.
        overlay_bytes: usize,
        objects: UniverseObjects,
        cache: UniverseCache,
    }
    /// The number of universes in each class.
    #[derive(Deserialize)]
    UniverseDistribution {
        by_type: BTreeMap<String, u64>,
        by_age: BTreeMap<String, u64>,
        by_size: BTreeMap<String, u64>,
        by_complexity: BTreeMap<String, u64>,
    }
    /// The object store, which has the history.
    #[derive(Deserialize)]
    UniverseObjects {
        count: u64,
        file_bytes: u64,
        written: u64,
        written_bytes: u64,
    }
    /// The cache of the object store.
    #[derive(Deserialize)]
    UniverseCache {
        hits: u64,
        misses: u64,
        evictions: u64,
        items: u64,
        bytes: u64,
        hit_rate: Option<f64>,
    }
}
