//! A leader whose disk is nearly full refuses writes, so it hands over if another node has room.

use std::sync::Arc;
use std::time::Duration;

use store::DiskSpace;
use tokio::time::{Instant, sleep};

use crate::follower_report::FollowerReport;
use crate::node::{HOUSEKEEPING, RaftNode};
use crate::state_machine::blocking;

/// How long a leader waits for log compaction to make room, and between attempts to hand over.
const PATIENCE: Duration = Duration::from_secs(5);

impl RaftNode {
    /// Measures the free space of the disk, and logs when it stays nearly full.
    pub(crate) async fn watch_disk_space(self: Arc<Self>) {
        let (mut since, mut is_reported) = (Instant::now(), false);
        loop {
            let space = self.measure_disk().await;
            if space != DiskSpace::NearlyFull {
                since = Instant::now();
                if std::mem::take(&mut is_reported) {
                    tracing::info!("the disk of this node has room again");
                }
            } else if since.elapsed() >= PATIENCE {
                if !std::mem::replace(&mut is_reported, true) {
                    tracing::warn!(
                        "the disk of this node is nearly full: while it leads or a majority needs it, \
                        writes are refused until you make room or delete data"
                    );
                }
                self.give_way_to_node_with_room().await;
                since = Instant::now();
            }
            sleep(HOUSEKEEPING).await;
        }
    }

    /// Purges the log if the disk is short of space, before a leader can send the next entry.
    pub(crate) async fn make_room_at_start(&self) {
        if self.measure_disk().await != DiskSpace::Enough {
            self.compact_log(&mut None).await;
        }
    }

    async fn measure_disk(&self) -> DiskSpace {
        let (replica, log) = (self.replica.clone(), self.log.clone());
        let of_quorum = self.room_of_quorum(|report| report.free);
        let free = blocking(self.mode, move || Ok(replica.measure_disk(&log, of_quorum)));
        // It fails only if the runtime ends.
        self.free_space.measure(async { free.await.ok()? }).await;
        self.store().disk_space()
    }

    /// Returns the free space or credit of the fullest follower that a majority needs.
    pub(crate) fn room_of_quorum(&self, bytes: fn(&FollowerReport) -> u64) -> Option<u64> {
        let voters = Vec::from_iter(self.server_metrics().membership_config.voter_ids());
        self.free_space.of_quorum(&voters, 2 * self.options.election_timeout.get(), bytes)
    }

    async fn give_way_to_node_with_room(&self) {
        for peer in self.voters().into_iter().filter(|peer| !peer.leads) {
            if self.can_be_replaced()
                && self.description_of(&peer).await.is_ok_and(|node| node.has_disk_space)
                && self.check_eligible(&peer).await.is_ok()
            {
                return self.give_way_to(peer).await;
            }
        }
    }
}
