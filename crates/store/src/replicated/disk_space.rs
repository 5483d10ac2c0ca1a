//! Measures the free disk space of a node, for its [disk reserve](crate::DiskSpace).

use std::sync::atomic::Ordering;

use super::{Replica, ReplicatedLog};
use crate::disk_space::{DiskMeasurement, DiskSpace};
use crate::snapshot;

impl Replica {
    /// Returns the estimated size of the snapshot that is being written, in bytes.
    pub fn saving_bytes(&self) -> Option<u64> {
        *self.0.saving.lock()
    }

    /// Returns the estimated size of a new snapshot, in bytes.
    pub fn next_snapshot_bytes(&self) -> u64 {
        snapshot::size_of(&self.0.shared.published.load())
    }

    /// Returns the bytes that a compaction replaces: the log, and what was deleted since the last
    /// snapshot.
    pub fn reclaimable_bytes(&self, log: &ReplicatedLog) -> u64 {
        let deleted =
            self.0.snapshot_bytes.load(Ordering::Relaxed).saturating_sub(self.next_snapshot_bytes());
        log.file_bytes() + deleted
    }

    /// Measures and returns the free bytes of the disk. A leader refuses writes by them, and by
    /// those `of_quorum`: what the followers that it needs have free. Call it several times a
    /// second: in between, only its own writes are counted. Blocks the thread.
    pub fn measure_disk(&self, log: &ReplicatedLog, of_quorum: Option<u64>) -> Option<u64> {
        let shared = &self.0.shared;
        shared.atlas.aof_size_bytes.set(log.file_bytes() as i64);
        // The room for a snapshot is set aside already: its file must not count a second time.
        let is_saving = || self.saving_bytes().is_some();
        if is_saving() {
            return None;
        }
        let free = shared.disk.free_bytes(&self.0.options.data_dir).filter(|_| !is_saving())?;
        let of_quorum = of_quorum.unwrap_or(u64::MAX);
        let (mut state, usable) = (self.0.state.lock(), Some(free.min(of_quorum)));
        state.engine.limits.disk_free = usable;
        let snapshot = snapshot::size_of(&state.committed);
        drop(state);
        let [own, quorum] = [free, of_quorum].map(|free| DiskSpace::of(free, snapshot, log.file_bytes()));
        *shared.disk_space.lock() = DiskMeasurement { own, quorum, free: usable };
        Some(free)
    }
}

#[cfg(test)]
#[cfg(feature = "testing")]
#[path = "disk_space_tests.rs"]
mod tests;
