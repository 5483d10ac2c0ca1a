//! Why a backup failed.

use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

use store::tools::ToolError;

/// Why a backup failed.
#[derive(Debug, Error)]
pub enum BackupError {
    /// The store or the backup is damaged, or a file cannot be accessed.
    #[error(transparent)]
    Store(#[from] ToolError),
    /// A file or directory cannot be accessed.
    #[error("{} cannot be read or written: {}", .0.display(), .1)]
    File(PathBuf, io::Error),
    /// The place is neither a directory nor a bucket.
    #[error("\"{0}\" cannot be used for backups: {1}")]
    Place(String, String),
    /// The service that keeps the bucket has refused a request.
    #[error("the request for {object} in the bucket has failed: {reason}")]
    Bucket {
        /// What was asked for.
        object: String,
        /// The answer.
        reason: String,
    },
    /// A part cannot be decrypted.
    #[error("{0} cannot be decrypted: it is damaged, or the key is another one")]
    Sealed(String),
    /// A key is set, and the backup was made without one.
    #[error("{0} is not encrypted: read it without backup.key (HELIOS__BACKUP__KEY)")]
    NotEncrypted(String),
    /// No key is set, and the backup was made with one.
    #[error("{0} is encrypted: set backup.key (HELIOS__BACKUP__KEY)")]
    Encrypted(String),
    /// A part is missing right after its upload.
    #[error("{0} was written, but is not listed: something else may delete files there")]
    Lost(String),
    /// There is no such backup.
    #[error("there is no backup {0}")]
    Unknown(String),
}

impl BackupError {
    pub(crate) fn file(path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::File(path, source)
    }
}
