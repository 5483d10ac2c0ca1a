//! Backups on a cluster: a follower makes them, so that the leader has time for clients. If it is
//! lost, the next one does.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use ::cluster::Administrator;
use ::cluster::reports::{ClusterPeer, ClusterStatus};
use backup::BackupOptions;
use store::Store;

/// Makes backups when it is this node's turn, until its store is closed. The nodes find those of
/// each other in `backup.to`, which they share. `nodes` are as many as the configuration names.
pub(crate) async fn run_backup_turns(
    options: BackupOptions,
    store: Store,
    administrator: Administrator,
    nodes: usize,
) {
    let step = options.every.get() / 4;
    // Only the first check waits for all nodes: the cluster may have shrunk for good.
    let expected = AtomicUsize::new(nodes);
    let patience =
        || async { step * wait_for_place(&administrator, expected.swap(0, Ordering::Relaxed)).await };
    backup::run_schedule(options, store, patience).await;
}

/// How often a node looks whether the cluster is whole, and the time between.
const LOOKS: usize = 20;
const LOOK_AGAIN: Duration = Duration::from_millis(500);

/// Waits as long as this node is cut off or behind: its stale backups would count as new, and
/// displace the good ones.
async fn wait_for_place(administrator: &Administrator, nodes: usize) -> u32 {
    let mut looks = 0;
    loop {
        let status = administrator.status();
        // At the beginning, the first node leads itself alone, and the others follow soon.
        if status.problem().is_none() && (status.peers.len() >= nodes || looks >= LOOKS) {
            return place(&status);
        }
        looks += 1;
        if let (LOOKS, Some(problem)) = (looks, status.problem()) {
            tracing::warn!(problem, "this node makes no backups until it is ready");
        }
        tokio::time::sleep(LOOK_AGAIN).await;
    }
}

/// The place of this node in the queue: followers by their ids, then the leader.
fn place(status: &ClusterStatus) -> u32 {
    let order = |peer: &ClusterPeer| (peer.leads, peer.id);
    let mine = status.peers.iter().find(|peer| peer.id == status.node.id).map(order);
    status.peers.iter().filter(|peer| Some(order(peer)) < mine).count() as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn followers_come_before_the_leader() {
        let peers = (1..=3).map(|id| ClusterPeer { id, leads: id == 1, ..ClusterPeer::default() }).collect();
        let mut status = ClusterStatus { peers, ..ClusterStatus::default() };
        let places = [2, 3, 1].map(|id| {
            status.node.id = id;
            place(&status)
        });
        assert_eq!(places, [0, 1, 2]);
    }
}
