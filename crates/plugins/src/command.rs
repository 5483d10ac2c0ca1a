//! A command on the application's keys, as plugins see it.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value as Json, json};

use store::{Command, Expiry, Value, ValueKind, is_reserved};

/// A command that is about to be executed on the application's keys, by whatever way it has come.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct StoreCommand {
    /// Its name in the Redis protocol, in capitals: SET, DEL, INCRBY.
    pub name: String,
    /// Whether it may change something.
    pub writes: bool,
    /// The keys that it names. Those of the methods `kv:*` begin with "kv:".
    pub keys: Vec<CommandKey>,
    /// The connection or session that has sent it. Over HTTP, its user or else its address.
    pub session: String,
    /// The user who has sent it, if it is known.
    pub user: Option<String>,
}

/// A key of a command, and what is written there.
#[derive(Clone, PartialEq, Debug)]
pub struct CommandKey {
    /// The key.
    pub key: Vec<u8>,
    /// The new value, or the part of it that the command writes.
    pub value: Option<Value>,
    /// The new time to live in milliseconds.
    pub ttl_ms: Option<u64>,
    /// Whether the key is set without a time to live, or loses the one that it has.
    pub persists: bool,
}

impl CommandKey {
    /// A key of which nothing else is known.
    pub fn named(key: &[u8]) -> Self {
        Self { key: key.to_vec(), value: None, ttl_ms: None, persists: false }
    }

    /// What a command does to its key; `None` if it has none.
    pub fn of(command: &Command, now_ms: u64) -> Option<Self> {
        let until = |expiry: &Expiry| expiry.time(now_ms).map(|at| at.saturating_sub(now_ms));
        let named = |key: &[u8]| Self::named(key);
        Some(match command {
            Command::Set { key, value, expiry, .. } => {
                let ttl_ms = until(expiry);
                Self { value: Some(value.clone()), ttl_ms, persists: ttl_ms.is_none(), ..named(key) }
            }
            Command::Append { key, tail: bytes } | Command::SetRange { key, bytes, .. } => {
                Self { value: Some(Value::bytes(bytes.as_slice())), ..named(key) }
            }
            Command::Expire { key, expiry } => {
                Self { ttl_ms: until(expiry), persists: *expiry == Expiry::Never, ..named(key) }
            }
            Command::Delete { key, .. } | Command::Increment { key, .. } => named(key),
            Command::AppendToList { .. }
            | Command::Clear { .. }
            | Command::Emit { .. }
            | Command::Read(_)
            | Command::Transact(_) => return None,
        })
    }
}

/// About what a key takes as JSON in memory, beside its name and its value.
const KEY_BYTES: usize = 768;

impl StoreCommand {
    /// About how many bytes it takes as JSON in memory.
    pub(crate) fn size(&self, values: bool) -> usize {
        let value = |it: &CommandKey| it.value.as_ref().filter(|_| values).map_or(0, Value::len);
        self.keys.iter().map(|it| KEY_BYTES + it.key.len() + value(it)).sum()
    }

    /// Whether it only concerns the server's own keys, which plugins do not see.
    pub(crate) fn is_internal(&self) -> bool {
        !self.keys.is_empty() && self.keys.iter().all(|it| is_reserved(&it.key))
    }

    /// The value that a plugin may replace: that of a command which writes a single one.
    pub fn only_value(&mut self) -> Option<&mut Value> {
        let mut values = self.keys.iter_mut().filter_map(|it| it.value.as_mut());
        let value = values.next();
        if values.next().is_some() { None } else { value }
    }

    /// As JSON. Without `values`, only their sizes.
    pub(crate) fn to_json(&self, values: bool) -> Json {
        let keys = self.keys.iter().map(|it| {
            let mut about = json!({ "key": text(&it.key) });
            if let Some(ttl) = it.ttl_ms {
                about["ttlMs"] = ttl.into();
            }
            if let Some(value) = &it.value {
                about["bytes"] = value.len().into();
                if values {
                    about.as_object_mut().into_iter().for_each(|about| about.extend(shown(value)));
                }
            }
            about
        });
        let keys: Vec<Json> = keys.collect();
        json!({ "command": self.name, "writes": self.writes, "keys": keys, "session": self.session, "user": self.user })
    }
}

fn text(bytes: &[u8]) -> Cow<'_, str> {
    String::from_utf8_lossy(bytes)
}

/// A value as the member `value`, or as `valueBase64` if it is no text.
fn shown(value: &Value) -> [(String, Json); 1] {
    match std::str::from_utf8(value.as_bytes()) {
        Ok(text) => [("value".to_owned(), text.into())],
        Err(_) => [("valueBase64".to_owned(), STANDARD.encode(value.as_bytes()).into())],
    }
}

/// Replaces a value. What was JSON must still be.
pub(crate) fn replace(value: &mut Value, by: Vec<u8>) -> Result<(), String> {
    if value.kind() == ValueKind::Json {
        let valid = protocol::parse_json::<serde::de::IgnoredAny>(&by);
        valid.map_err(|error| format!("the new value is not valid JSON: {error}"))?;
        *value = Value::json(by);
    } else {
        *value = Value::bytes(by);
    }
    Ok(())
}
