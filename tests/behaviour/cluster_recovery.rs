//! Disaster recovery rolls the store back. Clients know a later state, and old nodes may return.

use helios::testing::MockStarling;
use serde_json::{Value, json};

use crate::backups::run;
use crate::cluster_members::catches_up;
use crate::cluster_nodes::{Cluster, wait_for};

#[derive(Clone, Copy, Debug)]
enum Recovery {
    Forced,
    FromBackup,
}

fn helios(arguments: &[&str]) {
    let (done, said) = run(arguments, "");
    assert!(done, "{arguments:?}: {said}");
}

#[test]
fn the_backup_of_a_node_has_the_last_answered_write() {
    let mut cluster = Cluster::start("atlas", "");
    let leader = cluster.leader();
    let data = cluster.members[leader].directory.to_str().unwrap().to_owned();
    for (keys, name) in [(1, "running"), (2, "killed")] {
        cluster.ask(leader, &format!("SET {name} yes"));
        if name == "killed" {
            cluster.kill(leader);
        }
        let (_, said) = run(&["backup", "create", "--data-dir", &data, &format!("{data}-{name}")], "");
        assert!(said.contains(&format!(" {keys} key")), "{name}: {said}");
    }
}

#[test]
fn a_node_that_has_not_joined_makes_no_empty_backup() {
    let mut cluster = Cluster::planned("atlas", "");
    cluster.run(1);
    let data = cluster.members[1].directory.to_str().unwrap();
    let (done, said) = run(&["backup", "create", "--data-dir", data, &format!("{data}-backup")], "");
    assert!(!done && said.contains("has not joined"), "{said}");
}

#[test]
fn recover_prints_json_and_warns_of_files_that_the_service_cannot_read() {
    let mut cluster = Cluster::start("atlas", "");
    let leader = cluster.leader();
    cluster.ask(leader, "SET kept yes");
    cluster.stop(leader);
    let data = cluster.members[leader].directory.to_str().unwrap();
    let (_, said) = run(&["cluster", "recover", "--data-dir", data, "--json"], "");
    let (json, _) = said.split_once("Nothing was changed").unwrap();
    assert_eq!(serde_json::from_str::<Value>(json).unwrap()["keys"], 1);
    let (_, said) = run(&["cluster", "recover", "--data-dir", &format!("{data}-typo")], "");
    assert!(said.contains("is not the data directory of a node"), "{said}");
    if std::os::unix::fs::chown(data, Some(4_321), None).is_err() {
        return println!("not run: only root may give a directory away");
    }
    let (_, said) = run(&["cluster", "recover", "--data-dir", data, "--force"], "");
    assert!(said.contains(&format!("chown -R 4321 {data}")), "{said}");
}

/// Stops node 0 once it has all writes so far.
fn leave_behind(cluster: &mut Cluster) {
    catches_up(cluster, 0, cluster.leader());
    cluster.stop(0);
    cluster.ask(1, "SET cluster old");
}

/// Kills the others, and begins a new cluster with what node 0 has.
fn recover(cluster: &mut Cluster, recovery: Recovery) {
    (1..3).for_each(|node| cluster.kill(node));
    let data = cluster.members[0].directory.to_str().unwrap();
    match recovery {
        Recovery::Forced => helios(&["cluster", "recover", "--data-dir", data, "--force"]),
        Recovery::FromBackup => {
            let backup = format!("{data}-backup");
            helios(&["backup", "create", "--data-dir", data, &backup]);
            std::fs::remove_dir_all(data).unwrap();
            helios(&["backup", "restore", &backup, "--data-dir", data]);
        }
    }
    cluster.run_with(0, &["--raft-peers", &format!("node-1:{}", cluster.members[0].address)]);
    cluster.ask(0, "SET cluster new");
}

/// Calls a method as the administrator.
pub(crate) fn call(cluster: &Cluster, node: usize, method: &str, params: &Value) -> Value {
    let (request, token) = (format!("POST /api/v1/rpc/{method}"), cluster.login(node));
    let (status, mut answer) = cluster.http(node, &request, &token, params).unwrap();
    assert_eq!(status, 200, "{answer}");
    answer["data"].take()
}

#[test]
fn no_version_of_a_key_is_assigned_again() {
    for recovery in [Recovery::Forced, Recovery::FromBackup] {
        let mut cluster = Cluster::start("serve", "");
        cluster.login(0);
        leave_behind(&mut cluster);
        (0..50).for_each(|_| drop(cluster.ask(1, "INCR lost")));
        let write = json!({ "key": "a", "value": 1 });
        let lost = call(&cluster, 1, "kv:set", &write)["version"].as_u64().unwrap();
        recover(&mut cluster, recovery);
        let new = call(&cluster, 0, "kv:set", &write)["version"].as_u64().unwrap();
        assert!(new > lost, "{recovery:?}: {new} after {lost}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_that_was_rolled_back_is_not_resumed() {
    let mut cluster = Cluster::start("serve", "");
    cluster.serves(1);
    let [first, second] = [0, 1].map(|node| format!("ws://{}/ws", cluster.members[node].web));
    let mut ann = MockStarling::connect(&second).await;
    ann.cut();
    leave_behind(&mut cluster);
    assert!(ann.resume().await.same_session, "a fail-over is no rollback");
    ann.request("starling:set", json!({ "name": "cart", "value": "lost" })).await.unwrap();
    ann.cut();
    recover(&mut cluster, Recovery::Forced);
    ann.set_url(&first);
    assert_eq!(ann.resume().await.reason.as_deref(), Some("session_ended"));
}

#[test]
fn the_rollback_is_audited_and_a_later_revocation_ends_the_tokens_of_the_lost_time() {
    let mut cluster = Cluster::start("serve", "");
    cluster.login(0);
    leave_behind(&mut cluster);
    call(&cluster, 1, "auth:logoutAll", &json!({}));
    let token = cluster.login(1);
    recover(&mut cluster, Recovery::Forced);
    call(&cluster, 0, "auth:logoutAll", &json!({}));
    assert_eq!(cluster.http(0, "POST /api/v1/rpc/auth:me", &token, &json!({})).unwrap().0, 401);
    let records = call(&cluster, 0, "audit:list", &json!({})).to_string();
    assert_eq!(records.matches("store.new_history").count(), 1, "{records}");
}

#[test]
fn old_nodes_that_return_are_reported_and_a_new_node_joins_the_cluster_that_it_names() {
    let mut cluster = Cluster::start("atlas", "");
    leave_behind(&mut cluster);
    recover(&mut cluster, Recovery::Forced);
    (1..3).for_each(|node| cluster.run(node));
    assert_eq!(cluster.ask(1, "GET cluster"), "$3 old");
    wait_for("it is reported", || cluster.log(0).contains("split brain").then_some(()));

    cluster.add_member();
    let [new, old, own] = [0, 1, 3].map(|node| cluster.members[node].address.clone());
    cluster.run_with(3, &["--join", &new, "--raft-peers", &format!("node-2:{old},node-4:{own}")]);
    assert_eq!(cluster.ask(3, "GET cluster"), "$3 new");
}

#[test]
fn a_recovered_node_waits_until_the_old_ones_are_stopped_and_says_so() {
    let mut cluster = Cluster::start("atlas", "");
    leave_behind(&mut cluster);
    helios(&["cluster", "recover", "--data-dir", cluster.members[0].directory.to_str().unwrap(), "--force"]);
    let alone = ["--raft-peers", &format!("node-1:{}", cluster.members[0].address)];
    cluster.run_with(0, &alone);
    wait_for("it says what to do", || {
        cluster.log(0).contains("stop all nodes of that cluster").then_some(())
    });
    (0..3).for_each(|node| cluster.kill(node));
    cluster.run_with(0, &alone);
    assert_eq!(cluster.ask(0, "SET cluster new"), "+OK");
}

#[test]
fn an_old_node_without_a_majority_keeps_nobody_from_joining() {
    let mut cluster = Cluster::start("atlas", "");
    leave_behind(&mut cluster);
    recover(&mut cluster, Recovery::Forced);
    cluster.run(1);
    cluster.add_member();
    let [new, old, own] = [0, 1, 3].map(|node| cluster.members[node].address.clone());
    cluster.run_with(3, &["--raft-peers", &format!("node-2:{old},node-1:{new},node-4:{own}")]);
    assert_eq!(cluster.ask(3, "GET cluster"), "$3 new");
}
