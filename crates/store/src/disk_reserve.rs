//! The [disk reserve](crate::DiskSpace) of a store without a cluster: measures the disk, and stalls
//! the writes that cannot be refused.

use std::time::{Duration, Instant};

use super::disk_space::{DiskMeasurement, DiskSpace, RESERVE, STALL_BYTES};
use super::events;
use super::snapshot;
use super::writer::StoreWriter;

/// The smallest disk that has a reserve. On a smaller one, it would leave little or nothing to use.
const DISK_BYTES_MIN: u64 = 4 * RESERVE;

/// How long a compaction may take to make room before a nearly full disk is logged.
const PATIENCE: Duration = Duration::from_secs(5);

/// Below that, so many bytes of a batch are written before it is decided whether to compact.
const UNWRITTEN_BYTES_MAX: usize = 1 << 20;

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

    /// At the end of the reserve, waits for a compaction (a write stall). Deletions and expiry are
    /// not refused, and their records can be larger than what they remove: they would take the
    /// room of the snapshot, and then none would ever fit.
    pub(super) fn stall_for_snapshot(&mut self) {
        if self.has_less_spare_than(STALL_BYTES)
            && (self.snapshots.is_running()
                || self.compaction_is_due()
                || self.buffer.len() > UNWRITTEN_BYTES_MAX)
        {
            self.commit();
            self.snapshot_if_due(&self.shared.health.get());
            self.finish_snapshot();
        }
    }

    /// Whether the next requests may lead to a write stall.
    pub(super) fn may_stall(&self) -> bool {
        self.has_less_spare_than(RESERVE)
    }

    /// Whether fewer bytes are free beside the running snapshot, or else the next one.
    fn has_less_spare_than(&self, bytes: u64) -> bool {
        let snapshot =
            self.snapshots.running().map_or_else(|| snapshot::size_of(&self.engine.state), |it| it.bytes);
        self.engine.limits.disk_free.is_some_and(|free| free < snapshot + bytes)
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
