//! The parameters of `kv:*`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::api::{Encoding, JobsEnqueueParams, TopicPublishParams};

/// Parameters of `kv:commit`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct KvCommitParams {
    /// Conditions that must all hold (compare-and-swap); otherwise nothing is changed.
    #[serde(default)]
    pub(crate) checks: Vec<KvCheck>,
    /// The operations, executed in order.
    pub(crate) operations: Vec<KvOperation>,
    /// The universe to change; by default, or with "main", the application's own keys.
    pub(crate) universe: Option<String>,
}

/// A condition on the version of a key.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct KvCheck {
    /// The key.
    pub(crate) key: String,
    /// The version that the key must have; 0 if it must not exist.
    pub(crate) version: u64,
}

/// An operation of a commit.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "op", rename_all = "lowercase")]
pub(crate) enum KvOperation {
    /// Like `kv:set`.
    Set(KvSetParams),
    /// Like `kv:delete`.
    Delete(KvDeleteParams),
    /// Like `kv:increment`.
    Increment(KvIncrementParams),
    /// Changes the time to live of a key.
    Expire(KvExpire),
    /// Notifies the watches of a key without storing anything.
    Emit(KvEmit),
    /// Like `topic:publish`. The topic must have a durable history.
    Publish(TopicPublishParams),
    /// Like `jobs:enqueue`.
    Enqueue(Box<JobsEnqueueParams>),
}

/// Parameters of `kv:get` and `kv:ttl`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct OneKey {
    /// The key.
    pub(crate) key: String,
    /// The universe to read; by default, or with "main", the application's own keys.
    pub(crate) universe: Option<String>,
}

/// Parameters of `kv:scan`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct KvScanParams {
    /// Only keys that begin with this prefix.
    pub(crate) prefix: String,
    /// The cursor from the previous page.
    pub(crate) cursor: Option<String>,
    /// The maximum number of entries to return, at most 1000.
    pub(crate) limit: Option<usize>,
    /// Whether to omit the values.
    pub(crate) keys_only: bool,
    /// The universe to read; by default, or with "main", the application's own keys.
    pub(crate) universe: Option<String>,
}

/// Parameters of `kv:folders`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct KvFoldersParams {
    /// The folder to look into, such as "user:"; by default all keys.
    pub(crate) prefix: String,
    /// The cursor from the previous page.
    pub(crate) cursor: Option<String>,
    /// The maximum number of entries to return, at most 1000.
    pub(crate) limit: Option<usize>,
    /// The universe to read; by default, or with "main", the application's own keys.
    pub(crate) universe: Option<String>,
}

/// Parameters of `kv:watch`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct KvWatchParams {
    /// Only keys that begin with this prefix.
    pub(crate) prefix: String,
    /// Only this key. Cannot be combined with `prefix`.
    pub(crate) key: Option<String>,
    /// Resumes after this position of an earlier watch, instead of returning the current entries.
    pub(crate) from: Option<String>,
    /// The maximum number of current entries to return, at most 1000.
    pub(crate) limit: Option<usize>,
}

/// Parameters of `kv:unwatch`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct KvUnwatchParams {
    /// The number of the watch, as `kv:watch` returned it.
    pub(crate) watch: u64,
}

/// Parameters of `kv:set`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct KvSetParams {
    /// The key.
    pub(crate) key: String,
    /// The value: any JSON value, or a string if `encoding` is set.
    pub(crate) value: Json,
    /// The encoding of the value.
    #[serde(default)]
    pub(crate) encoding: Encoding,
    /// The time to live in milliseconds; without it, the key never expires.
    pub(crate) ttl_ms: Option<u64>,
    /// Whether to keep the current expiry time of the key.
    #[serde(default)]
    pub(crate) keep_ttl: bool,
    /// Only if the key has this version; 0 if it must not exist (compare-and-swap).
    pub(crate) if_version: Option<u64>,
    /// Only if the key exists.
    #[serde(default)]
    pub(crate) if_exists: bool,
    /// The universe to change; by default, or with "main", the application's own keys.
    pub(crate) universe: Option<String>,
}

/// Parameters of `kv:delete`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct KvDeleteParams {
    /// The key.
    pub(crate) key: String,
    /// Only if the key has this version (compare-and-swap).
    pub(crate) if_version: Option<u64>,
    /// The universe to change; by default, or with "main", the application's own keys.
    pub(crate) universe: Option<String>,
}

/// Parameters of `kv:increment`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct KvIncrementParams {
    /// The key.
    pub(crate) key: String,
    /// The number to add, 1 by default.
    pub(crate) by: Option<i64>,
    /// The universe to change; by default, or with "main", the application's own keys.
    pub(crate) universe: Option<String>,
}

/// Changes the time to live of a key.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct KvExpire {
    /// The key.
    pub(crate) key: String,
    /// The new time to live in milliseconds; without it, the key never expires.
    pub(crate) ttl_ms: Option<u64>,
}

/// A notification for the watches of a key.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct KvEmit {
    /// The key whose watches are notified.
    pub(crate) key: String,
    /// The data of the notification.
    pub(crate) value: Json,
}
