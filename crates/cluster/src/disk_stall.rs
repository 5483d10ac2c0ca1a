//! A leader whose disk is stalled hands over. Raft would keep it: the others commit without it,
//! while all that it cannot write piles up in its memory.

use std::sync::Arc;

use tokio::time::sleep;

use crate::node::{HOUSEKEEPING, RaftNode};

impl RaftNode {
    /// Logs each stall of the disk, and lets another node lead during it.
    pub(crate) async fn watch_disk(self: Arc<Self>) {
        loop {
            self.disk_stalled().await;
            tracing::warn!("the disk of this node is stalled: a write to the log does not finish");
            while self.replica.is_disk_stalled() {
                if self.can_be_replaced()
                    && let Ok(successor) = self.successor(None).await
                {
                    self.give_way_to(successor).await;
                }
                sleep(HOUSEKEEPING).await;
            }
            tracing::info!("the disk of this node works again");
        }
    }

    /// Completes when the disk is stalled.
    pub(crate) async fn disk_stalled(&self) {
        while !self.replica.is_disk_stalled() {
            sleep(HOUSEKEEPING).await;
        }
    }

    /// Whether its consensus waits for the disk. It may then miss that another node leads.
    pub(crate) fn is_frozen(&self) -> bool {
        self.replica.is_disk_stalled() && !self.has_majority()
    }
}
