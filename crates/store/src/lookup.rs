//! The lookup of a command's key.

use super::command::Expiry;
use super::outcome::CommandError;
use super::value::StoreEntry;

/// The latest expiry time of a key, in milliseconds since the Unix epoch: some 140 million years.
const EXPIRY_MAX: u64 = i64::MAX as u64 / 2;

/// The entry of a command's key.
pub(super) struct KeyLookup {
    pub(super) existing: Option<StoreEntry>,
    /// Whether the key exists and has not expired.
    pub(super) alive: bool,
}

impl KeyLookup {
    pub(super) fn alive(&self) -> Option<&StoreEntry> {
        self.existing.as_ref().filter(|_| self.alive)
    }

    pub(super) fn entry(self) -> Option<StoreEntry> {
        self.existing.filter(|_| self.alive)
    }

    pub(super) fn version(&self) -> u64 {
        self.alive().map_or(0, |entry| entry.version)
    }

    pub(super) fn expires_at(&self) -> u64 {
        self.alive().map_or(0, |entry| entry.expires_at)
    }

    /// The expiry time that a command at `now_ms` gives the key; 0 is never. `None` if it has
    /// passed.
    pub(super) fn expires_at_with(&self, expiry: Expiry, now_ms: u64) -> Option<u64> {
        match expiry.time(now_ms) {
            Some(ends) => (ends > now_ms).then_some(ends.min(EXPIRY_MAX)),
            None if expiry == Expiry::Keep => Some(self.expires_at()),
            None => Some(0),
        }
    }
}

/// Parses an integer in its canonical form: no plus sign, no leading zeros, no spaces.
pub(super) fn whole_number(text: &[u8]) -> Result<i64, CommandError> {
    let short = Some(text).filter(|text| text.len() <= "-9223372036854775808".len());
    let number = short.and_then(|text| std::str::from_utf8(text).ok()?.parse::<i64>().ok());
    number.filter(|number| number.to_string().as_bytes() == text).ok_or(CommandError::NotANumber)
}
