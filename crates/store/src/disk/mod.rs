//! The abstraction of the file system, so that tests can cut the power, fill the disk and fail a
//! flush at any moment.

mod atomic_write;
mod null;
pub(super) mod private;
mod real;

use std::fmt::Debug;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

pub use atomic_write::{is_partial_file, replace_file, write_atomically};
pub(super) use null::NullDisk;
pub use real::RealDisk;

/// A file system.
pub trait Disk: Send + Sync + Debug + 'static {
    /// Creates a directory and its missing parents.
    ///
    /// # Errors
    /// Those of the operating system, here and below.
    fn create_dir(&self, path: &Path) -> io::Result<()>;

    /// Restricts a data directory and its files to their owner. Returns whether other users had
    /// access before.
    ///
    /// # Errors
    /// If the permissions cannot be changed.
    fn restrict_to_owner(&self, _directory: &Path) -> io::Result<bool> {
        Ok(false)
    }
    /// Lists the files of a directory, in no particular order.
    ///
    /// # Errors
    /// If it cannot be read.
    fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>>;
    /// Opens a file for reading from its beginning.
    ///
    /// # Errors
    /// If it does not exist.
    fn open(&self, path: &Path) -> io::Result<Box<dyn Read + Send>>;
    /// Opens a file for appending; creates it if it is missing.
    ///
    /// # Errors
    /// If it cannot be created.
    fn append(&self, path: &Path) -> io::Result<Box<dyn AppendFile>>;
    /// Returns the length of a file in bytes, if the system knows.
    fn length(&self, _path: &Path) -> Option<u64> {
        None
    }
    /// Returns when a file was created, in nanoseconds since the Unix epoch, if the system knows. A
    /// copy has a later time.
    fn created_at(&self, _path: &Path) -> Option<u64> {
        None
    }
    /// Returns the boot id of the machine, if the system has one. Writes since the last boot are in
    /// the page cache or on disk, flushed or not.
    fn boot(&self) -> Option<String> {
        None
    }
    /// Returns the bytes that are free for this user on the disk of a path, if the system knows.
    fn free_bytes(&self, _path: &Path) -> Option<u64> {
        None
    }
    /// Returns the size of the disk of a path in bytes, if the system knows.
    fn total_bytes(&self, _path: &Path) -> Option<u64> {
        None
    }
    /// Opens a file for random access; creates it if it is missing. `None` if the caller can use
    /// the real file system directly.
    fn pages(&self, _path: &Path) -> Option<io::Result<Box<dyn PageFile>>> {
        None
    }
    /// Renames a file, replacing an existing one.
    ///
    /// # Errors
    /// If the file does not exist.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Deletes a file.
    ///
    /// # Errors
    /// If it does not exist.
    fn remove(&self, path: &Path) -> io::Result<()>;
    /// Flushes the entries of a directory, so that created, renamed and deleted files survive a
    /// power failure.
    ///
    /// # Errors
    /// If the disk fails.
    fn sync_dir(&self, path: &Path) -> io::Result<()>;
    /// Locks a directory for this process until the lock is dropped.
    ///
    /// # Errors
    /// `WouldBlock` if another process holds the lock.
    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync + Debug>>;
}

/// A file opened for appending.
pub trait AppendFile: Send + Debug {
    /// Appends all bytes. After an error, some of them may be written.
    ///
    /// # Errors
    /// If the disk is full or fails.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()>;
    /// Flushes everything written to disk.
    ///
    /// # Errors
    /// If the disk fails. The state on disk is then unknown.
    fn sync(&mut self) -> io::Result<()>;
    /// Truncates the file to a length.
    ///
    /// # Errors
    /// If the disk fails.
    fn truncate(&mut self, length: u64) -> io::Result<()>;
    /// Returns the length of the file.
    ///
    /// # Errors
    /// If the system does not know it.
    fn length(&self) -> io::Result<u64>;
}

/// A file opened for random access.
pub trait PageFile: Send + Sync + Debug {
    /// Returns the length of the file.
    ///
    /// # Errors
    /// Those of the operating system, here and below.
    fn length(&self) -> io::Result<u64>;
    /// Fills the buffer from an offset on.
    ///
    /// # Errors
    /// If the file ends before that.
    fn read(&self, offset: u64, into: &mut [u8]) -> io::Result<()>;
    /// Writes all bytes.
    ///
    /// # Errors
    /// If the disk fails.
    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()>;
    /// Sets the length of the file.
    ///
    /// # Errors
    /// If the disk is full or fails.
    fn set_length(&self, length: u64) -> io::Result<()>;
    /// Flushes everything written to disk.
    ///
    /// # Errors
    /// If the disk fails.
    fn sync(&self) -> io::Result<()>;
}

/// Whether an error says that the disk is full.
pub(crate) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Checks the free disk space of a directory. A large file that does not fit would fill the disk
/// for a moment, and writes of the log would fail with ENOSPC.
///
/// # Errors
/// If fewer than `bytes` are free. An unknown amount counts as enough.
pub(crate) fn check_room(disk: &dyn Disk, directory: &Path, bytes: u64) -> io::Result<()> {
    let Some(free) = disk.free_bytes(directory).filter(|free| *free < bytes) else { return Ok(()) };
    let text = format!("the disk of {} has {free} bytes free, and this needs {bytes}", directory.display());
    Err(io::Error::new(io::ErrorKind::StorageFull, text))
}

/// Replaces a file atomically: after a crash either the old or the new one exists.
///
/// # Errors
/// If the disk is full or fails. Only a failure of the final rename leaves unknown which of the two
/// exists.
pub(super) fn replace(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> io::Result<()> {
    prepare(disk, path, bytes)?;
    activate(disk, path)
}

/// Writes the new content of a file to a temporary file. An error leaves the file unchanged.
///
/// # Errors
/// If the disk is full or fails.
pub(super) fn prepare(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = disk.append(&temp_path(path))?;
    // Left by an earlier attempt.
    file.truncate(0)?;
    file.append(bytes)?;
    file.sync()
}

/// Renames the prepared temporary file over the file.
///
/// # Errors
/// If the disk fails. It is then unknown which of the two exists.
pub(super) fn activate(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    disk.rename(&temp_path(path), path)?;
    sync_parent(disk, path)
}

fn temp_path(path: &Path) -> PathBuf {
    path.with_extension("tmp")
}

/// Flushes the directory entry of a file, so that the file survives a power failure.
///
/// # Errors
/// If the disk fails.
pub(super) fn sync_parent(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), |parent| disk.sync_dir(parent))
}

/// Reads a whole file.
///
/// # Errors
/// If it cannot be read.
pub(super) fn read(disk: &dyn Disk, path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    disk.open(path)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}
