//! Errors of the object store.

use std::path::PathBuf;

use crate::{CommandError, StoreError};
use trie::ContentId;

/// Why an object cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum ObjectStoreError {
    /// The file cannot be read or written.
    #[error("the objects in {path} cannot be {what}: {source}; for details run helios aof check")]
    File {
        /// The file.
        path: PathBuf,
        /// The operation that failed.
        what: &'static str,
        /// The cause.
        #[source]
        source: Box<redb::Error>,
    },
    /// The store, whose keys hold the objects on a cluster, cannot be written.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The store has no room for the objects.
    #[error(transparent)]
    Refused(#[from] CommandError),
    /// The content of the object does not match its id.
    #[error("the object {id} in {path} is damaged")]
    Damaged {
        /// The file.
        path: PathBuf,
        /// The object.
        id: ContentId,
    },
    /// The object does not exist, though something refers to it.
    #[error("the object {id} is missing in {path}")]
    Missing {
        /// The file.
        path: PathBuf,
        /// The object.
        id: ContentId,
    },
}

impl ObjectStoreError {
    /// Whether the cause is an error of the operating system, such as a full disk (ENOSPC). The
    /// file may be intact then.
    pub fn is_os_error(&self) -> bool {
        let Self::File { source, .. } = self else { return false };
        matches!(&**source, redb::Error::Io(error) if error.raw_os_error().is_some())
    }

    /// Whether the file is open elsewhere, and so cannot be opened.
    pub fn is_in_use(&self) -> bool {
        matches!(self, Self::File { source, .. } if matches!(**source, redb::Error::DatabaseAlreadyOpen))
    }
}
