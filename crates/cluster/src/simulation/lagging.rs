//! Followers that are slower than the writes of their cluster.

use std::sync::Arc;
use std::time::Duration;

use store::{Command, Value};
use tokio::time::sleep;

use super::world::World;
use super::{in_simulated_time, until};
use crate::network::transmission_time;
use crate::node::RaftNode;
use crate::raft_types;
use crate::wire::NodeRequest;

/// A cluster whose leader writes `bytes` after each `pause`, with that leader and a follower.
pub(super) async fn writing(bytes: usize, pause: Duration) -> (Arc<World>, Arc<RaftNode>, usize) {
    let world = World::new(3, 1, None);
    world.heal().await;
    world.agree().await;
    let leader = (0..3).find(|machine| world.node(*machine).unwrap().leads()).unwrap();
    let node = world.node(leader).unwrap();
    let store = node.store();
    tokio::spawn(async move {
        while store.run(Command::set(*b"key", Value::bytes(vec![b'x'; bytes]))).await.is_ok() {
            sleep(pause).await;
        }
    });
    (world, node, (leader + 1) % 3)
}

#[test]
fn a_follower_catches_up_although_the_log_fills_while_it_gets_a_snapshot() {
    in_simulated_time(async {
        let (world, leader, follower) = writing(200, Duration::from_millis(100)).await;
        world.power_off(follower);
        sleep(Duration::from_secs(10)).await;
        // Twice the time in which the log fills.
        world.slow.lock().insert(follower, |request, bytes| match request {
            NodeRequest::Snapshot { .. } if bytes > 0 => Duration::from_secs(3),
            _ => Duration::ZERO,
        });
        world.power_on(follower).await;
        let revision = |node: &RaftNode| node.store().view().revision();
        until("it has caught up", || revision(&world.node(follower).unwrap()) + 2 > revision(&leader)).await;
        world.stop().await;
    });
}

#[test]
fn a_leader_that_has_kept_entries_for_a_follower_compacts_its_log_once_it_follows() {
    in_simulated_time(async {
        let (world, former, slow) = writing(100_000, Duration::ZERO).await;
        world.slow.lock().insert(slow, |_, bytes| transmission_time(bytes));
        sleep(Duration::from_secs(3)).await;
        let next = world.node((slow + 1) % 3).unwrap();
        former.raft.trigger().transfer_leader(next.id()).await.unwrap();
        until("another one leads", || next.leads()).await;
        for _ in 0..100 {
            next.store()
                .run(Command::set(*b"key", Value::bytes(vec![b'x'; 100_000])))
                .await
                .unwrap()
                .unwrap();
        }
        until("its log is short", || former.log.bytes() < 1_000_000).await;
        world.stop().await;
    });
}

#[test]
fn a_slow_follower_does_not_make_the_log_of_the_leader_grow_without_bound() {
    in_simulated_time(async {
        let (world, leader, follower) = writing(100_000, Duration::ZERO).await;
        // Just fast enough that no request times out.
        world.slow.lock().insert(follower, |_, bytes| transmission_time(bytes));
        // 120 MB are written. The log grows while one request is under way, which takes 4 s.
        for _ in 0..300 {
            sleep(Duration::from_millis(100)).await;
            assert!(leader.log.bytes() < 50_000_000, "{} bytes", leader.log.bytes());
        }
        world.slow.lock().clear();
        let written = leader.store().view().revision();
        until("it has caught up", || world.node(follower).unwrap().store().view().revision() >= written)
            .await;
        world.stop().await;
    });
}

#[test]
fn a_follower_that_hears_heartbeats_but_gets_no_entries_is_not_ready() {
    in_simulated_time(async {
        let (world, _, machine) = writing(10, Duration::ZERO).await;
        let follower = world.node(machine).unwrap();
        assert_eq!(follower.status().problem(), None);
        world.slow.lock().insert(machine, |_, bytes| Duration::from_secs(if bytes > 0 { 100 } else { 0 }));
        until("it knows that it lags", || follower.status().problem() == Some("catching up")).await;
        world.slow.lock().clear();
        until("it is ready", || follower.status().problem().is_none()).await;
        world.stop().await;
    });
}

/// A cluster with a follower that has missed so many writes of 200 bytes, and is still off.
async fn missed(writes: usize) -> (Arc<World>, Arc<RaftNode>, usize) {
    let (world, leader, machine) = writing(1, Duration::from_secs(3_600)).await;
    world.power_off(machine);
    for _ in 0..writes {
        leader.store().run(Command::set(*b"key", Value::bytes(vec![b'x'; 200]))).await.unwrap().unwrap();
    }
    sleep(Duration::from_secs(10)).await;
    (world, leader, machine)
}

#[test]
fn a_follower_is_not_ready_until_it_has_what_it_has_missed() {
    // The first fit into the log, the others need a snapshot.
    for writes in [2, 200] {
        in_simulated_time(async {
            let (world, leader, machine) = missed(writes).await;
            world
                .slow
                .lock()
                .insert(machine, |_, bytes| Duration::from_secs(if bytes > 0 { 100 } else { 0 }));
            world.power_on(machine).await;
            let follower = world.node(machine).unwrap();
            until("it hears its leader", || follower.has_majority() && follower.leader().is_some()).await;
            assert_eq!(follower.status().problem(), Some("catching up"));
            world.slow.lock().clear();
            until("it is ready", || follower.status().problem().is_none()).await;
            assert_eq!(follower.store().view().revision(), leader.store().view().revision());
            world.stop().await;
        });
    }
}

#[test]
fn a_follower_is_not_ready_while_a_restarted_leader_needs_it_for_its_first_commit() {
    in_simulated_time(async {
        let (world, leader, machine) = missed(2).await;
        let written = leader.store().view().revision();
        (0..3).for_each(|machine| world.power_off(machine));
        // It hears heartbeats, but the entries take their time.
        let delay = |_: &NodeRequest, bytes| Duration::from_millis(if bytes > 0 { 300 } else { 0 });
        world.slow.lock().insert(machine, delay);
        world.power_on(machine).await;
        world.power_on((machine + 1) % 3).await;
        let follower = world.node(machine).unwrap();
        until("it is ready", || follower.status().problem().is_none()).await;
        assert_eq!(follower.store().view().revision(), written);
        world.stop().await;
    });
}

#[test]
fn a_partial_snapshot_that_is_not_needed_is_deleted() {
    in_simulated_time(async {
        let (world, leader, machine) = missed(200).await;
        world.power_on(machine).await;
        let follower = world.node(machine).unwrap();
        until("it is ready", || follower.status().problem().is_none()).await;
        let meta = leader.replica.snapshot_file().unwrap().meta;
        let received = || follower.replica.receive_snapshot(meta.clone(), 100).unwrap().received();
        follower.replica.receive_snapshot(meta.clone(), 100).unwrap().write(b"half").unwrap();
        assert_eq!(received(), 4);
        sleep(Duration::from_secs(61)).await;
        assert_eq!(received(), 0);
        world.stop().await;
    });
}

#[test]
fn a_follower_compacts_its_log_again_once_it_gets_entries_instead_of_the_rest_of_a_snapshot() {
    in_simulated_time(async {
        let (world, leader, machine) = missed(200).await;
        world.power_on(machine).await;
        world.agree().await;
        let (follower, meta) = (world.node(machine).unwrap(), leader.replica.snapshot_file().unwrap().meta);
        let vote = raft_types::vote(&leader.server_metrics().vote);
        follower.receive_snapshot(vote, meta.clone(), (0, 100), b"half").await.unwrap();
        let invalid = NodeRequest::Append { vote, previous: None, commit: None, partitioned: false };
        follower.answer(invalid, "no entries".into()).await;
        sleep(Duration::from_secs(1)).await;
        assert_eq!(follower.replica.receiving_bytes(), Some(96));
        leader.store().run(Command::set(*b"key", Value::bytes(vec![b'x'; 5_000]))).await.unwrap().unwrap();
        sleep(Duration::from_secs(2)).await;
        assert!(follower.replica.snapshot_file().unwrap().meta.at > meta.at);
        assert_eq!(follower.replica.receive_snapshot(meta, 100).unwrap().received(), 0);
        world.stop().await;
    });
}
