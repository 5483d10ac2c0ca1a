//! Structural conflicts: a path cannot hold a value and an object at the same time. Pure.

use std::collections::BTreeSet;

use super::path::{FILE, JSON};
use store::{Key, StoreEntry};
use trie::Tree;

/// Returns the parent paths of a key, the nearest first; none for KV keys.
pub(super) fn above(key: &[u8]) -> impl Iterator<Item = &[u8]> {
    let key = if key.starts_with(JSON) || key.starts_with(FILE) { key } else { &[] };
    let slashes = key.iter().enumerate().rev().filter(|(_, byte)| **byte == b'/');
    slashes.map(|(at, _)| &key[..at]).filter(|above| above.len() > JSON.len().max(FILE.len()))
}

/// What exists at a path.
enum Kind {
    Nothing,
    Leaf,
    Object,
}

fn kind(tree: &Tree<StoreEntry>, at: &[u8]) -> Kind {
    match tree.get(at) {
        Some(entry) if !is_empty_object(at, entry) => Kind::Leaf,
        None if tree.prefix_len(&[at, b"/"].concat()) == 0 => Kind::Nothing,
        _ => Kind::Object,
    }
}

/// Returns the outermost path that one side turned from an object into a value, or from a value
/// into an object, while the other side changed it too.
pub(super) fn path_conflict(
    key: &[u8],
    base: &Tree<StoreEntry>,
    ours: &Tree<StoreEntry>,
    theirs: &Tree<StoreEntry>,
) -> Option<Key> {
    let is_path = key.starts_with(JSON) || key.starts_with(FILE);
    let clashes = |at: &&[u8]| match [base, ours, theirs].map(|tree| kind(tree, at)) {
        [Kind::Leaf, Kind::Object, Kind::Nothing] | [Kind::Leaf, Kind::Nothing, Kind::Object] => true,
        // There is a difference at or below this path, so theirs has changed it.
        [Kind::Object, Kind::Leaf, Kind::Object | Kind::Nothing] => true,
        [Kind::Object, Kind::Object | Kind::Nothing, Kind::Leaf] => {
            let below = [*at, b"/"].concat();
            base.subtree(&below).id() != ours.subtree(&below).id()
        }
        _ => false,
    };
    std::iter::once(key).chain(above(key)).filter(|_| is_path).filter(clashes).last().map(Key::from)
}

pub(super) fn is_empty_object(key: &[u8], entry: &StoreEntry) -> bool {
    key.starts_with(JSON) && entry.value.as_bytes() == b"{}"
}

/// Removes the conflicts that lie inside another one.
pub(super) fn outermost(conflicts: BTreeSet<Key>) -> Vec<Key> {
    let inside = |key: &Key| above(key).any(|above| conflicts.contains(above));
    conflicts.iter().filter(|key| !inside(key)).cloned().collect()
}
