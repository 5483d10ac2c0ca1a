//! Maintenance by the writer thread: periodic flushes, log rotation, recovery from a full disk, and
//! shutdown.

use std::time::Instant;

use super::change::CommitRecord;
use super::disk;
use super::error::StoreError;
use super::events;
use super::health::Health;
use super::log;
use super::log_writer::LogWriteError;
use super::options::SyncMode;
use super::writer::{MAINTENANCE_INTERVAL, StoreWriter};

/// The free bytes from which a disk is no longer full. The probe record alone would fit into the
/// rest of a block.
const HEALED_BYTES: u64 = 256 << 10;

impl StoreWriter {
    /// Runs the maintenance that is due.
    pub(super) fn maintain(&mut self) {
        let due =
            self.unsynced_since.is_some_and(|since| since.elapsed() >= self.options.sync_interval.get());
        if due
            && self.options.sync_mode == SyncMode::Interval
            && let Err(error) = self.sync()
        {
            self.fail(error);
        }
        let health = self.shared.health.get();
        if health == Health::Writable && self.rotation_is_due() {
            self.rotate();
        }
        let rarely = self.last_maintenance.elapsed() >= MAINTENANCE_INTERVAL;
        if rarely {
            self.last_maintenance = Instant::now();
            self.measure();
            self.make_room();
            if matches!(health, Health::Full(_)) {
                self.heal();
            }
        }
        self.snapshot_if_due(&health);
    }

    /// Whether the last segment of the log is full.
    pub(super) fn rotation_is_due(&self) -> bool {
        let long = self.log_writer.segment_bytes() >= self.options.segment_bytes.0 as u64;
        long && !self.options.in_memory && self.may_rotate()
    }

    /// Whether no rotation has failed just now.
    pub(super) fn may_rotate(&self) -> bool {
        self.rotation_failed.is_none_or(|at| at.elapsed() >= MAINTENANCE_INTERVAL)
    }

    fn rotate(&mut self) {
        match self.rotate_log() {
            Ok(()) => (self.unsynced_since, self.rotation_failed) = (None, None),
            Err(LogWriteError::Full(error)) => {
                self.rotation_failed = Some(Instant::now());
                events::rotation_failed(&error.to_string());
            }
            Err(broken) => drop(self.fail(broken)),
        }
    }

    /// Measures the disk, and updates the gauges of the metrics.
    pub(super) fn measure(&mut self) {
        let free = self.shared.measure(&self.options);
        if !self.options.in_memory {
            let log = self.log_writer.log_bytes();
            self.shared.atlas.aof_size_bytes.set(log as i64);
            self.snapshots.log_room = free.map(|free| free.saturating_add(log));
            self.update_disk_reserve(free);
        }
    }

    /// Checks whether a full disk has space again: reopens the log, writes a probe record and
    /// verifies the log.
    fn heal(&mut self) {
        if disk::check_room(&*self.shared.disk, &self.options.data_dir, HEALED_BYTES).is_err() {
            return;
        }
        let at = self.shared.clock.now_ms().max(self.engine.state.at);
        let changes = Vec::new().into();
        let probe = CommitRecord { revision: self.engine.state.revision + 1, at, changes };
        let mut record = Vec::new();
        log::encode(&probe, &mut record);
        match self.log_writer.reopen(&record) {
            Ok(()) => {
                self.engine.state.apply(&probe);
                self.commits.push(probe);
                self.publish();
                self.shared.health.set(Health::Writable);
                events::writable_again(&self.shared.atlas);
            }
            Err(LogWriteError::Full(error)) => tracing::debug!(%error, "the disk is still full"),
            Err(broken) => drop(self.fail(broken)),
        }
    }

    pub(super) fn close(mut self) -> Result<(), StoreError> {
        self.shared.queue.close();
        self.shared.watches.close();
        self.snapshots.wait();
        let health = self.shared.health.get();
        if let Health::Broken(_) = health {
            return health.check();
        }
        // On a full disk the manifest cannot be written, but answered writes are still flushed.
        self.log_writer.sync().map_err(|error| self.fail(error))?;
        health.check()?;
        self.log_writer.close().map_err(|error| self.fail(error))
    }
}
