//! `connections.memory_max` for the clients of a follower: on the leader, and on the follower.

use std::io::Write;
use std::net::TcpStream;

use helios::testing::MockStarling;
use serde_json::{Value, json};

use crate::client_eviction::incomplete;
use crate::cluster_handover::request;
use crate::cluster_links::{NEWS, subscribers};
use crate::cluster_nodes::{Cluster, LATE_ELECTIONS, wait_for};
use crate::raw::{frame, handshake};
use crate::wait::{PATIENCE, until};

/// A cluster with a follower that serves, and its number.
fn with_follower(config: &str) -> (Cluster, usize) {
    let cluster = Cluster::start("serve", &format!("{LATE_ELECTIONS}{config}"));
    let follower = (cluster.leader() + 1) % 3;
    cluster.serves(follower);
    (cluster, follower)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_leader_evicts_by_the_address_of_the_client_and_not_that_of_its_follower() {
    let config = "connections.memory_max = \"1MiB\"\ngateway.trusted_proxies = [\"127.0.0.1\"]";
    let (cluster, follower) = with_follower(config);
    let port = &cluster.members[follower].web;
    let mut honest = incomplete(port, "10.0.0.1", 400_000).await;
    let mut largest = incomplete(port, "10.0.0.2", 200_000).await;
    let mut crowd = Vec::new();
    for _ in 0..20 {
        crowd.push(incomplete(port, "10.0.0.2", 100_000).await);
    }
    assert_eq!(largest.frame().await.unwrap().payload[..2], 1013_u16.to_be_bytes());
    honest.write(&frame(0x89, b"alive")).await;
    assert_eq!(honest.frame().await.unwrap().payload, b"alive");
}

/// As [`with_follower`], with a small limit for its subscribers.
fn with_limited_follower() -> (Cluster, usize) {
    let (cluster, follower) = with_follower(NEWS);
    // Only on this node, and less than a reader may be behind before the leader hears of it.
    let limited = NEWS.replace("[connections]", "[connections]\nmemory_max = \"50KiB\"");
    cluster.configure(&format!("{LATE_ELECTIONS}{limited}"));
    cluster.signal(follower, "-HUP");
    wait_for("it has read it", || cluster.log(follower).contains("connections.memory_max").then_some(()));
    (cluster, follower)
}

fn data(number: usize) -> Value {
    json!(format!("{number:020000}"))
}

/// Publishes to a group of readers until a member that does not read is evicted. Returns the number
/// of publications.
async fn publish_until_eviction(cluster: &Cluster, follower: usize) -> usize {
    let mut readers = subscribers(&cluster.url(follower), 7).await;
    let (mut publisher, mut published) = (MockStarling::connect(&cluster.url(follower)).await, 0);
    // The kernel's buffers take some megabytes first.
    while cluster.metric(follower, "helios_link_evictions_total") == 0 {
        let params = json!({ "topic": "news:today", "data": data(published) });
        publisher.request("topic:publish", params).await.unwrap();
        for reader in &mut readers {
            assert!(reader.expect_publication("news:today").await == data(published));
        }
        published += 1;
        assert!(published < 2_000, "nobody was evicted");
    }
    published
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_closes_the_socket_of_an_evicted_subscriber_at_once() {
    if !cfg!(target_os = "linux") {
        return;
    }
    let (cluster, follower) = with_limited_follower();
    let head = handshake("/ws", "Sec-WebSocket-Protocol: helios-starling.v1\r\n");
    let mut deaf = TcpStream::connect(&cluster.members[follower].web).unwrap();
    let subscribe = request(1, "topic:subscribe", &json!({ "topic": "news:today" }));
    deaf.write_all(&[head.into_bytes(), frame(0x81, subscribe.as_bytes())].concat()).unwrap();
    publish_until_eviction(&cluster, follower).await;
    // The client cannot tell without reading. The state 04 is FIN_WAIT1.
    let [node, client] = [deaf.peer_addr(), deaf.local_addr()].map(|it| it.unwrap().port());
    let closed = format!(":{node:04X} 0100007F:{client:04X} 04");
    until("it is closed", || std::fs::read_to_string("/proc/net/tcp").unwrap().contains(&closed)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_disconnects_a_subscriber_that_does_not_read_and_it_resumes_without_a_gap() {
    let (cluster, follower) = with_limited_follower();
    let mut deaf = subscribers(&cluster.url(follower), 1).await.remove(0);
    let (published, mut received) = (publish_until_eviction(&cluster, follower).await, 0);
    while let Ok(publication) = deaf.publication_within(PATIENCE).await {
        assert!(publication.unwrap().1 == data(received));
        received += 1;
    }
    deaf.cut();
    assert!(deaf.resume().await.recovered && received < published);
    for number in received..published {
        assert!(deaf.expect_publication("news:today").await == data(number));
    }
    assert_eq!(cluster.metric(follower, "helios_link_evictions_total"), 1);
}
