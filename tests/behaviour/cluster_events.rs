//! Administrators follow what happens to the nodes: in the topic `cluster:events`, or at
//! `/ws/cluster`.

use helios::client::{Client, ClientOptions, ConnectError};
use helios::testing::{MockFrame, MockStarling, MockWebSocket};
use serde_json::{Value, json};

use crate::cluster_nodes::{Cluster, LATE_ELECTIONS, wait_for};
use crate::cluster_roles::transfer;

/// An administrator who has subscribed to the events through a node.
async fn subscriber(cluster: &Cluster, node: usize) -> MockStarling {
    let url = format!("{}?token={}", cluster.url(node), cluster.login(node));
    let mut admin = MockStarling::connect(&url).await;
    admin.subscribe("cluster:events").await;
    admin
}

/// The data of the next event of a type.
async fn event(starling: &mut MockStarling, kind: &str) -> Value {
    loop {
        let event = starling.expect_publication("cluster:events").await;
        if event["type"] == kind {
            return event["data"].clone();
        }
    }
}

/// The data of the next message of a type.
async fn message(socket: &mut MockWebSocket, kind: &str) -> Value {
    loop {
        let MockFrame::Text(text) = socket.receive().await else { panic!("it is closed before {kind}") };
        let message: Value = serde_json::from_str(&text).unwrap();
        assert!(message["timestamp"].is_string(), "{message}");
        if message["type"] == kind {
            return message["data"].clone();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subscriber_learns_of_lost_nodes_and_of_the_fail_over_that_has_cut_it_off() {
    let mut cluster = Cluster::start("serve", "");
    let leader = cluster.leader();
    let (lost, other) = ((leader + 1) % 3, (leader + 2) % 3);
    let token = cluster.login(other);
    let mut stranger = MockStarling::connect(&cluster.url(other)).await;
    assert!(stranger.request("topic:subscribe", json!({ "topic": "cluster:events" })).await.is_err());
    let mut admin = MockStarling::connect(&format!("{}?token={token}", cluster.url(other))).await;
    admin.subscribe("cluster:events").await;
    let (name, address) = (cluster.members[lost].name.clone(), cluster.members[lost].address.clone());
    let id = cluster.admin(lost, &["status"]).unwrap()["node"]["id"].clone();
    let change = |change: &str| json!({ "change": change, "id": id, "name": name, "address": address });

    cluster.kill(lost);
    while event(&mut admin, "peer_change").await != change("unreachable") {}
    cluster.run(lost);
    // The promotion of another node at the start may be reported only now.
    let mut next = Value::Null;
    while next["name"] != name {
        next = event(&mut admin, "peer_change").await;
    }
    assert_eq!(next, change("reachable"));

    admin.cut();
    cluster.kill(leader);
    cluster.serves(other);
    assert!(admin.resume().await.recovered);
    let elected = event(&mut admin, "state_change").await;
    assert!(elected["state"] == "leader" && elected["name"] != cluster.members[leader].name.as_str());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dashboard_gets_the_status_and_what_it_subscribes_to() {
    let mut cluster = Cluster::start("serve", "");
    let leader = cluster.leader();
    let (token, url) = (cluster.login(leader), format!("{}/cluster", cluster.url((leader + 1) % 3)));
    let mut stranger = MockWebSocket::connect(&url).await;
    assert!(message(&mut stranger, "error").await["code"].is_string());
    assert!(matches!(stranger.receive().await, MockFrame::Close { code: 1008, .. }));

    let mut socket = MockWebSocket::connect(&format!("{url}?token={token}")).await;
    assert_eq!(message(&mut socket, "status").await["leader"]["name"], cluster.members[leader].name.as_str());
    socket.send_text(r#"{"type":"ping"}"#).await;
    message(&mut socket, "pong").await;
    socket.send_text(r#"{"type":"subscribe","data":{"latncy":true}}"#).await;
    assert!(
        message(&mut socket, "error").await["message"].as_str().unwrap().contains("\"latncy\" is none of")
    );
    socket.send_text(r#"{"type":"subscribe"}"#).await;
    assert!(message(&mut socket, "latency").await["peers"].is_object());
    assert!(message(&mut socket, "uptime").await["role_seconds"].is_object());
    assert!(message(&mut socket, "custom_metrics").await["metrics"].is_array());
    cluster.admin(leader, &["snapshot"]).unwrap();
    assert!(message(&mut socket, "snapshot").await["revision"].is_u64());
    socket.send_text(r#"{"type":"unsubscribe","data":{"uptime":true}}"#).await;
    let subscribed = message(&mut socket, "subscribed").await;
    assert_eq!((&subscribed["uptime"], &subscribed["latency"]), (&json!(false), &json!(true)));
    assert_eq!(message(&mut socket, "status_update").await["peers"].as_array().unwrap().len(), 3);
    let killed = (leader + 2) % 3;
    cluster.kill(killed);
    // On a busy machine, the other follower may miss heartbeats too.
    let mut change = Value::Null;
    while change["name"] != cluster.members[killed].name || change["change"] != "unreachable" {
        change = message(&mut socket, "peer_change").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dashboard_is_closed_to_foreign_pages_and_ends_with_the_permission() {
    let cluster = Cluster::start("serve", "");
    let leader = cluster.leader();
    let admin = cluster.login(leader);
    let ask = |request: &str, body: Value| {
        let (status, answer) = cluster.http(leader, request, &admin, &body).unwrap();
        assert!(status < 300, "{request}: {answer}");
        answer
    };
    let ann = json!({ "username": "ann", "password": "the password of ann" });
    ask("POST /admin/users", ann.clone());
    ask("POST /admin/users/ann/roles", json!({ "role": "admin" }));
    let token = ask("POST /api/v1/auth/login", ann)["token"].as_str().unwrap().to_owned();
    let url = format!("{}/cluster?token={token}", cluster.url(leader));
    let foreign = ClientOptions {
        origin: Some("https://evil.example".into()),
        plain: true,
        ..ClientOptions::default()
    };
    let refused = Client::connect(&url, &foreign).await;
    assert!(matches!(&refused, Err(ConnectError::Refused { status, .. }) if *status == 403), "{refused:?}");

    let mut socket = MockWebSocket::connect(&url).await;
    message(&mut socket, "status").await;
    ask("DELETE /admin/users/ann/roles/admin", Value::Null);
    // At most one status was on its way.
    for _ in 0..3 {
        if matches!(socket.receive().await, MockFrame::Close { .. }) {
            return;
        }
    }
    panic!("the events go on");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removal_right_after_a_transfer_is_published() {
    let cluster = Cluster::start("serve", LATE_ELECTIONS);
    let leader = cluster.leader();
    let (next, removed) = ((leader + 1) % 3, &cluster.members[leader].name);
    let mut admin = subscriber(&cluster, next).await;
    // By then, this leader has published its members.
    event(&mut admin, "status_update").await;
    admin.cut();
    cluster.admin(leader, &["transfer", &cluster.members[next].name]).unwrap();
    cluster.admin(next, &["remove", removed]).unwrap();
    cluster.serves(next);
    assert!(admin.resume().await.recovered);
    let published = async { while event(&mut admin, "peer_change").await["change"] != "removed" {} };
    tokio::time::timeout(std::time::Duration::from_secs(30), published).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_is_lost_under_one_leader_and_returns_under_the_next_is_reported_once_each() {
    let mut cluster = Cluster::start("serve", LATE_ELECTIONS);
    let leader = cluster.leader();
    let (next, lost) = ((leader + 1) % 3, (leader + 2) % 3);
    let mut admin = subscriber(&cluster, next).await;
    let name = cluster.members[lost].name.clone();
    let next_change = async |admin: &mut MockStarling| loop {
        let change = event(admin, "peer_change").await;
        if change["name"] == name {
            return change["change"].clone();
        }
    };
    cluster.kill(lost);
    while next_change(&mut admin).await != "unreachable" {}
    // By then, this leader has stored what it has published.
    event(&mut admin, "status_update").await;
    admin.cut();
    transfer(&cluster, next);
    assert!(admin.resume().await.recovered);
    event(&mut admin, "state_change").await;
    cluster.run(lost);
    assert_eq!(next_change(&mut admin).await, "reachable");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_node_with_the_name_of_a_lost_one_is_not_reported_as_back() {
    let mut cluster = Cluster::start("serve", LATE_ELECTIONS);
    let leader = cluster.leader();
    let (next, lost) = ((leader + 1) % 3, (leader + 2) % 3);
    let mut admin = subscriber(&cluster, next).await;
    cluster.kill(lost);
    while event(&mut admin, "peer_change").await["change"] != "unreachable" {}
    cluster.admin(leader, &["remove", &cluster.members[lost].name]).unwrap();
    while event(&mut admin, "peer_change").await["change"] != "removed" {}
    std::fs::remove_dir_all(&cluster.members[lost].directory).unwrap();
    cluster.run(lost);
    while event(&mut admin, "peer_change").await["change"] != "promoted" {}
    // By then, this leader has stored what it has published.
    event(&mut admin, "status_update").await;
    admin.cut();
    transfer(&cluster, next);
    assert!(admin.resume().await.recovered);
    event(&mut admin, "state_change").await;
    cluster.kill(leader);
    assert_eq!(event(&mut admin, "peer_change").await["change"], "unreachable");
}

#[test]
fn a_former_leader_no_longer_reports_a_node_as_missing() {
    let mut cluster = Cluster::start("serve", LATE_ELECTIONS);
    let leader = cluster.leader();
    let unhealthy = |cluster: &Cluster, count: u64| {
        cluster.admin(leader, &["latency"]).filter(|report| report["health_summary"]["unhealthy"] == count)
    };
    cluster.kill((leader + 2) % 3);
    wait_for("the node is missing", || unhealthy(&cluster, 1));
    transfer(&cluster, (leader + 1) % 3);
    wait_for("that is left to the next leader", || unhealthy(&cluster, 0));
}

#[test]
fn nodes_whose_loss_has_cost_the_majority_are_reported_as_back() {
    let mut cluster = Cluster::start("serve", "");
    let leader = cluster.leader();
    let (token, lost) = (cluster.login(leader), [(leader + 1) % 3, (leader + 2) % 3]);
    lost.into_iter().for_each(|node| cluster.kill(node));
    wait_for("it stops serving", || cluster.admin(leader, &["status"]).filter(|it| it["majority"] == false));
    lost.into_iter().for_each(|node| cluster.run(node));
    wait_for("each is reachable again", || {
        let topic = json!({ "topic": "cluster:events" });
        let (_, history) = cluster.http(leader, "POST /api/v1/rpc/topic:history", &token, &topic)?;
        let count = |change: &str| {
            let events = history["data"]["publications"].as_array()?.iter();
            Some(events.filter(|it| it["data"]["data"]["change"] == change).count())
        };
        (count("unreachable")? == count("reachable")?).then_some(())
    });
}
