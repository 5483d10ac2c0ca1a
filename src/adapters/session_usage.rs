//! Accounting of stored sessions: how many bytes of the store each session and each user takes.

use std::collections::HashMap;

use base::StarlingId;
use session::SessionRecord;
use store::View;

use super::session_keys::{PARTS, RECORDS, record};
use super::session_thresholds::UsedBytes;

/// What a key counts beside its bytes and those of its value: its memory in the store.
pub(super) const KEY_OVERHEAD: usize = 256;

/// The subject of the user of a session. All anonymous sessions share `None`.
pub(super) type Owner = Option<String>;

/// The sizes of all stored sessions. Requests that have expired count until a recount.
#[derive(Debug, Default)]
pub(super) struct SessionUsage {
    sessions: HashMap<StarlingId, (Owner, usize)>,
    owners: HashMap<Owner, usize>,
    total: usize,
}

impl SessionUsage {
    /// Counts all sessions of a store. Reads each of their keys.
    pub(super) fn count(view: &View) -> Self {
        let mut usage = Self::default();
        let id = |key: &[u8]| std::str::from_utf8(&key[RECORDS.len()..]).ok()?.parse().ok();
        for id in view.prefix(RECORDS.as_bytes()).filter_map(|(key, _)| id(key)) {
            usage.recount(view, id);
        }
        usage
    }

    /// Counts one session anew. One that is known stays with its user.
    pub(super) fn recount(&mut self, view: &View, id: StarlingId) {
        let known = self.remove(id).map(|(owner, _)| owner);
        let key = record(id);
        let Some(stored) = view.value(&key) else { return };
        let of_record =
            || serde_json::from_slice::<SessionRecord>(stored.as_bytes()).ok()?.principal.subject();
        let of_part = |part: &&str| -> usize {
            let prefix = format!("{part}{id}:");
            view.prefix(prefix.as_bytes()).map(|(key, entry)| weight(key, entry.value.len())).sum()
        };
        let bytes = weight(&key, stored.len()) + PARTS.iter().map(of_part).sum::<usize>();
        self.insert(id, known.unwrap_or_else(of_record), bytes);
    }

    /// Gives a session to the user in its record. It stays with the former one if it does not fit:
    /// otherwise a login would move bytes past the quota.
    pub(super) fn set_owner(&mut self, id: StarlingId, owner: Owner, room: usize) {
        let moves = |(before, bytes): &(Owner, usize)| {
            *before != owner && self.of_owner(&owner).may_grow(*bytes, room)
        };
        if self.sessions.get(&id).is_none_or(moves) {
            let bytes = self.remove(id).map_or(0, |(_, bytes)| bytes);
            self.insert(id, owner, bytes);
        }
    }

    /// Changes the size of a session that has a record.
    pub(super) fn grow(&mut self, id: StarlingId, by: isize) {
        let Some((owner, bytes)) = self.sessions.get_mut(&id) else { return };
        let (before, after) = (*bytes, bytes.saturating_add_signed(by));
        *bytes = after;
        self.total = self.total - before + after;
        match self.owners.get_mut(owner) {
            Some(owned) => *owned = *owned - before + after,
            None => drop(self.owners.insert(owner.clone(), after)),
        }
    }

    /// Forgets a session. Returns its user and its bytes.
    pub(super) fn remove(&mut self, id: StarlingId) -> Option<(Owner, usize)> {
        let (owner, bytes) = self.sessions.remove(&id)?;
        self.total -= bytes;
        match self.owners.get_mut(&owner) {
            Some(owned) if *owned > bytes => *owned -= bytes,
            _ => drop(self.owners.remove(&owner)),
        }
        Some((owner, bytes))
    }

    /// The usage of a session and its user; `None` if it has no record.
    pub(super) fn of_session(&self, id: StarlingId) -> Option<(&Owner, UsedBytes)> {
        let (owner, session) = self.sessions.get(&id)?;
        Some((owner, UsedBytes { session: *session, ..self.of_owner(owner) }))
    }

    /// The usage of a user, for a new session.
    pub(super) fn of_owner(&self, owner: &Owner) -> UsedBytes {
        UsedBytes { session: 0, owner: self.owners.get(owner).copied().unwrap_or(0), total: self.total }
    }

    fn insert(&mut self, id: StarlingId, owner: Owner, bytes: usize) {
        self.sessions.insert(id, (owner, 0));
        self.grow(id, bytes.cast_signed());
    }
}

/// What a key counts with a value of this length.
pub(super) fn weight(key: &[u8], value_bytes: usize) -> usize {
    KEY_OVERHEAD + key.len() + value_bytes
}
