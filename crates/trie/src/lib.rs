//! A persistent (immutable), content-addressed ordered map: a radix tree with Merkle hashes.
//!
//! A version of the map is a pointer: a clone is free, shares all nodes, and never changes under a
//! reader. The cost of comparing two versions is that of their difference, and so is the cost of
//! loading a version next to another one. This crate knows no disks, clocks or threads, nor what
//! keys and values mean.

mod difference;
mod id;
mod iterate;
mod node;
mod prefetch;
mod record;
mod tree;

pub use difference::{Difference, Differences};
pub use id::{Content, ContentId, InvalidContentId};
pub use iterate::Entries;
pub use record::{FromContent, LoadError, children_of};
pub use tree::Tree;
