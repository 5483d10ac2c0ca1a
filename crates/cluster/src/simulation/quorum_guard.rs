//! For how long a node that stops keeps voting.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::eligibility::whole;
use super::in_simulated_time;
use super::wire::LATE;
use super::world::World;
use crate::node::RaftNode;
use crate::quorum_guard::WAIT_MAX;

const AT_ONCE: Duration = Duration::from_millis(100);

async fn time_to_stop(node: &RaftNode) -> Duration {
    let began = Instant::now();
    node.begin_drain();
    node.guard_quorum().await;
    began.elapsed()
}

/// Makes a machine answer nobody, like one that starts.
fn silence(world: &World, machine: usize) {
    world.cut.lock().extend((0..world.len()).flat_map(|other| [(other, machine), (machine, other)]));
}

#[test]
fn a_node_waits_until_the_others_are_a_majority_and_no_longer() {
    in_simulated_time(async {
        let (world, _, followers) = whole(5, 1).await;
        let stopping = world.node(followers[0]).unwrap();
        silence(&world, followers[1]);
        assert!(time_to_stop(&stopping).await < AT_ONCE);

        silence(&world, followers[2]);
        let back = async {
            sleep(Duration::from_secs(3)).await;
            world.cut.lock().retain(|(from, to)| [from, to].contains(&&followers[1]));
        };
        let (took, ()) = tokio::join!(time_to_stop(&stopping), back);
        assert!((3..6).contains(&took.as_secs()), "{took:?}");
        world.stop().await;
    });
}

#[test]
fn a_node_that_answers_but_has_no_leader_does_not_count_and_the_wait_has_a_limit() {
    in_simulated_time(async {
        let (world, leader, followers) = whole(3, 1).await;
        world.cut.lock().push((leader.member.address.parse().unwrap(), followers[1]));
        // A duplicated heartbeat can still arrive, and its lease must end.
        sleep(LATE + Duration::from_secs(2)).await;
        let took = time_to_stop(&world.node(followers[0]).unwrap()).await;
        assert!(took.abs_diff(WAIT_MAX) < AT_ONCE, "{took:?}");
        world.stop().await;
    });
}

#[test]
fn nobody_waits_when_the_whole_cluster_is_shut_down() {
    in_simulated_time(async {
        let (world, leader, followers) = whole(3, 1).await;
        let [first, second] = [0, 1].map(|number| world.node(followers[number]).unwrap());
        first.begin_drain();
        assert!(time_to_stop(&second).await < AT_ONCE);
        world.power_off(followers[0]);
        assert!(time_to_stop(&second).await < AT_ONCE);
        assert!(time_to_stop(&leader).await < AT_ONCE);
        world.stop().await;
    });
}

#[test]
fn a_node_that_is_cut_off_does_not_wait() {
    in_simulated_time(async {
        let (world, _, followers) = whole(3, 1).await;
        silence(&world, followers[0]);
        // A duplicated heartbeat can still arrive.
        sleep(LATE).await;
        assert!(time_to_stop(&world.node(followers[0]).unwrap()).await < Duration::from_millis(1_500));
        world.stop().await;
    });
}
