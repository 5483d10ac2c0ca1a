//! Keys, values and entries.

use std::fmt;
use std::sync::Arc;

use trie::{Content, FromContent};

/// A key: arbitrary bytes.
pub type Key = Arc<[u8]>;

/// A value: immutable, shared bytes, and whether they were written as JSON.
#[derive(Clone, PartialEq, Eq)]
pub struct Value {
    bytes: Arc<[u8]>,
    kind: ValueKind,
}

/// The type of a value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ValueKind {
    /// Arbitrary bytes or text.
    Bytes,
    /// The text of a JSON value.
    Json,
}

impl Value {
    /// Creates a value of arbitrary bytes.
    pub fn bytes(bytes: impl Into<Arc<[u8]>>) -> Self {
        Self { bytes: bytes.into(), kind: ValueKind::Bytes }
    }

    /// Creates a JSON value. The caller has checked that the text is valid JSON.
    pub fn json(text: impl Into<Arc<[u8]>>) -> Self {
        Self { bytes: text.into(), kind: ValueKind::Json }
    }

    /// Returns the bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns the number of bytes.
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Whether the value is empty.
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Returns the type.
    pub fn kind(&self) -> ValueKind {
        self.kind
    }

    /// Creates a value of the same type with other bytes.
    pub(super) fn same_kind(&self, bytes: Vec<u8>) -> Self {
        Self { bytes: bytes.into(), kind: self.kind }
    }
}

impl fmt::Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = &self.bytes[..self.bytes.len().min(64)];
        write!(f, "{:?}({:?}, {} B)", self.kind, String::from_utf8_lossy(shown), self.bytes.len())
    }
}

/// A value with its version and expiry time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoreEntry {
    /// The value.
    pub value: Value,
    /// The revision of the commit that last changed it. It is different for each state of a key.
    pub version: u64,
    /// When it expires, in milliseconds since the Unix epoch; 0 is never.
    pub expires_at: u64,
}

impl StoreEntry {
    /// Whether it has expired.
    pub fn expired(&self, now_ms: u64) -> bool {
        self.expires_at != 0 && self.expires_at <= now_ms
    }
}

impl Content for StoreEntry {
    /// Writes type, expiry time and value. The version is history, not content.
    fn write_content(&self, to: &mut dyn FnMut(&[u8])) {
        let kind = match self.value.kind {
            ValueKind::Bytes => BYTES,
            ValueKind::Json => JSON,
        };
        to(&[kind]);
        to(&self.expires_at.to_le_bytes());
        to(&self.value.bytes);
    }
}

/// Types in their encoded form.
const BYTES: u8 = 0;
const JSON: u8 = 1;

impl FromContent for StoreEntry {
    /// Derives the version from the content, because it is not stored. It is larger than any
    /// revision. So different contents have different versions, but versions that were handed out
    /// before are no longer valid.
    fn read_content(content: &[u8]) -> Option<Self> {
        let (kind, rest) = content.split_first()?;
        let (end, bytes) = rest.split_first_chunk()?;
        let value = match *kind {
            BYTES => Value::bytes(bytes),
            JSON => Value::json(bytes),
            _ => return None,
        };
        let hash = blake3::hash(content);
        let number = hash.as_bytes().first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes));
        // 53 bits, the largest integers that JavaScript represents exactly, with the highest bit
        // set.
        let version = (1 << 52) | (number >> 12);
        Some(Self { value, version, expires_at: u64::from_le_bytes(*end) })
    }
}
