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
mod source;

pub use error::BackupError;
pub use name::made_at;
pub use options::{BackupOptions, S3Options};
pub use schedule::{is_failing, last_backup, run_schedule};
pub use source::BackupSource;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::Timestamp;

use self::name::{DAMAGED, new_name, time_of};
use self::parts::PartStore;
use base::Clock;
use store::tools::{self, Backup, BackupStaging, RecoveryTarget, ToolError};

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
    /// Its name. That ends in `-damaged` if there is a `problem`.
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

/// The size of the files in a directory.
fn bytes_in(directory: &Path) -> u64 {
    let files = fs::read_dir(directory).into_iter().flatten();
    files.filter_map(|file| Some(file.ok()?.metadata().ok()?.len())).sum()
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
        match &self.0 {
            Place::Directory(directory) => {
                let new = directory.join(format!(".{name}"));
                source.prepare_place(directory, None)?;
                let made = source.copy(&new, name, clock).and_then(|made| {
                    // With the log and the universes, it can be much larger than the data.
                    source.prepare_place(directory, Some(0))?;
                    let done = directory.join(&made.name);
                    // Flushed before older backups are deleted in its favour.
                    let flush = |()| fs::File::open(directory)?.sync_all();
                    fs::rename(&new, &done).and_then(flush).map(|()| made).map_err(BackupError::file(&done))
                });
                made.inspect_err(|_| drop(fs::remove_dir_all(&new)))
            }
            Place::Parts(parts) => {
                let prepare =
                    |bytes| parts.directory().map_or(Ok(()), |place| source.prepare_place(place, bytes));
                prepare(None)?;
                let made = source.copy(staging, name, clock).and_then(|made| {
                    prepare(Some(bytes_in(staging)))?;
                    parts.upload(staging, &made.name).inspect_err(|_| drop(parts.delete(&made.name)))?;
                    Ok(made)
                });
                let _ = fs::remove_dir_all(staging);
                made
            }
        }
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
        until: Option<RecoveryTarget>,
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
    /// another [`store::Store::history`] stay, and so does the newest one that is not damaged.
    /// Returns how many backups were deleted.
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
        let intact = names.iter().rfind(|name| !name.ends_with(DAMAGED)).cloned();
        names.truncate(names.len().saturating_sub(keep.max(1)));
        names.retain(|name| Some(name) != intact.as_ref());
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
