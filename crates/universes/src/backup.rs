//! Verifies backups of a store with universes: a backup is complete if every object that a universe
//! or a tag refers to is present and intact.

use std::collections::HashSet;
use std::path::Path;

use super::archive::ObjectArchive;
use super::checkpoint::referenced_ids;
use super::commit::Commit;
use super::error::UniverseError;
use super::journal;
use store::ObjectStore;
use store::tools::{self, Backup, ToolError};
use trie::{ContentId, Tree};

/// Verifies every byte of a backup, the store in it, and the state of every universe.
///
/// # Errors
/// With the first thing that is missing or damaged.
pub fn verify_backup(directory: &Path) -> Result<Backup, ToolError> {
    let backup = tools::verify_backup(directory)?;
    check_backup(directory).map(|()| backup)
}

/// Checks that the state of every universe in a backup is complete. An incomplete universe does not
/// make the rest of the backup unusable.
///
/// # Errors
/// With the first universe or tag that is incomplete.
pub fn check_backup(directory: &Path) -> Result<(), ToolError> {
    let view = tools::open_read_only(directory)?;
    if view.count(b"universe:") == 0 {
        return Ok(());
    }
    let unfit = |reason: String| ToolError::Invalid { path: directory.to_owned(), reason };
    let objects = ObjectStore::open_read_only(directory, &view).map_err(|error| unfit(error.to_string()))?;
    let archive = ObjectArchive::new(objects);
    let table = journal::recover(&view, &archive).table;
    let mut seen = HashSet::new();
    for universe in table.from(0) {
        let head = &universe.head;
        let states = [Some(head.root), Some(head.commit), head.keys_base];
        let found = states.into_iter().flatten().try_for_each(|id| reach(&archive, &mut seen, id));
        found.map_err(|error| {
            unfit(format!("the state of the universe {} is incomplete: {error}", head.id))
        })?;
    }
    for (name, commit) in table.tags() {
        let found = reach(&archive, &mut seen, commit);
        found.map_err(|error| unfit(format!("the state of the tag {name} is incomplete: {error}")))?;
    }
    Ok(())
}

/// Reads an object and everything that it refers to, except for earlier commits, which a sweep may
/// have deleted.
fn reach(
    archive: &ObjectArchive,
    seen: &mut HashSet<ContentId>,
    first: ContentId,
) -> Result<(), UniverseError> {
    let mut waiting = vec![first];
    while let Some(id) = waiting.pop() {
        if !Tree::<()>::is_empty_id(id) && seen.insert(id) {
            let object = archive.fetch(id)?;
            match Commit::read(&object) {
                Some(commit) => waiting.push(commit.tree),
                None => waiting.extend(referenced_ids(&object)),
            }
        }
    }
    Ok(())
}
