//! Operations on files whose errors name the file.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::super::disk::{self, RealDisk, private};
use super::super::disk_space::NEARLY_FULL_BYTES;
use super::super::{Store, manifest, snapshot};
use super::ToolError;
use super::staging::is_staging;

/// What a copy leaves free: the log of a running store may be on the same disk.
const RESERVED_BYTES: u64 = 16 << 20;

/// Creates a directory, or accepts an empty one. Nobody else can claim it while the result lives.
pub(super) fn claim_empty(directory: &Path) -> Result<File, ToolError> {
    private::make_dir(directory).map_err(ToolError::io(directory, "created"))?;
    let claim = open(directory)?;
    // Some network file systems cannot lock a directory, which is no reason to make no backup.
    if let Err(fs::TryLockError::WouldBlock) = claim.try_lock() {
        return Err(ToolError::invalid(directory, "another backup or restore is writing to the directory"));
    }
    check_empty(directory).map(|()| claim)
}

/// Checks that a directory can be the target of a backup or restore.
///
/// # Errors
/// If it cannot be read, or has anything but `lost+found` and staging directories.
pub fn check_empty(directory: &Path) -> Result<(), ToolError> {
    match files_of(directory)?.is_empty() {
        true => Ok(()),
        false => Err(ToolError::invalid(directory, "the directory is not empty")),
    }
}

/// Checks that a directory has a store.
///
/// # Errors
/// If it has no manifest, or cannot be read.
pub fn require_store(directory: &Path) -> Result<(), ToolError> {
    match directory.join(manifest::NAME).try_exists().map_err(ToolError::io(directory, "read"))? {
        true => Ok(()),
        false => Err(ToolError::invalid(directory, "there is no store here")),
    }
}

/// Deletes the files of a failed attempt.
pub(super) fn clear(directory: &Path) -> Result<(), ToolError> {
    files_of(directory)?
        .iter()
        .try_for_each(|path| fs::remove_file(path).map_err(ToolError::io(path, "removed")))
}

pub(super) fn files_of(directory: &Path) -> Result<Vec<PathBuf>, ToolError> {
    let entries = fs::read_dir(directory).and_then(|all| all.map(|one| one.map(|it| it.path())).collect());
    let mut paths: Vec<PathBuf> = entries.map_err(ToolError::io(directory, "read"))?;
    // The root of a new ext4 volume has `lost+found`.
    paths.retain(|path| !path.ends_with("lost+found") && !is_staging(path));
    paths.sort();
    Ok(paths)
}

/// Copies the first `bytes` of a file and flushes the copy to disk.
pub(super) fn copy(from: &Path, to: &Path, bytes: u64) -> Result<(), ToolError> {
    copy_opened(open(from)?, to, bytes)
}

/// Opens a file, which stays readable then although the server deletes it.
pub(super) fn open(path: &Path) -> Result<File, ToolError> {
    File::open(path).map_err(ToolError::io(path, "opened"))
}

/// As [`copy`], for a file that is open.
pub(super) fn copy_opened(source: File, to: &Path, bytes: u64) -> Result<(), ToolError> {
    check_room(to, source.metadata().map_or(0, |about| about.len()).min(bytes))?;
    let mut target =
        private::options().write(true).create_new(true).open(to).map_err(ToolError::io(to, "created"))?;
    let mut limited = io::Read::take(source, bytes);
    io::copy(&mut limited, &mut target).and_then(|_| target.sync_all()).map_err(ToolError::io(to, "written"))
}

/// Checks that a file of so many bytes fits, and leaves the reserve free.
pub(super) fn check_room(file: &Path, bytes: u64) -> Result<(), ToolError> {
    let directory = file.parent().unwrap_or(file);
    disk::check_room(&RealDisk, directory, bytes + RESERVED_BYTES).map_err(ToolError::io(file, "written"))
}

/// Checks that a running store keeps its disk reserve, also if `directory` gets so many more bytes.
///
/// # Errors
/// If both are on one disk, and that would be nearly full.
pub fn check_reserve(store: &Store, directory: &Path, bytes: u64) -> Result<(), ToolError> {
    let device = |path: &Path| fs::metadata(path).ok().map(|about| about.dev());
    if store.0.shared.disk_space.lock().free.is_none()
        || device(directory) != device(&store.options().data_dir)
    {
        return Ok(());
    }
    let needed = bytes + snapshot::size_of(&store.view().into_state()) + NEARLY_FULL_BYTES;
    let text =
        |error| format!("{error} with the reserve of the store: use another disk, or keep fewer backups");
    disk::check_room(&RealDisk, directory, needed).map_err(|error| ToolError::invalid(directory, text(error)))
}

pub(super) fn length(path: &Path) -> Result<u64, ToolError> {
    fs::metadata(path).map(|about| about.len()).map_err(ToolError::io(path, "read"))
}

pub(super) fn hash(path: &Path) -> Result<String, ToolError> {
    let mut hasher = blake3::Hasher::new();
    let mut file = open(path)?;
    hasher.update_reader(&mut file).map_err(ToolError::io(path, "read"))?;
    Ok(hasher.finalize().to_hex().to_string())
}
