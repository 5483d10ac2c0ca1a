//! The effects of a commit. The log, the watches and, later, other nodes receive these changes
//! instead of the commands, so that replay is deterministic and needs no clock.

use std::sync::Arc;

use super::value::{Key, Value};

/// One effect of a commit.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Change {
    /// A key was set.
    Put {
        /// The key.
        key: Key,
        /// Its value.
        value: Value,
        /// When the key expires, in milliseconds since the Unix epoch; 0 is never.
        expires_at: u64,
    },
    /// A key was deleted.
    Delete {
        /// The key.
        key: Key,
        /// Whether it expired; otherwise a command deleted it.
        expired: bool,
    },
    /// The expiry time of a key changed.
    Expire {
        /// The key.
        key: Key,
        /// When the key expires, in milliseconds since the Unix epoch; 0 is never.
        expires_at: u64,
    },
    /// All keys were deleted except those with certain prefixes.
    Clear {
        /// Prefixes of the keys that stay; if empty, all keys are deleted.
        keep: Arc<[Key]>,
    },
    /// An event on a channel. It is not stored; subscribers receive it in order with all other
    /// changes.
    Emit {
        /// The channel, in the namespace of keys.
        channel: Key,
        /// The payload.
        data: Value,
    },
}

impl Change {
    /// Returns the key or channel that the change affects; `None` means all keys.
    pub fn key(&self) -> Option<&Key> {
        match self {
            Self::Put { key, .. } | Self::Delete { key, .. } | Self::Expire { key, .. } => Some(key),
            Self::Emit { channel, .. } => Some(channel),
            Self::Clear { .. } => None,
        }
    }

    /// Whether it may affect a key or channel that begins with `prefix`.
    pub(super) fn concerns(&self, prefix: &[u8]) -> bool {
        match self {
            Self::Clear { keep } => !keep.iter().any(|kept| prefix.starts_with(kept)),
            _ => self.key().is_some_and(|key| key.starts_with(prefix)),
        }
    }

    /// Returns its approximate size in memory.
    pub fn bytes(&self) -> usize {
        let value = match self {
            Self::Put { value, .. } | Self::Emit { data: value, .. } => value.len(),
            _ => 0,
        };
        size_of::<Self>() + self.key().map_or(0, |key| key.len()) + value
    }
}

/// A commit: changes that were applied atomically. The log has one record for each.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CommitRecord {
    /// The number of the commit, one more than that of the previous commit.
    pub revision: u64,
    /// The time of the commit, in milliseconds since the Unix epoch. Earlier than that of the
    /// previous commit only after the clock was corrected.
    pub at: u64,
    /// The changes, in order.
    pub changes: ChangeList,
}

/// The changes of a commit. Most commits have a single change, which needs no allocation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ChangeList {
    /// A single change.
    One(Change),
    /// Any other number.
    Many(Arc<[Change]>),
}

impl std::ops::Deref for ChangeList {
    type Target = [Change];

    fn deref(&self) -> &[Change] {
        match self {
            Self::One(change) => std::slice::from_ref(change),
            Self::Many(changes) => changes,
        }
    }
}

impl From<Vec<Change>> for ChangeList {
    fn from(mut changes: Vec<Change>) -> Self {
        match (changes.len(), changes.pop()) {
            (1, Some(change)) => Self::One(change),
            (_, last) => {
                changes.extend(last);
                Self::Many(changes.into())
            }
        }
    }
}

impl CommitRecord {
    /// Returns its approximate size in memory.
    pub(super) fn bytes(&self) -> usize {
        size_of::<Self>() + self.changes.iter().map(Change::bytes).sum::<usize>()
    }
}
