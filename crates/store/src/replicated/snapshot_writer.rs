//! A snapshot that another node sends. It arrives in pieces, and continues after an interruption.

use std::io::{self, BufReader};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::Replica;
use super::entry::LogPosition;
use super::snapshots::{SnapshotFile, SnapshotMeta, margin_for};
use crate::disk::{self, AppendFile, Disk};
use crate::snapshot;

/// A snapshot that another node sends. While it exists, room on the disk is reserved for the rest.
#[derive(Debug)]
pub struct SnapshotWriter {
    meta: SnapshotMeta,
    disk: Arc<dyn Disk>,
    path: PathBuf,
    file: Box<dyn AppendFile>,
    written: u64,
    length: u64,
    reserved: Arc<AtomicU64>,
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
        self.reserved.store(self.length.saturating_sub(self.written), Ordering::Relaxed);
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

impl Replica {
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
        let rest = length.saturating_sub(written);
        let reserved = Arc::new(AtomicU64::new(rest));
        // Before the check, so that of two snapshots that begin at once, one knows of the other.
        *self.0.receiving.lock() = Arc::downgrade(&reserved);
        let needed = rest.saturating_add(margin_for(length) + self.saving_bytes().unwrap_or(0));
        if let Err(error) = disk::check_room(&*disk, directory, needed) {
            drop(file);
            return disk.remove(&path).and(Err(error));
        }
        Ok(SnapshotWriter { meta, disk, path, file, written, length, reserved })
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

    /// Returns the bytes that are still to come of a snapshot that is being received.
    pub fn receiving_bytes(&self) -> Option<u64> {
        Some(self.0.receiving.lock().upgrade()?.load(Ordering::Relaxed))
    }
}

fn is_part(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    // Other programs may use the directory too.
    name.starts_with("dump-") && name.ends_with(".part")
}
