//! A node that stops names the nodes that can take its clients.

use helios::cluster::ClusterOptions;
use helios::testing::MockWebSocket;

use crate::cluster_handover::{MOVES, receive, with_token};
use crate::cluster_nodes::Cluster;
use crate::http::agent;

fn named_cluster() -> Cluster {
    let mut cluster = Cluster::planned("serve", "");
    for node in 0..3 {
        let url = cluster.url(node);
        cluster.members[node].environment.push(("HELIOS__CLUSTER__CLIENT_URL", url));
        cluster.run(node);
    }
    cluster
}

/// The leader, and then the followers, once all of them serve.
fn roles(cluster: &Cluster) -> [usize; 3] {
    let leader = cluster.leader();
    (0..3).for_each(|node| cluster.serves(node));
    [leader, (leader + 1) % 3, (leader + 2) % 3]
}

async fn client(cluster: &Cluster, node: usize) -> MockWebSocket {
    with_token(&cluster.url(node), MOVES).await.0
}

/// Waits for the request to move, which must name exactly these nodes.
async fn expect_named(cluster: &Cluster, socket: &mut MockWebSocket, nodes: &[usize]) {
    let mut named: Vec<String> = loop {
        let mut advice = receive(socket).await["notification"]["data"].take();
        if advice["move"] == true {
            break serde_json::from_value(advice["urls"].take()).unwrap();
        }
    };
    let mut expected: Vec<_> = nodes.iter().map(|node| cluster.url(*node)).collect();
    named.sort();
    expected.sort();
    assert_eq!(named, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_names_no_node_that_is_silent() {
    let cluster = named_cluster();
    let [leader, stopping, paused] = roles(&cluster);
    let mut socket = client(&cluster, stopping).await;
    cluster.signal(paused, "-STOP");
    cluster.signal(stopping, "-TERM");
    expect_named(&cluster, &mut socket, &[leader]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_names_no_node_that_stops_too() {
    let cluster = named_cluster();
    let [leader, first, second] = roles(&cluster);
    let (mut ann, mut bob) = (client(&cluster, first).await, client(&cluster, second).await);
    cluster.signal(first, "-TERM");
    expect_named(&cluster, &mut ann, &[leader, second]).await;
    // The first one still waits for its client.
    let ready = agent().get(format!("http://{}/ready", cluster.members[first].metrics)).call().unwrap();
    assert_eq!(ready.status(), 503);
    cluster.signal(second, "-TERM");
    expect_named(&cluster, &mut bob, &[leader]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_names_itself_only_if_it_goes_on() {
    let cluster = named_cluster();
    let all = roles(&cluster);
    let mut socket = client(&cluster, all[1]).await;
    cluster.admin(all[0], &["transfer"]).unwrap();
    expect_named(&cluster, &mut socket, &all).await;

    let [leader, one, other] = roles(&cluster);
    socket = client(&cluster, leader).await;
    cluster.signal(leader, "-TERM");
    expect_named(&cluster, &mut socket, &[one, other]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn addresses_are_private_by_default() {
    let cluster = Cluster::start("serve", "");
    let [_, follower, _] = roles(&cluster);
    let mut socket = client(&cluster, follower).await;
    cluster.signal(follower, "-TERM");
    expect_named(&cluster, &mut socket, &[]).await;
}

#[test]
fn a_url_that_is_wrong_or_may_hold_a_secret_is_refused() {
    let problems = |url: &str| {
        ClusterOptions { raft: true, client_url: url.to_owned(), ..ClusterOptions::default() }.problems()
    };
    for url in ["node-1:8080", "/ws", "https://a/ws", "ws://", "wss://me:secret@a/ws", "wss://a/ws?token=1"] {
        assert!(matches!(problems(url)[..], [("client_url", _)]), "{url}");
    }
    assert_eq!(problems("wss://[::1]:8443/ws"), []);
}
