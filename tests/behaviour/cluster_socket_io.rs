//! Socket.IO clients of a follower that stops.

use std::io::Write;
use std::net::TcpStream;

use helios::testing::MockWebSocket;
use serde_json::{Value, json};

use crate::cluster_follower_drain::{next_text, overlap_calls, start_with};
use crate::cluster_lease::send;
use crate::cluster_nodes::Cluster;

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
