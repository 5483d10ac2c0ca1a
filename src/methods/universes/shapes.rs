//! Describes universes, commits and durations in responses.

use std::time::Duration;

use serde_json::{Value as Json, json};

use crate::api::{Performance, UniverseCommit, UniverseDetails, UniverseShape};
use base::format_ms;
use trie::ContentId;
use universes::{Commit, UniverseId, Universes, alias};

impl UniverseShape {
    /// The same with only its id and name, for answers without room for more.
    pub(super) fn shortened(&self) -> Self {
        Self { id: self.id, name: self.name.clone(), details: None }
    }
}

/// The members of [`Universe`] and [`UniverseDetails`]. Metadata of the application with such a
/// name is not shown.
const KNOWN: [&str; 17] = [
    "id",
    "name",
    "parentId",
    "createdAt",
    "lastModified",
    "stateSize",
    "snapshotCount",
    "childrenCount",
    "type",
    "snapshotId",
    "commitId",
    "originId",
    "committed",
    "entries",
    "fileBytes",
    "keyBytes",
    "operations",
];

/// Describes a universe, with the names that existing front ends expect, and further ones.
pub(super) fn metadata(universes: &Universes, universe: &universes::Universe) -> UniverseShape {
    let head = &universe.head;
    let mut metadata = head.metadata.to_map();
    metadata.retain(|name, _| !KNOWN.contains(&name.as_str()));
    let details = UniverseDetails {
        parent_id: head.parent,
        created_at: head.created_at,
        last_modified: head.last_modified,
        state_size: head.sizes.json_bytes,
        snapshot_count: head.snapshots,
        children_count: universes.children(head.id, 0).1 as u64,
        r#type: head.kind.clone(),
        snapshot_id: head.root.to_string(),
        commit_id: head.commit.to_string(),
        origin_id: head.origin.to_string(),
        committed: universe.is_clean(),
        entries: head.sizes.entries,
        file_bytes: head.sizes.file_bytes,
        key_bytes: head.sizes.key_bytes,
        operations: head.operations,
        metadata,
    };
    UniverseShape { id: head.id, name: head.name.clone(), details: Some(Box::new(details)) }
}

/// Describes a commit.
pub(super) fn commit(id: ContentId, commit: &Commit) -> UniverseCommit {
    let note = commit.note.clone();
    UniverseCommit {
        commit_id: id.to_string(),
        snapshot_id: commit.tree.to_string(),
        alias: alias(id).to_string(),
        parents: commit.parents.iter().map(ToString::to_string).collect(),
        created_at: commit.at,
        message: note.message,
        author: note.author,
        name: note.name,
        description: note.description,
        tags: note.tags,
        automatic: note.automatic,
        state_size: commit.sizes.json_bytes,
    }
}

/// A commit in the form that existing front ends expect of a snapshot.
pub(super) fn snapshot(universe: UniverseId, id: ContentId, commit: &Commit) -> Json {
    json!({
        "id": commit.tree.to_string(),
        "alias": alias(id),
        "commitId": id.to_string(),
        "universeId": universe,
        "metadata": {
            "name": commit.note.name,
            "description": commit.note.description,
            "tags": commit.note.tags,
            "message": commit.note.message,
            "author": commit.note.author,
            "createdAt": commit.at,
            "stateSize": commit.sizes.json_bytes,
        },
    })
}

/// A duration, as text for people and as a number for programs.
pub(super) fn performance(took: Duration) -> Performance {
    Performance { execution_time: format_ms(took), execution_time_us: took.as_micros() as u64 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_replaces_no_member() {
        let schema = schemars::schema_for!(UniverseDetails).to_value();
        let members = schema["properties"].as_object().unwrap().keys().map(String::as_str);
        let mut members: Vec<&str> = members.chain(["id", "name"]).collect();
        members.sort_unstable();
        let mut known = KNOWN;
        known.sort_unstable();
        assert_eq!(members, known);
    }
}
