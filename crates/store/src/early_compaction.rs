//! Early compaction of a store without a cluster, on a disk that is short of space. Once a snapshot
//! no longer fits, the log only grows, until not even a deletion can be written.

use std::time::Duration;

use super::disk_space::{DiskSpace, RECLAIMABLE_MIN};
use super::health::Health;
use super::snapshot;
use super::writer::StoreWriter;

/// The time after a failed snapshot until the next attempt.
const RETRY: Duration = Duration::from_secs(5);

/// A disk that is short of space.
struct Shortage {
    /// The bytes that the next snapshot leaves free; `None` if it does not fit.
    spare: Option<u64>,
    is_nearly_full: bool,
}

impl StoreWriter {
    /// Whether a snapshot is due because of the disk.
    pub(super) fn compaction_is_due(&self) -> bool {
        let grown = match self.shared.save_failed() {
            false => self.log_writer.bytes_since_snapshot(),
            true if self.snapshots.age() < RETRY => return false,
            // It has reclaimed nothing, and refused writes will not make another one due.
            true => self.log_writer.log_bytes(),
        };
        let deleted = self.snapshots.last_bytes.saturating_sub(snapshot::size_of(&self.engine.state));
        if grown + deleted <= RECLAIMABLE_MIN {
            return false;
        }
        let Some(Shortage { spare: Some(spare), is_nearly_full }) = self.shortage() else { return false };
        (is_nearly_full || spare < grown || self.snapshots.has_paused()) && self.may_rotate()
    }

    /// Deletes the previous snapshot and its log if the last measurement shows a shortage.
    pub(super) fn make_room(&mut self) {
        let is_broken = matches!(self.shared.health.get(), Health::Broken(_));
        if is_broken || self.snapshots.is_running() || self.shortage().is_none() {
            return;
        }
        let revision = self.engine.state.revision;
        if let Err(error) = self.shared.atlas.pending_write.track(|| self.log_writer.drop_fallback(revision))
        {
            tracing::debug!(%error, "the previous snapshot could not be given up");
        }
        self.measure();
    }

    /// Compares the free space with the next snapshot. `None` if there is enough, if there is
    /// little to reclaim and no reserve in use, or if `snapshot_log_bytes` is 0.
    fn shortage(&self) -> Option<Shortage> {
        let (log, snapshot) = (self.log_writer.log_bytes(), snapshot::size_of(&self.engine.state));
        let free = self.snapshots.log_room?.saturating_sub(log);
        let space = DiskSpace::of(free, snapshot, log);
        let refuses_writes = space == DiskSpace::NearlyFull && self.engine.limits.disk_free.is_some();
        let is_worthwhile = refuses_writes || log + snapshot > RECLAIMABLE_MIN;
        let applies = self.options.snapshot_log_bytes.0 > 0 && is_worthwhile;
        (applies && space != DiskSpace::Enough).then(|| Shortage {
            spare: free.checked_sub(snapshot),
            is_nearly_full: space == DiskSpace::NearlyFull,
        })
    }
}
