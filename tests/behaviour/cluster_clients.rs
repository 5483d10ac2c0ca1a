//! Clients of different nodes see one server: sessions, accounts and rate limits.

use std::time::{Duration, Instant};

use helios::base::Clock;
use helios::client::{Client, ClientOptions, Credential, Received, Resume};
use helios::testing::MockStarling;
use serde_json::{Value, json};

use crate::accounts::{PASSWORD, text};
use crate::accounts_sockets::closed;
use crate::cluster_nodes::{Cluster, wait_for};
use crate::jobs::{ask, enqueue, held, job, lease};
use crate::wait::{found, until};

/// A cluster whose nodes all serve, and a token of its administrator. A busy machine must not cause
/// an election.
pub(crate) fn start(config: &str) -> (Cluster, String) {
    let cluster = Cluster::start("serve", &format!("cluster.election_timeout = \"2s\"\n{config}"));
    let token = cluster.login(cluster.leader());
    (0..3).for_each(|node| cluster.serves(node));
    (cluster, token)
}

pub(crate) async fn connect(cluster: &Cluster, node: usize, token: &str) -> Client {
    let options = ClientOptions { credential: Some(Credential(token.to_owned())), ..Default::default() };
    Client::connect(&cluster.url(node), &options).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_are_listed_notified_called_and_disconnected_on_any_node() {
    let (cluster, token) = start("demo.enabled = true");
    let mut admin = connect(&cluster, (cluster.leader() + 1) % 3, &token).await;
    let mut clients = Vec::new();
    for node in 0..3 {
        clients.push(MockStarling::connect(&cluster.url(node)).await);
    }
    let listed = admin.request("sessions:list", &json!({ "connected": true })).await.unwrap();
    for mut client in clients {
        let session = json!(client.session());
        assert!(listed["sessions"].as_array().unwrap().iter().any(|it| it["id"] == session), "{listed}");
        let notice = json!({ "session": session, "topic": "news:flash", "data": session });
        admin.request("sessions:notify", &notice).await.unwrap();
        assert_eq!(client.expect_notification("news:flash").await, session);

        let peer = client.peer();
        let asked = peer.send_request("demo:callme", Some(&json!({ "method": "client:name" }))).await;
        let call = peer.expect(|it| matches!(it, Received::Request { .. })).await.unwrap();
        let Received::Request { id, .. } = call else { panic!("{call:?}") };
        peer.respond(&id, &session).await.unwrap();
        assert_eq!(peer.answer(&asked.unwrap()).await.unwrap(), session);

        admin.request("sessions:disconnect", &json!({ "session": session, "end": true })).await.unwrap();
        assert_eq!(closed(peer).await, 1008);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn patterns_are_served_and_counted_on_all_nodes_and_told_of_a_fail_over() {
    let rules = "{ subscribe = \"everyone\", publish = \"everyone\", patterns = true }";
    let (mut cluster, _) = start(&format!("topics.namespaces.news = {rules}"));
    let mut clients = Vec::new();
    for node in 0..3 {
        let mut client = MockStarling::connect(&cluster.url(node)).await;
        client.subscribe("news:*").await;
        clients.push(client);
    }
    let publish = async |clients: &mut [MockStarling], by: usize| {
        let topic = format!("news:from{by}");
        let answer = clients[by].request("topic:publish", json!({ "topic": topic, "data": by })).await;
        assert_eq!(answer.unwrap()["delivered"], 3);
        for client in clients {
            assert_eq!(client.expect_publication(&topic).await, by);
        }
    };
    for by in 0..3 {
        publish(&mut clients, by).await;
    }
    let leader = cluster.leader();
    let follower = (leader + 1) % 3;
    cluster.kill(leader);
    cluster.serves(follower);
    for client in &mut clients {
        client.cut();
        client.set_url(&cluster.url(follower));
        assert_eq!(client.resume().await.topics["news:*"]["reason"], "pattern");
    }
    publish(&mut clients, 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_takeover_on_another_node_closes_the_old_socket_with_4011() {
    let (cluster, _) = start("");
    let mut old = Client::connect(&cluster.url(2), &ClientOptions::default()).await.unwrap();
    old.request("starling:set", &json!({ "name": "kept", "value": 7 })).await.unwrap();
    let token = text(&old.request("starling:state", &Value::Null).await.unwrap()["token"]);
    let options = ClientOptions { resume: Some(Resume { token, ..Resume::default() }), ..Default::default() };
    for node in 0..3 {
        let mut new = Client::connect(&cluster.url(node), &options).await.unwrap();
        assert_eq!(closed(&mut old).await, 4011);
        assert_eq!(new.request("starling:get", &json!({ "name": "kept" })).await.unwrap()["value"], 7);
        old = new;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_old_socket_sends_through_a_paused_node_is_fenced_off_by_a_takeover() {
    let (cluster, _) = start("");
    let (paused, other) = ((cluster.leader() + 1) % 3, (cluster.leader() + 2) % 3);
    let kept = |value: u64| json!({ "name": "kept", "value": value });
    let mut old = Client::connect(&cluster.url(paused), &ClientOptions::default()).await.unwrap();
    let token = text(&ask(&mut old, "starling:state", Value::Null).await["token"]);
    cluster.signal(paused, "-STOP");
    old.send_request("starling:set", Some(&kept(1))).await.unwrap();
    let options = ClientOptions { resume: Some(Resume { token, ..Resume::default() }), ..Default::default() };
    let mut new = Client::connect(&cluster.url(other), &options).await.unwrap();
    ask(&mut new, "starling:set", kept(2)).await;
    cluster.signal(paused, "-CONT");
    assert_eq!(closed(&mut old).await, 4011);
    // This crosses the link after the old request.
    cluster.serves(paused);
    assert_eq!(ask(&mut new, "starling:get", json!({ "name": "kept" })).await["value"], 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revocation_is_felt_on_all_nodes_within_a_second_and_outlasts_the_leader() {
    let (mut cluster, token) = start("");
    let mut admin = connect(&cluster, (cluster.leader() + 1) % 3, &token).await;
    let ann = json!({ "username": "ann", "password": PASSWORD });
    admin.request("users:create", &ann).await.unwrap();
    let token = text(&cluster.http(0, "POST /api/v1/auth/login", "", &ann).unwrap().1["token"]);
    let mut sockets = Vec::new();
    for node in 0..3 {
        let mut socket = connect(&cluster, node, &token).await;
        assert_eq!(socket.request("auth:me", &Value::Null).await.unwrap()["username"], "ann");
        sockets.push(socket);
    }
    admin.request("users:disable", &json!({ "user": "ann" })).await.unwrap();
    let began = Instant::now();
    for socket in &mut sockets {
        assert_eq!(closed(socket).await, 4013);
    }
    assert!(began.elapsed() < Duration::from_secs(1), "it took {:?}", began.elapsed());
    for node in 0..3 {
        assert_eq!(cluster.http(node, "GET /api/v1/auth/me", &token, &Value::Null).unwrap().0, 401);
    }
    let (leader, follower) = (cluster.leader(), (cluster.leader() + 1) % 3);
    cluster.kill(leader);
    cluster.serves(follower);
    assert_eq!(cluster.http(follower, "GET /api/v1/auth/me", &token, &Value::Null).unwrap().0, 401);
}

#[test]
fn all_nodes_share_a_rate_limit() {
    let policy = "{ methods = [\"demo:echo\"], capacity = 10, per = \"1h\" }";
    let (mut cluster, token) = start(&format!("demo.enabled = true\nlimits.policies.echo = {policy}"));
    let echo = |cluster: &Cluster, turn: usize| {
        cluster.http(turn % 3, "POST /api/v1/rpc/demo:echo", &token, &json!({}))
    };
    let statuses: Vec<_> = (0..13).map(|turn| echo(&cluster, turn).unwrap().0).collect();
    assert_eq!(statuses, [&[200; 10][..], &[429; 3]].concat());
    // And the next leader.
    let leader = cluster.leader();
    cluster.stop(leader);
    cluster.serves((leader + 1) % 3);
    assert_eq!(echo(&cluster, leader + 1).unwrap().0, 429);
}

#[test]
fn the_crash_of_a_leader_refunds_no_more_than_a_tenth_of_a_rate_limit() {
    let policy = "limits.policies.echo = { methods = [\"demo:echo\"], capacity = 50, per = \"1h\" }";
    let (mut cluster, token) =
        start(&format!("demo.enabled = true\nlimits.checkpoint_interval = \"1h\"\n{policy}"));
    let (leader, follower) = (cluster.leader(), (cluster.leader() + 1) % 3);
    let allowed = |cluster: &Cluster, calls| {
        let echo = |_| cluster.http(follower, "POST /api/v1/rpc/demo:echo", &token, &json!({})).unwrap().0;
        (0..calls).map(echo).filter(|status| *status == 200).count()
    };
    assert_eq!(allowed(&cluster, 33), 33);
    // Calls do not wait for their checkpoint.
    let mut last = (0, Instant::now());
    wait_for("nothing is written any more", || {
        let health = cluster.http(leader, "GET /health", "", &Value::Null)?.1;
        let revision = health["components"]["store"]["revision"].as_u64()?;
        if revision != last.0 {
            last = (revision, Instant::now());
        }
        (last.1.elapsed() > Duration::from_secs(1)).then_some(())
    });
    // This write comes after a checkpoint that a slow disk has delayed.
    cluster.login(leader);
    cluster.kill(leader);
    cluster.serves(follower);
    let total = 33 + allowed(&cluster, 30);
    assert!((50..=55).contains(&total), "{total} calls were allowed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_without_a_token_keeps_its_lease_when_its_node_crashes_or_stops() {
    let (mut cluster, token) = start("");
    let leader = cluster.leader();
    let (follower, staying) = ((leader + 1) % 3, (leader + 2) % 3);
    let mut worker = connect(&cluster, follower, &token).await;
    enqueue(&mut worker, "mail", json!({ "maxAttempts": 1 })).await;
    ask(&mut worker, "jobs:work", json!({ "worker": "w", "concurrency": 1 })).await;
    let leased =
        worker.expect(|it| matches!(it, Received::Notification { topic, .. } if topic == "jobs:lease"));
    let Received::Notification { data: lease, .. } = leased.await.unwrap() else { unreachable!() };
    for (node, crashes, next) in [
        (Some(follower), true, follower),
        (Some(follower), false, staying),
        (None, false, staying),
        (None, true, staying),
    ] {
        let node = node.unwrap_or_else(|| cluster.leader());
        tokio::spawn(async move { worker.expect(|_| false).await });
        if crashes {
            cluster.kill(node)
        } else {
            cluster.stop(node)
        }
        cluster.run(node);
        cluster.serves(node);
        worker = connect(&cluster, next, &token).await;
        found("the old session has ended", async || {
            let listed = ask(&mut worker, "sessions:list", json!({})).await;
            (listed["sessions"].as_array().unwrap().len() == 1).then_some(())
        })
        .await;
        let again =
            ask(&mut worker, "jobs:work", json!({ "worker": "w", "concurrency": 1, "held": [held(&lease)] }))
                .await;
        assert_eq!(again["lost"], json!([]), "after node {node}");
    }
    ask(&mut worker, "jobs:ack", held(&lease)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lease_outlasts_a_time_without_a_leader_unless_its_job_has_timed_out() {
    let (mut cluster, token) = start("");
    let leader = cluster.leader();
    let (follower, staying) = ((leader + 1) % 3, (leader + 2) % 3);
    let mut worker = connect(&cluster, leader, &token).await;
    enqueue(&mut worker, "mail", json!({ "maxAttempts": 1, "visibilityTimeout": 3 })).await;
    enqueue(&mut worker, "mail", json!({ "maxAttempts": 1, "timeout": 3 })).await;
    ask(&mut worker, "jobs:work", json!({ "worker": "w", "concurrency": 2 })).await;
    let (brief, timed) = (lease(&mut worker).await, lease(&mut worker).await);
    [leader, follower].into_iter().for_each(|node| cluster.kill(node));
    until("their time is over", || Clock::default().now_ms() > timed["leaseUntil"].as_u64().unwrap()).await;
    cluster.run(follower);
    cluster.serves(staying);
    let mut worker = connect(&cluster, staying, &token).await;
    found("the timers have run", async || {
        (job(&mut worker, &text(&timed["id"])).await["status"] == "DLQ").then_some(())
    })
    .await;
    ask(&mut worker, "jobs:ack", held(&brief)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_leads_again_has_the_current_custom_metrics() {
    let (cluster, token) = start("");
    let first = cluster.leader();
    let lead = async |node: usize| {
        cluster.admin(cluster.leader(), &["transfer", &cluster.members[node].name]).unwrap();
        cluster.serves(node);
        connect(&cluster, node, &token).await
    };
    let metric =
        |name, help| json!({ "name": name, "type": "gauge", "help": help, "labels": [], "buckets": [] });
    let mut peer = connect(&cluster, first, &token).await;
    for name in ["changed", "removed"] {
        ask(&mut peer, "metrics:define", metric(name, "Old")).await;
    }
    ask(&mut peer, "metrics:define", json!({ "name": "orders", "type": "counter", "help": "Orders" })).await;
    ask(&mut peer, "metrics:record", json!({ "name": "orders", "value": 5 })).await;
    drop(peer);
    let mut peer = lead((first + 1) % 3).await;
    for name in ["changed", "removed"] {
        ask(&mut peer, "metrics:remove", json!({ "name": name })).await;
    }
    ask(&mut peer, "metrics:define", metric("changed", "New")).await;
    drop(peer);
    let defined = ask(&mut lead(first).await, "metrics:definitions", json!({})).await;
    let [changed, _orders] = defined["metrics"].as_array().unwrap().as_slice() else { panic!("{defined}") };
    assert_eq!(*changed, metric("changed", "New"));
    assert_eq!(cluster.metric(first, "orders"), 0, "another leader may have reset it");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_former_leader_reports_no_jobs_universes_or_custom_gauges() {
    let (cluster, token) = start("");
    let first = cluster.leader();
    let mut peer = connect(&cluster, first, &token).await;
    enqueue(&mut peer, "mail", json!({})).await;
    ask(&mut peer, "universe:create", json!({})).await;
    ask(&mut peer, "metrics:define", json!({ "name": "carts", "type": "gauge", "help": "Carts" })).await;
    ask(&mut peer, "metrics:record", json!({ "name": "carts", "value": 500 })).await;
    assert_eq!(cluster.metric(first, "carts"), 500);
    drop(peer);
    let gauges = ["worker_jobs_ready", "worker_job_queue_depth{status=\"PENDING\"}", "helios_universes"];
    let reports = |node, value| gauges.iter().all(|name| cluster.metric(node, name) == value);
    until("the leader reports them", || reports(first, 1)).await;
    cluster.admin(first, &["transfer"]).unwrap();
    let next = cluster.leader();
    until("only the next one does", || reports(first, 0) && reports(next, 1)).await;
    until("the custom gauge is gone", || cluster.metric(first, "carts") == 0).await;
}
