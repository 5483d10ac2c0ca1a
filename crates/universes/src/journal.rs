//! The records that universes keep in the store: a head for each universe, the tags, and a journal
//! (write-ahead log) of new objects until a checkpoint has copied them to the object store.
//!
//! ```text
//! universe:head:<id>          JSON, a [`UniverseHead`]
//! universe:tag:<name>         the id of a commit
//! universe:log:<20 digits>    new objects: version u8, then the length (u32) and bytes of each
//! ```
//!
//! All changes of one group commit are one commit of the store, so they are written atomically.

use std::sync::Arc;

use super::archive::{BY_ALIAS, BY_TREE, ObjectArchive, ObjectOverlay};
use super::commit::{Commit, alias};
use super::table::UniverseTable;
use super::universe::{ResidentState, Universe, UniverseHead, UniverseId};
use super::write_batch::WriteBatch;
use store::{Command, Key, Value, View};
use trie::ContentId;

pub(super) const HEAD: &str = "universe:head:";
pub(super) const TAG: &str = "universe:tag:";
pub(super) const LOG: &str = "universe:log:";

/// The number of journal entries or universes that are deleted in one commit.
pub(super) const DELETIONS_MAX: usize = 10_000;

/// The format version of journal entries.
const VERSION: u8 = 1;

/// The key of the journal entry with this number.
pub(super) fn log_key(number: u64) -> Key {
    format!("{LOG}{number:020}").into_bytes().into()
}

fn head_key(id: UniverseId) -> Key {
    format!("{HEAD}{id}").into_bytes().into()
}

/// Builds the store commands for a batch. `with_objects` is false if its objects are in the object
/// store already.
pub(super) fn commands(batch: &WriteBatch, number: u64, with_objects: bool) -> Vec<Command> {
    let mut commands = Vec::new();
    if with_objects && !batch.objects.is_empty() {
        commands.push(Command::set(log_key(number), Value::bytes(entry(batch))));
    }
    for universe in &batch.heads {
        // A head consists of text, numbers and JSON, so serialization cannot fail.
        let text = serde_json::to_vec(&universe.head).unwrap_or_default();
        commands.push(Command::set(head_key(universe.head.id), Value::json(text)));
    }
    commands.extend(batch.deleted.iter().map(|id| Command::delete(head_key(*id))));
    for (name, commit) in &batch.tags {
        let key = format!("{TAG}{name}").into_bytes();
        commands.push(match commit {
            Some(commit) => Command::set(key, Value::bytes(commit.to_string().into_bytes())),
            None => Command::delete(key),
        });
    }
    commands
}

fn entry(batch: &WriteBatch) -> Vec<u8> {
    let mut entry = Vec::with_capacity(1 + batch.bytes + 4 * batch.objects.len());
    entry.push(VERSION);
    for (_, object) in &batch.objects {
        entry.extend_from_slice(&(object.len() as u32).to_le_bytes());
        entry.extend_from_slice(object);
    }
    entry
}

/// The state recovered from the store at startup.
pub(super) struct Recovered {
    pub(super) table: UniverseTable,
    /// The number of the last journal entry.
    pub(super) last: u64,
    /// The number of the last journal entry that was deleted after a checkpoint.
    pub(super) truncated: u64,
}

/// Reads all universes of a store. An unreadable record is logged and skipped; it does not affect
/// others.
pub(super) fn recover(view: &View, archive: &ObjectArchive) -> Recovered {
    let mut table = UniverseTable::default();
    let unreadable = |key: &[u8], reason: &dyn std::fmt::Display| {
        let text = String::from_utf8_lossy(key);
        tracing::error!(key = %text, %reason, "a universe record is unreadable: it is skipped, and garbage collection is disabled");
        archive.unreadable.lock().insert(key.into());
    };
    for (key, entry) in view.prefix(HEAD.as_bytes()) {
        match read_head(key, &entry.value) {
            Ok(head) => table.insert(Universe::new(head, ResidentState::default(), 0, view.now_ms())),
            Err(reason) => unreadable(key, &reason),
        }
    }
    for (key, entry) in view.prefix(TAG.as_bytes()) {
        match read_tag(&entry.value) {
            Some(commit) => table.set_tag(&String::from_utf8_lossy(&key[TAG.len()..]), Some(commit)),
            None => unreadable(key, &"the value is not a commit id"),
        }
    }
    let (mut first, mut last) = (None, 0);
    for (key, entry) in view.prefix(LOG.as_bytes()) {
        let Some(number) = number_of(key) else {
            unreadable(key, &"the entry number is invalid");
            continue;
        };
        last = number;
        match read_entry(&mut archive.overlay.write(), number, entry.value.as_bytes()) {
            Some(()) => drop(first.get_or_insert(number)),
            None => unreadable(key, &"the entry is truncated, or was written by a newer version"),
        }
    }
    Recovered { table, last, truncated: first.map_or(last, |first: u64| first - 1) }
}

/// Reads the record of a universe, or says why it is unreadable.
pub(super) fn read_head(key: &[u8], value: &Value) -> Result<UniverseHead, String> {
    match serde_json::from_slice::<UniverseHead>(value.as_bytes()) {
        Ok(head) if *key == *head_key(head.id) => Ok(head),
        Ok(_) => Err("the record belongs to another universe".to_owned()),
        Err(error) => Err(error.to_string()),
    }
}

/// Reads the commit of a tag.
pub(super) fn read_tag(value: &Value) -> Option<ContentId> {
    std::str::from_utf8(value.as_bytes()).ok()?.parse().ok()
}

/// The limit for entry numbers, so that there is always a next one.
const NUMBER_MAX: u64 = 1 << 60;

pub(super) fn number_of(key: &[u8]) -> Option<u64> {
    let number = std::str::from_utf8(&key[LOG.len()..]).ok()?.parse().ok()?;
    (1..NUMBER_MAX).contains(&number).then_some(number)
}

/// Loads the objects of a journal entry into the overlay. Returns `None` if the entry is
/// unreadable.
pub(super) fn read_entry(overlay: &mut ObjectOverlay, number: u64, entry: &[u8]) -> Option<()> {
    let (&version, mut rest) = entry.split_first()?;
    if version != VERSION {
        return None;
    }
    while !rest.is_empty() {
        let (length, behind) = rest.split_first_chunk()?;
        let (object, behind) = behind.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        rest = behind;
        let id = ContentId::of(object);
        if let Some(commit) = Commit::read(object) {
            overlay.names.insert([BY_TREE, commit.tree.as_bytes()].concat(), (number, id));
            overlay.names.insert([BY_ALIAS, alias(id).as_bytes()].concat(), (number, id));
        }
        overlay.insert(number, id, Arc::from(object));
    }
    Some(())
}
