//! The bodies of `/api/v1/kv/*`. They differ from the types of `kv:*` as those of existing servers
//! do: times are in seconds, and a string is text.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use serde_json::value::RawValue;

use crate::api::{Encoding, KvEntry};

/// A value to set.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct SetValue {
    /// Any JSON. A string is stored as plain text, so that other clients of the store read it as
    /// text.
    pub(super) value: Json,
    /// Time to live in seconds; by default, the key does not expire.
    #[schemars(range(min = 1))]
    pub(super) ttl: Option<u64>,
}

/// A key and its value.
#[derive(Serialize, JsonSchema)]
pub(super) struct KeyAndValue {
    pub(super) key: String,
    /// The key in base64, if it is binary.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) key_base64: Option<String>,
    /// The value: JSON or text, or base64 if `encoding` says so. Missing if only keys were
    /// requested.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Json>")]
    pub(super) value: Option<Box<RawValue>>,
    /// Whether the value was omitted because it is too long for a page; request it by its key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) value_omitted: Option<bool>,
    /// Seconds until the key expires; null if it does not.
    pub(super) ttl: Option<u64>,
    /// The version of the key, as in ETag.
    pub(super) version: u64,
    /// json, utf8 or base64.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) encoding: Option<Encoding>,
}

/// A page of keys.
#[derive(Serialize, JsonSchema)]
pub(super) struct Keys {
    pub(super) keys: Vec<KeyAndValue>,
    /// The cursor of the next page; null on the last one.
    pub(super) cursor: Option<String>,
}

impl From<KvEntry> for KeyAndValue {
    fn from(KvEntry { key, key_base64, value, encoding, value_omitted, version, ttl_ms }: KvEntry) -> Self {
        let ttl = ttl_ms.map(|ms| ms.div_ceil(1_000));
        Self { key, key_base64, value, value_omitted, ttl, version, encoding }
    }
}
