//! The head of the audit log, and the command that appends records to it.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use super::record::{AuditCaller, AuditEntry, AuditRecord, hash, no_hash};
use super::{HEAD, key_of};
use store::{Command, Transaction, Value, View};

/// The head of the log: its last record, and where store and segments begin.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct AuditHead {
    /// The number of the last record.
    pub(super) number: u64,
    /// Its hash.
    pub(super) hash: String,
    /// The number of the first record in the store.
    pub(super) first: u64,
    /// The hash of the record before that one, which is in a segment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) before: Option<String>,
    /// The number of the oldest record that is kept, in the store or in a segment; 0 means `first`.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(super) oldest: u64,
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde asks for it")]
fn is_zero(number: &u64) -> bool {
    *number == 0
}

impl AuditHead {
    /// Reads the head from a version of the store, with the version of its entry. An unreadable
    /// head counts as a missing one here; verification reports it.
    pub(super) fn of(view: &View) -> (Self, u64) {
        let entry = view.get(HEAD);
        let head = entry.and_then(|entry| serde_json::from_slice(entry.value.as_bytes()).ok());
        let head =
            head.unwrap_or_else(|| Self { number: 0, hash: no_hash(), first: 1, before: None, oldest: 0 });
        (head, entry.map_or(0, |entry| entry.version))
    }

    /// The number of the oldest record that is kept.
    pub(super) fn oldest(&self) -> u64 {
        if self.oldest == 0 { self.first } else { self.oldest }
    }
}

/// The command that appends records. It reads the head when the store executes it, so it need not
/// wait for the flush of the records before.
pub(super) fn append(mut all: Vec<(AuditCaller, AuditEntry)>) -> Command {
    for (_, entry) in &mut all {
        (entry.before, entry.after) = (entry.before.take().map(readable), entry.after.take().map(readable));
    }
    Command::Transact(Transaction::new(move |view| {
        let (mut head, mut commands) = (AuditHead::of(view).0, Vec::new());
        for (caller, AuditEntry { action, target, before, after, done }) in all {
            head.number += 1;
            let (number, at, action, previous) =
                (head.number, view.now_ms(), Cow::Borrowed(action), head.hash);
            let record = AuditRecord { number, at, caller, action, target, done, before, after, previous };
            let bytes = serde_json::to_vec(&record).unwrap_or_default();
            head.hash = hash(&bytes);
            commands.push(Command::set(key_of(number), Value::json(bytes)));
        }
        commands.push(Command::set(HEAD, Value::json(serde_json::to_vec(&head).unwrap_or_default())));
        Some(commands)
    }))
}

/// Makes a text of a value that is too deep: a record that cannot be parsed breaks the chain.
fn readable(value: serde_json::Value) -> serde_json::Value {
    let text = value.to_string();
    if base::is_json_too_deep(&text) { text.into() } else { value }
}
