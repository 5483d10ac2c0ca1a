//! Appends to the write-ahead log: its last segment, segment rotation, and failures of the disk.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::disk::{self, AppendFile, Disk};
use super::error::OpenError;
use super::log;
use super::manifest::StoreManifest;
use super::recovery::RecoveredStore;
use super::snapshot;

/// The log and the manifest of an open store.
#[derive(Debug)]
pub(super) struct LogWriter {
    disk: Arc<dyn Disk>,
    directory: PathBuf,
    manifest: StoreManifest,
    file: Box<dyn AppendFile>,
    /// Valid bytes of each segment.
    lengths: Vec<u64>,
    /// Bytes of the last segment that are flushed to disk.
    synced: u64,
    /// Whether a write or flush has failed; after that nothing is retried.
    broken: bool,
    /// Bytes written since the last snapshot began.
    since_snapshot: u64,
}

/// Why records could not be appended to the log.
#[derive(Debug)]
pub(super) enum LogWriteError {
    /// The disk is full; the log is unchanged.
    Full(io::Error),
    /// The disk failed; the state of the file is unknown.
    Broken(io::Error),
}

impl LogWriter {
    /// Prepares the log for writing: truncates an incomplete write, and marks the store as open.
    pub(super) fn open(
        disk: Arc<dyn Disk>,
        directory: PathBuf,
        recovered: &RecoveredStore,
    ) -> Result<Self, OpenError> {
        let manifest = recovered.manifest.clone();
        let first = *manifest.segments.last().unwrap_or(&1);
        let path = log::segment_path(&directory, first);
        let io = |what| OpenError::io(&path, what);
        let mut file = disk.append(&path).map_err(io("opened for writing"))?;
        let mut lengths = recovered.lengths.clone();
        let length = lengths.last().copied().unwrap_or(0);
        let on_disk = file.length().map_err(io("read"))?;
        if on_disk != length {
            if recovered.damaged {
                // The write of a complete record with wrong bytes may have been answered: keep it.
                let bytes = disk::read(&*disk, &path).map_err(io("read"))?;
                let taken = disk.list(&directory).map_err(io("saved"))?;
                let mut names = (1_u32..).map(|number| path.with_extension(format!("aof.corrupt-{number}")));
                let aside = names
                    .find(|name| !taken.contains(name))
                    .unwrap_or_else(|| path.with_extension("aof.corrupt"));
                disk::replace(&*disk, &aside, &bytes[(length as usize).min(bytes.len())..])
                    .map_err(io("saved"))?;
            }
            file.truncate(length).map_err(io("truncated"))?;
        }
        if length == 0 {
            let header = log::header(first);
            file.append(&header).map_err(io("written"))?;
            lengths = vec![header.len() as u64];
        }
        file.sync().map_err(io("flushed"))?;
        disk::sync_parent(&*disk, &path).map_err(io("flushed"))?;
        let since_snapshot = lengths.iter().sum();
        let (synced, broken) = (lengths.last().copied().unwrap_or(0), false);
        let mut log_writer =
            Self { disk, directory, manifest, file, lengths, synced, broken, since_snapshot };
        log_writer.write_manifest().map_err(OpenError::io(&log_writer.directory, "written to"))?;
        if log_writer.manifest.anew {
            let started = log_writer.rotate(recovered.state.revision + 1);
            started.map_err(|(LogWriteError::Full(error) | LogWriteError::Broken(error))| {
                OpenError::io(&log_writer.directory, "written to")(error)
            })?;
        }
        log_writer.remove_leftovers();
        Ok(log_writer)
    }

    /// Appends records to the last segment. They are valid once this returns.
    pub(super) fn append(&mut self, records: &[u8]) -> Result<(), LogWriteError> {
        self.check()?;
        let Err(error) = self.file.append(records) else {
            self.grow(records.len());
            return Ok(());
        };
        match (disk::is_full(&error), self.file.truncate(self.segment_bytes())) {
            (true, Ok(())) => Err(LogWriteError::Full(error)),
            _ => Err(self.fail(error)),
        }
    }

    /// Flushes all records to disk.
    pub(super) fn sync(&mut self) -> Result<(), LogWriteError> {
        self.check()?;
        if self.synced < self.segment_bytes() {
            // Never retried: after a failed flush the system may report success without writing.
            self.file.sync().map_err(|error| self.fail(error))?;
            self.synced = self.segment_bytes();
        }
        Ok(())
    }

    /// After a failed flush: truncates unanswered records as far as the disk allows, so that the
    /// next start does not take cached bytes for written ones, or makes it begin a new history.
    pub(super) fn discard_unsynced(&mut self) {
        let done = if self.manifest.synced {
            self.file.truncate(self.synced)
        } else {
            self.manifest.anew = true;
            self.write_manifest()
        };
        if let Err(error) = done {
            tracing::warn!(%error, "records that were not flushed could not be removed from the log");
        }
    }

    fn check(&self) -> Result<(), LogWriteError> {
        if self.broken { Err(LogWriteError::Broken(io::Error::other("it failed earlier"))) } else { Ok(()) }
    }

    fn fail(&mut self, error: io::Error) -> LogWriteError {
        self.broken = true;
        LogWriteError::Broken(error)
    }

    /// Returns the size of the last segment.
    pub(super) fn segment_bytes(&self) -> u64 {
        self.lengths.last().copied().unwrap_or(0)
    }

    /// Returns the size of all segments.
    pub(super) fn log_bytes(&self) -> u64 {
        self.lengths.iter().sum()
    }

    /// Returns the bytes written since the last snapshot started.
    pub(super) fn bytes_since_snapshot(&self) -> u64 {
        self.since_snapshot
    }

    fn grow(&mut self, bytes: usize) {
        if let Some(length) = self.lengths.last_mut() {
            *length += bytes as u64;
        }
        self.since_snapshot += bytes as u64;
    }

    /// Returns the id of the history that revisions belong to.
    pub(super) fn epoch(&self) -> u64 {
        self.manifest.epoch
    }

    /// Starts a new segment with the record `first`. If the disk is full, the old one stays in use.
    pub(super) fn rotate(&mut self, first: u64) -> Result<(), LogWriteError> {
        self.sync()?;
        if self.manifest.segments.last() == Some(&first) {
            return Ok(());
        }
        let mut manifest = self.manifest.clone();
        manifest.segments.push(first);
        if std::mem::take(&mut manifest.anew) {
            manifest.jumps.push(first);
        }
        let path = log::segment_path(&self.directory, first);
        let prepared = self.new_segment(&path, first).and_then(|made| {
            manifest.prepare(&*self.disk, &self.directory)?;
            Ok(made)
        });
        let (file, length) = match prepared {
            Ok(made) => made,
            Err(error) => {
                // If it cannot be removed, the next start does so: the manifest does not name it.
                let _ = self.disk.remove(&path);
                return Err(LogWriteError::Full(error));
            }
        };
        StoreManifest::activate(&*self.disk, &self.directory).map_err(|error| self.fail(error))?;
        (self.manifest, self.file, self.synced) = (manifest, file, length);
        self.lengths.push(length);
        Ok(())
    }

    fn new_segment(&self, path: &Path, first: u64) -> io::Result<(Box<dyn AppendFile>, u64)> {
        let mut file = self.disk.append(path)?;
        // Left by an earlier attempt.
        file.truncate(0)?;
        let header = log::header(first);
        file.append(&header)?;
        file.sync()?;
        disk::sync_parent(&*self.disk, path)?;
        Ok((file, header.len() as u64))
    }

    /// Returns the revision of the newest valid snapshot.
    pub(super) fn last_snapshot(&self) -> Option<u64> {
        self.manifest.snapshots.first().copied()
    }

    /// Notes that a snapshot starts.
    pub(super) fn snapshot_started(&mut self) {
        self.since_snapshot = 0;
    }

    /// Adds a verified snapshot to the manifest, and deletes obsolete files (compaction).
    pub(super) fn snapshot_done(&mut self, revision: u64) -> io::Result<()> {
        let before = self.manifest.clone();
        // A second snapshot of the same revision replaces the first.
        self.manifest.snapshots.retain(|known| *known != revision);
        self.manifest.snapshots.insert(0, revision);
        self.compact(2, before)
    }

    /// Deletes all that recovery needs only if the newest snapshot is damaged, and the snapshots up
    /// to `revision` that the manifest does not name. None may be running.
    pub(super) fn drop_fallback(&mut self, revision: u64) -> io::Result<()> {
        self.remove_unknown(revision + 1);
        let StoreManifest { snapshots, segments, .. } = &self.manifest;
        let is_old = |newest: &u64| segments.get(1).is_some_and(|second| *second <= newest + 1);
        if snapshots.len() > 1 || snapshots.first().is_some_and(is_old) {
            self.compact(1, self.manifest.clone())?;
        }
        Ok(())
    }

    /// Keeps so many snapshots and their log. After an error, the manifest is that from `before`.
    fn compact(&mut self, kept: usize, before: StoreManifest) -> io::Result<()> {
        self.manifest.snapshots.truncate(kept);
        // With fewer snapshots the whole log is kept, in case they are damaged.
        let base = self.manifest.snapshots.get(kept - 1).copied().unwrap_or(0);
        // Keep the segment that has the first record after `base`, and all later ones.
        let needed = self.manifest.segments.iter().rposition(|first| *first <= base + 1).unwrap_or(0);
        self.manifest.segments.drain(..needed);
        let StoreManifest { jumps, segments, .. } = &mut self.manifest;
        jumps.retain(|first| segments.contains(first));
        if let Err(error) = self.write_manifest() {
            self.manifest = before;
            return Err(error);
        }
        self.lengths.drain(..needed);
        self.remove_leftovers();
        Ok(())
    }

    /// After the disk was full: reopens the segment, appends an empty record as a probe for space,
    /// and verifies the segment.
    pub(super) fn reopen(&mut self, probe: &[u8]) -> Result<(), LogWriteError> {
        self.check()?;
        let first = *self.manifest.segments.last().unwrap_or(&1);
        let path = log::segment_path(&self.directory, first);
        let length = self.segment_bytes();
        let mut file = self.disk.append(&path).map_err(|error| self.fail(error))?;
        if file.length().is_ok_and(|on_disk| on_disk != length) {
            file.truncate(length).map_err(|error| self.fail(error))?;
        }
        if let Err(error) = file.append(probe) {
            return match (disk::is_full(&error), file.truncate(length)) {
                (true, Ok(())) => Err(LogWriteError::Full(error)),
                _ => Err(self.fail(error)),
            };
        }
        file.sync().map_err(|error| self.fail(error))?;
        let scanned = self.disk.open(&path).and_then(|file| log::scan(file, |_| {}));
        let scan = scanned.map_err(|error| self.fail(error))?;
        if scan.damage.is_some() || scan.good_bytes != length + probe.len() as u64 {
            let text = "the log differs from what was written";
            return Err(self.fail(io::Error::new(io::ErrorKind::InvalidData, text)));
        }
        self.file = file;
        self.grow(probe.len());
        self.synced = self.segment_bytes();
        Ok(())
    }

    /// Flushes everything and marks the store as cleanly closed in the manifest.
    pub(super) fn close(&mut self) -> Result<(), LogWriteError> {
        self.sync()?;
        self.manifest.clean = true;
        self.write_manifest().map_err(LogWriteError::Broken)
    }

    fn write_manifest(&self) -> io::Result<()> {
        self.manifest.write(&*self.disk, &self.directory)
    }

    /// Deletes obsolete files. Errors are ignored: such files do no harm.
    fn remove_leftovers(&self) {
        self.remove_unknown(self.last_snapshot().unwrap_or(0));
    }

    fn remove_unknown(&self, snapshots_below: u64) {
        let known = self.manifest.files(&self.directory);
        let oldest = self.manifest.segments.first().copied().unwrap_or(1);
        for path in self.disk.list(&self.directory).unwrap_or_default() {
            let superfluous = log::segment_first(&path).is_some_and(|first| first < oldest)
                || snapshot::revision_of(&path).is_some_and(|revision| revision < snapshots_below);
            if superfluous && !known.contains(&path) {
                let _ = self.disk.remove(&path);
            }
        }
    }
}
