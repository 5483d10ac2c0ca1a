//! Prefetching. In a large tree, a lookup waits for memory at each node, and cannot ask for the
//! next node before it has this one. Several lookups that descend side by side wait at the same
//! time (memory-level parallelism).

use std::hint::black_box;

use super::node::{Node, slot};
use super::tree::Tree;

/// Lookups that descend side by side: about as many cache misses as a core can have under way.
const LANES: usize = 16;

impl<V> Tree<V> {
    /// Brings what lookups of these keys will read into the processor's cache. `reach` reads from a
    /// value what is behind a pointer. It changes nothing but the time that the lookups take.
    pub fn prefetch<'k>(&self, keys: impl IntoIterator<Item = &'k [u8]>, reach: impl Fn(&V)) {
        let Some(root) = &self.root else { return };
        let mut keys = keys.into_iter().peekable();
        while keys.peek().is_some() {
            let mut lanes: [_; LANES] = std::array::from_fn(|_| keys.next().map(|key| (key, root)));
            while lanes.iter().any(Option::is_some) {
                for lane in &mut lanes {
                    *lane = lane.and_then(|(key, node)| Some((key, descend(node, key, &reach)?)));
                }
            }
        }
    }
}

/// Reads a node, and returns the next one on the path to a key.
fn descend<'a, V>(node: &'a Node<V>, key: &[u8], reach: impl Fn(&V)) -> Option<&'a Node<V>> {
    match node {
        Node::Branch(branch) => branch.children.get(branch.index_of(slot(key, branch.at))?),
        Node::Leaf(leaf) => {
            black_box(leaf.key().last().copied());
            reach(leaf.value());
            None
        }
    }
}
