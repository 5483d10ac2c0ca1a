//! Mistakes of an operator with the directories of nodes, which must cost no data.

use std::path::Path;
use std::process::Command;

use helios::testing::TestProxy;
use serde_json::json;

use crate::backups::{run, start};
use crate::cli::helios;
use crate::cluster_members::catches_up;
use crate::cluster_nodes::{Cluster, LATE_ELECTIONS, addresses, ask, wait_for};

fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-R").args([from, to]).status().unwrap().success());
}

#[test]
fn recovered_data_begins_the_cluster_on_whichever_node_it_is() {
    let mut cluster = Cluster::start("atlas", "");
    let leader = cluster.leader();
    cluster.ask(leader, "SET kept value");
    catches_up(&cluster, 1, leader);
    (0..3).for_each(|node| cluster.stop(node));
    [0, 2].iter().for_each(|node| std::fs::remove_dir_all(&cluster.members[*node].directory).unwrap());
    let directory = cluster.members[1].directory.to_str().unwrap();
    assert!(run(&["cluster", "recover", "--data-dir", directory, "--force"], "").0);
    (0..3).for_each(|node| cluster.run(node));
    assert_eq!(cluster.ask(0, "GET kept"), "$5 value");
    cluster.leader();
}

#[tokio::test]
async fn no_cluster_begins_while_two_nodes_hold_a_store() {
    let mut cluster = Cluster::planned("serve", "");
    // The package starts a server when it is installed.
    drop(start(&cluster.members[0].directory));
    let wanted = start(&cluster.members[1].directory);
    wanted.peer().await.request("kv:set", &json!({ "key": "kept", "value": 7 })).await.unwrap();
    drop(wanted);
    (0..3).for_each(|node| cluster.run(node));
    for node in 0..3 {
        wait_for("it says why", || {
            cluster.log(node).contains("node-1 and node-2 each hold a store").then_some(())
        });
    }
    cluster.kill(0);
    std::fs::remove_dir_all(&cluster.members[0].directory).unwrap();
    cluster.run(0);
    assert_eq!(cluster.ask(0, "GET kv:kept"), "$1 7");
}

#[test]
fn a_node_with_the_data_of_another_cluster_does_not_join() {
    let ours = Cluster::start("atlas", LATE_ELECTIONS);
    let leader = ours.leader();
    let mut moved = Cluster::start("atlas", "");
    moved.leader();
    (0..3).for_each(|node| moved.stop(node));
    let ([address], member) = (addresses(), &mut moved.members[1]);
    (member.name, member.address, member.advertised) = ("node-4".to_owned(), address.clone(), address);
    moved.run_with(1, &["--join", &ours.members[leader].address]);
    wait_for("it says why it is refused", || {
        moved.log(1).contains("belongs to another cluster").then_some(())
    });
    assert_eq!(ours.admin(leader, &["status"]).unwrap()["peers"].as_array().unwrap().len(), 3);
}

#[test]
fn a_copy_of_a_running_node_does_not_take_its_place() {
    let mut cluster = Cluster::start("atlas", LATE_ELECTIONS);
    let leader = cluster.leader();
    let original = (leader + 1) % 3;
    cluster.add_member();
    cluster.stop(original);
    copy(&cluster.members[original].directory, &cluster.members[3].directory);
    let join = cluster.members[leader].address.clone();
    cluster.run_with(original, &["--join", &join]);
    let copy = &cluster.members[3];
    let node = ["atlas", "--listen", &copy.clients, "--raft=true", "--raft-node-id", &copy.name];
    let place =
        ["--raft-addr", &copy.address, "--data-dir", copy.directory.to_str().unwrap(), "--join", &join];
    let arguments = Vec::from_iter(node.into_iter().chain(place).map(str::to_owned));
    let is_refused = || {
        let (succeeded, said) = run(&Vec::from_iter(arguments.iter().map(String::as_str)), "");
        !succeeded && said.contains("is a copy of")
    };
    assert!(is_refused());
    cluster.stop(original);
    assert!(is_refused(), "also while the original is down");
    cluster.run_with(original, &["--join", &join]);
    cluster.ask(leader, "SET a 1");
    catches_up(&cluster, original, leader);
}

#[test]
fn a_node_with_a_duplicate_name_does_not_replace_a_member_that_restarts() {
    let mut cluster = Cluster::start("atlas", LATE_ELECTIONS);
    let leader = cluster.leader();
    let (original, join) = ((leader + 1) % 3, cluster.members[leader].address.clone());
    cluster.add_member();
    cluster.members[3].name = cluster.members[original].name.clone();
    cluster.run_with(3, &["--join", &join]);
    wait_for("it gives up", || cluster.log(3).contains("gives up joining").then_some(()));
    cluster.stop(original);
    let stopped = std::time::Instant::now();
    wait_for("it counts as lost", || (stopped.elapsed().as_secs() >= 4).then_some(()));
    cluster.run_with(original, &["--join", &join]);
    cluster.ask(leader, "SET a 1");
    catches_up(&cluster, original, leader);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replacement_gives_up_if_the_old_node_returns_before_it_votes() {
    let mut cluster = Cluster::start("atlas", LATE_ELECTIONS);
    let leader = cluster.leader();
    let (original, join) = ((leader + 1) % 3, cluster.members[leader].address.clone());
    cluster.add_member();
    cluster.members[3].name = cluster.members[original].name.clone();
    // It gets no data, and so no vote, until the old node is back.
    let cable = TestProxy::to("127.0.0.1:1").await;
    cluster.members[3].advertised = cable.address().to_string();
    cluster.stop(original);
    cluster.run_with(3, &["--join", &join]);
    let peers = || cluster.admin(leader, &["status"])?["peers"].as_array().map(Vec::len);
    wait_for("it is a learner", || peers().filter(|count| *count == 4));
    cluster.run_with(original, &["--join", &join]);
    cluster.ask(leader, "SET a 1");
    catches_up(&cluster, original, leader);
    cable.forward_to(&cluster.members[3].address);
    catches_up(&cluster, 3, leader);
    wait_for("it gives up", || cluster.log(3).contains("gives up joining").then_some(()));
}

#[test]
fn a_follower_that_returns_with_an_old_copy_of_its_directory_gets_the_log_again() {
    let mut cluster = Cluster::start("atlas", LATE_ELECTIONS);
    let leader = cluster.leader();
    let follower = (leader + 1) % 3;
    let directory = cluster.members[follower].directory.clone();
    let old = directory.with_extension("old");
    cluster.stop(follower);
    copy(&directory, &old);
    cluster.run(follower);
    (0..5).for_each(|_| drop(cluster.ask(leader, "INCR writes")));
    catches_up(&cluster, follower, leader);
    cluster.stop(follower);
    std::fs::remove_dir_all(&directory).unwrap();
    std::fs::rename(old, directory).unwrap();
    cluster.run(follower);
    catches_up(&cluster, follower, leader);
    wait_for("the leader says so", || cluster.log(leader).contains("has lost entries").then_some(()));
    cluster.kill((leader + 2) % 3);
    assert_eq!(ask(&cluster.members[leader].clients, "INCR writes").unwrap(), ":6");
}

#[test]
fn the_survivor_of_a_lost_majority_says_so_and_names_the_missing_nodes() {
    let mut cluster = Cluster::start("atlas", "");
    let leader = cluster.leader();
    let survivor = (leader + 1) % 3;
    catches_up(&cluster, survivor, leader);
    [(leader + 2) % 3, leader].into_iter().for_each(|node| cluster.kill(node));
    wait_for("it warns", || cluster.log(survivor).contains("reaches no leader").then_some(()));
    let (_, said) = run(&["cluster", "status", "--address", &cluster.members[survivor].address], "");
    assert_eq!(said.matches("unreachable").count(), 2, "{said}");
    cluster.run(leader);
    wait_for("it is over", || cluster.log(survivor).contains("has a majority again").then_some(()));
}

#[test]
fn a_founder_says_that_it_waits_for_its_peers() {
    let mut cluster = Cluster::planned("atlas", "");
    let alone = format!("node-1:{}", cluster.members[0].address);
    cluster.run_with(0, &["--raft-peers", &alone]);
    wait_for("it leads", || cluster.admin(0, &["status"]).filter(|status| status["majority"] == true));
    cluster.stop(0);
    // As if its peers had gone right after the bootstrap.
    cluster.run(0);
    wait_for("it warns", || cluster.log(0).contains("until most of cluster.peers have joined").then_some(()));
    assert_eq!(cluster.admin(0, &["status"]).unwrap()["majority"], false);
}

#[test]
fn a_server_that_is_to_join_a_cluster_does_not_run_alone() {
    let output = helios(&["check-config"]).env("HELIOS__CLUSTER__JOIN", "127.0.0.1:7001").output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("cluster.join: only a node"), "{output:?}");
}
