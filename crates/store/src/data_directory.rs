//! The data directory: its lock, and the temporary files that a crash leaves in it. On a disk that
//! has become full, these may be what keeps it full.

use std::fmt::Debug;
use std::io::ErrorKind;
use std::path::Path;

use super::disk::Disk;
use super::error::OpenError;
use super::options::StoreOptions;
use super::recovery::{RESTORING, check_restored};

/// The directories in which older versions have staged their backups.
const OLD_STAGING: [&str; 2] = ["backup-staging", "backup-by-hand"];

/// Locks the directory, and deletes what the last process has left unfinished.
pub(super) fn lock_and_clean(
    disk: &dyn Disk,
    options: &StoreOptions,
) -> Result<Box<dyn Send + Sync + Debug>, OpenError> {
    let (directory, path) = (&options.data_dir, options.data_dir.join("LOCK"));
    let lock = disk.lock(&path).map_err(|source| match source.kind() {
        ErrorKind::WouldBlock => OpenError::Locked(directory.clone()),
        _ => OpenError::io(&path, "locked")(source),
    })?;
    // Errors are ignored: these files only take room.
    let files = disk.list(directory).unwrap_or_default();
    let is_restored = check_restored(directory, &files).is_ok();
    for path in files {
        if is_half_done(&path) || (is_restored && path.ends_with(RESTORING)) {
            let _ = disk.remove(&path);
        } else if OLD_STAGING.iter().any(|name| path.ends_with(name)) {
            let _ = std::fs::remove_dir_all(&path);
        }
    }
    crate::tools::remove_abandoned_staging(directory);
    Ok(lock)
}

/// Whether this is a temporary file of the store. Other programs may use the directory too.
fn is_half_done(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    name.ends_with(".tmp") && ["manifest.", "dump-", "appendonly-"].iter().any(|ours| name.starts_with(ours))
}
