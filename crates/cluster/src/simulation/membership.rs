//! Changes of the members that are interrupted.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use super::world::World;
use super::{in_simulated_time, until, write};
use crate::AdminRequest;
use crate::node::RaftNode;
use crate::raft_types::FEATURE_LEVEL;
use crate::wire::NodeResponse;

/// Waits until the cluster is whole. Returns the machine of the leader, and its node.
pub(super) async fn leader_of(world: &Arc<World>) -> (usize, Arc<RaftNode>) {
    world.heal().await;
    world.agree().await;
    let leading = |machine| Some((machine, world.node(machine).filter(|node| node.leads())?));
    (0..world.len()).find_map(leading).unwrap()
}

/// Returns within a millisecond of the condition.
pub(super) async fn as_soon_as(holds: impl Fn() -> bool) {
    for _ in 0..60_000 {
        if holds() {
            return;
        }
        sleep(Duration::from_millis(1)).await;
    }
    panic!("waited in vain");
}

#[test]
fn a_replacement_that_is_replaced_before_it_votes_leaves_no_dead_member() {
    // Which of the two dead nodes is found first depends on their random ids.
    for seed in 1..=8 {
        in_simulated_time(async {
            let world = World::new(3, seed, None);
            let (machine, leader) = leader_of(&world).await;
            let replaced = (machine + 1) % 3;
            world.replace_disk_of(replaced, FEATURE_LEVEL).await;
            as_soon_as(|| leader.peers().len() == 4).await;
            world.power_off(replaced);
            let refused = leader.administer(AdminRequest::Remove { node: format!("node-{replaced}") }).await;
            assert!(
                matches!(&refused, NodeResponse::Error { text, .. } if text.contains("several nodes")),
                "{refused:?}"
            );
            world.replace_disk_of(replaced, FEATURE_LEVEL).await;
            let new = world.node(replaced).unwrap().id();
            until("it has taken the place of both", || {
                let peers = leader.peers();
                peers.len() == 3 && peers.iter().any(|peer| peer.id == new && peer.votes)
            })
            .await;
            world.stop().await;
        });
    }
}

#[test]
fn a_leader_that_removes_itself_has_no_lease_without_the_last_voter() {
    for seed in 1..=4 {
        in_simulated_time(async {
            let world = World::new(2, seed, None);
            let (machine, leader) = leader_of(&world).await;
            // A cluster that was never written to waits for all its peers.
            write(&world, leader.store(), b"key", 1).await;
            let (other, removing) = (world.node(1 - machine).unwrap(), Arc::clone(&leader));
            let request = AdminRequest::Remove { node: leader.member.name.clone() };
            tokio::spawn(async move { removing.administer(request).await });
            as_soon_as(|| other.metrics().membership_config.voter_ids().count() == 1).await;
            world.cut.lock().extend([(0, 1), (1, 0)]);
            until("only the other one leads", || other.leads() && !leader.leads()).await;
            world.stop().await;
        });
    }
}
