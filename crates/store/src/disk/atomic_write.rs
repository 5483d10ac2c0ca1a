//! Replaces a file of the user, such as a configuration or a key, all or nothing.

use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::{self, Path, PathBuf};

use tempfile::NamedTempFile;

/// The start and the end of the name of a file while it is written.
const PARTIAL_PREFIX: &str = ".helios-";
const PARTIAL_SUFFIX: &str = ".partial";

/// Writes a file atomically: after an error or a crash it has its old content or the new one. An
/// existing file keeps its permissions, and a symbolic link its target; only its owner can read a
/// new one.
///
/// # Errors
/// If the disk is full or fails, or no file may be created in the directory.
pub fn write_atomically(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let (file, path) = stage(path, bytes, 0o600)?;
    file.as_file().sync_all()?;
    file.persist(&path)?;
    File::open(path.parent().unwrap_or(&path))?.sync_all()
}

/// Like [`fs::write`], but a file keeps its old content after an error. For output that can be made
/// again: nothing is flushed, and a new file follows the umask. Devices, pipes and symbolic links,
/// such as /dev/stdout, are written in place.
///
/// # Errors
/// As [`write_atomically`], and if the file is read-only.
pub fn replace_file(path: &Path, bytes: &[u8]) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Ok(found) if !found.is_file() => return fs::write(path, bytes),
        // A rename would not ask.
        Ok(found) if found.permissions().readonly() => {
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, "the file is read-only"));
        }
        _ => {}
    }
    let (file, path) = stage(path, bytes, 0o666)?;
    file.persist(path)?;
    Ok(())
}

/// Whether a file name is that of a temporary file of this module, which stays if its process is
/// killed.
pub fn is_partial_file(name: &str) -> bool {
    name.starts_with(PARTIAL_PREFIX) && name.ends_with(PARTIAL_SUFFIX)
}

/// Writes a temporary file, with `mode` unless it replaces one. Returns it and its destination.
fn stage(path: &Path, bytes: &[u8], mode: u32) -> io::Result<(NamedTempFile, PathBuf)> {
    let path = path.canonicalize().or_else(|_| path::absolute(path))?;
    let (directory, old) = (path.parent().unwrap_or(&path), fs::metadata(&path));
    let permissions = Permissions::from_mode(if old.is_ok() { 0o600 } else { mode });
    let mut file = tempfile::Builder::new()
        .prefix(PARTIAL_PREFIX)
        .suffix(PARTIAL_SUFFIX)
        .permissions(permissions)
        .tempfile_in(directory)?;
    if let Ok(old) = old {
        // Only root may give a file away, and then a service must still be able to read it.
        let _ = fchown(file.as_file(), Some(old.uid()), Some(old.gid()));
        file.as_file().set_permissions(old.permissions())?;
    }
    file.as_file_mut().write_all(bytes)?;
    Ok((file, path))
}
