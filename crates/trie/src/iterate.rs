//! Iteration in the order of keys.

use std::slice;

use super::node::{Node, first_difference, slot};

/// Iterates over keys and values in the order of the keys.
pub struct Entries<'a, V> {
    /// The nodes that are still to be visited, the next ones last.
    waiting: Vec<slice::Iter<'a, Node<V>>>,
}

pub(super) fn all<V>(root: Option<&Node<V>>) -> Entries<'_, V> {
    Entries { waiting: root.map(|root| slice::from_ref(root).iter()).into_iter().collect() }
}

/// Iterates over the keys that are not less than `start`.
pub(super) fn from<'a, V>(root: Option<&'a Node<V>>, start: &[u8]) -> Entries<'a, V> {
    let mut waiting = Vec::new();
    let Some(mut node) = root else { return Entries { waiting } };
    let nearest = node.nearest(start);
    let difference = first_difference(nearest.key(), start);
    // Up to the difference the path is that of `start`; siblings to the right of it are greater.
    let end = difference.unwrap_or(usize::MAX);
    while let Node::Branch(branch) = node
        && branch.at < end
    {
        let index = branch.index_at(slot(start, branch.at));
        waiting.push(branch.children[index + 1..].iter());
        node = &branch.children[index];
    }
    match (node, difference) {
        (Node::Branch(branch), Some(at)) if branch.at == at => {
            waiting.push(branch.children[branch.index_at(slot(start, at))..].iter());
        }
        (_, Some(at)) if slot(nearest.key(), at) < slot(start, at) => {}
        _ => waiting.push(slice::from_ref(node).iter()),
    }
    Entries { waiting }
}

impl<V> Entries<'_, V> {
    /// Skips the next `count` keys without visiting them.
    pub fn advance(&mut self, mut count: usize) {
        while count > 0 {
            let Some(nodes) = self.waiting.last_mut() else { return };
            match nodes.next() {
                None => drop(self.waiting.pop()),
                Some(node) if node.len() <= count => count -= node.len(),
                Some(Node::Branch(branch)) => self.waiting.push(branch.children.iter()),
                // A leaf has one key and was skipped above.
                Some(Node::Leaf(_)) => {}
            }
        }
    }

    /// The number of remaining keys, without visiting them.
    pub(super) fn left(&self) -> usize {
        self.waiting.iter().flat_map(|nodes| nodes.clone().map(Node::len)).sum()
    }
}

impl<'a, V> Iterator for Entries<'a, V> {
    type Item = (&'a [u8], &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            match self.waiting.last_mut()?.next() {
                None => drop(self.waiting.pop()),
                Some(Node::Leaf(leaf)) => return Some((leaf.key(), leaf.value())),
                Some(Node::Branch(branch)) => self.waiting.push(branch.children.iter()),
            }
        }
    }
}

impl<V> std::fmt::Debug for Entries<'_, V> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Entries").field("left", &self.left()).finish()
    }
}
