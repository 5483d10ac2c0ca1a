//! Socket.IO clients of a follower that stops or is lost.

use std::io::Write;
use std::net::TcpStream;

use helios::testing::MockWebSocket;
use serde_json::{Value, json};

use crate::cluster_follower_drain::{events_socket, next_text, overlap_calls, start_with};
use crate::cluster_lease::send;
use crate::cluster_nodes::Cluster;
use crate::jobs::{ask, enqueue, held};
use crate::wait::found;

const POLLING: &str = "/socket.io/?EIO=4&transport=polling";

fn json_in(text: &str) -> Value {
    serde_json::from_str(&text[text.find('{').unwrap()..]).unwrap()
}

/// Begins a connection by polling. Returns the part of a query that names it.
fn handshake(cluster: &Cluster, node: usize) -> String {
    let opened = std::io::read_to_string(send(&cluster.members[node].web, POLLING)).unwrap();
    format!("&sid={}", json_in(&opened)["sid"].as_str().unwrap())
}

async fn websocket(cluster: &Cluster, node: usize, sid: &str) -> MockWebSocket {
    let address = &cluster.members[node].web;
    MockWebSocket::connect(&format!("ws://{address}/socket.io/?EIO=4&transport=websocket{sid}")).await
}

async fn exchange(socket: &mut MockWebSocket, packet: &str) -> String {
    socket.send_text(packet).await;
    next_text(socket).await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgraded_socket_ends_after_the_calls_of_all_its_namespaces() {
    let (cluster, [leader, follower], mut provider) =
        start_with("socket_io.namespaces = ['/', '/shop']").await;
    let mut socket = websocket(&cluster, follower, &handshake(&cluster, leader)).await;
    exchange(&mut socket, "2probe").await;
    socket.send_text("5").await;
    exchange(&mut socket, "40").await;
    exchange(&mut socket, "40/shop,").await;
    overlap_calls(socket, r#"42/shop,1["shop:buy"]"#, &mut provider, || cluster.signal(follower, "-TERM"))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drained_session_is_recovered_and_served_again() {
    let (cluster, [leader, follower], mut provider) = start_with("socket_io.recovery = '2m'").await;
    let mut socket = websocket(&cluster, follower, "").await;
    next_text(&mut socket).await;
    let session = json_in(&exchange(&mut socket, "40").await);
    overlap_calls(socket, r#"421["shop:buy"]"#, &mut provider, || cluster.signal(follower, "-TERM")).await;

    let mut socket = websocket(&cluster, leader, "").await;
    next_text(&mut socket).await;
    let recover = format!("40{}", json!({ "pid": session["pid"] }));
    assert_eq!(json_in(&exchange(&mut socket, &recover).await), session);
    let answer = exchange(&mut socket, r#"422["system:ping"]"#).await;
    assert!(answer.starts_with("432") && !answer.contains("error"), "{answer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_poll_returns_and_ends_its_connection() {
    let (cluster, [_, follower], _client) = start_with("").await;
    let mut poll = TcpStream::connect(&cluster.members[follower].web).unwrap();
    let sid = handshake(&cluster, follower);
    write!(poll, "GET {POLLING}{sid} HTTP/1.1\r\nhost: localhost\r\n\r\n").unwrap();
    cluster.signal(follower, "-TERM");
    let response = std::io::read_to_string(poll).unwrap();
    assert!(response.contains("connection: close") && response.ends_with("\r\n6"), "{response}");
}

#[tokio::test(flavor = "multi_thread")]
async fn workers_keep_their_leases_when_their_follower_is_lost() {
    let (mut cluster, [leader, follower], mut client) = start_with("jobs.everyone = true").await;
    let mut socket = websocket(&cluster, follower, "").await;
    next_text(&mut socket).await;
    exchange(&mut socket, "40").await;
    let work = |name| json!({ "worker": name, "types": [name], "concurrency": 1 });
    let events = json!({ "event": "jobs:work", "data": work("events") }).to_string();
    let mut workers = [
        ("socket", socket, format!("42{}", json!(["jobs:work", work("socket")]))),
        ("events", events_socket(&cluster, follower).await, events),
    ];
    let mut leases = Vec::new();
    for (name, socket, request) in &mut workers {
        enqueue(&mut client, name, json!({ "maxAttempts": 1 })).await;
        let leased = exchange(socket, request).await;
        let leased: Value = serde_json::from_str(leased.trim_start_matches("42")).unwrap();
        leases.push((*name, held(leased.get(1).unwrap_or(&leased["data"]))));
    }
    cluster.kill(follower);
    found("their sessions have ended", async || {
        let listed = ask(&mut client, "sessions:list", json!({})).await;
        (listed["sessions"].as_array().unwrap().len() == 1).then_some(())
    })
    .await;
    let mut lost = Vec::new();
    for (name, lease) in leases {
        let again = json!({ "worker": name, "concurrency": 1, "held": [lease] });
        let again = json!({ "event": "jobs:work", "data": again, "ack": 1 }).to_string();
        let answer = exchange(&mut events_socket(&cluster, leader).await, &again).await;
        lost.push((name, json_in(&answer)["data"]["lost"].take()));
    }
    assert_eq!(lost, [("socket", json!([])), ("events", json!([]))]);
}
