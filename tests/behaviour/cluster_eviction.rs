//! `connections.memory_max` for the clients of a follower: on the leader, and on the follower.

use helios::testing::MockStarling;
use serde_json::json;

use crate::client_eviction::incomplete;
use crate::cluster_links::{NEWS, subscribers};
use crate::cluster_nodes::{Cluster, LATE_ELECTIONS, wait_for};
use crate::raw::frame;
use crate::wait::PATIENCE;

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

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_disconnects_a_subscriber_that_does_not_read_and_it_resumes_without_a_gap() {
    let (cluster, follower) = with_follower(NEWS);
    // Only on this node, and less than a reader may be behind before the leader hears of it.
    let limited = NEWS.replace("[connections]", "[connections]\nmemory_max = \"50KiB\"");
    cluster.configure(&format!("{LATE_ELECTIONS}{limited}"));
    cluster.signal(follower, "-HUP");
    wait_for("it has read it", || cluster.log(follower).contains("connections.memory_max").then_some(()));
    let mut readers = subscribers(&cluster.url(follower), 8).await;
    let (mut deaf, mut publisher) = (readers.remove(0), MockStarling::connect(&cluster.url(follower)).await);
    let (data, mut published) = (|number: usize| json!(format!("{number:020000}")), 0);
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
    let mut received = 0;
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
