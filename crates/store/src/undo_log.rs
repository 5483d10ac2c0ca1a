//! The undo log of a commit: the previous entries, kept while the commit can still be rolled back.
//!
//! A copy of the whole state would cost nothing by itself, but while it exists, each change has to
//! copy the nodes on the path to its key, again in each commit. Saved entries need no such copies.

use super::change::Change;
use super::state::StoreState;
use super::value::{Key, StoreEntry};

/// The previous entries, in the order of the changes.
#[derive(Debug, Default)]
pub(super) struct UndoLog(Vec<Before>);

#[derive(Debug)]
enum Before {
    /// The entry of one key; `None` if it did not exist.
    Key(Key, Option<StoreEntry>),
    /// The whole state.
    All(StoreState),
}

impl UndoLog {
    /// Saves what a change is about to replace.
    pub(super) fn note(&mut self, change: &Change, state: &StoreState) {
        match change {
            Change::Put { key, .. } | Change::Delete { key, .. } | Change::Expire { key, .. } => {
                self.note_key(key, state.raw(key).cloned());
            }
            Change::Clear { .. } => self.0.push(Before::All(state.clone())),
            Change::Emit { .. } => {}
        }
    }

    /// Saves the entry of a key.
    pub(super) fn note_key(&mut self, key: &Key, existing: Option<StoreEntry>) {
        self.0.push(Before::Key(Key::clone(key), existing));
    }

    /// Restores the state, starting with the last change.
    pub(super) fn roll_back(self, state: &mut StoreState) {
        for before in self.0.into_iter().rev() {
            match before {
                Before::Key(key, Some(entry)) => state.put(&key, entry),
                Before::Key(key, None) => state.delete(&key),
                Before::All(before) => *state = before,
            }
        }
    }
}
