//! Backups of a store: on schedule or by hand, in a directory or in a bucket that speaks S3,
//! encrypted if there is a key.
//!
//! A backup is a directory that `store::tools` makes. In a plain directory it stays as it is. In a
//! bucket, or with a key, its files are cut into parts; the file with the list comes last, so that
//! an incomplete backup has none.

mod bucket;
mod error;
mod name;
mod options;
mod parts;
mod schedule;
mod seal;

pub use error::BackupError;
pub use name::made_at;
pub use options::{BackupOptions, S3Options};
pub use schedule::{is_failing, last_backup, run_schedule};

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::Timestamp;

use self::name::{has_history, new_name, time_of};
use self::parts::PartStore;
use base::Clock;
use store::Store;
use store::tools::{self, Backup, BackupStaging, ToolError};

/// What is backed up.
#[derive(Clone, Debug)]
pub enum BackupSource {
    /// The store in a data directory. A server may be using it.
    Files(PathBuf),
    /// A store that this process uses.
    Store(Store),
}

impl BackupSource {
    /// Checks that so many more `bytes` of backups would not make a running store refuse writes.
    fn check_reserve(&self, directory: &Path, bytes: fn(&Store) -> usize) -> Result<(), ToolError> {
        match self {
            Self::Files(_) => Ok(()),
            Self::Store(store) => tools::check_reserve(store, directory, bytes(store) as u64),
        }
    }

    /// Whether the backup of this name is of this source's history. [`Backups::keep_newest`] leaves
    /// the others alone.
    pub fn manages(&self, name: &str) -> bool {
        has_history(name, self.history())
    }

    fn history(&self) -> Option<u64> {
        match self {
            Self::Files(_) => None,
            Self::Store(store) => Some(store.history()),
        }
    }
}

/// The place where backups are.
#[derive(Debug)]
pub struct Backups(Place);

#[derive(Debug)]
enum Place {
    Directory(PathBuf),
    Parts(Box<PartStore>),
}

/// A backup that was made.
#[derive(Debug)]
pub struct NewBackup {
    /// Its name.
    pub name: String,
    /// A universe that is incomplete in the backup, as it already was in the store. The rest is
    /// usable.
    pub problem: Option<ToolError>,
}

/// How long what an interrupted attempt has left stays: another process may be at work on it.
const LEFT_OVER: Duration = Duration::from_secs(24 * 3_600);

/// The time that names backups and measures their age. On a cluster, that of the system may differ.
fn time_by(clock: &Clock) -> Timestamp {
    Timestamp::from_millisecond(clock.now_ms() as i64).unwrap_or_default()
}

impl Backups {
    /// Opens the place that the options name.
    ///
    /// # Errors
    /// If it is no directory and no bucket.
    pub fn open(options: &BackupOptions) -> Result<Self, BackupError> {
        Ok(Self(match PartStore::open(options)? {
            Some(parts) => Place::Parts(Box::new(parts)),
            None => Place::Directory(options.to.clone().into()),
        }))
    }

    /// Runs `work` with a staging directory in `parent` that nobody else uses or cleans up, not
    /// even a store that is opened there meanwhile.
    ///
    /// # Errors
    /// If the directory cannot be created, or the work fails.
    pub fn with_staging<T>(
        &self,
        parent: &Path,
        work: impl FnOnce(&Path) -> Result<T, BackupError>,
    ) -> Result<T, BackupError> {
        match &self.0 {
            // These are not staged, so they need no room on the disk of the store.
            Place::Directory(_) => work(Path::new("")),
            Place::Parts(_) => work(&BackupStaging::create(parent)?.files()),
        }
    }

    /// Makes a backup. `staging` is a directory in which it may be made first.
    ///
    /// # Errors
    /// If something cannot be read or written; then there is no backup, and nothing is left of it.
    pub fn create(
        &self,
        source: &BackupSource,
        staging: &Path,
        clock: &Clock,
    ) -> Result<NewBackup, BackupError> {
        let name = new_name(time_by(clock), source.history(), &self.list()?);
        let make = |to: &Path| -> Result<Option<ToolError>, BackupError> {
            // An interrupted attempt may have left something.
            let _ = fs::remove_dir_all(to);
            match source {
                BackupSource::Files(directory) => tools::create_backup(directory, to, clock)?,
                BackupSource::Store(store) => tools::create_backup_of(store, to)?,
            };
            Ok(universes::check_backup(to).err())
        };
        let made = match &self.0 {
            Place::Directory(directory) => {
                tools::make_data_dir(directory).map_err(BackupError::file(directory))?;
                let (new, done) = (directory.join(format!(".{name}")), directory.join(&name));
                source.check_reserve(directory, |store| store.view().bytes())?;
                let made = make(&new).and_then(|problem| {
                    // With the log and the universes, it can be much larger than the data.
                    source.check_reserve(directory, |_| 0)?;
                    // Flushed before older backups are deleted in its favour.
                    let flush = |()| fs::File::open(directory)?.sync_all();
                    fs::rename(&new, &done)
                        .and_then(flush)
                        .map(|()| problem)
                        .map_err(BackupError::file(&done))
                });
                made.inspect_err(|_| drop(fs::remove_dir_all(&new)))
            }
            Place::Parts(parts) => {
                let made = make(staging).and_then(|problem| parts.upload(staging, &name).map(|()| problem));
                let _ = fs::remove_dir_all(staging);
                made.inspect_err(|_| drop(parts.delete(&name)))
            }
        };
        made.map(|problem| NewBackup { name, problem })
    }

    /// Returns the names of all complete backups that [`Backups::create`] has made, the oldest
    /// first.
    ///
    /// # Errors
    /// If the place cannot be read.
    pub fn list(&self) -> Result<Vec<String>, BackupError> {
        let mut names = match &self.0 {
            Place::Directory(directory) if !directory.exists() => Vec::new(),
            Place::Directory(directory) => {
                let listed = tools::list_backups(directory)?;
                let name = |path: PathBuf| Some(path.file_name()?.to_str()?.to_owned());
                listed.into_iter().filter_map(|listed| name(listed.path)).collect()
            }
            Place::Parts(parts) => parts.list()?,
        };
        names.retain(|name| time_of(name).is_some());
        names.sort_unstable();
        Ok(names)
    }

    /// Verifies every byte of a backup, its keys and its universes. `staging` is a directory for
    /// its files.
    ///
    /// # Errors
    /// If any part of it is damaged.
    pub fn verify(&self, name: &str, staging: &Path) -> Result<Backup, BackupError> {
        self.with_files(name, staging, |files| Ok(universes::verify_backup(files)?))
    }

    /// Restores a backup into a new data directory, as [`tools::restore_backup`] does.
    ///
    /// # Errors
    /// If any part of it is damaged, or the directory is not empty.
    pub fn restore(
        &self,
        name: &str,
        staging: &Path,
        to: &Path,
        until: Option<u64>,
    ) -> Result<Backup, BackupError> {
        self.with_files(name, staging, |files| Ok(tools::restore_backup_until(files, to, until)?))
    }

    fn with_files<T>(
        &self,
        name: &str,
        staging: &Path,
        work: impl FnOnce(&Path) -> Result<T, BackupError>,
    ) -> Result<T, BackupError> {
        match &self.0 {
            Place::Directory(directory) => work(&directory.join(name)),
            Place::Parts(parts) => {
                let _ = fs::remove_dir_all(staging);
                let done = parts.download(name, staging).and_then(|()| work(staging));
                let _ = fs::remove_dir_all(staging);
                done
            }
        }
    }

    /// Deletes all but the newest backups of a store, and what interrupted attempts have left.
    /// Those from the future were made when the clock was wrong, and count as the oldest. Those of
    /// another [`Store::history`] stay. Returns how many backups were deleted.
    ///
    /// # Errors
    /// If one cannot be deleted. The others are still deleted.
    pub fn keep_newest(&self, of: &BackupSource, keep: usize, now: Timestamp) -> Result<usize, BackupError> {
        let (mut names, unmanaged): (Vec<_>, Vec<_>) =
            self.list()?.into_iter().partition(|name| of.manages(name));
        if let Some(newest) = unmanaged.last() {
            tracing::warn!(
                count = unmanaged.len(),
                newest,
                "backup.keep does not delete backups of older versions, of other stores, or from before a restore, a copy or a loss of data"
            );
        }
        names.sort_by_key(|name| time_of(name).is_some_and(|at| at <= now));
        names.truncate(names.len().saturating_sub(keep.max(1)));
        self.delete_all(&names).and(self.delete_leftovers(now)).map(|()| names.len())
    }

    /// Deletes what interrupted attempts have left.
    fn delete_leftovers(&self, now: Timestamp) -> Result<(), BackupError> {
        let is_old = |name: &String| {
            let at = time_of(name.trim_start_matches('.'));
            at.is_some_and(|at| now.duration_since(at) > LEFT_OVER.try_into().unwrap_or_default())
        };
        let left: Vec<String> = match &self.0 {
            Place::Directory(directory) if !directory.exists() => Vec::new(),
            Place::Directory(directory) => {
                let entries = fs::read_dir(directory).map_err(BackupError::file(directory))?;
                let names = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
                names.filter(|name| name.starts_with('.') && is_old(name)).collect()
            }
            Place::Parts(parts) => parts.incomplete()?.into_iter().filter(is_old).collect(),
        };
        self.delete_all(&left)
    }

    /// Deletes as many of these backups as possible, and returns the first error.
    fn delete_all(&self, names: &[String]) -> Result<(), BackupError> {
        let mut result = Ok(());
        for name in names {
            result =
                result.and(self.delete(name).inspect(|()| tracing::info!(name, "an old backup was deleted")));
        }
        result
    }

    fn delete(&self, name: &str) -> Result<(), BackupError> {
        match &self.0 {
            Place::Directory(directory) => {
                let path = directory.join(name);
                fs::remove_dir_all(&path).map_err(BackupError::file(&path))
            }
            Place::Parts(parts) => parts.delete(name),
        }
    }
}

#[cfg(test)]
mod tests;
