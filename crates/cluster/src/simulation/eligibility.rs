//! Nodes that are down, behind or about to stop get no role that the cluster would then wait for.

use std::sync::Arc;
use std::time::Duration;

use store::{Command, Value};
use tokio::time::{Instant, sleep};

use super::lagging::writing;
use super::membership::{as_soon_as, leader_of};
use super::world::World;
use super::{in_simulated_time, until};
use crate::AdminRequest;
use crate::network::transmission_time;
use crate::node::RaftNode;
use crate::raft_types::FEATURE_LEVEL;
use crate::wire::NodeResponse;

async fn assert_refused(leader: &RaftNode, request: AdminRequest, reason: &str) {
    let answer = tokio::time::timeout(Duration::from_secs(10), leader.administer(request)).await;
    assert!(matches!(&answer, Ok(NodeResponse::Error { text, .. }) if text.contains(reason)), "{answer:?}");
    let began = Instant::now();
    leader.store().run(Command::set(*b"probe", Value::bytes(*b"1"))).await.unwrap().unwrap();
    assert!(began.elapsed() < Duration::from_millis(500), "the cluster goes on");
}

/// A whole cluster, its leader, and the machines of the followers.
pub(super) async fn whole(nodes: usize, seed: u64) -> (Arc<World>, Arc<RaftNode>, Vec<usize>) {
    let world = World::new(nodes, seed, None);
    let (machine, leader) = leader_of(&world).await;
    leader.store().run(Command::set(*b"key", Value::bytes(*b"1"))).await.unwrap().unwrap();
    (world, leader, (0..nodes).filter(|other| *other != machine).collect())
}

#[test]
fn a_node_is_not_removed_if_the_rest_would_have_no_majority() {
    in_simulated_time(async {
        let (world, leader, followers) = whole(3, 1).await;
        let remove = |machine: usize| AdminRequest::Remove { node: format!("node-{machine}") };
        world.power_off(followers[0]);
        let reason = format!("node-{}: it does not answer", followers[0]);
        assert_refused(&leader, remove(followers[1]), &reason).await;
        assert_refused(&leader, AdminRequest::Remove { node: leader.member.name.clone() }, &reason).await;
        for machine in followers {
            assert!(matches!(leader.administer(remove(machine)).await, NodeResponse::Done(_)));
        }
        world.stop().await;
    });
}

#[test]
fn one_of_two_nodes_is_not_removed_while_it_is_down() {
    in_simulated_time(async {
        let (world, leader, followers) = whole(2, 1).await;
        world.power_off(followers[0]);
        let remove = leader.administer(AdminRequest::Remove { node: format!("node-{}", followers[0]) });
        let answer = tokio::time::timeout(Duration::from_secs(60), remove).await.unwrap();
        assert!(answer.into_error().to_string().contains("remove it while it runs"));
        world.stop().await;
    });
}

#[test]
fn a_leader_that_stops_does_not_count_for_the_majority_after_a_removal() {
    in_simulated_time(async {
        let (world, leader, followers) = whole(3, 1).await;
        leader.begin_drain();
        let remove = AdminRequest::Remove { node: format!("node-{}", followers[0]) };
        assert_refused(&leader, remove, "it is stopping").await;
        world.stop().await;
    });
}

#[test]
fn a_learner_that_is_down_is_not_promoted() {
    in_simulated_time(async {
        let (world, leader, followers) = whole(3, 1).await;
        world.replace_disk_of(followers[0], FEATURE_LEVEL).await;
        let node = world.node(followers[0]).unwrap().id().to_string();
        as_soon_as(|| leader.peers().len() == 4).await;
        world.power_off(followers[0]);
        until("the change is committed", || leader.changing.try_lock().is_ok()).await;
        assert_refused(&leader, AdminRequest::Promote { node }, "cannot vote yet: it does not answer").await;
        world.stop().await;
    });
}

#[test]
fn a_follower_that_is_behind_is_not_made_leader() {
    in_simulated_time(async {
        let (world, leader, slow) = writing(100_000, Duration::ZERO).await;
        world.slow.lock().insert(slow, |_, bytes| transmission_time(bytes));
        sleep(Duration::from_secs(3)).await;
        let transfer = AdminRequest::Transfer { node: Some(format!("node-{slow}")) };
        assert_refused(&leader, transfer, "it is behind").await;
        world.stop().await;
    });
}

#[test]
fn a_follower_that_stops_is_not_made_leader() {
    for staying in 0..2 {
        in_simulated_time(async {
            let (world, leader, followers) = whole(3, 1).await;
            let [staying, stopping] = [staying, 1 - staying].map(|at| world.node(followers[at]).unwrap());
            stopping.begin_drain();
            let transfer = AdminRequest::Transfer { node: Some(stopping.member.name.clone()) };
            assert_refused(&leader, transfer, "it is stopping").await;
            assert_eq!(leader.transfer(None).await.unwrap().leader, Some(staying.member.name.clone()));
            world.stop().await;
        });
    }
}

#[test]
fn another_follower_leads_if_the_chosen_one_stops_during_the_handover() {
    in_simulated_time(async {
        let (world, leader, followers) = whole(3, 1).await;
        let chosen = leader.successor(None).await.unwrap();
        let nodes = followers.iter().map(|machine| world.node(*machine).unwrap());
        let (stopping, staying): (Vec<_>, Vec<_>) = nodes.partition(|node| node.id() == chosen.id);
        stopping[0].begin_drain();
        let transferred = leader.transfer_to(chosen, None).await.unwrap();
        assert_eq!(transferred.leader.as_ref(), Some(&staying[0].member.name));
        world.stop().await;
    });
}

#[test]
fn a_change_waits_for_the_end_of_an_election() {
    in_simulated_time(async {
        let (world, leader, followers) = whole(3, 1).await;
        let next = world.node(followers[0]).unwrap();
        let remove = async {
            next.raft.wait(None).metrics(|now| now.current_leader.is_none(), "it stands").await.unwrap();
            next.administer(AdminRequest::Remove { node: leader.member.name.clone() }).await
        };
        let (_, removed) = tokio::join!(leader.transfer(Some(&next.member.name)), remove);
        assert!(matches!(removed, NodeResponse::Done(_)), "{removed:?}");
        world.stop().await;
    });
}

#[test]
fn a_follower_that_stops_does_not_stand_for_election() {
    for seed in 1..=3 {
        in_simulated_time(async {
            let (world, _, followers) = whole(5, seed).await;
            let nodes = Vec::from_iter(followers.iter().map(|machine| world.node(*machine).unwrap()));
            world.agree().await;
            nodes[1..].iter().for_each(|node| node.begin_drain());
            world.power_off((0..5).find(|machine| !followers.contains(machine)).unwrap());
            until("the one that stays leads", || nodes[0].leads()).await;
            world.stop().await;
        });
    }
}
