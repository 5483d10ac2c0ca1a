//! Log compaction: a snapshot replaces a log that has become long, and can be asked for.

use tokio::time::Instant;

use crate::node::{HOUSEKEEPING, RaftNode};
use crate::state_machine::SNAPSHOT_RETRY;
use store::{DiskSpace, RECLAIMABLE_MIN, StoreError};

/// The snapshot threshold is at least the size of the store divided by this, which bounds write
/// amplification.
const STORE_PART: usize = 16;

/// For followers that catch up, the log may grow to this multiple of the snapshot threshold.
const CATCH_UP_FACTOR: usize = 4;

/// The size at which a segment ends on a disk that is short of space.
const SHORT_SEGMENT_BYTES: u64 = 1 << 20;

impl RaftNode {
    /// The size of the log at which a snapshot replaces it.
    pub(crate) fn snapshot_threshold(&self) -> usize {
        self.options.log_bytes_max.0.max(self.replica.bytes() / STORE_PART)
    }

    /// Removes entries that a snapshot has, or asks for one if the log is too long. `asked` is when
    /// that was last. Returns whether the consensus still runs.
    pub(crate) async fn compact_log(&self, asked: &mut Option<Instant>) -> bool {
        let bytes_max = self.snapshot_threshold();
        let needs_room = self.prepare_early_compaction();
        let is_nearly_full = self.store().disk_space() == DiskSpace::NearlyFull;
        let is_sending = self.lagging.take_need_for_log();
        // Writes that can be refused do not end a transfer, or under load none would complete.
        let is_urgent = needs_room && is_nearly_full && (!is_sending || self.own_credit() == 0);
        let is_overlong = is_urgent || self.log.bytes() > bytes_max.saturating_mul(CATCH_UP_FACTOR);
        let keep_bytes = if needs_room { 0 } else { bytes_max / 4 };
        let snapshot = self.replica.snapshot_file().map(|file| file.meta.at);
        self.lagging.abort_transfers_before(snapshot.filter(|_| is_nearly_full));
        let surplus = snapshot.and_then(|snapshot| self.log.surplus(snapshot, keep_bytes));
        self.lagging.give_up_below(surplus.filter(|_| is_overlong));
        // Without the entries behind its snapshot, a follower would need the next one, and so on.
        if is_sending && !is_overlong {
            return true;
        }
        if let Some(index) = surplus {
            let runs = self.raft.trigger().purge_log(index).await.is_ok();
            // A purge that a leader has postponed is resumed by a follower only after a snapshot.
            if !is_overlong {
                return runs;
            }
        }
        let waits = || {
            self.replica.last_snapshot_failed()
                && asked.is_some_and(|at| at.elapsed() < SNAPSHOT_RETRY)
                && !self.replica.snapshot_fits_again()
        };
        let is_due = self.log.bytes() > bytes_max || needs_room && self.replica.applied().0 > snapshot;
        // The leader's snapshot replaces the log too.
        if !is_due || waits() || self.replica.receiving_bytes().is_some() {
            return true;
        }
        *asked = Some(Instant::now());
        self.raft.trigger().snapshot().await.is_ok()
    }

    /// Returns whether a snapshot would free room that the disk is short of. The last segment of
    /// the log is ended then, so that the snapshot replaces it whole.
    fn prepare_early_compaction(&self) -> bool {
        let store = self.store();
        let needs_room = store.disk_space() != DiskSpace::Enough
            && self.replica.reclaimable_bytes(&self.log) > RECLAIMABLE_MIN;
        // A segment that cannot be created would end the node.
        if needs_room && store.disk_free_bytes() > Some(SHORT_SEGMENT_BYTES) {
            self.log.end_segment_above(SHORT_SEGMENT_BYTES);
        }
        needs_room
    }

    /// Takes a snapshot that includes everything applied so far.
    pub(crate) async fn take_snapshot(&self) -> Result<u64, StoreError> {
        let failed = |error: &dyn ToString| StoreError::Snapshot(error.to_string());
        let applied = self.metrics().last_applied;
        loop {
            // While another snapshot is being written, nothing happens.
            self.raft.trigger().snapshot().await.map_err(|error| failed(&error))?;
            let taken = self.raft.wait(Some(HOUSEKEEPING));
            if taken.metrics(|now| now.snapshot >= applied, "a snapshot").await.is_ok() {
                return Ok(self.replica.snapshot_file().map_or(0, |file| file.meta.revision));
            }
            if self.closing.is_cancelled() || self.replica.last_snapshot_failed() {
                return Err(StoreError::Snapshot("it could not be written; the log says why".to_owned()));
            }
        }
    }
}
