//! What a leader answers after it was cut off and replaced.

use std::sync::Arc;

use base::DurationOption;
use store::{Command, ReadOp, Value};

use super::world::World;
use super::{in_simulated_time, until};
use crate::node::RaftNode;
use crate::options::{ClusterOptions, ReadConsistency};

/// Cuts off a leader with these options. Returns it once the next one has written a key.
async fn deposed(configure: fn(&mut ClusterOptions)) -> (Arc<World>, Arc<RaftNode>) {
    let world = World::new(3, 1, None);
    world.machines.lock()[0].configure = configure;
    world.heal().await;
    world.agree().await;
    let leader = world.node(0).unwrap();
    until("the first node leads", || leader.leads()).await;
    world.isolate(0);
    let successor = || (1..3).filter_map(|machine| world.node(machine)).find(|node| node.leads());
    until("another node leads", || successor().is_some()).await;
    successor().unwrap().store().run(Command::set(*b"new", Value::bytes(*b"1"))).await.unwrap().unwrap();
    (world, leader)
}

#[test]
fn a_lease_lasts_no_longer_than_the_election_timeout_of_the_followers() {
    in_simulated_time(async {
        let (world, leader) = deposed(|options| {
            (options.election_timeout, options.reads) = (DurationOption::secs(5), ReadConsistency::Lease);
        })
        .await;
        assert!(!leader.leads());
        leader.read_index().await.unwrap_err();
        leader.store().linearize().await.unwrap_err();
        world.stop().await;
    });
}

#[test]
fn with_local_reads_a_write_that_changes_nothing_still_needs_the_leader() {
    in_simulated_time(async {
        let (world, leader) = deposed(|options| options.reads = ReadConsistency::Local).await;
        let store = leader.store();
        store.linearize().await.unwrap();
        store.run(Command::Read(ReadOp::new(|_| Vec::new()))).await.unwrap().unwrap();
        store.run(Command::delete(*b"new")).await.unwrap_err();
        world.stop().await;
    });
}
