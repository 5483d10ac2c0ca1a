//! Snapshots of a cluster node: the same files as those of a store by itself. A node that is too
//! far behind the log gets one from the leader.

use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use serde::{Deserialize, Serialize};

use super::Replica;
use super::entry::{LogPosition, Members};
use super::manifest::{ReplicaManifest, SnapshotRecord};
use crate::disk::{self, Disk};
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
    pub(super) disk: Arc<dyn Disk>,
    pub(super) path: PathBuf,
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
        *replica.0.saving.lock() = Some(size);
        let room = replica.check_room_for_snapshot(size);
        replica.0.snapshot_lacked_room.store(room.is_err(), Ordering::Relaxed);
        let written = room.and_then(|()| {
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
        let needed = self.receiving_bytes().unwrap_or(0).saturating_add(bytes + margin_for(bytes));
        disk::check_room(&*self.0.shared.disk, &self.0.options.data_dir, needed)
    }

    /// Returns the last snapshot.
    pub fn snapshot_file(&self) -> Option<SnapshotFile> {
        let manifest = self.0.manifest.lock();
        let record = manifest.snapshot.as_ref()?;
        let path = snapshot::path(&self.0.options.data_dir, record.revision);
        Some(SnapshotFile { meta: record.meta(manifest.epoch), disk: Arc::clone(&self.0.shared.disk), path })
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
pub(super) fn margin_for(snapshot_bytes: u64) -> u64 {
    snapshot_bytes.clamp(64 << 10, RESERVE / 16)
}
