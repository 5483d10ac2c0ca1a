//! Measures the free disk space of a node, for its [disk reserve](crate::DiskSpace).

use std::sync::atomic::Ordering;

use super::{Replica, ReplicatedLog};
use crate::disk_space::{DiskMeasurement, DiskSpace};
use crate::snapshot;

impl Replica {
    /// Returns by how many bytes a new snapshot would be smaller than the last one.
    pub fn snapshot_excess(&self) -> u64 {
        let next = snapshot::size_of(&self.0.shared.published.load());
        self.0.snapshot_bytes.load(Ordering::Relaxed).saturating_sub(next)
    }

    /// Measures and returns the free bytes of the disk. A leader refuses writes by them, and by
    /// those `of_quorum`: what the followers that it needs have free. Call it several times a
    /// second: in between, only its own writes are counted. Blocks the thread.
    pub fn measure_disk(&self, log: &ReplicatedLog, of_quorum: Option<u64>) -> Option<u64> {
        let shared = &self.0.shared;
        // The room for a snapshot is set aside already: its file must not count a second time.
        let is_saving = || self.0.is_saving.load(Ordering::SeqCst);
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
