//! Files and directories that only their owner can read: they hold password hashes and signing
//! keys.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io;
use std::path::Path;

/// Creates a directory and its missing parents with the mode 0700, and flushes them to disk.
///
/// # Errors
/// If it cannot be created.
pub fn make_dir(path: &Path) -> io::Result<()> {
    // The parent of a bare name would be the empty path.
    let path = Path::new(".").join(path);
    let missing = path.ancestors().take_while(|it| !it.exists()).count();
    let mut builder = DirBuilder::new();
    builder.recursive(true);
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.create(&path)?;
    // A parent that may be written but not read cannot be flushed.
    let mut parents = path.ancestors().skip(1).take(missing).filter_map(|parent| File::open(parent).ok());
    parents.try_for_each(|parent| parent.sync_all())
}

/// Returns options that create files with the mode 0600.
pub(crate) fn options() -> OpenOptions {
    let mut options = OpenOptions::new();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options
}

/// Prefixes of the names of a store's files. A badly chosen directory may hold other files too.
const OURS: [&str; 6] = ["LOCK", "manifest", "appendonly-", "dump-", "objects.redb", "archive-"];

/// Restricts a data directory and the store's files in it to their owner: earlier versions created
/// them with more permissions. Returns whether other users had access before.
#[cfg(unix)]
pub(crate) fn restrict_to_owner(directory: &Path) -> io::Result<bool> {
    use std::os::unix::fs::{MetadataExt, PermissionsExt};

    let mut closed = false;
    let mut close = |path: &Path, wanted: u32| {
        let about = fs::metadata(path)?;
        // Skip what belongs to another user, and shared directories (sticky bit).
        let shared = about.mode() & 0o1000 != 0 || about.uid() != rustix::process::geteuid().as_raw();
        if shared || about.mode() & 0o077 == 0 {
            return Ok(());
        }
        closed = true;
        fs::set_permissions(path, fs::Permissions::from_mode(wanted))
    };
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        if OURS.iter().any(|ours| name.starts_with(ours)) && path.is_file() {
            close(&path, 0o600)?;
        }
    }
    // Change only a directory that already holds a store; a new one was created with the right
    // mode.
    if directory.join("LOCK").exists() {
        close(directory, 0o700)?;
    }
    Ok(closed)
}

/// Other systems have no such permissions.
#[cfg(not(unix))]
pub(crate) fn restrict_to_owner(_: &Path) -> io::Result<bool> {
    Ok(false)
}
