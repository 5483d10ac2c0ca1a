//! Volatile topics survive the loss of the leader on a standby, or their subscribers learn of a
//! gap.

use std::time::{Duration, Instant};

use helios::client::{Client, ClientOptions};
use helios::testing::MockStarling;
use serde_json::{Value, json};

use crate::cluster_handover::{TOPICS, absent_subscriber, publish};
use crate::cluster_nodes::{Cluster, LATE_ELECTIONS, ask, wait_for};
use crate::wait::found;

impl Cluster {
    fn wait_for_standby(&self, leader: usize) {
        self.wait_for_standbys(leader, 1);
    }

    fn wait_for_standbys(&self, leader: usize, count: u64) {
        self.serves(leader);
        let has_them = || (self.metric(leader, "helios_topic_standbys") == count).then_some(());
        wait_for(&format!("there are {count} standbys"), has_them);
    }
}

/// The tests need to know who leads, so a busy machine must not cause an election.
fn start(namespaces_and_sections: &str) -> Cluster {
    Cluster::start("serve", &format!("cluster.election_timeout = \"1s\"{TOPICS}{namespaces_and_sections}"))
}

/// A cluster with its leader, the standby of that, and the third node.
async fn with_known_standby() -> (Cluster, [usize; 3]) {
    let mut cluster = start("");
    let leader = cluster.leader();
    let [standby, other] = [(leader + 1) % 3, (leader + 2) % 3];
    cluster.kill(other);
    // By its answer, the leader has noticed if that was its standby.
    publish(&cluster, leader, "chat:probe", [Value::Null]).await;
    cluster.wait_for_standby(leader);
    cluster.run(other);
    cluster.serves(other);
    (cluster, [leader, standby, other])
}

/// Five nodes: the leader, its two standbys, and the others.
async fn with_two_known_standbys() -> (Cluster, [usize; 5]) {
    let mut cluster = Cluster::planned("serve", &format!("cluster.election_timeout = \"1s\"{TOPICS}"));
    (3..5).for_each(|_| cluster.add_member());
    (0..5).for_each(|node| cluster.run(node));
    let leader = cluster.leader();
    let nodes = std::array::from_fn(|after| (leader + after) % 5);
    nodes[3..].iter().for_each(|other| cluster.kill(*other));
    publish(&cluster, leader, "chat:probe", [Value::Null]).await;
    cluster.wait_for_standbys(leader, 2);
    nodes[3..].iter().for_each(|other| cluster.run(*other));
    nodes[3..].iter().for_each(|other| cluster.serves(*other));
    (cluster, nodes)
}

async fn resume_on(cluster: &Cluster, node: usize, client: &mut MockStarling) -> Value {
    cluster.serves(node);
    client.set_url(&cluster.url(node));
    json!(client.resume().await.topics)
}

#[tokio::test(flavor = "multi_thread")]
async fn topics_go_on_at_the_same_positions_when_one_leader_after_the_other_is_killed() {
    let mut cluster = start("universes = { subscribe = \"everyone\" }");
    cluster.wait_for_standby(cluster.leader());
    let mut ann = absent_subscriber(&cluster, 0, &["chat:a", "chat:quiet", "universes:created"]).await;
    let mut positions = Vec::new();
    for number in 0..3 {
        let leader = cluster.leader();
        cluster.wait_for_standby(leader);
        let mut bob = MockStarling::connect(&cluster.url(leader)).await;
        let answer = bob.request("topic:publish", json!({ "topic": "chat:a", "data": number })).await;
        positions.push(answer.unwrap()["position"].take());
        cluster.kill(leader);
        cluster.serves((leader + 1) % 3);
        cluster.run(leader);
    }
    let topics = resume_on(&cluster, 0, &mut ann).await;
    assert_eq!([&topics["chat:a"]["replayed"], &topics["chat:quiet"]["replayed"]], [3, 0], "{topics}");
    assert_eq!(topics["universes:created"]["reason"], "other_history", "the server does not wait");
    let history = ann.request("topic:history", json!({ "topic": "chat:a" })).await.unwrap();
    for (number, position) in positions.iter().enumerate() {
        assert_eq!(ann.expect_publication("chat:a").await, number);
        assert_eq!(history["publications"][number]["position"], *position);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_that_hangs_is_replaced_and_its_old_copy_is_not_used() {
    let (mut cluster, [leader, standby, other]) = with_known_standby().await;
    let mut ann = absent_subscriber(&cluster, leader, &["chat:a"]).await;
    cluster.signal(standby, "-STOP");
    publish(&cluster, leader, "chat:a", [json!(1), json!(2)]).await;
    cluster.wait_for_standby(leader);
    cluster.kill(leader);
    cluster.signal(standby, "-CONT");
    assert_eq!(resume_on(&cluster, other, &mut ann).await["chat:a"]["replayed"], 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_leader_and_its_standby_subscribers_learn_of_a_gap() {
    let (mut cluster, [leader, standby, other]) = with_known_standby().await;
    let mut ann = absent_subscriber(&cluster, leader, &["chat:a"]).await;
    publish(&cluster, leader, "chat:a", [json!("lost")]).await;
    cluster.kill(leader);
    cluster.kill(standby);
    cluster.run(standby);
    assert_eq!(resume_on(&cluster, other, &mut ann).await["chat:a"]["reason"], "other_history");
    publish(&cluster, other, "chat:a", [json!("next")]).await;
    assert_eq!(ann.expect_publication("chat:a").await, "next");
}

#[tokio::test(flavor = "multi_thread")]
async fn five_nodes_have_no_gap_without_the_leader_and_either_standby() {
    for (standby, signal) in [(1, "-KILL"), (2, "-STOP")] {
        let (mut cluster, nodes @ [leader, .., other]) = with_two_known_standbys().await;
        let mut ann = absent_subscriber(&cluster, leader, &["chat:a", "chat:quiet"]).await;
        publish(&cluster, leader, "chat:a", [json!(1), json!(2)]).await;
        cluster.kill(leader);
        cluster.signal(nodes[standby], signal);
        let topics = resume_on(&cluster, other, &mut ann).await;
        assert_eq!([&topics["chat:a"]["replayed"], &topics["chat:quiet"]["replayed"]], [2, 0], "{topics}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_of_two_standbys_is_replaced_and_its_old_copy_is_not_used() {
    let (mut cluster, [leader, hanging, staying, .., other]) = with_two_known_standbys().await;
    let mut ann = absent_subscriber(&cluster, leader, &["chat:a"]).await;
    publish(&cluster, leader, "chat:a", [json!(1)]).await;
    cluster.signal(hanging, "-STOP");
    publish(&cluster, leader, "chat:a", [json!(2), json!(3)]).await;
    cluster.wait_for_standbys(leader, 2);
    cluster.kill(leader);
    cluster.kill(staying);
    cluster.signal(hanging, "-CONT");
    assert_eq!(resume_on(&cluster, other, &mut ann).await["chat:a"]["replayed"], 3);
}

#[test]
fn the_number_of_standbys_follows_the_size_of_the_cluster() {
    let mut cluster = start("");
    let leader = cluster.leader();
    cluster.wait_for_standbys(leader, 1);
    let address = cluster.members[leader].address.clone();
    for node in 3..5 {
        cluster.add_member();
        cluster.run_with(node, &["--join", &address]);
    }
    cluster.wait_for_standbys(leader, 2);
    wait_for("a node is removed", || cluster.admin(leader, &["remove", "node-5"]));
    cluster.wait_for_standbys(leader, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_is_cut_off_confirms_no_publication() {
    let mut cluster = start("");
    let leader = cluster.leader();
    cluster.wait_for_standby(leader);
    // Without a token, so that the request needs no commit.
    let mut bob = Client::connect(&cluster.url(leader), &ClientOptions::default()).await.unwrap();
    let params = json!({ "topic": "chat:a", "data": 1 });
    bob.request("topic:publish", &params).await.unwrap();
    (1..3).for_each(|distance| cluster.kill((leader + distance) % 3));
    bob.request("topic:publish", &params).await.unwrap_err();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_namespace_without_a_standby_has_a_gap_and_the_others_have_none() {
    let mut cluster = start("ticks = { subscribe = \"everyone\", publish = \"everyone\", standby = false }");
    let leader = cluster.leader();
    cluster.wait_for_standby(leader);
    let mut ann = absent_subscriber(&cluster, leader, &["ticks:a", "chat:a"]).await;
    publish(&cluster, leader, "ticks:a", [json!(1)]).await;
    publish(&cluster, leader, "chat:a", [json!(1)]).await;
    cluster.kill(leader);
    let topics = resume_on(&cluster, (leader + 1) % 3, &mut ann).await;
    assert_eq!(topics["ticks:a"]["reason"], "other_history", "{topics}");
    assert_eq!(topics["chat:a"]["replayed"], 1, "{topics}");
}

#[test]
fn a_full_store_still_names_a_standby() {
    let mut cluster = start("[store]\ndata_bytes_max = \"64KiB\"");
    let leader = cluster.leader();
    cluster.wait_for_standby(leader);
    for number in 0.. {
        let set = format!("SET key:{number} {number:01000}");
        if ask(&cluster.members[leader].clients, &set).unwrap().starts_with('-') {
            break;
        }
    }
    // Accounts may exceed the limit, so deleting the key makes no room for the next one.
    (0..5).for_each(|_| drop(cluster.login(leader)));
    cluster.stop(leader);
    cluster.wait_for_standby(cluster.leader());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_that_is_far_away_is_replaced_by_a_nearer_node() {
    let mut cluster =
        Cluster::planned("serve", &format!("{LATE_ELECTIONS}cluster.heartbeat = \"500ms\"{TOPICS}"));
    let cables = cluster.add_cables().await;
    (0..3).for_each(|node| cluster.run(node));
    let leader = cluster.leader();
    let [far, near] = [(leader + 1) % 3, (leader + 2) % 3];
    cluster.kill(near);
    cables[far].delay(Duration::from_millis(100));
    cables[far].cut();
    publish(&cluster, leader, "chat:probe", [Value::Null]).await;
    cluster.wait_for_standby(leader);
    cluster.run(near);
    let mut bob = Client::connect(&cluster.url(leader), &ClientOptions::default()).await.unwrap();
    found("a publication is answered sooner than the far node could", async || {
        cluster.wait_for_standby(leader);
        let began = Instant::now();
        bob.request("topic:publish", &json!({ "topic": "chat:a", "data": 1 })).await.unwrap();
        let is_fast = began.elapsed() < Duration::from_millis(200);
        (is_fast && cluster.metric(leader, "helios_topic_standbys") == 1).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_hands_over_only_when_its_new_standby_has_the_copy() {
    let config = format!("{LATE_ELECTIONS}cluster.heartbeat = \"500ms\"\nlimits.enabled = false{TOPICS}");
    let mut cluster = Cluster::planned("serve", &config);
    let cables = cluster.add_cables().await;
    (0..3).for_each(|node| cluster.run(node));
    let leader = cluster.leader();
    let [standby, slow] = [(leader + 1) % 3, (leader + 2) % 3];
    cluster.kill(slow);
    for topic in 0..24 {
        publish(&cluster, leader, &format!("chat:big{topic}"), vec![json!("x".repeat(50_000)); 4]).await;
    }
    cluster.wait_for_standby(leader);
    cluster.run(slow);
    cluster.serves(slow);
    let mut ann = absent_subscriber(&cluster, leader, &["chat:a"]).await;
    // The copy takes six seconds then.
    cables[slow].delay(Duration::from_millis(20));
    cluster.kill(standby);
    publish(&cluster, leader, "chat:a", [json!(1)]).await;
    wait_for("another node leads", || cluster.admin(leader, &["transfer"]));
    assert_eq!(resume_on(&cluster, slow, &mut ann).await["chat:a"]["replayed"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_redis_client_has_published_survives_the_leader() {
    let (mut cluster, [leader, _, other]) = with_known_standby().await;
    let mut ann = absent_subscriber(&cluster, other, &["channels:a"]).await;
    for number in 0..5 {
        assert!(cluster.ask(other, &format!("PUBLISH channels:a {number}")).starts_with(':'));
    }
    cluster.kill(leader);
    assert_eq!(resume_on(&cluster, other, &mut ann).await["channels:a"]["replayed"], 5);
    for number in 0..5 {
        assert_eq!(ann.expect_publication("channels:a").await, number);
    }
}
