//! The link between a follower and the leader, which carries all web clients of the follower.

use helios::testing::MockStarling;
use serde_json::json;

use crate::cluster_nodes::{Cluster, wait_for};
use crate::http::agent;

const NEWS: &str = "
[connections]
outbox_bytes_max = \"256KiB\"
[topics.namespaces.news]
subscribe = \"everyone\"
publish = \"everyone\"
";

impl Cluster {
    /// A metric of one node; 0 if it has none yet.
    fn metric(&self, number: usize, name: &str) -> u64 {
        let page = format!("http://{}/metrics", self.members[number].metrics);
        let page = agent().get(page).call().unwrap().body_mut().read_to_string().unwrap();
        page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok()).unwrap_or(0)
    }
}

async fn subscriber(url: &str) -> MockStarling {
    let mut subscriber = MockStarling::connect(url).await;
    subscriber.subscribe("news:today").await;
    subscriber
}

#[tokio::test(flavor = "multi_thread")]
async fn a_publication_crosses_the_link_once_for_all_subscribers_of_a_follower() {
    let cluster = Cluster::start("serve", NEWS);
    let leader = cluster.leader();
    let follower = (leader + 1) % 3;
    cluster.serves(follower);
    let mut subscribers = Vec::new();
    for _ in 0..40 {
        subscribers.push(subscriber(&cluster.url(follower)).await);
    }
    let mut publisher = MockStarling::connect(&cluster.url(leader)).await;
    let before = cluster.metric(follower, "helios_link_received_bytes_total");
    let data = json!("x".repeat(10_000));
    publisher.request("topic:publish", json!({ "topic": "news:today", "data": data })).await.unwrap();
    for subscriber in &mut subscribers {
        assert_eq!(subscriber.expect_publication("news:today").await, data);
    }
    let crossed = cluster.metric(follower, "helios_link_received_bytes_total") - before;
    assert!((10_000..20_000).contains(&crossed), "{crossed} bytes");
    assert!(cluster.metric(leader, "helios_link_deduplicated_bytes_total") >= 39 * 10_000);
    assert_eq!(cluster.metric(follower, "helios_links"), 1);
    assert!(cluster.metric(follower, "helios_link_clients") >= 40);
    drop(subscribers);
    for node in [follower, leader] {
        wait_for("the streams end", || (cluster.metric(node, "helios_link_clients") == 0).then_some(()));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_reader_on_a_follower_is_closed_and_the_others_on_its_link_miss_nothing() {
    let cluster = Cluster::start("serve", NEWS);
    let leader = cluster.leader();
    let url = cluster.url((leader + 1) % 3);
    cluster.serves((leader + 1) % 3);
    let (_deaf, mut reader) = (subscriber(&url).await, subscriber(&url).await);
    let mut publisher = MockStarling::connect(&url).await;
    // The kernel's buffers take some megabytes first.
    for number in 0..2_000 {
        let data = json!(format!("{number:050000}"));
        publisher.request("topic:publish", json!({ "topic": "news:today", "data": data })).await.unwrap();
        assert!(reader.expect_publication("news:today").await == data, "publication {number}");
        if number % 10 == 0 && cluster.metric(leader, "helios_slow_consumers_total") == 1 {
            return;
        }
    }
    panic!("100 MB were accepted for a client that reads nothing");
}
