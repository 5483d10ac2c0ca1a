//! A leader hands over, and tells its followers before.

use super::eligibility::whole;
use super::in_simulated_time;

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
