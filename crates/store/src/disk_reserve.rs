//! Measures the disk of a store without a cluster, for its [disk reserve](crate::DiskSpace).

use std::time::{Duration, Instant};

use super::disk_space::{DiskMeasurement, DiskSpace, RESERVE};
use super::events;
use super::snapshot;
use super::writer::StoreWriter;

/// The smallest disk that has a reserve. On a smaller one, it would leave little or nothing to use.
const DISK_BYTES_MIN: u64 = 4 * RESERVE;

/// How long a compaction may take to make room before a nearly full disk is logged.
const PATIENCE: Duration = Duration::from_secs(5);

/// What the log has said about a nearly full disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum DiskWarning {
    #[default]
    None,
    PendingSince(Instant),
    Logged,
}

impl StoreWriter {
    /// Refuses writes by these `free` bytes from now on, less those of the records that follow.
    pub(super) fn update_disk_reserve(&mut self, free: Option<u64>) {
        // The room for a snapshot is set aside already: its file must not count a second time.
        if self.snapshots.is_running() {
            return;
        }
        let free =
            free.filter(|_| self.shared.disk.total_bytes(&self.options.data_dir) >= Some(DISK_BYTES_MIN));
        let (snapshot, log) = (snapshot::size_of(&self.engine.state), self.log_writer.log_bytes());
        let own = free.map_or(DiskSpace::Enough, |free| DiskSpace::of(free, snapshot, log));
        self.engine.limits.disk_free = free;
        *self.shared.disk_space.lock() = DiskMeasurement { own, quorum: DiskSpace::Enough, free };
        self.disk_warning.update(own);
    }
}

impl DiskWarning {
    fn update(&mut self, space: DiskSpace) {
        match (*self, space) {
            (Self::None, DiskSpace::NearlyFull) => *self = Self::PendingSince(Instant::now()),
            (Self::PendingSince(since), DiskSpace::NearlyFull) if since.elapsed() >= PATIENCE => {
                events::disk_nearly_full();
                *self = Self::Logged;
            }
            (_, DiskSpace::NearlyFull) => {}
            (Self::Logged, _) => {
                events::disk_has_room();
                *self = Self::None;
            }
            _ => *self = Self::None,
        }
    }
}
