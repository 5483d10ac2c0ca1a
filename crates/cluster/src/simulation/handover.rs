//! A leader hands over, and tells its followers before.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::eligibility::whole;
use super::in_simulated_time;
use crate::wire::NodeRequest;

fn delay_notices<const MS: u64>(request: &NodeRequest, _: usize) -> Duration {
    Duration::from_millis(if matches!(request, NodeRequest::Leaving(_)) { MS } else { 0 })
}

#[test]
fn a_leader_that_stops_is_not_replaced_before_its_server_has_drained() {
    in_simulated_time(async {
        let (world, leader, _) = whole(3, 1).await;
        drop(leader.transfers.subscribe(true));
        leader.begin_drain();
        assert!(leader.transfer(None).await.unwrap_err().contains("the leader stops"));
        assert!(leader.leads());
        leader.hand_over().await.unwrap();
        assert!(!leader.raft.is_leader());
        world.stop().await;
    });
}

#[test]
fn a_late_notice_does_not_send_the_clients_of_the_former_leader_away() {
    in_simulated_time(async {
        let (world, leader, followers) = whole(3, 1).await;
        let next = world.node(followers[0]).unwrap();
        let departures = next.departures.subscribe();
        world.slow.lock().insert(followers[0], delay_notices::<1_000>);
        leader.announce_handover().await;
        leader.transfer(Some(&next.member.name)).await.unwrap();
        sleep(Duration::from_secs(2)).await;
        assert!(departures.is_empty());
        world.stop().await;
    });
}

#[test]
fn the_leader_waits_for_a_notice_over_a_new_connection_but_not_for_a_follower_that_is_down() {
    in_simulated_time(async {
        let (world, leader, followers) = whole(5, 1).await;
        let far = world.node(followers[0]).unwrap();
        world.slow.lock().insert(followers[1], |_, _| Duration::from_secs(60));
        sleep(Duration::from_secs(2)).await;
        world.slow.lock().insert(followers[0], delay_notices::<220>);
        let began = Instant::now();
        leader.announce_handover().await;
        assert!(far.is_handing_over(leader.metrics().current_term));
        assert!(began.elapsed() < Duration::from_millis(280), "{:?}", began.elapsed());
        world.stop().await;
    });
}
