//! Nodes that move, lose their disk, or are removed while they run.

use std::path::Path;

use helios::store::{Store, StoreDeps, StoreOptions};
use serde_json::Value;

use crate::cluster_nodes::{Cluster, LATE_ELECTIONS, addresses, ask, wait_for};
use crate::http::agent;

/// Waits until a node has applied what the leader has committed now.
pub(crate) fn catches_up(cluster: &Cluster, node: usize, leader: usize) {
    let index = |node, name: &str| cluster.admin(node, &["status"])?["indices"][name].as_u64();
    let committed = index(leader, "commit_index").unwrap();
    wait_for("it has the entries", || index(node, "applied_index").filter(|applied| *applied >= committed));
}

#[test]
fn a_follower_that_returns_at_another_address_gets_the_log_from_the_same_leader() {
    let mut cluster = Cluster::start("atlas", "cluster.election_timeout = \"2s\"");
    let leader = cluster.leader();
    for moving in [(leader + 1) % 3, (leader + 2) % 3] {
        cluster.stop(moving);
        let ([address], member) = (addresses(), &mut cluster.members[moving]);
        (member.address, member.advertised) = (address.clone(), address);
        cluster.run(moving);
        cluster.ask(leader, "INCR moves");
        catches_up(&cluster, moving, leader);
    }
    assert_eq!(cluster.leader(), leader);
}

#[test]
fn a_leader_that_has_crashed_returns_at_another_address_without_peers() {
    let mut cluster = Cluster::start("atlas", "");
    let moving = cluster.leader();
    cluster.kill(moving);
    cluster.ask(cluster.leader(), "SET moved yes");
    let ([address], member) = (addresses(), &mut cluster.members[moving]);
    (member.address, member.advertised) = (address.clone(), address);
    cluster.run_with(moving, &[]);
    catches_up(&cluster, moving, (moving + 1) % 3);
}

#[test]
fn a_leader_that_was_removed_does_not_return_by_itself() {
    let mut cluster = Cluster::start("atlas", "cluster.election_timeout = \"2s\"");
    let removed = cluster.leader();
    cluster.admin(removed, &["remove", &cluster.members[removed].name]).unwrap();
    cluster.kill(removed);
    cluster.run(removed);
    stops_as_removed(&mut cluster, removed);
    assert_eq!(member_ids(&cluster, (removed + 1) % 3).len(), 2);
}

#[test]
fn a_node_that_was_removed_while_it_was_down_is_told_and_joins_with_an_empty_directory() {
    let mut cluster = Cluster::start("atlas", "cluster.election_timeout = \"2s\"");
    let leader = cluster.leader();
    let removed = (leader + 1) % 3;
    cluster.stop(removed);
    cluster.admin(leader, &["remove", &cluster.members[removed].name]).unwrap();
    let metrics = format!("http://{}/metrics", cluster.members[leader].metrics);
    wait_for("its metrics are gone", || {
        let page = agent().get(&metrics).call().ok()?.body_mut().read_to_string().ok()?;
        (!page.contains(&cluster.members[removed].name)).then_some(())
    });
    cluster.run_with(removed, &[]);
    stops_as_removed(&mut cluster, removed);
    std::fs::remove_dir_all(&cluster.members[removed].directory).unwrap();
    cluster.run(removed);
    catches_up(&cluster, removed, leader);
}

#[test]
fn a_node_that_was_replaced_does_not_evict_its_replacement_even_after_a_snapshot() {
    let mut cluster = Cluster::start("atlas", "");
    cluster.ask(cluster.leader(), "SET used yes");
    let (before, old) = (member_ids(&cluster, 0), cluster.members[2].directory.clone());
    cluster.stop(2);
    cluster.members[2].directory = old.with_extension("new");
    cluster.run(2);
    let replaced = |node| Some(member_ids(&cluster, node)).filter(|ids| ids.len() == 3 && *ids != before);
    let [after, _] = [0, 1].map(|node| wait_for("it is replaced", || replaced(node)));
    assert!(!cluster.log(2).contains("split brain"), "calls for the node that it replaces are expected");
    cluster.stop(2);
    for node in 0..2 {
        cluster.admin(node, &["snapshot"]).unwrap();
        cluster.stop(node);
        cluster.run(node);
        cluster.ask(node, "SET restarted yes");
    }
    // At another address, it has to ask the leader for its place.
    let ([address], member) = (addresses(), &mut cluster.members[2]);
    (member.address, member.advertised, member.directory) = (address.clone(), address, old);
    cluster.run(2);
    stops_as_removed(&mut cluster, 2);
    assert_eq!(member_ids(&cluster, 0), after);
}

fn stops_as_removed(cluster: &mut Cluster, node: usize) {
    wait_for("it is told", || cluster.log(node).contains("was removed from its cluster").then_some(()));
    cluster.wait_for_failure(node);
}

fn member_ids(cluster: &Cluster, node: usize) -> Vec<Value> {
    let status = cluster.admin(node, &["status"]).unwrap();
    status["peers"].as_array().unwrap().iter().map(|peer| peer["id"].clone()).collect()
}

#[test]
fn the_first_node_of_a_grown_cluster_begins_no_second_one_on_an_empty_disk() {
    let mut cluster = Cluster::planned("atlas", "");
    let (first, other) = (cluster.members[0].address.clone(), cluster.members[1].address.clone());
    let alone = ["--raft-peers", &format!("node-1:{first}")];
    cluster.run_with(0, &alone);
    (1..3).for_each(|node| cluster.run_with(node, &["--join", &first]));
    cluster.leader();
    cluster.ask(0, "SET kept value");
    cluster.kill(0);
    std::fs::remove_dir_all(&cluster.members[0].directory).unwrap();
    cluster.run_with(0, &alone);
    // A node waits 5 s for a leader, which is longer than it waits to begin.
    let refused = ask(&cluster.members[0].clients, "GET kept").unwrap();
    assert!(refused.starts_with("-CLUSTERDOWN"), "{refused}");
    cluster.stop(0);
    cluster.run_with(0, &[alone[0], alone[1], "--join", &other]);
    assert_eq!(cluster.ask(0, "GET kept"), "$5 value");
}

#[test]
fn a_node_that_is_removed_while_it_runs_stops() {
    let mut cluster = Cluster::start("serve", "cluster.election_timeout = \"2s\"");
    let leader = cluster.leader();
    let removed = (leader + 1) % 3;
    cluster.serves(removed);
    assert_eq!(
        cluster.admin(leader, &["remove", &cluster.members[leader].name]),
        None,
        "it has to hand over"
    );
    cluster.admin(leader, &["remove", &cluster.members[removed].name]).unwrap();
    stops_as_removed(&mut cluster, removed);
}

#[test]
fn a_learner_that_is_removed_before_it_has_data_stops() {
    let mut cluster = Cluster::start("atlas", LATE_ELECTIONS);
    let leader = cluster.leader();
    let join = cluster.members[leader].address.clone();
    cluster.add_member();
    // The leader cannot reach it.
    cluster.members[3].advertised = "127.0.0.1:1".to_owned();
    cluster.run_with(3, &["--join", &join]);
    wait_for("it is removed", || cluster.admin(leader, &["remove", &cluster.members[3].name]));
    stops_as_removed(&mut cluster, 3);
}

/// The names of the complete backups in a directory, the oldest first.
fn backups_in(directory: &Path) -> Vec<String> {
    let names =
        std::fs::read_dir(directory).unwrap().filter_map(|it| it.ok()?.file_name().into_string().ok());
    let mut names = Vec::from_iter(names.filter(|name| name.starts_with("backup-")));
    names.sort_unstable();
    names
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_is_cut_off_leaves_the_backups_to_the_others() {
    let (place, home) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let config = format!("[backup]\nevery = \"3s\"\nkeep = 100\nto = {:?}\n", place.path());
    let mut cluster = Cluster::planned("atlas", &config);
    let cables = cluster.add_cables().await;
    (0..3).for_each(|node| cluster.run(node));
    let leader = cluster.leader();
    let id = |node: &usize| cluster.admin(*node, &["status"]).unwrap()["node"]["id"].as_u64();
    let first_in_turn = (0..3).filter(|node| *node != leader).min_by_key(id).unwrap();
    cables[first_in_turn].forward_to("127.0.0.1:1");
    cables[first_in_turn].cut();
    cluster.ask(leader, "SET after cut");
    // One may be under way, and the node needs a second to notice the silence.
    let before = backups_in(place.path()).len();
    for count in before..before + 3 {
        wait_for("another backup", || (backups_in(place.path()).len() > count).then_some(()));
    }
    let (newest, restored) =
        (place.path().join(backups_in(place.path()).pop().unwrap()), home.path().join("data"));
    helios::store::tools::restore_backup(&newest, &restored).unwrap();
    let store = Store::open(&StoreOptions { data_dir: restored, ..Default::default() }, StoreDeps::default());
    assert!(store.unwrap().view().get(b"after").is_some(), "the newest backup is stale");
}

#[test]
fn a_node_joins_with_the_list_of_peers_that_the_cluster_began_with() {
    let mut cluster = Cluster::start("atlas", "");
    let join = cluster.members[cluster.leader()].address.clone();
    let peers =
        Vec::from_iter(cluster.members.iter().map(|member| format!("{}:{}", member.name, member.address)));
    cluster.add_member();
    cluster.run_with(3, &["--raft-peers", &peers.join(","), "--join", &join]);
    cluster.leader();
}
