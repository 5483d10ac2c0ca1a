//! Gray failures: heartbeats arrive, so Raft sees nothing wrong.

use std::time::Duration;

use store::{Command, Value};
use tokio::time::{Instant, sleep};

use super::eligibility::whole;
use super::world::World;
use super::{in_simulated_time, until};
use crate::network::transmission_time;
use crate::node::RaftNode;

async fn writes(node: &RaftNode, bytes: usize) -> bool {
    node.store().run(Command::set(*b"key", Value::bytes(vec![b'x'; bytes]))).await.is_ok()
}

fn machine(node: &RaftNode) -> usize {
    node.member.address.parse().unwrap()
}

/// Checks that one of these takes over, and keeps its place.
async fn assert_one_takes_over(world: &World, followers: &[usize], deadline: Instant) {
    let successor = || followers.iter().filter_map(|at| world.node(*at)).find(|node| node.leads());
    until("another node leads", || successor().is_some()).await;
    assert!(Instant::now() < deadline, "{:?} late", deadline.elapsed());
    assert_stays(&successor().unwrap()).await;
}

async fn assert_stays(leader: &RaftNode) {
    let term = leader.metrics().current_term;
    for _ in 0..60 {
        assert!(writes(leader, 1).await && leader.metrics().current_term == term);
        sleep(Duration::from_secs(1)).await;
    }
}

#[test]
fn a_leader_whose_entries_do_not_arrive_is_replaced() {
    for nodes in [3, 5] {
        in_simulated_time(async {
            let (world, leader, followers) = whole(nodes, 1).await;
            *world.black_hole.lock() = Some(machine(&leader));
            let deadline = Instant::now() + Duration::from_secs(30);
            assert!(!writes(&leader, 1).await);
            assert_one_takes_over(&world, &followers, deadline).await;
            world.heal().await;
            world.agree().await;
            world.stop().await;
        });
    }
}

#[test]
fn a_leader_does_not_resign_while_a_large_entry_is_on_its_way_to_a_majority() {
    in_simulated_time(async {
        let (world, leader, followers) = whole(3, 1).await;
        *world.black_hole.lock() = Some(followers[1]);
        assert!(writes(&leader, 1).await);
        // Its first attempt is lost, and the second takes longer than a stall.
        world.slow.lock().insert(followers[0], |_, bytes| 2 * transmission_time(bytes));
        let repair = async {
            sleep(Duration::from_secs(1)).await;
            world.slow.lock().insert(followers[0], |_, bytes| transmission_time(bytes));
        };
        tokio::join!(writes(&leader, 6_000_000), repair);
        until("it is committed", || leader.leads() || !leader.has_majority()).await;
        assert_stays(&leader).await;
        world.stop().await;
    });
}

#[test]
fn a_leader_does_not_resign_if_the_others_are_no_majority() {
    in_simulated_time(async {
        let (world, leader, followers) = whole(3, 1).await;
        world.power_off(followers[0]);
        *world.black_hole.lock() = Some(machine(&leader));
        assert!(!writes(&leader, 1).await && leader.has_majority());
        world.stop().await;
    });
}

#[test]
fn a_leader_that_has_resigned_goes_on_if_the_others_elect_nobody() {
    in_simulated_time(async {
        let (world, leader, followers) = whole(3, 1).await;
        world.cut.lock().push((followers[0], followers[1]));
        *world.black_hole.lock() = Some(machine(&leader));
        tokio::join!(writes(&leader, 1), until("it has resigned", || !leader.has_majority()));
        *world.black_hole.lock() = None;
        until("it leads again", || leader.leads()).await;
        assert_stays(&leader).await;
        world.stop().await;
    });
}

#[test]
fn a_leader_hands_over_once_a_majority_cannot_connect_to_it() {
    for nodes in [3, 5] {
        in_simulated_time(async {
            let (world, leader, followers) = whole(nodes, 1).await;
            for follower in &followers[..=nodes / 2] {
                assert_stays(&leader).await;
                world.firewall.lock().push((*follower, machine(&leader)));
            }
            assert_one_takes_over(&world, &followers, Instant::now() + Duration::from_secs(20)).await;
            world.stop().await;
        });
    }
}

#[test]
fn a_leader_stays_if_its_followers_cannot_connect_to_each_other_either() {
    in_simulated_time(async {
        let (world, leader, followers) = whole(3, 1).await;
        world.firewall.lock().extend(followers.iter().flat_map(|from| (0..3).map(|to| (*from, to))));
        assert_stays(&leader).await;
        world.stop().await;
    });
}

#[test]
fn a_leader_stays_if_it_can_be_reached_between_short_outages() {
    in_simulated_time(async {
        let (world, leader, followers) = whole(3, 1).await;
        let outages = async {
            for _ in 0..10 {
                world.firewall.lock().extend(followers.iter().map(|from| (*from, machine(&leader))));
                sleep(Duration::from_secs(3)).await;
                world.firewall.lock().clear();
                sleep(Duration::from_secs(3)).await;
            }
        };
        tokio::join!(outages, assert_stays(&leader));
        world.stop().await;
    });
}

#[test]
fn a_follower_knows_that_its_leader_has_lost_the_majority() {
    in_simulated_time(async {
        let (world, leader, followers) = whole(5, 1).await;
        let follower = world.node(followers[0]).unwrap();
        for near in [machine(&leader), followers[0]] {
            world.cut.lock().extend(followers[1..].iter().flat_map(|far| [(near, *far), (*far, near)]));
        }
        // The leases of both take a second each, and a duplicate heartbeat may be 2 s late.
        sleep(Duration::from_secs(5)).await;
        for _ in 0..200 {
            assert!(!follower.has_majority());
            sleep(Duration::from_millis(100)).await;
        }
        world.cut.lock().clear();
        until("it has one again", || follower.has_majority()).await;
        world.stop().await;
    });
}
