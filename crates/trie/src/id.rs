//! Content ids, as in a Merkle tree: the BLAKE3 hash of a node's record ([`super::record`]), which
//! contains the ids of its children. It is computed on demand and cached in the node.

use std::fmt;
use std::str::FromStr;

use blake3::Hasher;

use super::node::{Branch, Leaf, Node};
use super::record;

/// The BLAKE3 hash of some content. Its text is `blake3:` and 64 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ContentId([u8; 32]);

const SCHEME: &str = "blake3:";

impl ContentId {
    /// Computes the id of some bytes.
    pub fn of(bytes: &[u8]) -> Self {
        Self(*blake3::hash(bytes).as_bytes())
    }

    /// Wraps a hash that was computed before.
    pub fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// The hash itself.
    pub fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl fmt::Display for ContentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(SCHEME)?;
        f.write_str(&blake3::Hash::from_bytes(self.0).to_hex())
    }
}

impl fmt::Debug for ContentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The error for a text that is not a content id.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("an id must be written as blake3: and 64 hexadecimal digits")]
pub struct InvalidContentId;

impl FromStr for ContentId {
    type Err = InvalidContentId;

    fn from_str(text: &str) -> Result<Self, InvalidContentId> {
        let digits = text.strip_prefix(SCHEME).ok_or(InvalidContentId)?.as_bytes();
        let digit = |digit: u8| (digit as char).to_digit(16).filter(|_| !digit.is_ascii_uppercase());
        let mut bytes = [0; 32];
        if digits.len() != 64 {
            return Err(InvalidContentId);
        }
        for (byte, pair) in bytes.iter_mut().zip(digits.chunks(2)) {
            let (high, low) =
                (digit(pair[0]).ok_or(InvalidContentId)?, digit(pair[1]).ok_or(InvalidContentId)?);
            *byte = (high << 4 | low) as u8;
        }
        Ok(Self(bytes))
    }
}

/// A value whose content can be hashed.
pub trait Content {
    /// Writes the content. Different contents must give different bytes.
    fn write_content(&self, to: &mut dyn FnMut(&[u8]));
}

impl Content for () {
    fn write_content(&self, _: &mut dyn FnMut(&[u8])) {}
}

impl Content for Vec<u8> {
    fn write_content(&self, to: &mut dyn FnMut(&[u8])) {
        to(self);
    }
}

pub(super) fn empty_id() -> ContentId {
    ContentId::of(&record::EMPTY)
}

impl<V: Content> Node<V> {
    pub(super) fn id(&self) -> ContentId {
        if let Some(id) = self.known_id() {
            return id;
        }
        // Children before parents, with an explicit stack: trees may be as deep as keys are long.
        let mut waiting = vec![self];
        while let Some(node) = waiting.last() {
            let known = waiting.len();
            if let Self::Branch(branch) = node
                && branch.id.get().is_none()
            {
                waiting.extend(branch.children.iter().filter(|child| child.known_id().is_none()));
            }
            if waiting.len() == known
                && let Some(node) = waiting.pop()
            {
                node.compute_id();
            }
        }
        self.compute_id()
    }

    /// Computes the id from the ids of the children.
    pub(super) fn compute_id(&self) -> ContentId {
        match self {
            Self::Leaf(leaf) => leaf.compute_id(),
            Self::Branch(branch) => *branch.id.get_or_init(|| Box::new(branch_id(branch))),
        }
    }
}

impl<V> Node<V> {
    /// The id, if it was computed before.
    pub(super) fn known_id(&self) -> Option<ContentId> {
        match self {
            Self::Leaf(leaf) => leaf.id().get(),
            Self::Branch(branch) => branch.id.get(),
        }
        .copied()
    }
}

impl<V: Content> Leaf<V> {
    pub(super) fn compute_id(&self) -> ContentId {
        *self.id().get_or_init(|| Box::new(leaf_id(self)))
    }
}

fn leaf_id<V: Content>(leaf: &Leaf<V>) -> ContentId {
    let mut hasher = Hasher::new();
    record::write_leaf(leaf, &mut |part| {
        hasher.update(part);
    });
    ContentId(*hasher.finalize().as_bytes())
}

fn branch_id<V: Content>(branch: &Branch<V>) -> ContentId {
    // A branch with seventeen children has a record of 571 bytes, which is hashed in one call.
    let mut bytes = Vec::with_capacity(record::BRANCH_BYTES_MAX);
    record::write_branch(branch, &mut |part| bytes.extend_from_slice(part));
    ContentId::of(&bytes)
}
