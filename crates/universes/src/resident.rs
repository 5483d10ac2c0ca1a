//! Loads the state of a universe that is not in memory.

use std::collections::HashMap;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;

use super::archive::ObjectArchive;
use super::error::UniverseError;
use super::table::UniverseTable;
use super::universe::{ResidentState, Universe, UniverseId};
use store::StoreEntry;
use trie::{ContentId, Tree};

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
    // An earlier state, an ancestor or another relative is likely to have most nodes in memory.
    let family = family_of(table, universe);
    let relative = archive.last_loaded.get(family).and_then(|id| table.get(id)).map(AsRef::as_ref);
    let near = lineage(table, universe).chain(relative).find_map(in_memory).unwrap_or_default();
    let (tree, bytes) = archive.load(universe.head.root, &near)?;
    // At least one byte, so that a fork of the keys can be evicted too.
    universe.own_memory.fetch_add(bytes.max(1), Ordering::Relaxed);
    let mut resident = universe.resident.lock();
    (resident.tree, resident.outdated) = (Some(tree.clone()), None);
    archive.last_loaded.set(family, universe.head.id);
    Ok(tree)
}

/// The number of ancestors that are searched for a state in memory.
const ANCESTORS_MAX: usize = 16;

/// A universe and its nearest ancestors.
fn lineage<'a>(table: &'a UniverseTable, universe: &'a Universe) -> impl Iterator<Item = &'a Universe> {
    std::iter::successors(Some(universe), |it| Some(&**table.get(it.head.parent?)?)).take(1 + ANCESTORS_MAX)
}

fn in_memory(universe: &Universe) -> Option<Tree<StoreEntry>> {
    let ResidentState { tree, outdated, .. } = universe.resident.lock().clone();
    tree.or(outdated)
}

/// What universes with a common beginning descend from.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Family {
    Keys,
    Commit(ContentId),
}

fn family_of(table: &UniverseTable, universe: &Universe) -> Family {
    let eldest = &lineage(table, universe).last().unwrap_or(universe).head;
    eldest.keys_base.map_or(Family::Commit(eldest.origin), |_| Family::Keys)
}

/// The universe of each family that was loaded last.
#[derive(Debug, Default)]
pub(super) struct LastLoaded(Mutex<HashMap<Family, UniverseId>>);

/// Beyond so many families, all are forgotten. That costs each of them one more copy.
const FAMILIES_MAX: usize = 10_000;

impl LastLoaded {
    fn get(&self, family: Family) -> Option<UniverseId> {
        self.0.lock().get(&family).copied()
    }

    fn set(&self, family: Family, universe: UniverseId) {
        let mut families = self.0.lock();
        if families.len() >= FAMILIES_MAX {
            families.clear();
        }
        families.insert(family, universe);
    }
}
