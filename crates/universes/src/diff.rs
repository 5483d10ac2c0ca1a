//! Compares two states.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::Universes;
use super::error::UniverseError;
use super::merge::value_preview;
use super::path::display_path;
use super::strategy::ResponseBudget;
use super::universe::UniverseId;
use store::StoreEntry;
use trie::{Difference, Tree};

/// A reference to a state.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StateRef {
    /// The current state of a universe.
    Universe(UniverseId),
    /// The state of a snapshot, commit, alias or tag.
    Commit(String),
}

impl std::str::FromStr for StateRef {
    type Err = std::convert::Infallible;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Ok(text.parse().map_or_else(|_| Self::Commit(text.to_owned()), Self::Universe))
    }
}

/// The differences between two states.
#[derive(Clone, PartialEq, Debug, Default, Serialize, JsonSchema)]
#[schemars(rename = "UniverseDiff")]
pub struct Diff {
    /// Paths that exist only in the second state.
    pub added: Vec<DiffEntry>,
    /// Paths whose values differ.
    pub changed: Vec<DiffEntry>,
    /// Paths that exist only in the first state.
    pub deleted: Vec<DiffEntry>,
    /// The number of differences of each kind, including those that are not listed.
    pub stats: DiffStats,
    /// The bytes of values that the response may still include.
    #[serde(skip)]
    budget: ResponseBudget,
}

/// The number of differences.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DiffStats {
    /// Paths that exist only in the second state.
    pub added: u64,
    /// Paths whose values differ.
    pub changed: u64,
    /// Paths that exist only in the first state.
    pub deleted: u64,
    /// Whether the lists are incomplete.
    pub truncated: bool,
}

/// One differing path.
#[derive(Clone, PartialEq, Debug, Serialize, JsonSchema)]
pub struct DiffEntry {
    /// The path: a JSON Pointer, the path of a file, or a KV key of the application.
    pub path: String,
    /// The value in the first state, if values are requested. Files and bytes are given as their
    /// size.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<Json>,
    /// The value in the second state.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<Json>,
}

impl Universes {
    /// Compares two states. Lists at most `limit` paths, with their values if `values` is set.
    ///
    /// # Errors
    /// If one of the states does not exist or cannot be read.
    pub fn diff(
        &self,
        from: &StateRef,
        to: &StateRef,
        limit: usize,
        values: bool,
    ) -> Result<Diff, UniverseError> {
        let from = self.load_state_ref(from, &Tree::new())?;
        let to = self.load_state_ref(to, &from)?;
        let mut diff = Diff::default();
        for difference in from.differences(&to) {
            diff.add(&difference, limit, values);
        }
        Ok(diff)
    }

    /// Loads a referenced state. Nodes that `near`, a similar state, has in memory are shared.
    pub(super) fn load_state_ref(
        &self,
        side: &StateRef,
        near: &Tree<StoreEntry>,
    ) -> Result<Tree<StoreEntry>, UniverseError> {
        match side {
            // An alias is a UUID too, so it may have been parsed as the id of a universe.
            StateRef::Universe(id) if self.get(*id).is_err() => {
                match self.resolve_tree(&id.to_string(), near) {
                    Err(UniverseError::UnknownCommit(_)) => Err(UniverseError::Unknown(*id)),
                    found => found,
                }
            }
            StateRef::Universe(id) => self.tree(*id),
            StateRef::Commit(text) => self.resolve_tree(text, near),
        }
    }
}

impl Diff {
    /// Removes the values of the application's keys for which `is_seen` returns false.
    pub fn hide_keys(&mut self, is_seen: impl Fn(&str) -> bool) {
        let all = self.added.iter_mut().chain(&mut self.changed).chain(&mut self.deleted);
        for entry in all.filter(|entry| entry.path.starts_with("kv:") && !is_seen(&entry.path)) {
            (entry.before, entry.after) = (None, None);
        }
    }

    fn add(&mut self, difference: &Difference<'_, StoreEntry>, limit: usize, values: bool) {
        let Difference { key, before, after } = difference;
        let stats = &mut self.stats;
        let (count, list) = match (before, after) {
            (None, _) => (&mut stats.added, &mut self.added),
            (_, None) => (&mut stats.deleted, &mut self.deleted),
            _ => (&mut stats.changed, &mut self.changed),
        };
        *count += 1;
        if stats.added + stats.changed + stats.deleted > limit as u64 {
            stats.truncated = true;
            return;
        }
        let bytes = [before, after].into_iter().flatten().map(|entry| entry.value.len()).sum();
        // When the response is full, further differences are listed by path only.
        let values = values && self.budget.reserve(bytes);
        let preview = |entry: &Option<&StoreEntry>| entry.filter(|_| values).map(value_preview);
        list.push(DiffEntry { path: display_path(key), before: preview(before), after: preview(after) });
    }
}
