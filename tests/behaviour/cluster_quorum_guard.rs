//! A rolling restart that does not wait for `/ready` keeps the majority.

use std::net::TcpStream;
use std::time::{Duration, Instant};

use crate::cluster_nodes::{Cluster, wait_for};

const CONFIG: &str = "cluster.election_timeout = \"1500ms\"\ncluster.reads = \"lease\"";

/// For how long a node that restarts takes no part: two election timeouts.
const ABSENCE: Duration = Duration::from_secs(3);

/// Stops the leader, or the other follower, while a follower starts.
fn stop_during_a_start(program: &'static str, stops_leader: bool) {
    let mut cluster = Cluster::start(program, CONFIG);
    let leader = cluster.leader();
    let (starting, other) = ((leader + 1) % 3, (leader + 2) % 3);
    let (stopping, staying) = if stops_leader { (leader, other) } else { (other, leader) };
    cluster.stop(starting);
    // So that `run` returns at once.
    let launcher = ["sh", "-c", "echo it is ready >&2; exec \"$@\"", "sh"];
    cluster.members[starting].launcher = launcher.map(str::to_owned).into();
    let began = Instant::now();
    cluster.run(starting);
    wait_for("its port is open", || TcpStream::connect(&cluster.members[starting].address).ok());
    cluster.stop(stopping);
    let log = cluster.log(stopping);
    assert!(began.elapsed() > ABSENCE && !log.contains("no majority without it"), "{log}");
    assert_eq!(cluster.admin(staying, &["status"]).unwrap()["majority"], true);
}

#[test]
fn a_former_leader_keeps_voting_until_a_follower_has_started() {
    stop_during_a_start("serve", true);
}

#[test]
fn a_follower_of_the_store_alone_keeps_voting_until_another_has_started() {
    stop_during_a_start("atlas", false);
}
