//! Conversion of values between their stored form and JSON: any JSON value, text, or bytes in
//! base64.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Serialize;
use serde_json::Value as Json;
use serde_json::value::{RawValue, to_raw_value};

use super::SPACE;
use crate::api::{Encoding, KvEntry};
use base::{JSON_DEPTH_MAX, is_json_too_deep};
use protocol::{Codec, Raw};
use store::{Change, StoreEntry, Value, ValueKind};

impl Encoding {
    /// Converts a value to its stored form.
    pub(super) fn read(self, value: &Json) -> Result<Value, String> {
        let text = || value.as_str().ok_or("must be a string with this encoding");
        match self {
            // Clients must be able to parse it inside a page of entries or changes.
            Self::Json => match value.to_string() {
                json if is_json_too_deep(&json) => {
                    Err(format!("is nested more than {JSON_DEPTH_MAX} levels deep"))
                }
                json => Ok(Value::json(json.into_bytes())),
            },
            Self::Utf8 => Ok(Value::bytes(text()?.as_bytes())),
            Self::Base64 => {
                let bytes = STANDARD.decode(text()?);
                Ok(Value::bytes(bytes.map_err(|error| format!("is not base64: {error}"))?))
            }
        }
    }
}

/// A value as JSON text, with its encoding. A tree of it could take a hundred times its bytes.
fn shown(value: &Value) -> (Box<RawValue>, Encoding) {
    let bytes = value.as_bytes();
    // A message with a lone surrogate, say, could not be read as a whole. Huge numbers are fine.
    let raw = Raw { codec: Codec::Json, bytes };
    if value.kind() == ValueKind::Json
        && (raw.check_portable().is_ok() || raw.read::<Json>().is_ok())
        && let Ok(json) = raw.read()
    {
        return (json, Encoding::Json);
    }
    let quoted = |text: &str| to_raw_value(text).unwrap_or_default();
    match std::str::from_utf8(bytes) {
        Ok(text) => (quoted(text), Encoding::Utf8),
        Err(_) => (quoted(&STANDARD.encode(bytes)), Encoding::Base64),
    }
}

/// A key without the store prefix. One that is not valid UTF-8 is converted lossily, with the exact
/// bytes in base64 beside it.
pub(super) fn shown_key(key: &[u8]) -> (String, Option<String>) {
    let key = key.strip_prefix(SPACE.as_bytes()).unwrap_or(key);
    let exact = std::str::from_utf8(key).is_err().then(|| STANDARD.encode(key));
    (String::from_utf8_lossy(key).into_owned(), exact)
}

/// Removes a value. Returns whether there was one.
fn omit(value: &mut Option<Box<RawValue>>) -> Option<bool> {
    value.take().map(|_| true)
}

/// An entry for clients.
pub(super) fn entry(key: &[u8], entry: &StoreEntry, now_ms: u64, with_value: bool) -> KvEntry {
    let (key, key_base64) = shown_key(key);
    let (value, encoding) = with_value.then(|| shown(&entry.value)).unzip();
    let ttl_ms = (entry.expires_at != 0).then(|| entry.expires_at.saturating_sub(now_ms));
    KvEntry { key, key_base64, value, encoding, value_omitted: None, version: entry.version, ttl_ms }
}

/// An entry whose value is too large for a message, and is not worth parsing.
pub(super) fn entry_with_value_omitted(key: &[u8], stored: &StoreEntry, now_ms: u64) -> KvEntry {
    let encoding = match stored.value.kind() {
        ValueKind::Json => Encoding::Json,
        _ if std::str::from_utf8(stored.value.as_bytes()).is_ok() => Encoding::Utf8,
        _ => Encoding::Base64,
    };
    KvEntry { encoding: Some(encoding), value_omitted: Some(true), ..entry(key, stored, now_ms, false) }
}

impl KvEntry {
    /// Removes a value that would be too large for a message.
    pub(super) fn omit_value(&mut self) {
        self.value_omitted = omit(&mut self.value);
    }
}

/// A change, as watches are notified of it. A `clear` has no key.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct KvChange {
    op: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key_base64: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<Box<RawValue>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    encoding: Option<Encoding>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_omitted: Option<bool>,
    /// Whether the key was deleted because its time to live was over.
    #[serde(skip_serializing_if = "Option::is_none")]
    expired: Option<bool>,
    /// Null if the key never expires.
    #[serde(skip_serializing_if = "Option::is_none")]
    expires_at: Option<Option<u64>>,
}

impl KvChange {
    pub(super) fn of(change: &Change) -> Self {
        let (key, key_base64) = change.key().map(|key| shown_key(key)).unzip();
        let with = |value: &Value| {
            let (value, encoding) = shown(value);
            Self { value: Some(value), encoding: Some(encoding), ..Self::default() }
        };
        let time = |at: u64| Some(at).filter(|at| *at != 0);
        let change = match change {
            Change::Put { value, expires_at, .. } => {
                Self { op: "set", expires_at: time(*expires_at).map(Some), ..with(value) }
            }
            Change::Delete { expired, .. } => {
                Self { op: "delete", expired: Some(*expired), ..Self::default() }
            }
            Change::Expire { expires_at, .. } => {
                Self { op: "expire", expires_at: Some(time(*expires_at)), ..Self::default() }
            }
            Change::Clear { .. } => Self { op: "clear", ..Self::default() },
            Change::Emit { data, .. } => Self { op: "emit", ..with(data) },
        };
        Self { key, key_base64: key_base64.flatten(), ..change }
    }

    /// Removes a value that would be too large for a message.
    pub(super) fn omit_value(&mut self) {
        self.value_omitted = omit(&mut self.value);
    }
}
