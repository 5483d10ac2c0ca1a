//! Backups: consistent copies of a store, even while a server uses it, with a list of the files and
//! their checksums.
//!
//! Snapshots never change and segments only grow, so they can be copied without the help of the
//! server. If a file disappears meanwhile, a newer snapshot has replaced it, and the copy starts
//! again.

use std::fs;
use std::io;
use std::path::Path;
use std::thread;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::super::disk::{self, RealDisk};
use super::super::error::OpenError;
use super::super::manifest::{self, ManifestError, StoreManifest};
use super::super::recovery::RESTORING;
use super::super::state::{StoreState, View};
use super::super::{Store, archive, log, snapshot};
use super::files::{claim_empty, clear, copy, copy_opened, files_of, hash, length, open};
use super::node::{await_commit, copy_node};
use super::objects::{copy_objects, hold};
use super::{RecoveryTarget, ToolError, check, name, recover, state};
use base::Clock;

/// The list of a backup.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Backup {
    format: String,
    version: u32,
    /// When it was created, in milliseconds since the Unix epoch.
    pub created_at: u64,
    /// The revision of the last commit in it.
    pub revision: u64,
    /// The number of keys.
    pub keys: usize,
    /// Its files.
    pub files: Vec<BackedUpFile>,
}

/// A file in a backup.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BackedUpFile {
    /// Its name.
    pub name: String,
    /// Its size in bytes.
    pub bytes: u64,
    /// The BLAKE3 hash of its content.
    pub blake3: String,
}

const FORMAT: &str = "helios-backup";
const VERSION: u32 = 1;

/// The name of the file with the list.
pub(super) const LIST: &str = "backup.json";

/// The most attempts.
const TRIES: usize = 10;

/// How many files are opened ahead of their copy. A log can have more than a process may open.
const OPEN_FILES_MAX: usize = 32;

/// Time between them.
const PAUSE: Duration = Duration::from_millis(50);

/// Copies a store, even one in use, into an empty or new directory. A cluster node's copy stands
/// alone. Universes are not checked: `universes::check_backup` verifies that they are complete.
///
/// # Errors
/// If the store is damaged, the directory is not empty, or a file cannot be read or written. Then
/// the incomplete copy is deleted.
pub fn create_backup(from: &Path, to: &Path, clock: &Clock) -> Result<Backup, ToolError> {
    create(from, to, await_commit(from), clock)
}

/// Copies a store that this process uses, with everything that [`Store::view`] has.
///
/// # Errors
/// Like [`create_backup`], and if the store is in memory only.
pub fn create_backup_of(store: &Store, to: &Path) -> Result<Backup, ToolError> {
    if store.options().in_memory {
        return Err(ToolError::InMemory);
    }
    create(&store.options().data_dir, to, store.view().revision(), store.clock())
}

fn create(from: &Path, to: &Path, known: u64, clock: &Clock) -> Result<Backup, ToolError> {
    fill(to, || copy_whole(from, to, known).and_then(|()| list(to, clock)))
}

/// Writes to an empty or new directory, and leaves it as it was if that fails.
fn fill(to: &Path, write: impl FnOnce() -> Result<Backup, ToolError>) -> Result<Backup, ToolError> {
    let is_new = !to.exists();
    let _claim = claim_empty(to)?;
    write().inspect_err(|_| {
        // An incomplete copy is useless. Errors here are ignored: the first one is the cause.
        let _ = clear(to);
        if is_new {
            let _ = fs::remove_dir(to);
        }
    })
}

/// Copies a store; starts again if a newer snapshot replaces files meanwhile.
fn copy_whole(from: &Path, to: &Path, known: u64) -> Result<(), ToolError> {
    let mut tried = 0;
    while let Err(error) = copy_store(from, to, known) {
        tried += 1;
        clear(to)?;
        let gone = matches!(&error, ToolError::Io { source, .. } if source.kind() == io::ErrorKind::NotFound);
        if !gone || tried == TRIES {
            return Err(error);
        }
        thread::park_timeout(PAUSE);
    }
    Ok(())
}

/// Writes the list of the files in a copy.
fn list(to: &Path, clock: &Clock) -> Result<Backup, ToolError> {
    let found = recover(to)?;
    let mut files = Vec::new();
    for path in files_of(to)? {
        files.push(BackedUpFile { name: name(&path), bytes: length(&path)?, blake3: hash(&path)? });
    }
    let backup = Backup {
        format: FORMAT.to_owned(),
        version: VERSION,
        created_at: clock.now_ms(),
        revision: found.state.revision,
        keys: found.state.entries().len(),
        files,
    };
    let list =
        serde_json::to_vec_pretty(&backup).map_err(|error| ToolError::invalid(to, error.to_string()))?;
    let path = to.join(LIST);
    disk::replace(&RealDisk, &path, &list).map_err(ToolError::io(&path, "written"))?;
    Ok(backup)
}

/// Verifies every byte of a backup, and the store in it.
///
/// # Errors
/// If any part of it is damaged.
pub fn verify_backup(directory: &Path) -> Result<Backup, ToolError> {
    let backup = read_list(directory)?;
    for file in &backup.files {
        let path = directory.join(&file.name);
        if length(&path)? != file.bytes {
            return Err(ToolError::invalid(&path, format!("its size is no longer {} bytes", file.bytes)));
        }
        if hash(&path)? != file.blake3 {
            return Err(ToolError::invalid(&path, "its content is not what was backed up"));
        }
    }
    let found = recover(directory)?;
    if (found.state.revision, found.state.entries().len()) != (backup.revision, backup.keys) {
        return Err(ToolError::invalid(directory, "its keys differ from those in its list"));
    }
    Ok(backup)
}

/// Restores a backup into an empty or new directory, and verifies the result.
///
/// # Errors
/// If the backup is damaged, or a file cannot be read or written.
pub fn restore_backup(from: &Path, to: &Path) -> Result<Backup, ToolError> {
    restore_backup_until(from, to, None)
}

/// Restores a backup without what was written after a moment (point-in-time recovery). Returns
/// what the restored store has, and the files of the backup.
///
/// # Errors
/// If the backup is damaged, the target is not in its log exactly once, or a file cannot be
/// read or written. Then the incomplete copy is deleted.
pub fn restore_backup_until(
    from: &Path,
    to: &Path,
    until: Option<RecoveryTarget>,
) -> Result<Backup, ToolError> {
    let backup = verify_backup(from)?;
    let earlier = until.map(|until| state::at(from, &read_manifest(from)?, until)).transpose()?;
    fill(to, || {
        // Without the marker, a server would start empty on a log that is partly copied.
        let marker = to.join(RESTORING);
        disk::replace(&RealDisk, &marker, b"").map_err(ToolError::io(&marker, "written"))?;
        let restored = restore(from, to, backup, earlier)?;
        fs::remove_file(&marker).map_err(ToolError::io(&marker, "removed"))?;
        Ok(restored)
    })
}

/// Copies the files of a backup, with an `earlier` state in place of its log if there is one.
fn restore(from: &Path, to: &Path, backup: Backup, earlier: Option<StoreState>) -> Result<Backup, ToolError> {
    let is_log = |path: &Path| log::segment_first(path).is_some() || snapshot::revision_of(path).is_some();
    for file in backup.files.iter().filter(|file| file.name != manifest::NAME) {
        let path = from.join(&file.name);
        if earlier.is_none() || !is_log(&path) {
            copy(&path, &to.join(&file.name), file.bytes)?;
        }
    }
    if let Some(state) = earlier {
        let at = state.at;
        state::write(&View::new(state, at), to)?;
        let found = recover(to)?.state;
        return Ok(Backup { revision: found.revision, keys: found.entries().len(), ..backup });
    }
    // The restored store begins a new history: positions handed out after the backup are invalid.
    // The manifest comes last, so that an incomplete copy is not a store.
    let mut manifest = read_manifest(from)?;
    manifest.anew = true;
    manifest.write(&RealDisk, to).map_err(ToolError::io(to, "written to"))?;
    recover(to)?;
    Ok(backup)
}

/// Copies the newest readable snapshot and the log after it.
fn copy_store(from: &Path, to: &Path, known: u64) -> Result<(), ToolError> {
    let _held = hold(from);
    if copy_node(from, to, known)? {
        return copy_beside(from, to);
    }
    let mut manifest = read_manifest(from)?;
    while let Some(revision) = manifest.snapshots.first() {
        if manifest.snapshots.len() == 1 || check::file(&snapshot::path(from, *revision))?.damage.is_none() {
            break;
        }
        manifest.snapshots.remove(0);
    }
    manifest.snapshots.truncate(1);
    let base = manifest.snapshots.first().copied().unwrap_or(0);
    let needed = manifest.segments.iter().rposition(|first| *first <= base + 1).unwrap_or(0);
    manifest.segments.drain(..needed);
    let snapshot = manifest.snapshots.iter().map(|revision| {
        Ok((open(&snapshot::path(from, *revision))?, snapshot::path(to, *revision), u64::MAX))
    });
    let mut files = snapshot.chain(manifest.segments.iter().map(|first| {
        let path = log::segment_path(from, *first);
        Ok((open(&path)?, log::segment_path(to, *first), whole_bytes(&path)?))
    }));
    // Files are opened first: under steady writes, the server would delete them during the copy.
    let opened: Vec<Result<_, ToolError>> = files.by_ref().take(OPEN_FILES_MAX).collect();
    for file in opened.into_iter().chain(files) {
        let (file, target, bytes) = file?;
        copy_opened(file, &target, bytes)?;
    }
    copy_beside(from, to)?;
    manifest.clean = true;
    manifest.write(&RealDisk, to).map_err(ToolError::io(to, "written to"))
}

/// Copies what the log refers to: objects and archived files.
fn copy_beside(from: &Path, to: &Path) -> Result<(), ToolError> {
    copy_objects(from, to)?;
    let files = files_of(from)?;
    let mut archived = files.iter().filter(|path| archive::is_archived(&name(path)));
    archived.try_for_each(|path| copy(path, &to.join(name(path)), u64::MAX))
}

/// Returns the length of a segment up to its last complete record. The server may be writing the
/// next one.
fn whole_bytes(path: &Path) -> Result<u64, ToolError> {
    let mut tried = 0;
    loop {
        let file = open(path)?;
        let scan = log::scan(file, |_| {}).map_err(ToolError::io(path, "read"))?;
        match scan.damage {
            // An incomplete record may be complete by now; damage stays.
            Some(damage) if damage.records_behind > 0 && tried == TRIES => {
                let text = format!("it is damaged at byte {}: {}", damage.offset, damage.reason);
                return Err(ToolError::invalid(path, text));
            }
            Some(damage) if damage.records_behind > 0 => tried += 1,
            _ => return Ok(scan.good_bytes),
        }
    }
}

fn read_manifest(directory: &Path) -> Result<StoreManifest, ToolError> {
    let path = directory.join(manifest::NAME);
    match StoreManifest::read(&RealDisk, directory) {
        Ok(Some(manifest)) => Ok(manifest),
        Ok(None) => Err(ToolError::invalid(directory, "there is no store here")),
        Err(ManifestError::Io(source)) => Err(ToolError::io(&path, "read")(source)),
        Err(ManifestError::Wrong(reason)) => Err(ToolError::invalid(&path, reason)),
        Err(ManifestError::Cluster) => Err(OpenError::Cluster(directory.to_owned()).into()),
    }
}

pub(super) fn read_list(directory: &Path) -> Result<Backup, ToolError> {
    let path = directory.join(LIST);
    if path.is_dir() {
        let reason = "it is encrypted: set backup.key (HELIOS__BACKUP__KEY)";
        return Err(ToolError::invalid(directory, reason));
    }
    let bytes = fs::read(&path).map_err(ToolError::io(&path, "read"))?;
    let backup: Backup =
        serde_json::from_slice(&bytes).map_err(|error| ToolError::invalid(&path, error.to_string()))?;
    let inside = |file: &BackedUpFile| Path::new(&file.name).file_name().is_some_and(|it| *it == *file.name);
    match &backup {
        Backup { format, version: VERSION, files, .. } if format == FORMAT && files.iter().all(inside) => {
            Ok(backup)
        }
        _ => Err(ToolError::invalid(&path, format!("it is not the list of a backup of version {VERSION}"))),
    }
}

#[cfg(test)]
#[test]
fn a_directory_that_is_being_filled_is_refused_although_it_is_still_empty() {
    let to = tempfile::tempdir().unwrap();
    let second = fill(to.path(), || fill(to.path(), || panic!("it would delete the files of the first")));
    assert!(second.unwrap_err().to_string().contains("another backup or restore"));
}
