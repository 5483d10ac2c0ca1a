//! Replaces a file of the user, such as a configuration or a key, all or nothing.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::{self, Path};

/// Writes a file atomically: after an error or a crash it has its old content or the new one. An
/// existing file keeps its permissions, and a symbolic link its target; only its owner can read a
/// new one.
///
/// # Errors
/// If the disk is full or fails, or no file may be created in the directory.
pub fn write_atomically(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let path = path.canonicalize().or_else(|_| path::absolute(path))?;
    let directory = path.parent().unwrap_or(&path);
    let mut file = tempfile::Builder::new().prefix(".helios-").tempfile_in(directory)?;
    if let Ok(old) = fs::metadata(&path) {
        // Only root may give a file away, and then a service must still be able to read it.
        let _ = fchown(file.as_file(), Some(old.uid()), Some(old.gid()));
        file.as_file().set_permissions(old.permissions())?;
    }
    file.as_file_mut().write_all(bytes)?;
    file.as_file().sync_all()?;
    file.persist(&path)?;
    File::open(directory)?.sync_all()
}
