//! Loads the state of a universe that is not in memory.

use std::sync::atomic::Ordering;

use super::archive::ObjectArchive;
use super::error::UniverseError;
use super::table::UniverseTable;
use super::universe::{ResidentState, Universe};
use store::StoreEntry;
use trie::Tree;

/// Returns the state of a universe and reads it from disk if it is not in memory.
pub(super) fn load_tree(
    archive: &ObjectArchive,
    table: &UniverseTable,
    universe: &Universe,
    now_ms: u64,
) -> Result<Tree<StoreEntry>, UniverseError> {
    universe.touch(now_ms);
    let resident = || universe.resident.lock().tree.clone();
    if let Some(tree) = resident() {
        return Ok(tree);
    }
    let _loading = universe.loading.lock();
    if let Some(tree) = resident() {
        return Ok(tree);
    }
    // An earlier state, or else the parent, is likely to have most nodes in memory.
    let outdated = universe.resident.lock().outdated.clone();
    let near = outdated.unwrap_or_else(|| nearest(table, universe));
    let (tree, bytes) = archive.load(universe.head.root, &near)?;
    universe.own_memory.fetch_add(bytes, Ordering::Relaxed);
    let mut resident = universe.resident.lock();
    (resident.tree, resident.outdated) = (Some(tree.clone()), None);
    Ok(tree)
}

/// The number of ancestors that are searched for a state in memory.
const ANCESTORS_MAX: usize = 16;

fn nearest(table: &UniverseTable, universe: &Universe) -> Tree<StoreEntry> {
    let mut parent = universe.head.parent;
    for _ in 0..ANCESTORS_MAX {
        let Some(above) = parent.and_then(|id| table.get(id)) else { break };
        let ResidentState { tree, outdated, .. } = above.resident.lock().clone();
        if let Some(tree) = tree.or(outdated) {
            return tree;
        }
        parent = above.head.parent;
    }
    Tree::new()
}
