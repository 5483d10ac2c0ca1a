//! The connections between nodes: the link that carries all web clients of a follower, and those of
//! Raft.

use std::io::Write;
use std::net::TcpStream;

use helios::client::{Client, ClientOptions, Received};
use helios::protocol::TOPIC_PRESENCE;
use helios::testing::{MockStarling, TestProxy};
use serde_json::json;

use crate::cluster_nodes::{Cluster, LATE_ELECTIONS, ask, wait_for};
use crate::http::agent;
use crate::wait::PATIENCE;

/// With one thread, eight subscribers are enough for a multicast group.
pub(crate) const NEWS: &str = "
gateway.workers = 1
[connections]
outbox_bytes_max = \"256KiB\"
[topics.namespaces.news]
subscribe = \"everyone\"
publish = \"everyone\"
";

impl Cluster {
    /// Puts a proxy before the port on which each node listens for the others.
    pub(crate) async fn add_cables(&mut self) -> Vec<TestProxy> {
        let mut cables = Vec::new();
        for member in &mut self.members {
            let cable = TestProxy::to(&member.address).await;
            member.advertised = cable.address().to_string();
            cables.push(cable);
        }
        cables
    }

    /// A metric of one node; 0 if it has none yet.
    pub(crate) fn metric(&self, number: usize, name: &str) -> u64 {
        self.reported_metric(number, name).unwrap_or(0)
    }

    fn reported_metric(&self, number: usize, name: &str) -> Option<u64> {
        let page = format!("http://{}/metrics", self.members[number].metrics);
        let page = agent().get(page).call().unwrap().body_mut().read_to_string().unwrap();
        page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
    }
}

pub(crate) async fn subscribers(url: &str, count: usize) -> Vec<MockStarling> {
    let mut subscribers = Vec::new();
    for _ in 0..count {
        let mut subscriber = MockStarling::connect(url).await;
        subscriber.subscribe("news:today").await;
        subscribers.push(subscriber);
    }
    subscribers
}

#[tokio::test(flavor = "multi_thread")]
async fn a_publication_crosses_the_link_once_for_all_subscribers_of_a_follower() {
    let cluster = Cluster::start("serve", &format!("{LATE_ELECTIONS}{NEWS}"));
    let leader = cluster.leader();
    let follower = (leader + 1) % 3;
    cluster.serves(follower);
    let mut subscribers = subscribers(&cluster.url(follower), 40).await;
    let mut publisher = MockStarling::connect(&cluster.url(leader)).await;
    let other = (leader + 2) % 3;
    cluster.serves(other);
    let mut bystander = MockStarling::connect(&cluster.url(other)).await;
    let received = |node| cluster.metric(node, "helios_link_received_bytes_total");
    let (before, before_other) = (received(follower), received(other));
    let data = json!("x".repeat(10_000));
    publisher.request("topic:publish", json!({ "topic": "news:today", "data": data })).await.unwrap();
    for subscriber in &mut subscribers {
        assert_eq!(subscriber.expect_publication("news:today").await, data);
    }
    let crossed = received(follower) - before;
    assert!((10_000..20_000).contains(&crossed), "{crossed} bytes");
    bystander.request("system:ping", json!({})).await.unwrap();
    assert!(received(other) - before_other < 5_000, "it has crossed a link without subscribers");
    assert!(cluster.metric(leader, "helios_link_deduplicated_bytes_total") >= 39 * 10_000);
    assert_eq!(cluster.metric(follower, "helios_links"), 1);
    assert!(cluster.metric(follower, "helios_link_clients") >= 40);
    drop((subscribers, bystander));
    for node in [follower, leader] {
        wait_for("the streams end", || (cluster.metric(node, "helios_link_clients") == 0).then_some(()));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_bytes_on_the_link_do_not_grow_with_the_subscribers_with_or_without_extensions() {
    let cluster = Cluster::start("serve", NEWS);
    let leader = cluster.leader();
    let follower = (leader + 1) % 3;
    cluster.serves(follower);
    let mut subscribers = Vec::new();
    for plain in [true, false].repeat(100) {
        let options = ClientOptions { plain, ..ClientOptions::default() };
        let mut client = Client::connect(&cluster.url(follower), &options).await.unwrap();
        client.request("topic:subscribe", &json!({ "topic": "news:today" })).await.unwrap();
        subscribers.push(client);
    }
    let mut publisher = MockStarling::connect(&cluster.url(leader)).await;
    let mut crossed = Vec::new();
    for data in 0..5 {
        let before = cluster.metric(follower, "helios_link_received_bytes_total");
        let answer = publisher.request("topic:publish", json!({ "topic": "news:today", "data": data })).await;
        assert_eq!(answer.unwrap()["delivered"], 200);
        for client in &mut subscribers {
            let got = client
                .expect(|it| matches!(it, Received::Notification { topic, .. } if topic == "news:today"));
            assert!(matches!(got.await, Ok(Received::Notification { data: got, .. }) if got == data));
        }
        crossed.push(cluster.metric(follower, "helios_link_received_bytes_total") - before);
    }
    // They join their groups with the first one. A reference for each would be 1,800 bytes.
    assert!(crossed[2..].iter().all(|bytes| *bytes < 600), "{crossed:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn members_of_a_group_still_choose_what_they_get() {
    let cluster = Cluster::start("serve", &format!("{NEWS}presence = true\njoin_leave = true"));
    let url = cluster.url((cluster.leader() + 1) % 3);
    cluster.serves((cluster.leader() + 1) % 3);
    let mut all = subscribers(&url, 12).await;
    let (topic, everybody) = ("news:today", all.len());
    all[1].request("topic:subscribe", json!({ "topic": topic, "presence": true })).await.unwrap();
    let publish = async |by: &mut MockStarling, data: u64, echo: bool| {
        let params = json!({ "topic": topic, "data": data, "echo": echo, "tags": { "n": data.to_string() } });
        by.request("topic:publish", params).await.unwrap()["delivered"].clone()
    };
    assert_eq!(publish(&mut all[0], 1, true).await, everybody);
    assert_eq!(publish(&mut all[0], 2, false).await, everybody - 1);
    all[2].request("topic:subscribe", json!({ "topic": topic, "filter": { "n": "4" } })).await.unwrap();
    all[3].request("topic:unsubscribe", json!({ "topic": topic })).await.unwrap();
    assert_eq!(publish(&mut all[0], 3, true).await, everybody - 2);
    let late = subscribers(&url, 1).await;
    while !all[1].expect_notification(TOPIC_PRESENCE).await.to_string().contains(late[0].session()) {}
    assert_eq!(publish(&mut all[0], 4, true).await, everybody);
    let expected: [&[u64]; 5] = [&[1, 3, 4], &[1, 2, 3, 4], &[1, 2, 4], &[1, 2], &[1, 2, 3, 4]];
    for (subscriber, numbers) in all.iter_mut().zip(expected) {
        for number in numbers {
            assert_eq!(subscriber.expect_publication(topic).await, *number);
        }
        subscriber.refute_notification(topic).await;
    }
    all[4].refute_notification(TOPIC_PRESENCE).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_reader_on_a_follower_is_closed_and_the_others_on_its_link_miss_nothing() {
    // On a busy machine, a missing pong would close it first.
    let cluster =
        Cluster::start("serve", &NEWS.replace("[connections]", "[connections]\nping_interval = \"10m\""));
    let leader = cluster.leader();
    let url = cluster.url((leader + 1) % 3);
    cluster.serves((leader + 1) % 3);
    let (_deaf, mut readers) = (subscribers(&url, 1).await, subscribers(&url, 7).await);
    let mut publisher = MockStarling::connect(&url).await;
    // The kernel's buffers take some megabytes first.
    for number in 0..2_000 {
        let data = json!(format!("{number:050000}"));
        publisher.request("topic:publish", json!({ "topic": "news:today", "data": data })).await.unwrap();
        for reader in &mut readers {
            assert!(reader.expect_publication("news:today").await == data, "publication {number}");
        }
        if number % 10 == 0 && cluster.metric(leader, "helios_slow_consumers_total") == 1 {
            return;
        }
    }
    panic!("100 MB were accepted for a client that reads nothing");
}

/// Reads publications with these numbers. If the connection ends, it calls `repair` and resumes the
/// session. Returns how often.
async fn read_across_cuts(
    subscriber: &mut MockStarling,
    mut numbers: std::ops::Range<u64>,
    repair: impl Fn(),
) -> u64 {
    let mut resumes = 0;
    while !numbers.is_empty() {
        match subscriber.publication_within(PATIENCE).await {
            Ok(publication) => assert_eq!(publication.map(|(_, data)| data), numbers.next().map(Into::into)),
            Err(_) => {
                repair();
                subscriber.cut();
                let resumed = subscriber.resume().await;
                assert!(
                    resumed.recovered && resumed.topics["news:today"]["recovered"] == true,
                    "{resumed:?}"
                );
                resumes += 1;
            }
        }
    }
    subscriber.acknowledge().await;
    resumes
}

/// Cuts the connection of a link in the middle of publications. Unless the follower
/// `can_reconnect`, the link ends.
async fn cut_links(can_reconnect: bool) {
    let mut cluster = Cluster::planned(
        "serve",
        &format!("{LATE_ELECTIONS}{NEWS}history_size = 100\n[limits]\nenabled = false"),
    );
    let cables = cluster.add_cables().await;
    (0..3).for_each(|number| cluster.run(number));
    let leader = cluster.leader();
    let follower = (leader + 1) % 3;
    cluster.serves(follower);
    let mut subscribers = subscribers(&cluster.url(follower), 8).await;
    let mut publisher = MockStarling::connect(&cluster.url(leader)).await;
    let cuts: u64 = std::env::var("HELIOS_LINK_CUTS").map_or(50, |cuts| cuts.parse().unwrap());
    let repair = || cables[leader].forward_to(&cluster.members[leader].address);
    for cut in 0..cuts {
        if !can_reconnect {
            cables[leader].forward_to("127.0.0.1:1");
        }
        // Somewhere in the first three of five publications. The leader opens the connections of
        // Raft, so they stay.
        cables[leader].cut_after_sent_to_client(1 + cut * 37 % 499);
        let numbers = 5 * cut..5 * (cut + 1);
        for data in numbers.clone() {
            publisher.request("topic:publish", json!({ "topic": "news:today", "data": data })).await.unwrap();
        }
        publisher.acknowledge().await;
        for subscriber in &mut subscribers {
            let resumes = read_across_cuts(subscriber, numbers.clone(), repair).await;
            assert_eq!(resumes, u64::from(!can_reconnect), "cut {cut}");
        }
    }
    assert_eq!(cluster.metric(leader, "helios_link_retransmitted_bytes_total") > cuts, can_reconnect);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_publication_is_lost_and_no_client_disconnected_wherever_the_link_is_cut() {
    cut_links(true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_publication_is_lost_or_doubled_if_the_link_cannot_be_resumed() {
    cut_links(false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_request_runs_once_wherever_the_link_is_cut_on_its_way_to_the_leader() {
    let mut cluster = Cluster::planned("serve", &format!("{LATE_ELECTIONS}\nkv.everyone = true"));
    let cables = cluster.add_cables().await;
    (0..3).for_each(|number| cluster.run(number));
    let leader = cluster.leader();
    let follower = (leader + 1) % 3;
    cluster.serves(follower);
    // It has no token, so only the link can send a request again.
    let mut client = Client::connect(&cluster.url(follower), &ClientOptions::default()).await.unwrap();
    for cut in 1..=30 {
        cables[leader].cut_after_sent_to_server(3 * cut);
        let answer = client.request("kv:increment", &json!({ "key": "count", "by": 1 })).await.unwrap();
        assert_eq!(answer["value"], cut);
    }
    assert!(cluster.metric(follower, "helios_link_retransmitted_bytes_total") > 30);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_hears_the_leader_but_cannot_reach_it_is_not_ready() {
    let mut cluster = Cluster::planned("serve", "");
    let cables = cluster.add_cables().await;
    (0..3).for_each(|number| cluster.run(number));
    let leader = cluster.leader();
    let becomes = |node: usize, expected: (u16, &str)| {
        wait_for(expected.1, || {
            let mut answer =
                agent().get(format!("http://{}/ready", cluster.members[node].metrics)).call().ok()?;
            let body = answer.body_mut().read_to_string().ok()?;
            (answer.status() == expected.0 && body.contains(expected.1)).then_some(())
        });
    };
    // With both followers, the leader would hand over.
    cables[(leader + 2) % 3].forward_to("127.0.0.1:1");
    cables[leader].forward_to("127.0.0.1:1");
    cables[leader].cut();
    becomes((leader + 1) % 3, (503, "no link to the leader"));
    becomes(leader, (200, "ready"));
    // A balancer sends it no client now, so none can open the link.
    cables[leader].forward_to(&cluster.members[leader].address);
    becomes((leader + 1) % 3, (200, "ready"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_is_replicated_although_connecting_and_sending_it_take_longer_than_a_heartbeat() {
    let mut cluster = Cluster::planned("atlas", "");
    let cables = cluster.add_cables().await;
    cables.iter().for_each(|cable| cable.delay(std::time::Duration::from_millis(20)));
    (0..3).for_each(|number| cluster.run(number));
    let set = format!("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$200000\r\n{}", "x".repeat(200_000));
    let leader = &cluster.members[cluster.leader()].clients;
    wait_for("the write is answered", || ask(leader, &set).ok().filter(|answer| answer.starts_with("+OK")));
}

#[test]
fn the_leader_reports_how_many_entries_a_follower_lacks() {
    let mut cluster = Cluster::start("atlas", LATE_ELECTIONS);
    let leader = cluster.leader();
    let (away, staying) = ((leader + 1) % 3, (leader + 2) % 3);
    let name = |node: usize| format!("raft_peer_lag_entries{{peer_id=\"node-{}\"}}", node + 1);
    let lag = |cluster: &Cluster, node: usize| cluster.reported_metric(leader, &name(node));
    wait_for("it has all entries", || (lag(&cluster, away) == Some(0)).then_some(()));
    cluster.kill(away);
    for _ in 0..10 {
        cluster.ask(leader, "INCR writes");
    }
    wait_for("it lags", || {
        (lag(&cluster, away) >= Some(10) && lag(&cluster, staying) == Some(0)).then_some(())
    });
    cluster.run(away);
    wait_for("it has caught up", || (lag(&cluster, away) == Some(0)).then_some(()));
    let own = format!("raft_node_lag_entries{{node_id=\"node-{}\"}}", away + 1);
    wait_for("it has applied them", || (cluster.reported_metric(away, &own) == Some(0)).then_some(()));
    cluster.admin(leader, &["transfer"]).unwrap();
    wait_for("a follower reports on no other", || lag(&cluster, away).is_none().then_some(()));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_leader_counts_forwarded_requests_and_no_others() {
    let cluster = Cluster::start("serve", "");
    let leader = cluster.leader();
    for (node, forwarded) in [(leader, 0), ((leader + 1) % 3, 2)] {
        cluster.serves(node);
        let before = cluster.metric(leader, "helios_link_requests_total");
        let mut client = Client::connect(&cluster.url(node), &ClientOptions::default()).await.unwrap();
        client.request("system:ping", &json!({})).await.unwrap();
        cluster.http(node, "POST /api/v1/rpc/system:ping", "", &json!({})).unwrap();
        assert_eq!(cluster.metric(leader, "helios_link_requests_total") - before, forwarded);
    }
}

#[test]
fn many_forwarded_clients_of_one_address_wait_for_their_turn() {
    let cluster = Cluster::start("serve", "gateway.http_connections_per_address = 8\n");
    let leader = cluster.leader();
    let follower = (leader + 1) % 3;
    cluster.serves(follower);
    let forwarded = || cluster.metric(leader, "helios_link_clients_total");
    let before = forwarded();
    let open = |_| TcpStream::connect(&cluster.members[follower].web).unwrap();
    let clients: Vec<_> = (0..100).map(open).collect();
    wait_for("all have arrived", || (forwarded() >= before + 100).then_some(()));
    for mut client in &clients {
        client.write_all(b"GET /health HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n").unwrap();
    }
    for client in clients {
        let answer = std::io::read_to_string(client).unwrap();
        assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    }
}
