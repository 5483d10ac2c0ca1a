//! Errors of universes.

use std::sync::Arc;

use super::path::PathError;
use super::strategy::MergeConflict;
use super::universe::UniverseId;
use base::ByteSize;
use store::{CommandError, ObjectStoreError, StoreError};
use trie::LoadError;

/// Why an operation failed. A failed operation has changed nothing.
#[derive(Clone, Debug, thiserror::Error)]
pub enum UniverseError {
    /// The universe does not exist.
    #[error("there is no universe {0}")]
    Unknown(UniverseId),
    /// The snapshot, commit or tag does not exist.
    #[error("there is no snapshot, commit or tag \"{0}\"")]
    UnknownCommit(String),
    /// A parameter is invalid.
    #[error("/{place}: {text}")]
    Invalid {
        /// The member of the request.
        place: &'static str,
        /// What is wrong with it.
        text: String,
    },
    /// A path is invalid.
    #[error(transparent)]
    Path(#[from] PathError),
    /// A size limit is exceeded.
    #[error("{what} has at most {limit} bytes, not {bytes}")]
    TooLarge {
        /// What is too large.
        what: &'static str,
        /// The size that it has or would have.
        bytes: u64,
        /// The maximum size.
        limit: usize,
    },
    /// The limit on the number of universes is reached.
    #[error("the limit of {limit} universes is reached")]
    Full {
        /// The maximum number of universes.
        limit: usize,
    },
    /// The disk is nearly full: only what frees space is allowed.
    #[error(
        "less than {limit} are free on the disk of the server (universes.disk_free_min): delete universes and run \
             universe:gc"
    )]
    DiskFull {
        /// What must stay free.
        limit: ByteSize,
    },
    /// One request asks for too many universes.
    #[error("the maximum is {limit} universes per request")]
    TooMany {
        /// The maximum for one request.
        limit: usize,
    },
    /// Both sides of a merge changed the same paths, and no resolution is given.
    #[error("merge conflict: both sides changed {}", .0.first().map_or("the same path", |first| first.path.as_str()))]
    Conflicts(Vec<MergeConflict>),
    /// A key has another version than the check expects.
    #[error("the key {key} has version {version}")]
    VersionMismatch {
        /// The index of the failed check.
        check: usize,
        /// The key of the check.
        key: String,
        /// The current version; 0 if the key does not exist.
        version: u64,
    },
    /// The merge would change a key that the caller may not write.
    #[error("you may not write {path}: see kv.namespaces")]
    NotAllowed {
        /// The key.
        path: String,
    },
    /// The queue is full, or checkpoints have fallen behind.
    #[error("too many operations on universes are waiting: try again later")]
    Busy,
    /// Garbage collection cannot run during a backup.
    #[error("a backup is running: start the garbage collection again afterwards")]
    BackingUp,
    /// Files cannot be written to the requested place.
    #[error("{0}")]
    Materialize(String),
    /// The store has failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The store rejects the commit.
    #[error(transparent)]
    Refused(#[from] CommandError),
    /// The object store cannot be read or written.
    #[error(transparent)]
    Objects(Arc<ObjectStoreError>),
    /// The history is damaged.
    #[error("the history is damaged: {0}")]
    Damaged(String),
    /// The operation panicked because of a bug. It has changed nothing.
    #[error("the operation failed")]
    Panicked,
    /// The server is shutting down.
    #[error("universes are closed")]
    Closed,
}

impl UniverseError {
    /// Whether another node of the cluster has the universes now.
    pub(super) fn is_not_leader(&self) -> bool {
        matches!(self, Self::Store(StoreError::NotLeader { .. }))
    }

    /// Whether an object does not exist, for example because it was swept.
    pub(super) fn is_missing(&self) -> bool {
        matches!(self, Self::Objects(error) if matches!(**error, ObjectStoreError::Missing { .. }))
    }
}

impl From<ObjectStoreError> for UniverseError {
    fn from(error: ObjectStoreError) -> Self {
        match error {
            ObjectStoreError::Store(error) => error.into(),
            ObjectStoreError::Refused(refusal) => refusal.into(),
            error => Self::Objects(Arc::new(error)),
        }
    }
}

impl From<LoadError<Self>> for UniverseError {
    fn from(error: LoadError<Self>) -> Self {
        match error {
            LoadError::Fetch(error) => error,
            LoadError::Record(id) => Self::Damaged(format!("the object {id} is not a tree node")),
        }
    }
}

/// Why the universes cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenUniversesError {
    /// A thread cannot be started.
    #[error("the thread of the universes cannot be started")]
    Thread(#[source] std::io::Error),
}
