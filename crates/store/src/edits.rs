//! Commands whose new value follows from the old one: numbers that are added to, bytes that are
//! appended or overwritten. Each keeps the expiry time of the key.

use super::engine::CommandEngine;
use super::lookup::{KeyLookup, whole_number};
use super::outcome::{CommandError, CommandOutcome};
use super::value::{Key, Value};

impl CommandEngine {
    pub(super) fn increment(
        &mut self,
        key: Key,
        by: i64,
        json: bool,
        found: KeyLookup,
    ) -> Result<CommandOutcome, CommandError> {
        let number = found.alive().map_or(Ok(0), |entry| whole_number(entry.value.as_bytes()))?;
        let sum = number.checked_add(by).ok_or(CommandError::Overflow)?;
        let text = sum.to_string().into_bytes();
        let value = match found.alive() {
            Some(entry) => entry.value.same_kind(text),
            None if json => Value::json(text),
            None => Value::bytes(text),
        };
        self.put(key, value, found.expires_at(), &found);
        Ok(CommandOutcome::Number(sum))
    }

    pub(super) fn append(&mut self, key: Key, tail: Vec<u8>, found: KeyLookup) -> CommandOutcome {
        let value = match found.alive() {
            // JSON with text appended is no longer JSON.
            Some(entry) => Value::bytes([entry.value.as_bytes(), &tail].concat()),
            None => Value::bytes(tail),
        };
        let length = value.len() as i64;
        self.put(key, value, found.expires_at(), &found);
        CommandOutcome::Number(length)
    }

    pub(super) fn set_range(
        &mut self,
        key: Key,
        offset: usize,
        bytes: &[u8],
        found: KeyLookup,
    ) -> CommandOutcome {
        let before = found.alive().map_or(&b""[..], |entry| entry.value.as_bytes());
        if bytes.is_empty() {
            return CommandOutcome::Number(before.len() as i64);
        }
        let end = offset + bytes.len();
        let mut value = before.to_vec();
        value.resize(value.len().max(end), 0);
        value[offset..end].copy_from_slice(bytes);
        let length = value.len() as i64;
        self.put(key, Value::bytes(value), found.expires_at(), &found);
        CommandOutcome::Number(length)
    }
}
