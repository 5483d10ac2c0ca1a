//! The store that a backup is made of.

use std::fs;
use std::path::{Path, PathBuf};

use super::name::{DAMAGED, has_history};
use super::{BackupError, NewBackup};
use base::Clock;
use store::Store;
use store::tools;

/// What is backed up.
#[derive(Clone, Debug)]
pub enum BackupSource {
    /// The store in a data directory. A server may be using it.
    Files(PathBuf),
    /// A store that this process uses.
    Store(Store),
}

impl BackupSource {
    /// Copies the store into a directory, as the backup of this name, and checks its universes.
    pub(crate) fn copy(&self, to: &Path, name: String, clock: &Clock) -> Result<NewBackup, BackupError> {
        // An interrupted attempt may have left something.
        let _ = fs::remove_dir_all(to);
        match self {
            Self::Files(directory) => tools::create_backup(directory, to, clock)?,
            Self::Store(store) => tools::create_backup_of(store, to)?,
        };
        let problem = universes::check_backup(to).err();
        Ok(NewBackup { name: if problem.is_some() { name + DAMAGED } else { name }, problem })
    }

    /// Creates the directory for backups, and checks that so many more `bytes` in it would not make
    /// a running store refuse writes. `None` stands for the size of its data.
    pub(crate) fn prepare_place(&self, directory: &Path, bytes: Option<u64>) -> Result<(), BackupError> {
        tools::make_data_dir(directory).map_err(BackupError::file(directory))?;
        let Self::Store(store) = self else { return Ok(()) };
        Ok(tools::check_reserve(store, directory, bytes.unwrap_or_else(|| store.view().bytes() as u64))?)
    }

    /// Whether the backup of this name is of this source's history. Retention leaves the others
    /// alone.
    pub fn manages(&self, name: &str) -> bool {
        has_history(name, self.history())
    }

    pub(crate) fn history(&self) -> Option<u64> {
        match self {
            Self::Files(_) => None,
            Self::Store(store) => Some(store.history()),
        }
    }
}
