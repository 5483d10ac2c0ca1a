//! The keys of stored sessions, and the writes that store a change of one.
//!
//! | key | value |
//! |---|---|
//! | `session:id:<session>` | the record, JSON |
//! | `session:out:<session>:<number>` | a message without acknowledgement, as sent (replay buffer) |
//! | `session:call:<session>:<request>` | the byte 1, the CRC-32C of the call, its answer; expires |
//! | `session:data:<session>:<name>` | a value stored in the session, JSON |
//! | `session:topic:<session>:<topic>` | a subscription: position and options, JSON |
//! | `session:revoked:<session>` | a revocation, empty; expires when no token can restore a state any more |
//! | `session:uptime` | milliseconds, JSON; only while sessions are disconnected |
//!
//! Numbers are written with 20 digits, so that keys are in numeric order. `session:call` is for
//! deduplication: a repeated call gets the stored answer. Its checksum covers method and payload.

use std::collections::HashSet;
use std::sync::Arc;

use serde_json::Value as Json;

use base::StarlingId;
use protocol::RequestId;
use session::{JournalEntry, SessionChange};
use store::{Command, Condition, Expiry, Key, Value, View};

pub(super) const RECORDS: &str = "session:id:";
pub(super) const REVOKED: &str = "session:revoked:";
pub(super) const UPTIME: &[u8] = b"session:uptime";

/// The prefixes of everything that belongs to a session, apart from its record.
pub(super) const PARTS: [&str; 4] = ["session:out:", "session:call:", "session:data:", "session:topic:"];

/// A key, and its new value or its deletion. Unlike a command, it can be executed again.
#[derive(Clone)]
pub(super) struct KeyWrite(pub(super) Key, pub(super) Option<(Value, Expiry)>);

/// A write, with the index of the journal entry that it belongs to.
pub(super) type IndexedWrite = (usize, KeyWrite);

impl KeyWrite {
    pub(super) fn command(&self) -> Command {
        let key = Arc::clone(&self.0);
        match self.1.clone() {
            Some((value, expiry)) => Command::Set { key, value, condition: Condition::Always, expiry },
            None => Command::delete(key),
        }
    }
}

/// Returns the writes that store `entries`, in their order.
pub(super) fn writes_of(view: &View, entries: &[JournalEntry]) -> Vec<IndexedWrite> {
    let (mut writes, mut of_entry, mut recorded) = (Vec::new(), Vec::new(), HashSet::new());
    for (index, entry) in entries.iter().enumerate() {
        let is_stored = || recorded.contains(&entry.session) || view.get(&record(entry.session)).is_some();
        match entry.change {
            SessionChange::Session(_) => drop(recorded.insert(entry.session)),
            // The session has ended or was revoked: nobody repeats or deletes its requests.
            SessionChange::Call { .. } if !is_stored() => continue,
            _ => {}
        }
        add_writes(view, entry, &mut of_entry);
        writes.extend(of_entry.drain(..).map(|write| (index, write)));
    }
    writes
}

/// The first byte of a call that is stored with its checksum. No message begins with it.
const CHECKSUMMED: u8 = 1;

/// Splits a stored call into its checksum and answer. Earlier versions stored only the answer.
pub(super) fn read_call(value: &[u8]) -> (Option<u32>, Option<Vec<u8>>) {
    let (sum, answer) = match value {
        [CHECKSUMMED, a, b, c, d, answer @ ..] => (Some(u32::from_le_bytes([*a, *b, *c, *d])), answer),
        answer => (None, answer),
    };
    (sum, Some(answer.to_vec()).filter(|answer| !answer.is_empty()))
}

pub(super) fn record(id: StarlingId) -> Key {
    format!("{RECORDS}{id}").into_bytes().into()
}

pub(super) fn revoked(id: StarlingId) -> Key {
    format!("{REVOKED}{id}").into_bytes().into()
}

fn message(id: StarlingId, number: u64) -> Key {
    format!("{}{id}:{number:020}", PARTS[0]).into_bytes().into()
}

fn call(id: StarlingId, request: RequestId) -> Key {
    format!("{}{id}:{request}", PARTS[1]).into_bytes().into()
}

pub(super) fn set(key: Key, value: Value, expiry: Expiry) -> KeyWrite {
    KeyWrite(key, Some((value, expiry)))
}

pub(super) fn delete(key: Key) -> KeyWrite {
    KeyWrite(key, None)
}

/// Sets the value of a name, or deletes it.
fn set_or_delete(part: &str, id: StarlingId, name: &str, json: Option<String>) -> KeyWrite {
    let key: Key = format!("{part}{id}:{name}").into_bytes().into();
    match json {
        Some(text) => set(key, Value::json(text.into_bytes()), Expiry::Never),
        None => delete(key),
    }
}

/// Appends the writes that store a change of a session.
fn add_writes(view: &View, note: &JournalEntry, to: &mut Vec<KeyWrite>) {
    let id = note.session;
    match &note.change {
        SessionChange::Session(session) => match serde_json::to_vec(session) {
            Ok(text) => to.push(set(record(id), Value::json(text), Expiry::Never)),
            Err(error) => tracing::error!(%error, "cannot write the record of a session"),
        },
        SessionChange::Message { number, payload } => {
            to.push(set(message(id, *number), Value::bytes(Arc::clone(payload)), Expiry::Never));
        }
        SessionChange::Delivered { number } => to.push(delete(message(id, *number))),
        SessionChange::Call { id: request, sum, answer, until_ms } => {
            let (sum, answer) = (sum.to_le_bytes(), answer.as_deref().unwrap_or_default());
            let value = [&[CHECKSUMMED][..], &sum, answer].concat();
            to.push(set(call(id, *request), Value::bytes(value), Expiry::At(*until_ms)));
        }
        SessionChange::CallForgotten { id: request } => to.push(delete(call(id, *request))),
        SessionChange::Data { name, value } => {
            to.push(set_or_delete(PARTS[2], id, name, value.as_deref().map(str::to_owned)))
        }
        SessionChange::Subscription { topic, options } => {
            to.push(set_or_delete(PARTS[3], id, topic, options.as_ref().map(Json::to_string)))
        }
        SessionChange::Ended { revoked_until_ms } => {
            for part in PARTS {
                let prefix = format!("{part}{id}:");
                to.extend(view.prefix(prefix.as_bytes()).map(|(key, _)| delete(key.into())));
            }
            if let Some(until_ms) = revoked_until_ms {
                to.push(set(revoked(id), Value::bytes([]), Expiry::At(*until_ms)));
            }
            // The record is deleted last: without it, nothing would ever delete the other keys.
            to.push(delete(record(id)));
        }
    }
}
