//! Snapshots of a cluster node: the same files as those of a store by itself. A node that is too
//! far behind the log gets one from the leader, in pieces, and continues after an interruption.

use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use serde::{Deserialize, Serialize};

use super::Replica;
use super::entry::{LogPosition, Members};
use super::manifest::{ReplicaManifest, SnapshotRecord};
use crate::disk::{self, AppendFile, Disk};
use crate::disk_space::RESERVE;
use crate::state::View;
use crate::{events, recovery, snapshot};

/// What a snapshot contains.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct SnapshotMeta {
    /// The id of the cluster's history.
    pub epoch: u64,
    /// The revision of the store.
    pub revision: u64,
    /// The last entry of the log in it.
    pub at: LogPosition,
    /// The entry that set the members.
    pub members_at: Option<LogPosition>,
    /// The members of the cluster.
    pub members: Members,
}

/// A complete snapshot on the disk of this node.
#[derive(Clone, Debug)]
pub struct SnapshotFile {
    /// What it contains.
    pub meta: SnapshotMeta,
    disk: Arc<dyn Disk>,
    path: PathBuf,
}

/// A snapshot that another node sends.
#[derive(Debug)]
pub struct SnapshotWriter {
    meta: SnapshotMeta,
    disk: Arc<dyn Disk>,
    path: PathBuf,
    file: Box<dyn AppendFile>,
    written: u64,
}

impl SnapshotFile {
    /// Opens the file for reading.
    ///
    /// # Errors
    /// If a newer snapshot has replaced it.
    pub fn open(&self) -> io::Result<Box<dyn Read + Send>> {
        self.disk.open(&self.path)
    }

    /// Deletes a snapshot that was received, and is not to be installed.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn discard(self) -> io::Result<()> {
        self.disk.remove(&self.path)
    }

    /// Returns its length in bytes.
    ///
    /// # Errors
    /// If a newer snapshot has replaced it.
    pub fn length(&self) -> io::Result<u64> {
        self.open()?;
        self.disk.append(&self.path)?.length()
    }
}

impl SnapshotWriter {
    /// Returns how many bytes an earlier attempt has received.
    pub fn received(&self) -> u64 {
        self.written
    }

    /// Appends the next bytes.
    ///
    /// # Errors
    /// If the disk is full or fails.
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.append(bytes)?;
        self.written += bytes.len() as u64;
        Ok(())
    }

    /// Verifies the whole file.
    ///
    /// # Errors
    /// If it is damaged: then it is deleted, and the next attempt begins anew.
    pub fn finish(mut self) -> io::Result<SnapshotFile> {
        let Self { meta, disk, path, .. } = &self;
        let verified = snapshot::read(BufReader::new(disk.open(path)?), |_, _| {}).and_then(|head| {
            let wrong = || io::Error::new(io::ErrorKind::InvalidData, "it is a different snapshot");
            if head.revision == meta.revision { Ok(()) } else { Err(wrong()) }
        });
        if let Err(error) = verified {
            disk.remove(path)?;
            return Err(error);
        }
        self.file.sync()?;
        Ok(SnapshotFile { meta: self.meta, disk: self.disk, path: self.path })
    }
}

/// A version of the store that is about to be written as a snapshot.
#[derive(Debug)]
pub struct SnapshotTask {
    replica: Replica,
    view: View,
    record: SnapshotRecord,
}

impl SnapshotTask {
    /// Writes the snapshot and verifies it. Blocks the thread.
    ///
    /// # Errors
    /// If the disk is full or fails. The last snapshot stays in force.
    pub fn run(self) -> io::Result<SnapshotFile> {
        let Self { replica, view, record } = self;
        let (shared, directory) = (&replica.0.shared, &replica.0.options.data_dir);
        let began = Instant::now();
        shared.saving();
        let size = snapshot::size_of(&view.clone().into_state());
        let room = replica.check_room_for_snapshot(size);
        replica.0.snapshot_lacked_room.store(room.is_err(), Ordering::Relaxed);
        let written = room.and_then(|()| {
            *replica.0.saving.lock() = Some(size);
            let bytes = snapshot::write(&*shared.disk, directory, &view)?;
            let file = shared.disk.open(&snapshot::path(directory, record.revision))?;
            snapshot::read(BufReader::new(file), |_, _| {})?;
            replica.count_snapshot(record)?;
            replica.0.snapshot_bytes.store(size, Ordering::Relaxed);
            Ok(bytes)
        });
        *replica.0.saving.lock() = None;
        match &written {
            Ok(bytes) => events::snapshot_written(&shared.atlas, view.revision(), *bytes, began.elapsed()),
            Err(error) => {
                shared.snapshot_failed();
                events::snapshot_failed(&shared.atlas, &error.to_string());
            }
        }
        written?;
        replica.snapshot_file().ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}

impl Replica {
    /// Takes the current version for a snapshot. `None` before this node belongs to a cluster.
    pub fn begin_snapshot(&self) -> Option<SnapshotTask> {
        let state = self.0.state.lock();
        let (members_at, members) = state.members.clone();
        let record =
            SnapshotRecord { revision: state.committed.revision, at: state.applied?, members_at, members };
        let view = View::new(state.committed.clone(), state.committed.at);
        Some(SnapshotTask { replica: self.clone(), view, record })
    }

    /// Returns whether the last attempt to write a snapshot failed.
    pub fn last_snapshot_failed(&self) -> bool {
        self.0.shared.save_failed()
    }

    /// Returns whether the last attempt lacked room, and a new one would not.
    pub fn snapshot_fits_again(&self) -> bool {
        self.0.snapshot_lacked_room.load(Ordering::Relaxed)
            && self.check_room_for_snapshot(self.next_snapshot_bytes()).is_ok()
    }

    fn check_room_for_snapshot(&self, bytes: u64) -> io::Result<()> {
        disk::check_room(&*self.0.shared.disk, &self.0.options.data_dir, bytes + margin_for(bytes))
    }

    /// Returns the last snapshot.
    pub fn snapshot_file(&self) -> Option<SnapshotFile> {
        let manifest = self.0.manifest.lock();
        let record = manifest.snapshot.as_ref()?;
        let path = snapshot::path(&self.0.options.data_dir, record.revision);
        Some(SnapshotFile { meta: record.meta(manifest.epoch), disk: Arc::clone(&self.0.shared.disk), path })
    }

    /// Prepares to receive a snapshot of another node, or to continue one that was interrupted.
    /// `length` is that of the whole file, in bytes.
    ///
    /// # Errors
    /// If the disk fails, or has no room for the rest; without room, the partial file is deleted.
    pub fn receive_snapshot(&self, meta: SnapshotMeta, length: u64) -> io::Result<SnapshotWriter> {
        let (disk, directory) = (Arc::clone(&self.0.shared.disk), &self.0.options.data_dir);
        let LogPosition { term, index } = meta.at;
        let path = directory.join(format!("dump-{:020}-{term}-{index}.part", meta.revision));
        for other in disk.list(directory)?.iter().filter(|other| is_part(other) && **other != path) {
            disk.remove(other)?;
        }
        let file = disk.append(&path)?;
        let written = file.length()?;
        let needed = length.saturating_sub(written) + margin_for(length) + self.saving_bytes().unwrap_or(0);
        if let Err(error) = disk::check_room(&*disk, directory, needed) {
            drop(file);
            return disk.remove(&path).and(Err(error));
        }
        Ok(SnapshotWriter { meta, disk, path, file, written })
    }

    /// Deletes what has arrived of snapshots whose transfer was interrupted.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn remove_partial_snapshots(&self) -> io::Result<()> {
        let disk = &self.0.shared.disk;
        let files = disk.list(&self.0.options.data_dir)?;
        files.iter().filter(|path| is_part(path)).try_for_each(|path| disk.remove(path))
    }

    /// Replaces the whole state by a snapshot of another node. Requests in progress may be part of
    /// it or not; watches end, and resume from a new snapshot.
    ///
    /// # Errors
    /// If it cannot be read, or the disk fails.
    pub fn install_snapshot(&self, file: SnapshotFile) -> io::Result<()> {
        let disk = &*self.0.shared.disk;
        let state = recovery::load(disk, &file.path)?;
        let installed = snapshot::path(&self.0.options.data_dir, file.meta.revision);
        if installed != file.path {
            disk.rename(&file.path, &installed)?;
            disk::sync_parent(disk, &installed)?;
        }
        let SnapshotMeta { epoch, revision, at, members_at, members } = file.meta;
        self.0.manifest.lock().epoch = epoch;
        self.count_snapshot(SnapshotRecord { revision, at, members_at, members: members.clone() })?;
        self.0.snapshot_bytes.store(snapshot::size_of(&state), Ordering::Relaxed);
        self.replace_state(epoch, state, at, (members_at, members));
        Ok(())
    }

    /// Puts a snapshot in force, and deletes the one before. Of two, the newer one stays.
    pub(super) fn count_snapshot(&self, record: SnapshotRecord) -> io::Result<()> {
        let (disk, directory) = (&*self.0.shared.disk, &self.0.options.data_dir);
        let revision = record.revision;
        let mut manifest = self.0.manifest.lock();
        if let Some(newer) = manifest.snapshot.as_ref().filter(|known| known.at > record.at) {
            // It came from another node while this one was being written.
            if newer.revision != revision {
                let _ = disk.remove(&snapshot::path(directory, revision));
            }
            return Ok(());
        }
        let before = manifest.snapshot.replace(record);
        if let Err(error) = manifest.write(disk, directory) {
            manifest.snapshot = before;
            remove_unless_named(disk, directory, revision);
            return Err(error);
        }
        if let Some(before) = before.filter(|before| before.revision != revision) {
            // A leftover is deleted by the next start.
            let _ = disk.remove(&snapshot::path(directory, before.revision));
        }
        self.0.shared.saved(revision);
        Ok(())
    }
}

/// Deletes a snapshot whose manifest could not be written: it takes the room of the next attempt.
/// The write may have failed after its rename, so the manifest on the disk is read again.
fn remove_unless_named(disk: &dyn Disk, directory: &Path, revision: u64) {
    if let Ok(Some(ReplicaManifest { snapshot, imported, .. })) = ReplicaManifest::read(disk, directory)
        && ![snapshot.map(|record| record.revision), imported].contains(&Some(revision))
    {
        // A leftover is deleted by the next start.
        let _ = disk.remove(&snapshot::path(directory, revision));
    }
}

/// The bytes that a snapshot must leave free, for the manifest and for the log, until writes stall.
/// A small one is over soon, and may be the only way to make room.
fn margin_for(snapshot_bytes: u64) -> u64 {
    snapshot_bytes.clamp(64 << 10, RESERVE / 16)
}

fn is_part(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    // Other programs may use the directory too.
    name.starts_with("dump-") && name.ends_with(".part")
}
