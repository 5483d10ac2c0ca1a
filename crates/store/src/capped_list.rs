//! Numbered, capped lists: a counter key, and the latest entries under their numbers.

use super::change::Change;
use super::command::{Condition, Expiry};
use super::engine::CommandEngine;
use super::lookup::{KeyLookup, whole_number};
use super::outcome::{CommandError, CommandOutcome};
use super::value::{Key, Value};

/// The most old entries that one append deletes: a list whose limit was lowered shrinks gradually.
const DROPS: usize = 2;

impl CommandEngine {
    #[allow(clippy::too_many_arguments, reason = "the fields of one command")]
    pub(super) fn append_to_list(
        &mut self,
        counter: Key,
        prefix: &Key,
        value: Value,
        keep: u64,
        expiry: Expiry,
        found: KeyLookup,
        at: u64,
    ) -> Result<CommandOutcome, CommandError> {
        let before = found.alive().map_or(Ok(0), |entry| whole_number(entry.value.as_bytes()))?;
        let last = u64::try_from(before).map_err(|_| CommandError::NotANumber)?.saturating_add(1);
        let outcome = self.increment(counter, 1, false, found)?;
        let entry = |number: u64| -> Key { [prefix, format!("{number:020}").as_bytes()].concat().into() };
        let first_kept = entry(last.saturating_sub(keep) + 1);
        let old: Vec<Key> = self
            .state
            .entries()
            .prefix(prefix)
            .map(|(key, _)| key)
            .take_while(|key| *key < &*first_kept)
            .take(DROPS)
            .map(Key::from)
            .collect();
        for key in old {
            self.change(Change::Delete { key, expired: false });
        }
        let key = entry(last);
        let existing = self.state.raw(&key).cloned();
        self.set(
            key,
            value,
            Condition::Always,
            expiry,
            KeyLookup { alive: existing.is_some(), existing },
            at,
        );
        Ok(outcome)
    }
}
