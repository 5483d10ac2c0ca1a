//! At the end of the disk reserve, writes wait for a compaction (a write stall). Deletions and
//! expiry are not refused, and their records can be larger than what they remove: they would take
//! the room of the snapshot, and then none would ever fit.
//!
//! It is flow control by credit. A leader proposes what its own disk and those of a majority can
//! take. Any other follower refuses entries for the time of its compaction, and catches up later.

use std::sync::{Arc, Weak};
use std::time::Duration;

use store::{RECLAIMABLE_MIN, STALL_BYTES};
use tokio::time::{Instant, sleep};

use crate::node::RaftNode;
use crate::relay::Relay;

/// The room beside a snapshot below which a follower refuses entries. It is less than
/// [`STALL_BYTES`], so that the leader stalls first: a batch that no majority takes would time out.
const REFUSAL_BYTES: u64 = STALL_BYTES / 3;

/// How long writes wait for a compaction that is due, but neither runs nor reclaims anything.
const PATIENCE: Duration = Duration::from_secs(3);

/// Time between looks at the credit during a stall.
const RECHECK: Duration = Duration::from_millis(10);

/// After so many looks, a stall is logged.
const PAUSES_UNLOGGED: u64 = 100;

/// The disk of this node, in bytes.
#[derive(Clone, Copy, Debug)]
struct DiskUsage {
    /// What is free beside the running snapshot, or else the next one.
    spare: u64,
    reclaimable: u64,
    /// Whether a snapshot is being written, or received.
    is_saving: bool,
}

/// Keeps writes from waiting for good: the snapshot may not fit, or fail for another reason.
#[derive(Default, Debug)]
pub(crate) struct WriteStall {
    /// Since when writes wait without a running snapshot, and what was reclaimable then.
    waiting: Option<(Instant, u64)>,
    bypass: Weak<()>,
}

/// While it exists, a write stall only slows writes down.
#[derive(Debug)]
#[must_use]
pub struct WriteStallBypass {
    _alive: Arc<()>,
}

impl Relay {
    /// Lets a leader that takes no more requests finish the last ones: its clients would wait for
    /// its compaction, although another node could lead.
    pub fn bypass_write_stall(&self) -> WriteStallBypass {
        let alive = Arc::default();
        self.node.write_stall.lock().bypass = Arc::downgrade(&alive);
        WriteStallBypass { _alive: alive }
    }
}

impl WriteStall {
    /// The bytes that the log may grow by until [`STALL_BYTES`] are left beside a snapshot, and a
    /// compaction is due.
    fn credit(&mut self, usage: DiskUsage) -> u64 {
        let until_due =
            if usage.is_saving { 0 } else { (RECLAIMABLE_MIN + 1).saturating_sub(usage.reclaimable) };
        let is_waiting = usage.spare <= STALL_BYTES && until_due == 0 && !usage.is_saving;
        let unchanged = self.waiting.filter(|(_, before)| usage.reclaimable >= *before);
        self.waiting = is_waiting.then(|| unchanged.unwrap_or((Instant::now(), usage.reclaimable)));
        match self.waiting {
            Some((since, _)) if since.elapsed() >= PATIENCE => u64::MAX,
            _ => usage.spare.saturating_sub(STALL_BYTES).max(until_due),
        }
    }

    /// Whether entries of this size would take the room of a compaction.
    fn must_refuse(&mut self, usage: DiskUsage, bytes: u64) -> bool {
        let is_compacting = self.credit(usage) == 0 || usage.is_saving;
        is_compacting && usage.spare < bytes + REFUSAL_BYTES
    }
}

impl RaftNode {
    /// Waits until this node may propose, or no longer leads. Returns how many bytes.
    pub(crate) async fn wait_for_credit(&self) -> u64 {
        let mut pauses = 0;
        loop {
            let credit = self.own_credit().min(self.room_of_quorum(|it| it.credit).unwrap_or(u64::MAX));
            if credit > 0 || !self.replica.leads() {
                return credit;
            }
            sleep(RECHECK).await;
            if self.write_stall.lock().bypass.strong_count() > 0 {
                return 0;
            }
            pauses += 1;
            if pauses == PAUSES_UNLOGGED {
                tracing::warn!("writes wait for a log compaction, because disks are nearly full");
            }
        }
    }

    /// The bytes that the log of this node may grow by until writes should stall.
    pub(crate) fn own_credit(&self) -> u64 {
        self.disk_usage().map_or(u64::MAX, |usage| self.write_stall.lock().credit(usage))
    }

    /// Whether a request with so many bytes of entries must be refused. A heartbeat never is.
    pub(crate) fn must_refuse_entries(&self, bytes: usize) -> bool {
        bytes > 0 && self.disk_usage().is_some_and(|it| self.write_stall.lock().must_refuse(it, bytes as u64))
    }

    fn disk_usage(&self) -> Option<DiskUsage> {
        let saving = self.replica.saving_bytes();
        let snapshot = saving.unwrap_or_else(|| self.replica.next_snapshot_bytes());
        Some(DiskUsage {
            spare: self.free_space.own()?.saturating_sub(snapshot),
            reclaimable: self.replica.reclaimable_bytes(&self.log),
            is_saving: saving.or(self.replica.receiving_bytes()).is_some(),
        })
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const MIB: u64 = 1 << 20;

    fn usage(spare_mib: u64, reclaimable_mib: u64, is_saving: bool) -> DiskUsage {
        DiskUsage { spare: spare_mib * MIB, reclaimable: reclaimable_mib * MIB, is_saving }
    }

    #[test]
    fn writes_stall_only_if_a_compaction_would_make_room() {
        let credit = |usage| WriteStall::default().credit(usage) / MIB;
        assert_eq!(credit(usage(30, 20, false)), 18);
        assert_eq!(credit(usage(12, 20, false)), 0);
        assert_eq!(credit(usage(12, 3, false)), 5, "none is due yet");
        assert_eq!(credit(usage(12, 3, true)), 0);
    }

    #[test]
    fn a_follower_refuses_only_what_a_stalled_leader_would_not_send() {
        let refuses = |usage, mib| WriteStall::default().must_refuse(usage, mib * MIB);
        assert!(!refuses(usage(12, 20, true), 8));
        assert!(refuses(usage(12, 20, true), 9));
        assert!(refuses(usage(4, 20, false), 1));
        assert!(!refuses(usage(4, 3, false), 1), "none is due yet");
        assert!(!refuses(usage(100, 20, false), 128), "no compaction would begin");
    }

    #[tokio::test(start_paused = true)]
    async fn a_stall_lasts_as_long_as_the_compaction_makes_progress() {
        let mut stall = WriteStall::default();
        for (reclaimable, is_saving) in [(30, false), (30, true), (30, true), (30, false), (20, false)] {
            assert_eq!(stall.credit(usage(10, reclaimable, is_saving)), 0);
            advance(PATIENCE).await;
        }
        assert_eq!(stall.credit(usage(10, 20, false)), u64::MAX);
        assert!(!stall.must_refuse(usage(1, 29, false), MIB));
        assert_eq!(stall.credit(usage(1, 29, true)), 0);
    }
}
