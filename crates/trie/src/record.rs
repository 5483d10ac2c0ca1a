//! The binary encoding of nodes. The id of a node is the BLAKE3 hash of exactly these bytes, so a
//! reader can verify that a record is the one that was requested.
//!
//! ```text
//! empty:   version u8, 0
//! leaf:    version u8, 1, length of the key u64, key, content of the value
//! branch:  version u8, 2, nibble at which the keys differ u64, then for each child: slot u8, id of the child
//! ```
//!
//! Numbers are little endian. Any change here changes every id: raise [`VERSION`].

use std::sync::Arc;

use once_cell::race::OnceBox;

use super::id::{Content, ContentId};
use super::node::{Branch, Leaf, Node};
use super::tree::Tree;

/// The version of the encoding, the first byte of each record.
const VERSION: u8 = 1;

const LEAF: u8 = 1;
const BRANCH: u8 = 2;

/// The record of the empty tree.
pub(super) const EMPTY: [u8; 2] = [VERSION, 0];

/// The longest record of a branch, in bytes.
pub(super) const BRANCH_BYTES_MAX: usize = 10 + 17 * 33;

/// A value that can be decoded from its content.
pub trait FromContent: Content + Sized {
    /// Decodes a value; `None` if the bytes are not valid.
    fn read_content(bytes: &[u8]) -> Option<Self>;
}

impl FromContent for () {
    fn read_content(bytes: &[u8]) -> Option<Self> {
        bytes.is_empty().then_some(())
    }
}

impl FromContent for Vec<u8> {
    fn read_content(bytes: &[u8]) -> Option<Self> {
        Some(bytes.to_vec())
    }
}

pub(super) fn write_leaf<V: Content>(leaf: &Leaf<V>, to: &mut dyn FnMut(&[u8])) {
    to(&[VERSION, LEAF]);
    to(&(leaf.key().len() as u64).to_le_bytes());
    to(leaf.key());
    leaf.value().write_content(to);
}

/// Computes the ids of the children if they are missing, which recurses: call it for the lowest
/// nodes first, or accept the depth.
pub(super) fn write_branch<V: Content>(branch: &Branch<V>, to: &mut dyn FnMut(&[u8])) {
    to(&[VERSION, BRANCH]);
    to(&(branch.at as u64).to_le_bytes());
    for (slot, child) in branch.slots() {
        to(&[slot as u8]);
        to(child.compute_id().as_bytes());
    }
}

/// The ids of a node's children, read from its record. Empty for a leaf; `None` if the bytes are
/// not a record.
pub fn children_of(record: &[u8]) -> Option<Vec<ContentId>> {
    match Record::<Vec<u8>>::read(record)? {
        Record::Empty | Record::Leaf(..) => Some(Vec::new()),
        Record::Branch { children, .. } => Some(children.into_iter().map(|(_, id)| id).collect()),
    }
}

/// A decoded record.
enum Record<'a, V> {
    Empty,
    Leaf(&'a [u8], V),
    Branch { at: usize, children: Vec<(u32, ContentId)> },
}

impl<'a, V: FromContent> Record<'a, V> {
    fn read(record: &'a [u8]) -> Option<Self> {
        let (head, rest) = record.split_first_chunk::<2>()?;
        let number = |rest: &[u8]| Some(u64::from_le_bytes(*rest.first_chunk()?) as usize);
        match *head {
            EMPTY if rest.is_empty() => Some(Self::Empty),
            [VERSION, LEAF] => {
                let (key, content) = rest.get(8..)?.split_at_checked(number(rest)?)?;
                Some(Self::Leaf(key, V::read_content(content)?))
            }
            [VERSION, BRANCH] => {
                let (at, rest) = (number(rest)?, &rest[8..]);
                let parts = rest.chunks(33).map(|part| {
                    let id = ContentId::from_bytes(part.get(1..)?.try_into().ok()?);
                    Some((u32::from(part[0]), id))
                });
                let children: Vec<_> = parts.collect::<Option<_>>()?;
                let ascend = children.windows(2).all(|pair| pair[0].0 < pair[1].0);
                let fits =
                    children.len() >= 2 && ascend && children.last().is_some_and(|(slot, _)| *slot < 17);
                fits.then_some(Self::Branch { at, children })
            }
            _ => None,
        }
    }
}

/// Why a tree could not be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadError<E> {
    /// A node could not be fetched.
    #[error(transparent)]
    Fetch(E),
    /// The fetched bytes are not the record of a node.
    #[error("{0} is not a node of a tree")]
    Record(ContentId),
}

/// A branch whose children are being loaded.
struct PartialBranch<'a, V> {
    id: ContentId,
    at: usize,
    /// Slots and ids of all children, each with the node of `near` that may be the same.
    wanted: Vec<(u32, ContentId, Option<&'a Node<V>>)>,
    children: Vec<(u32, Node<V>)>,
}

impl<V: FromContent> Tree<V> {
    /// Whether an id is that of the empty tree.
    pub fn is_empty_id(id: ContentId) -> bool {
        id == super::id::empty_id()
    }

    /// Loads the tree with this id. Nodes that `near` has in the same places are shared and not
    /// fetched, so the cost is that of the difference.
    ///
    /// # Errors
    /// If a node cannot be fetched or is invalid.
    pub fn load<E>(
        id: ContentId,
        near: &Self,
        mut fetch: impl FnMut(ContentId) -> Result<Arc<[u8]>, E>,
    ) -> Result<Self, LoadError<E>> {
        if Self::is_empty_id(id) {
            return Ok(Self::new());
        }
        let mut growing: Vec<PartialBranch<'_, V>> = Vec::new();
        let (mut id, mut near) = (id, near.root.as_ref());
        loop {
            // The next node is shared with `near`, a leaf, or a branch to descend into.
            let mut node = match near.filter(|near| near.known_id() == Some(id)) {
                Some(same) => same.clone(),
                None => match Record::read(&fetch(id).map_err(LoadError::Fetch)?) {
                    Some(Record::Leaf(key, value)) => Node::Leaf(Leaf::new(key, value, known(id))),
                    Some(Record::Branch { at, children }) => {
                        let wanted = beside(at, children, near);
                        let (first, next_near) = (wanted[0].1, wanted[0].2);
                        growing.push(PartialBranch { id, at, wanted, children: Vec::new() });
                        (id, near) = (first, next_near);
                        continue;
                    }
                    Some(Record::Empty) | None => return Err(LoadError::Record(id)),
                },
            };
            // Adds the node to its branch. If that is complete now, it is added to its own parent.
            loop {
                let Some(mut branch) = growing.pop() else { return Ok(Self { root: Some(node) }) };
                branch.children.push((branch.wanted[branch.children.len()].0, node));
                match branch.wanted.get(branch.children.len()) {
                    Some((_, next, beside)) => {
                        (id, near) = (*next, *beside);
                        growing.push(branch);
                        break;
                    }
                    None => node = branch.finish().ok_or(LoadError::Record(branch_id(&growing, id)))?,
                }
            }
        }
    }
}

/// The id for an error about an invalid branch: that of its parent, if there is one.
fn branch_id<V>(growing: &[PartialBranch<'_, V>], id: ContentId) -> ContentId {
    growing.last().map_or(id, |branch| branch.id)
}

impl<V> PartialBranch<'_, V> {
    /// Completes the branch, if every child belongs in its slot.
    fn finish(self) -> Option<Node<V>> {
        let fits = |(slot, child): &(u32, Node<V>)| {
            super::node::slot(child.any().key(), self.at) == *slot
                && !matches!(child, Node::Branch(branch) if branch.at <= self.at)
        };
        let fine = self.children.iter().all(fits);
        fine.then(|| Node::branch(Branch::of_many(self.at, self.children, known(self.id))))
    }
}

fn known(id: ContentId) -> OnceBox<ContentId> {
    OnceBox::with_value(Box::new(id))
}

/// The children of a branch, each with the node of `near` that is likely to be the same.
fn beside<V>(
    at: usize,
    children: Vec<(u32, ContentId)>,
    near: Option<&Node<V>>,
) -> Vec<(u32, ContentId, Option<&Node<V>>)> {
    let find = |slot: u32, id: ContentId| match near? {
        Node::Branch(branch) if branch.at == at => branch.index_of(slot).map(|index| &branch.children[index]),
        // If a branch was added or removed in between, the node is one level away.
        Node::Branch(branch) if branch.at < at => {
            branch.children.iter().find(|child| child.known_id() == Some(id))
        }
        near => (super::node::slot(near.any().key(), at) == slot).then_some(near),
    };
    children.into_iter().map(|(slot, id)| (slot, id, find(slot, id))).collect()
}
