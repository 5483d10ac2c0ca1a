//! The archive: immutable files beside the log, for data that must be durable but need not be in
//! memory.

use std::fmt::Debug;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use super::Store;
use super::disk::{self, Disk};

/// Prefix of the names of archive files.
const PREFIX: &str = "archive-";

/// Lock file, held while objects are copied into a backup and while they are garbage collected.
pub(super) const OBJECTS_LOCK: &str = "LOCK-objects";

/// Whether this is the name of a complete archive file. Incomplete ones end in `.tmp`.
pub(super) fn is_archived(name: &str) -> bool {
    name.starts_with(PREFIX) && !name.ends_with(".tmp")
}

/// The archive files of a store.
#[derive(Clone, Debug)]
pub struct ArchiveFiles {
    disk: Arc<dyn Disk>,
    directory: PathBuf,
}

impl Store {
    /// Returns the archive files. Reading and writing them blocks.
    pub fn archive(&self) -> ArchiveFiles {
        ArchiveFiles { disk: Arc::clone(&self.0.shared.disk), directory: self.options().data_dir.clone() }
    }

    /// Prevents backups from starting until the guard is dropped: garbage collection must not
    /// delete objects of a backup in progress.
    ///
    /// # Errors
    /// If a backup is in progress.
    pub fn block_backups(&self) -> io::Result<Box<dyn Send + Sync + Debug>> {
        self.0.shared.disk.lock(&self.options().data_dir.join(OBJECTS_LOCK))
    }
}

impl ArchiveFiles {
    /// Lists the names of all files of one kind, sorted.
    ///
    /// # Errors
    /// If the directory cannot be read.
    pub fn list(&self, kind: &str) -> io::Result<Vec<String>> {
        let begins = format!("{PREFIX}{kind}-");
        let name = |path: PathBuf| {
            let name = path.file_name()?.to_str().filter(|name| is_archived(name))?;
            name.strip_prefix(&begins).map(str::to_owned)
        };
        let mut names: Vec<String> = self.disk.list(&self.directory)?.into_iter().filter_map(name).collect();
        names.sort_unstable();
        Ok(names)
    }

    /// Reads a file.
    ///
    /// # Errors
    /// If it does not exist or cannot be read.
    pub fn read(&self, kind: &str, name: &str) -> io::Result<Vec<u8>> {
        disk::read(&*self.disk, &self.path(kind, name))
    }

    /// Writes a file atomically: it is on disk when this returns.
    ///
    /// # Errors
    /// If the disk is full or fails. Then the file does not exist.
    pub fn write(&self, kind: &str, name: &str, bytes: &[u8]) -> io::Result<()> {
        disk::replace(&*self.disk, &self.path(kind, name), bytes)
    }

    /// Deletes a file.
    ///
    /// # Errors
    /// If it cannot be removed.
    pub fn remove(&self, kind: &str, name: &str) -> io::Result<()> {
        self.disk.remove(&self.path(kind, name))
    }

    fn path(&self, kind: &str, name: &str) -> PathBuf {
        self.directory.join(format!("{PREFIX}{kind}-{name}"))
    }
}
