//! The nodes of the tree: leaves with whole keys, and branches where keys diverge.
//!
//! Keys are read as nibbles (half bytes). A branch stores the first nibble at which the keys below
//! it differ and has one child for each value there; slot 0 is for a key that ends before. No
//! branch has fewer than two children, so the shape depends only on the set of keys, not on the
//! order of insertion.

use std::mem;

use once_cell::race::OnceBox;
use triomphe::{Arc, ThinArc};

use super::id::ContentId;

/// A leaf or a branch.
pub(super) enum Node<V> {
    Leaf(Leaf<V>),
    Branch(Arc<Branch<V>>),
}

/// One key and its value, shared. The key is in the same allocation, so a lookup reads one place in
/// memory.
pub(super) struct Leaf<V>(ThinArc<(V, OnceBox<ContentId>), u8>);

/// Two to seventeen children whose keys are equal before nibble `at`.
pub(super) struct Branch<V> {
    /// The nibble at which the children differ.
    pub(super) at: usize,
    /// The number of keys below.
    pub(super) len: usize,
    /// One bit for each child: bit 0 for the key that ends here, bit n + 1 for nibble n.
    slots: u32,
    /// In the order of their slots.
    pub(super) children: Vec<Node<V>>,
    pub(super) id: OnceBox<ContentId>,
}

/// The slot of a key in a branch at nibble `at`.
pub(super) fn slot(key: &[u8], at: usize) -> u32 {
    match key.get(at / 2) {
        None => 0,
        Some(byte) if at.is_multiple_of(2) => u32::from(byte >> 4) + 1,
        Some(byte) => u32::from(byte & 15) + 1,
    }
}

/// The first nibble at which two keys differ; `None` if they are equal.
pub(super) fn first_difference(a: &[u8], b: &[u8]) -> Option<usize> {
    // Keys share long prefixes, so whole words are compared first.
    let words = a.as_chunks::<8>().0.iter().zip(b.as_chunks().0).take_while(|(a, b)| a == b).count();
    let same = 8 * words + a[8 * words..].iter().zip(&b[8 * words..]).take_while(|(a, b)| a == b).count();
    match (a.get(same), b.get(same)) {
        (None, None) => None,
        (Some(a), Some(b)) if a >> 4 == b >> 4 => Some(2 * same + 1),
        _ => Some(2 * same),
    }
}

impl<V> Leaf<V> {
    pub(super) fn new(key: &[u8], value: V, id: OnceBox<ContentId>) -> Self {
        Self(ThinArc::from_header_and_slice((value, id), key))
    }

    pub(super) fn key(&self) -> &[u8] {
        &self.0.slice
    }

    pub(super) fn value(&self) -> &V {
        &self.0.header.header.0
    }

    /// Its id, once it is computed.
    pub(super) fn id(&self) -> &OnceBox<ContentId> {
        &self.0.header.header.1
    }
}

impl<V> Node<V> {
    pub(super) fn leaf(key: &[u8], value: V) -> Self {
        Self::Leaf(Leaf::new(key, value, OnceBox::new()))
    }

    pub(super) fn branch(branch: Branch<V>) -> Self {
        Self::Branch(Arc::new(branch))
    }

    /// Whether both are the same node. Compares pointers, not content.
    pub(super) fn ptr_eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Leaf(a), Self::Leaf(b)) => a.0.ptr() == b.0.ptr(),
            (Self::Branch(a), Self::Branch(b)) => Arc::ptr_eq(a, b),
            _ => false,
        }
    }

    /// The number of keys at and below this node.
    pub(super) fn len(&self) -> usize {
        match self {
            Self::Leaf(_) => 1,
            Self::Branch(branch) => branch.len,
        }
    }

    /// The nibble at which the keys below differ; `usize::MAX` for a leaf.
    pub(super) fn at(&self) -> usize {
        match self {
            Self::Leaf(_) => usize::MAX,
            Self::Branch(branch) => branch.at,
        }
    }

    /// Any leaf at or below this node. All of them agree before [`Node::at`].
    pub(super) fn any(&self) -> &Leaf<V> {
        let mut node = self;
        loop {
            match node {
                Self::Leaf(leaf) => return leaf,
                Self::Branch(branch) => node = &branch.children[0],
            }
        }
    }

    /// A leaf that shares as many leading nibbles with `key` as any other below this node.
    pub(super) fn nearest(&self, key: &[u8]) -> &Leaf<V> {
        let mut node = self;
        loop {
            match node {
                Self::Leaf(leaf) => return leaf,
                Self::Branch(branch) => {
                    // Once the key has left the tree any child will do: all agree up to here.
                    let index = branch.index_of(slot(key, branch.at)).unwrap_or(0);
                    node = &branch.children[index];
                }
            }
        }
    }
}

impl<V> Branch<V> {
    /// A branch of two nodes that differ at nibble `at`.
    pub(super) fn of_two(at: usize, (a_slot, a): (u32, Node<V>), (b_slot, b): (u32, Node<V>)) -> Self {
        let (len, slots) = (a.len() + b.len(), 1 << a_slot | 1 << b_slot);
        let children = if a_slot < b_slot { vec![a, b] } else { vec![b, a] };
        Self { at, len, slots, children, id: OnceBox::new() }
    }

    /// A branch of nodes in the order of their slots.
    pub(super) fn of_many(at: usize, children: Vec<(u32, Node<V>)>, id: OnceBox<ContentId>) -> Self {
        let slots = children.iter().fold(0, |slots, (slot, _)| slots | 1 << slot);
        let len = children.iter().map(|(_, child)| child.len()).sum();
        Self { at, len, slots, children: children.into_iter().map(|(_, child)| child).collect(), id }
    }

    /// The index of the child in a slot, if there is one.
    pub(super) fn index_of(&self, slot: u32) -> Option<usize> {
        (self.slots & 1 << slot != 0).then(|| self.index_at(slot))
    }

    /// The index of the child in a slot, or where it would be inserted.
    pub(super) fn index_at(&self, slot: u32) -> usize {
        (self.slots & ((1 << slot) - 1)).count_ones() as usize
    }

    pub(super) fn add(&mut self, slot: u32, child: Node<V>) {
        let index = self.index_at(slot);
        self.slots |= 1 << slot;
        // Most branches stay small; doubling would waste more than it saves.
        self.children.reserve_exact(1);
        self.children.insert(index, child);
    }

    pub(super) fn take(&mut self, slot: u32) {
        let index = self.index_at(slot);
        self.slots &= !(1 << slot);
        self.children.remove(index);
    }

    /// The occupied slots in order, each with its child.
    pub(super) fn slots(&self) -> impl Iterator<Item = (u32, &Node<V>)> {
        (0..17).filter(|slot| self.slots & 1 << slot != 0).zip(&self.children)
    }
}

impl<V> Clone for Node<V> {
    fn clone(&self) -> Self {
        match self {
            Self::Leaf(leaf) => Self::Leaf(Leaf(leaf.0.clone())),
            Self::Branch(branch) => Self::Branch(Arc::clone(branch)),
        }
    }
}

impl<V> Clone for Branch<V> {
    /// Copies the branch for a change, without its cached id.
    fn clone(&self) -> Self {
        let (at, len, slots) = (self.at, self.len, self.slots);
        Self { at, len, slots, children: self.children.clone(), id: OnceBox::new() }
    }
}

impl<V> Drop for Branch<V> {
    /// Drops the nodes one after the other instead of recursively: long keys that are prefixes of
    /// each other make a tree as deep as they are long, and the stack of the thread that drops it
    /// may be small.
    fn drop(&mut self) {
        let mut waiting = mem::take(&mut self.children);
        while let Some(node) = waiting.pop() {
            if let Node::Branch(mut branch) = node
                && let Some(last) = Arc::get_mut(&mut branch)
            {
                waiting.append(&mut last.children);
            }
        }
    }
}
