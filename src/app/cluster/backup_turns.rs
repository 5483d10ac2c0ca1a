//! Backups on a cluster: a follower makes them, so that the leader has time for clients. If it is
//! lost, the next one does.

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
    let patience = move || {
        let administrator = administrator.clone();
        async move {
            let mut known = None;
            for _ in 0..LOOKS {
                let status = administrator.status();
                known = place(&status);
                // At the beginning, the first node leads itself alone, and the others follow soon.
                if known.is_some() && status.peers.len() >= nodes {
                    break;
                }
                tokio::time::sleep(LOOK_AGAIN).await;
            }
            step * known.unwrap_or(LAST)
        }
    };
    backup::run_schedule(options, store, patience).await;
}

/// How often a node looks whether the cluster is whole, and the time between.
const LOOKS: usize = 20;
const LOOK_AGAIN: Duration = Duration::from_millis(500);

/// The place of a node if nobody does.
const LAST: u32 = 4;

/// The place of this node in the queue: followers by their ids, then the leader. `None` while
/// nobody leads.
fn place(status: &ClusterStatus) -> Option<u32> {
    status.peers.iter().find(|peer| peer.leads)?;
    let order = |peer: &ClusterPeer| (peer.leads, peer.id);
    let mine = status.peers.iter().find(|peer| peer.id == status.node.id).map(order);
    Some(status.peers.iter().filter(|peer| Some(order(peer)) < mine).count() as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn followers_come_before_the_leader() {
        let mut status = ClusterStatus::default();
        assert_eq!(place(&status), None);
        status.peers =
            (1..=3).map(|id| ClusterPeer { id, leads: id == 1, ..ClusterPeer::default() }).collect();
        let places = [2, 3, 1].map(|id| {
            status.node.id = id;
            place(&status)
        });
        assert_eq!(places, [0, 1, 2].map(Some));
    }
}
