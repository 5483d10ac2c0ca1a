//! Commits and tags.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::super::commit::CommitNote;
use super::super::engine::UniverseEngine;
use super::super::error::UniverseError;
use super::super::universe::{UniverseHead, UniverseId};
use store::StoreEntry;
use trie::{ContentId, Tree};

/// The result of a commit.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CommitResult {
    /// The commit.
    pub commit: ContentId,
    /// The content id of its state.
    pub snapshot: ContentId,
    /// What the commit adds to the previous one.
    pub insight: CommitInsight,
}

/// What a commit adds to the previous one.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CommitInsight {
    /// Tree nodes that the previous commit does not have.
    pub added_objects: u64,
    /// The bytes of these nodes.
    pub added_bytes: u64,
    /// The bytes of values and files shared with the previous commit.
    pub reused_bytes: u64,
    /// The number of values, files and keys that differ.
    pub changed: u64,
}

/// The maximum bytes of the metadata of a commit.
const NOTE_BYTES_MAX: usize = 16 * 1024;

/// The maximum number of tags.
const TAGS_MAX: usize = 10_000;

/// Checks the size of the metadata that a caller gives a commit.
pub(super) fn check_note(note: &CommitNote) -> Result<(), UniverseError> {
    let bytes = serde_json::to_vec(note).map_or(0, |text| text.len());
    if bytes > NOTE_BYTES_MAX {
        let (what, bytes, limit) = ("the metadata of a commit", bytes as u64, NOTE_BYTES_MAX);
        return Err(UniverseError::TooLarge { what, bytes, limit });
    }
    Ok(())
}

impl CommitInsight {
    fn of(before: &Tree<StoreEntry>, now: &Tree<StoreEntry>, bytes: u64) -> Self {
        let mut insight = Self { reused_bytes: bytes, ..Self::default() };
        now.new_nodes(before, |_, record| {
            insight.added_objects += 1;
            insight.added_bytes += record.len() as u64;
        });
        for difference in before.differences(now) {
            insight.changed += 1;
            let new = difference.after.map_or(0, |entry| entry.value.len() as u64);
            insight.reused_bytes = insight.reused_bytes.saturating_sub(new);
        }
        insight
    }
}

impl UniverseEngine {
    /// Commits the state of a universe at the request of a caller.
    pub(in super::super) fn commit_state(
        &mut self,
        id: UniverseId,
        note: CommitNote,
    ) -> Result<CommitResult, UniverseError> {
        check_note(&note)?;
        let universe = self.universe(id)?;
        let (before, now) = (self.committed_tree(&universe)?, self.tree(&universe)?);
        let insight = CommitInsight::of(&before, &now, universe.head.sizes.bytes());
        let (universe, commit) = self.commit(&universe, &[], note)?;
        let head = UniverseHead { snapshots: universe.head.snapshots + 1, ..universe.head.clone() };
        let (snapshot, resident) = (head.committed, universe.resident.lock().clone());
        self.put(head, resident, None);
        Ok(CommitResult { commit, snapshot, insight })
    }

    /// Sets a tag on the commit that `at` names, or on the last commit of a universe.
    pub(in super::super) fn tag(
        &mut self,
        name: &str,
        universe: Option<UniverseId>,
        at: Option<&str>,
    ) -> Result<ContentId, UniverseError> {
        let invalid = |place, text: &str| Err(UniverseError::Invalid { place, text: text.to_owned() });
        let plain = |it: char| it.is_alphanumeric() || matches!(it, '-' | '_' | '.');
        if name.is_empty() || name.len() > 128 || !name.chars().all(plain) {
            return invalid("name", "must be 1 to 128 letters, digits, -, _ or .");
        }
        if uuid::Uuid::try_parse(name).is_ok() {
            return invalid("name", "must not be a UUID: it would look like the alias of a commit");
        }
        if self.table.tags_count() >= TAGS_MAX && self.table.tagged(name).is_none() {
            return invalid("name", "exceeds the limit of 10000 tags: delete one first");
        }
        let commit = match (at, universe) {
            (Some(at), _) => self.find_commit(at)?.0,
            (None, Some(universe)) => self.universe(universe)?.head.commit,
            (None, None) => return invalid("at", "is required if universe is missing"),
        };
        self.set_tag(name, Some(commit));
        Ok(commit)
    }

    /// Deletes a tag. Returns whether it existed.
    pub(in super::super) fn untag(&mut self, name: &str) -> bool {
        let there = self.table.tagged(name).is_some();
        if there {
            self.set_tag(name, None);
        }
        there
    }
}
