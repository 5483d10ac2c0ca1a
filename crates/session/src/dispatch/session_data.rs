//! Session data: named JSON values of the application, limited in size and persisted across
//! restarts.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use parking_lot::Mutex;
use serde_json::Value;
use thiserror::Error;

/// Why a value was not stored.
#[derive(Debug, Error)]
pub enum DataError {
    /// The name is empty or too long.
    #[error("a name must have 1 to {NAME_MAX} characters, not {0}")]
    Name(usize),
    /// The name cannot be the key of a JSON object.
    #[error("the name is reserved")]
    ReservedName,
    /// The values of the session would exceed its limit.
    #[error("a session may store at most {limit} bytes, not {bytes}")]
    TooLarge {
        /// The total size with this value.
        bytes: usize,
        /// The limit.
        limit: usize,
    },
    /// The stored sessions of its user take too much of the store (`sessions.quota`).
    #[error("the sessions of this user, or of anonymous clients, have reached their storage quota")]
    Quota,
    /// The value cannot be written as JSON, or has more than 127 levels, so that it could not be
    /// read again.
    #[error("the value cannot be stored as JSON: {0}")]
    Json(#[source] serde_json::Error),
}

const NAME_MAX: usize = 128;

/// About what a name takes beside its bytes and those of its value, here and again in the store.
const NAME_OVERHEAD: usize = 256;

/// Values by name. Takes three words when empty.
pub struct SessionData {
    bytes_max: usize,
    values: Mutex<Option<Box<Values>>>,
}

#[derive(Default)]
struct Values {
    /// As JSON text, which the limit counts. Parsed, it may take a hundred times the memory.
    values: BTreeMap<String, Box<str>>,
    bytes: usize,
    /// Names whose current values are not persisted yet.
    changed: BTreeSet<String>,
}

impl SessionData {
    /// Creates an empty store for at most `bytes_max` bytes of names and values.
    pub fn new(bytes_max: usize) -> Self {
        Self { bytes_max, values: Mutex::new(None) }
    }

    /// Returns the value of a name.
    pub fn get(&self, name: &str) -> Option<Value> {
        self.values.lock().as_ref().and_then(|values| values.get(name))
    }

    /// Returns all names and values.
    pub fn all(&self) -> BTreeMap<String, Value> {
        let values = self.values.lock();
        let Some(values) = values.as_ref() else { return BTreeMap::new() };
        values.values.keys().filter_map(|name| Some((name.clone(), values.get(name)?))).collect()
    }

    /// Returns about the memory of all names and values.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.values.lock().as_ref().map_or(0, |values| values.bytes + values.values.len() * NAME_OVERHEAD)
    }

    /// Sets the value of a name.
    ///
    /// # Errors
    /// If the name is invalid, the limit is exceeded, or the value could not be read again after a
    /// restart.
    pub fn set(&self, name: &str, value: Value) -> Result<(), DataError> {
        self.set_within(name, value, |_| true)
    }

    /// The same, but if the values grow, `allows` decides on their total memory.
    pub(crate) fn set_within(
        &self,
        name: &str,
        value: Value,
        allows: impl FnOnce(usize) -> bool,
    ) -> Result<(), DataError> {
        let characters = name.chars().count();
        if characters == 0 || characters > NAME_MAX {
            return Err(DataError::Name(characters));
        }
        if base::RESERVED_JSON_KEYS.contains(&name) {
            return Err(DataError::ReservedName);
        }
        let (text, mut values) = (value.to_string(), self.values.lock());
        let values = values.get_or_insert_default();
        let before = values.values.get(name).map_or(0, |text| weight(name, text));
        let bytes = values.bytes - before + weight(name, &text);
        if bytes > self.bytes_max {
            return Err(DataError::TooLarge { bytes, limit: self.bytes_max });
        }
        let names = values.values.len() + usize::from(before == 0);
        if bytes > values.bytes && !allows(bytes + names * NAME_OVERHEAD) {
            return Err(DataError::Quota);
        }
        // Reads it back, as the next process will.
        protocol::parse_json::<Value>(&text).map_err(DataError::Json)?;
        values.bytes = bytes;
        values.values.insert(name.to_owned(), text.into());
        values.changed.insert(name.to_owned());
        Ok(())
    }

    /// Removes a value. Returns whether there was one.
    pub fn remove(&self, name: &str) -> bool {
        let mut values = self.values.lock();
        let Some(values) = values.as_mut() else { return false };
        let Some(value) = values.values.remove(name) else { return false };
        values.bytes -= weight(name, &value);
        values.changed.insert(name.to_owned());
        true
    }

    /// Forgets that a name was removed, for a session that is not persisted. Removed names count
    /// for no limit, and would pile up.
    pub(crate) fn forget_removal(&self, name: &str) {
        if let Some(values) = self.values.lock().as_mut().filter(|it| !it.values.contains_key(name)) {
            values.changed.remove(name);
        }
    }

    /// Returns the names that have changed since the last call, with their current values as JSON.
    pub fn take_changed(&self) -> Vec<(String, Option<Box<str>>)> {
        let mut values = self.values.lock();
        let Some(values) = values.as_mut() else { return Vec::new() };
        let changed = std::mem::take(&mut values.changed);
        let now = |name: String| {
            let value = values.values.get(&name).cloned();
            (name, value)
        };
        changed.into_iter().map(now).collect()
    }

    /// Marks a name as changed again, because its value could not be persisted.
    pub fn mark_changed(&self, name: &str) {
        self.values.lock().get_or_insert_default().changed.insert(name.to_owned());
    }

    /// Restores persisted values. Values that were set in the meantime are newer and stay.
    pub fn restore(&self, written: impl IntoIterator<Item = (String, Value)>) {
        for (name, value) in written {
            // The limit may be lower than when the value was stored; the next `set` enforces it.
            let mut values = self.values.lock();
            let values = values.get_or_insert_default();
            if values.values.contains_key(&name) || values.changed.contains(&name) {
                continue;
            }
            let text = value.to_string();
            values.bytes += weight(&name, &text);
            values.values.insert(name, text.into());
        }
    }
}

impl Values {
    fn get(&self, name: &str) -> Option<Value> {
        serde_json::from_str(self.values.get(name)?).ok()
    }
}

fn weight(name: &str, text: &str) -> usize {
    name.len() + text.len()
}

impl fmt::Debug for SessionData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SessionData")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn values_are_kept_up_to_a_limit_and_changes_are_reported_once() {
        let data = SessionData::new(20);
        data.set("a", json!([1, 2])).unwrap();
        data.set("b", json!("x")).unwrap();
        assert!(matches!(
            data.set("c", json!("0123456789")),
            Err(DataError::TooLarge { bytes: 23, limit: 20 })
        ));
        data.set("a", json!(1)).unwrap();
        assert!(data.remove("b") && !data.remove("b"));
        let changed = data.take_changed();
        assert_eq!(changed, [("a".to_owned(), Some("1".into())), ("b".to_owned(), None)]);
        assert!(data.take_changed().is_empty());
        assert!(data.set("", json!(1)).is_err() && data.set(&"n".repeat(129), json!(1)).is_err());
        assert_eq!(data.all().len(), 1);
    }

    #[test]
    fn what_the_next_process_could_not_read_is_refused() {
        let data = SessionData::new(10_000);
        let nested = |levels: usize| (0..levels).fold(json!(1), |inner, _| Value::Array(vec![inner]));
        data.set("a", nested(127)).unwrap();
        assert!(matches!(data.set("a", nested(128)), Err(DataError::Json(_))));
        assert_eq!(data.get("a"), Some(nested(127)), "what there was stays");
    }
}
