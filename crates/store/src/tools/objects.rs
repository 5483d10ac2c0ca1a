//! Copies the object store into a backup, even while a server uses it.

use std::fmt::Debug;
use std::io;
use std::path::Path;
use std::thread;
use std::time::Duration;

use super::super::archive::OBJECTS_LOCK;
use super::super::disk::{Disk, RealDisk};
use super::super::objects::{self, ObjectStore};
use super::ToolError;
use super::files::{check_room, copy, length};

/// Time between checks whether a garbage collection has ended.
const PAUSE: Duration = Duration::from_millis(20);

/// Waits for a running garbage collection of objects, and prevents the next one. `None` if the
/// directory is not writable.
pub(super) fn hold(from: &Path) -> Option<Box<dyn Send + Sync + Debug>> {
    loop {
        match RealDisk.lock(&from.join(OBJECTS_LOCK)) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => thread::park_timeout(PAUSE),
            held => return held.ok(),
        }
    }
}

/// Copies the object store, if there is one. It comes after the log, so that everything the log
/// refers to is in it.
pub(super) fn copy_objects(from: &Path, to: &Path) -> Result<(), ToolError> {
    let (source, target) = (from.join(objects::FILE), to.join(objects::FILE));
    if !source.exists() {
        return Ok(());
    }
    check_room(&target, length(&source)?)?;
    let copied = objects::copy(&source, &target);
    if let Err(error) = &copied {
        tracing::warn!(%error, "the file of objects cannot be read and is copied unchanged");
        // Delete the incomplete copy.
        let _ = std::fs::remove_file(&target);
    }
    if !copied.unwrap_or(false) {
        // The file is damaged or was left by a killed server, so nobody writes to it. Opening
        // the copy repairs what is possible.
        copy(&source, &target, u64::MAX)?;
        let _ = ObjectStore::check(&target);
    }
    Ok(())
}
