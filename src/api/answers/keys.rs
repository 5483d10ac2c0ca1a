//! The answers of `kv:*`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;

answers! {
    /// A key with its value.
    #[derive(Deserialize)]
    KvEntry {
        key: String,
        /// The key in base64, if it is not text.
        key_base64?: Option<String>,
        /// The value: any JSON, text, or base64, as `encoding` says.
        #[schemars(with = "Option<Value>")]
        value?: Option<Box<RawValue>>,
        encoding?: Option<Encoding>,
        /// The value is too large for a message: get it by its key.
        value_omitted?: Option<bool>,
        /// The revision of the last change of the key.
        version: u64,
        /// The remaining time to live; missing if the key never expires.
        ttl_ms?: Option<u64>,
    }
    /// A page of keys.
    #[derive(Deserialize)]
    KvPage {
        entries: Vec<KvEntry>,
        /// Where the next page begins; null at the end.
        cursor: Option<String>,
        /// The revision of the store that the page shows.
        revision: u64,
    }
    /// A part of the names of keys.
    #[derive(Deserialize)]
    KvFolder {
        /// The name up to here. That of a folder ends with a colon.
        name: String,
        /// The exact name in base64, if it is not valid UTF-8.
        name_base64: Option<String>,
        /// Whether it is a whole key.
        key: bool,
        /// How many keys begin with it; null for a key, and for callers who may not read all of
        /// them.
        keys: Option<u64>,
    }
    /// The folders and keys below a prefix.
    #[derive(Deserialize)]
    KvFolders {
        entries: Vec<KvFolder>,
        /// Where the next page begins; null at the end.
        cursor: Option<String>,
    }
    /// The time to live of a key.
    KvTtl {
        exists: bool,
        /// Null if the key never expires.
        ttl_ms: Option<u64>,
    }
    /// A write.
    #[derive(Deserialize)]
    KvWritten {
        /// False if a condition did not hold.
        done: bool,
        /// The version that the key has now.
        version: u64,
    }
    /// A deletion.
    #[derive(Deserialize)]
    KvDeleted {
        /// False if there was no such key, or a condition did not hold.
        deleted: bool,
        /// The version that the key has now; 0 if it does not exist.
        version: u64,
    }
    /// A sum.
    KvSum {
        value: i64,
    }
    /// A commit whose conditions held.
    KvCommitted {
        committed: bool,
        revision: u64,
        /// The result of each operation, in the order of the request.
        results: Vec<Value>,
    }
    /// A commit that changed nothing, because a condition did not hold.
    KvConflict {
        committed: bool,
        /// The index of the first check that failed.
        check: u64,
        key: String,
        /// The version that the key has.
        version: u64,
    }
    /// A watch that has begun.
    #[derive(Deserialize)]
    KvWatch {
        /// The number of the watch, as in its notifications.
        watch: u64,
        /// Where it begins. Pass it as `from` to resume after a disconnect.
        position: String,
        /// The first page of existing keys; missing if the watch resumes from a position.
        entries?: Option<Vec<KvEntry>>,
        #[schemars(with = "Option<String>")]
        cursor?: Option<Option<String>>,
    }
}

/// The encoding of a value.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Encoding {
    /// Any JSON value.
    #[default]
    Json,
    /// A string, stored as UTF-8 bytes.
    Utf8,
    /// A string in base64, stored as the decoded bytes.
    Base64,
}

/// One of two results.
#[derive(Serialize, JsonSchema)]
#[serde(untagged)]
pub(crate) enum KvCommit {
    Committed(KvCommitted),
    Conflict(KvConflict),
}
