//! Staging directories, in which a command or a server has the files of an encrypted or remote
//! backup. They are not encrypted there, so what a killed process has left is removed by the next.

use std::fs::{self, DirEntry, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::super::disk::private;
use super::{ToolError, name};
use base::Random;

const PREFIX: &str = ".helios-backup-";
const LOCK: &str = "LOCK";
const FILES: &str = "files";

/// Interrupted work may create another file while the directory is being removed.
const REMOVE_ATTEMPTS: usize = 5;

/// A directory whose name nobody can foresee. It is locked, and removed when this is dropped.
#[derive(Debug)]
pub struct BackupStaging {
    directory: PathBuf,
    lock: Option<File>,
}

impl BackupStaging {
    /// Creates one in `parent`, and removes those there that killed commands have left.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn create(parent: &Path) -> Result<Self, ToolError> {
        remove_abandoned_staging(parent);
        let directory = parent.join(format!("{PREFIX}{:016x}", Random::from_system().next_u64()));
        private::make_dir(&directory).map_err(ToolError::io(&directory, "created"))?;
        let (path, mut staging) = (directory.join(LOCK), Self { directory, lock: None });
        // Renamed once it is locked: an unlocked `LOCK` marks the directory as abandoned.
        let new = path.with_extension("new");
        let lock = File::create_new(&new).map_err(ToolError::io(&new, "created"))?;
        // If the file system has no locks, nobody else gets one either.
        let _ = staging.lock.insert(lock).try_lock();
        fs::rename(&new, &path).map_err(ToolError::io(&path, "created"))?;
        Ok(staging)
    }

    /// Where the files go. It does not exist yet.
    pub fn files(&self) -> PathBuf {
        self.directory.join(FILES)
    }
}

impl Drop for BackupStaging {
    fn drop(&mut self) {
        // NFS cannot remove a directory with an open file.
        self.lock = None;
        let _ = (0..REMOVE_ATTEMPTS).any(|_| fs::remove_dir_all(&self.directory).is_ok());
    }
}

pub(super) fn is_staging(path: &Path) -> bool {
    name(path).starts_with(PREFIX)
}

/// Removes the staging directories of this user whose commands have ended.
pub(crate) fn remove_abandoned_staging(parent: &Path) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten().filter(is_abandoned) {
        // Another process may remove it at the same time.
        let _ = fs::remove_dir_all(entry.path());
    }
}

fn is_abandoned(entry: &DirEntry) -> bool {
    let path = entry.path();
    is_staging(&path)
        && entry.metadata().is_ok_and(|it| it.is_dir() && it.uid() == rustix::process::geteuid().as_raw())
        && File::options().write(true).open(path.join(LOCK)).is_ok_and(|lock| lock.try_lock().is_ok())
}
