//! Merges one state into another. Pure.
//!
//! The three-way merge follows the usual rule: a change that only one side made since the common
//! ancestor is taken, an equal change on both sides is no conflict, and everything else is. If one
//! side adds members to an object while the other replaces the object, that is one conflict, at the
//! object.

use std::collections::{BTreeSet, HashSet};

use serde_json::Value as Json;
use serde_json::value::RawValue;

use super::draft::Draft;
use super::error::UniverseError;
use super::path::{FILE, JSON, display_path};
use super::path_conflict::{above, is_empty_object, outermost, path_conflict};
use super::state::json_at;
use super::strategy::{ConflictResolution, ConflictRules, MergeConflict, MergeSide, ResponseBudget};
use store::{Key, StoreEntry, Value, ValueKind};
use trie::Tree;

/// The number of conflicts that are reported with their values.
const CONFLICT_PREVIEWS_MAX: usize = 100;

impl Draft {
    /// Two-way merge: takes every value of `theirs`. With `unite`, lists are joined and the rules
    /// decide which side wins.
    pub(super) fn merge_two_way(
        &mut self,
        theirs: &Tree<StoreEntry>,
        unite: Option<&ConflictRules>,
    ) -> Result<(), UniverseError> {
        let ours = self.tree.clone();
        for difference in ours.differences(theirs) {
            let Some(entry) = difference.after else { continue };
            // An empty object does not remove existing members.
            let below = [difference.key, &b"/"[..]].concat();
            if is_empty_object(difference.key, entry) && self.any(&below) {
                continue;
            }
            let both = difference.before.filter(|_| unite.is_some());
            let united = both.and_then(|before| united(before, entry));
            let ours_stays = unite.is_some_and(|rules| rules.side == Some(MergeSide::Ours));
            if united.is_none() && ours_stays && self.lies_in_the_way(difference.key) {
                continue;
            }
            let value = united.unwrap_or_else(|| entry.value.clone());
            self.clear_around(difference.key);
            self.put(difference.key, value, entry.expires_at)?;
        }
        Ok(())
    }

    /// Whether the key exists, or a value that would have to be removed for it.
    fn lies_in_the_way(&self, key: &[u8]) -> bool {
        let is_path = key.starts_with(JSON) || key.starts_with(FILE);
        let leaf = |at: &[u8]| self.tree.get(at).is_some_and(|entry| !is_empty_object(at, entry));
        leaf(key) || (is_path && (above(key).any(leaf) || self.any(&[key, &b"/"[..]].concat())))
    }

    /// Three-way merge: applies the changes between `base` and `theirs`.
    pub(super) fn merge_three_way(
        &mut self,
        base: &Tree<StoreEntry>,
        theirs: &Tree<StoreEntry>,
        rules: &ConflictRules,
    ) -> Result<(), UniverseError> {
        let ours = self.tree.clone();
        let mut conflicts = BTreeSet::new();
        let (mut put, mut taken) = (Vec::new(), Vec::new());
        for change in base.differences(theirs) {
            if let Some(place) = path_conflict(change.key, base, &ours, theirs) {
                conflicts.insert(place);
                continue;
            }
            let here = ours.get(change.key);
            if same(here, change.before) {
                match change.after {
                    Some(entry) => put.push((change.key, entry)),
                    None => taken.push(change.key),
                }
            } else if !same(here, change.after) {
                // If this side has replaced an object above the key, the conflict is at that
                // object.
                let leaf =
                    |above: &&[u8]| ours.get(above).is_some_and(|entry| !is_empty_object(above, entry));
                let place = above(change.key).find(leaf).map_or_else(|| change.key.into(), Key::from);
                conflicts.insert(place);
            }
        }
        taken.iter().for_each(|key| self.remove(key));
        for (key, entry) in &put {
            self.put(key, entry.value.clone(), entry.expires_at)?;
        }
        for (key, _) in put {
            conflicts.extend(self.crossing(key, &ours));
        }
        for key in taken {
            self.keep_empty_object(key, theirs)?;
        }
        self.resolve(&outermost(conflicts), (base, &ours, theirs), rules)
    }

    /// Returns the place where a key that was written and an existing value exclude each other. An
    /// empty object gives way.
    fn crossing(&mut self, key: &[u8], ours: &Tree<StoreEntry>) -> Option<Key> {
        if !(key.starts_with(JSON) || key.starts_with(FILE)) {
            return None;
        }
        for above in above(key) {
            match self.tree.get(above) {
                Some(entry) if is_empty_object(above, entry) => self.remove(above),
                Some(_) => return Some(above.into()),
                None => {}
            }
        }
        let below = [key, &b"/"[..]].concat();
        if !self.any(&below) {
            return None;
        }
        if self.tree.get(key).is_some_and(|entry| is_empty_object(key, entry)) {
            self.remove(key);
            return None;
        }
        (ours.prefix_len(&below) > 0).then(|| key.into())
    }

    /// Keeps an object whose last member was removed as an empty object, if the other side has it.
    fn keep_empty_object(&mut self, key: &[u8], there: &Tree<StoreEntry>) -> Result<(), UniverseError> {
        let objects = above(key).take_while(|above| above.starts_with(JSON));
        for object in objects {
            let below = [object, b"/"].concat();
            if self.any(&below) || self.tree.get(object).is_some() {
                break;
            }
            if there.prefix_len(&below) > 0 || there.get(object).is_some() {
                return self.put(object, Value::json(*b"{}"), 0);
            }
        }
        Ok(())
    }

    fn resolve(
        &mut self,
        conflicts: &[Key],
        (base, ours, theirs): (&Tree<StoreEntry>, &Tree<StoreEntry>, &Tree<StoreEntry>),
        rules: &ConflictRules,
    ) -> Result<(), UniverseError> {
        let (mut open, mut budget) = (Vec::new(), ResponseBudget::default());
        for key in conflicts {
            let path = display_path(key);
            let resolution = rules.by_path.get(&path).cloned().or(rules.side.map(ConflictResolution::Take));
            match resolution {
                Some(ConflictResolution::Take(MergeSide::Ours)) => self.copy(key, ours)?,
                Some(ConflictResolution::Take(MergeSide::Theirs)) => self.copy(key, theirs)?,
                Some(ConflictResolution::Delete(_)) => {
                    self.copy(key, &Tree::new())?;
                    self.keep_empty_object(key, ours)?;
                }
                Some(ConflictResolution::Value(value)) => {
                    self.copy(key, &Tree::new())?;
                    self.clear_above(key);
                    self.put_value(key, &value)?;
                }
                None if rules.mark_conflicts => {
                    self.copy(key, &Tree::new())?;
                    self.clear_above(key);
                    // The expiry time 1 occurs in no real entry, so the marker differs from both
                    // sides.
                    self.put(key, Value::bytes(*b"?"), 1)?;
                }
                None => {
                    let sides = [base, ours, theirs];
                    let bytes = sides.iter().map(|tree| bytes_at(tree, key)).sum();
                    // Further conflicts are reported by path only.
                    let values_omitted = open.len() >= CONFLICT_PREVIEWS_MAX || !budget.reserve(bytes);
                    let [base, ours, theirs] =
                        sides.map(|tree| if values_omitted { None } else { preview(tree, key) });
                    open.push(MergeConflict { path, base, ours, theirs, values_omitted });
                }
            }
        }
        if open.is_empty() { Ok(()) } else { Err(UniverseError::Conflicts(open)) }
    }

    /// Writes the value of a resolution. A file cannot be resolved with a JSON value.
    fn put_value(&mut self, key: &Key, value: &Json) -> Result<(), UniverseError> {
        if key.starts_with(JSON) {
            return self.put_json(key, value);
        }
        if key.starts_with(FILE) {
            let text = format!("{} is a file: resolve it with take or delete", display_path(key));
            return Err(UniverseError::Invalid { place: "resolutions", text });
        }
        self.put(key, Value::json(value.to_string().into_bytes()), 0)
    }

    /// Replaces everything at and below a key with what another state has there.
    fn copy(&mut self, key: &Key, from: &Tree<StoreEntry>) -> Result<(), UniverseError> {
        let below = [key, &b"/"[..]].concat();
        self.remove(key);
        if !key.starts_with(JSON) && !key.starts_with(FILE) {
            return from
                .get(key)
                .map_or(Ok(()), |entry| self.put(key, entry.value.clone(), entry.expires_at));
        }
        self.remove_prefix(&below);
        let at = from.get(key).map(|entry| (&**key, entry));
        for (key, entry) in at.into_iter().chain(from.prefix(&below)) {
            self.clear_above(key);
            self.put(key, entry.value.clone(), entry.expires_at)?;
        }
        self.keep_empty_object(key, from)
    }

    /// Removes the leaves above a key and everything below it, so that the key can be written.
    fn clear_around(&mut self, key: &[u8]) {
        if key.starts_with(JSON) || key.starts_with(FILE) {
            self.clear_above(key);
            self.remove_prefix(&[key, &b"/"[..]].concat());
        }
    }

    fn clear_above(&mut self, key: &[u8]) {
        let leaves: Vec<&[u8]> = above(key).filter(|above| self.tree.get(above).is_some()).collect();
        leaves.into_iter().for_each(|leaf| self.remove(leaf));
    }
}

/// Whether two entries are equal apart from their versions.
pub(super) fn same(a: Option<&StoreEntry>, b: Option<&StoreEntry>) -> bool {
    match (a, b) {
        (None, None) => true,
        (Some(a), Some(b)) => a.value == b.value && a.expires_at == b.expires_at,
        _ => false,
    }
}

/// Joins two lists without duplicates. `None` if one of the values is no list.
fn united(ours: &StoreEntry, theirs: &StoreEntry) -> Option<Value> {
    if [ours, theirs].iter().any(|it| it.value.kind() != ValueKind::Json) {
        return None;
    }
    let (mut all, theirs) = (items(ours)?, items(theirs)?);
    let mut there: HashSet<String> = all.iter().cloned().collect();
    all.extend(theirs.into_iter().filter(|item| there.insert(item.clone())));
    Some(Value::json(format!("[{}]", all.join(",")).into_bytes()))
}

/// The items of a list as canonical text. One at a time is parsed: all could take a gigabyte.
fn items(list: &StoreEntry) -> Option<Vec<String>> {
    let items: Vec<&RawValue> = serde_json::from_slice(list.value.as_bytes()).ok()?;
    items.iter().map(|item| Some(serde_json::from_str::<Json>(item.get()).ok()?.to_string())).collect()
}

/// Returns the value at a key for a conflict report.
fn preview(tree: &Tree<StoreEntry>, key: &[u8]) -> Option<Json> {
    match key.strip_prefix(JSON).map(std::str::from_utf8) {
        Some(pointer) => json_at(tree, pointer.ok()?),
        None => tree.get(key).map(value_preview),
    }
}

/// Counts the bytes of the values at and below a key.
fn bytes_at(tree: &Tree<StoreEntry>, key: &[u8]) -> usize {
    if !key.starts_with(JSON) {
        return tree.get(key).map_or(0, |entry| entry.value.len());
    }
    let below = [key, b"/"].concat();
    let below = tree.prefix(&below).map(|(name, entry)| name.len() + entry.value.len());
    below.chain(tree.get(key).map(|entry| entry.value.len())).sum()
}

/// Returns a value as JSON. Bytes are given as their length.
pub(super) fn value_preview(entry: &StoreEntry) -> Json {
    let bytes = entry.value.as_bytes();
    // Only JSON was checked when it was written: the content of a file is not safe to parse.
    let json = || (entry.value.kind() == ValueKind::Json).then(|| serde_json::from_slice(bytes).ok())?;
    json().unwrap_or_else(|| serde_json::json!({ "bytes": bytes.len() }))
}

#[cfg(test)]
#[path = "merge_tests.rs"]
mod tests;
