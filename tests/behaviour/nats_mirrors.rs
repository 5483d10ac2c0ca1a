//! Edge servers without a disk that mirror the topics of their owner, through a real NATS server.

use std::ops::Range;
use std::time::{Duration, Instant};

use helios::base::{ByteSize, DurationOption};
use helios::config::Config;
use helios::hub::PublishRequest;
use helios::protocol::Payload;
use helios::testing::{MockStarling, TestProxy, TestServer};
use serde_json::{Value, json};

use crate::cluster_nodes::{Cluster, wait_for};
use crate::nats::{Nats, TOPIC, hasty, metric, publish, server, subscriber};
use crate::wait::{found, until};

async fn owner(nats: &str, configure: impl FnOnce(&mut Config)) -> TestServer {
    let owner = server(nats, |config| {
        config.topics.nats.import.clear();
        configure(config);
    });
    until("it is connected", || metric(&owner, "connected") == 1).await;
    owner
}

fn edge(nats: &str, configure: impl FnOnce(&mut Config)) -> TestServer {
    server(nats, |config| {
        let nats = &mut config.topics.nats;
        (nats.mirror, nats.export, config.store.in_memory) =
            (std::mem::take(&mut nats.import), Vec::new(), true);
        configure(config);
    })
}

async fn publish_all(owner: &TestServer, numbers: Range<u64>) {
    for number in numbers {
        publish(owner, number).await;
    }
}

async fn expect_all(starling: &mut MockStarling, numbers: Range<u64>) {
    for number in numbers {
        assert_eq!(starling.expect_publication(TOPIC).await, number);
    }
}

/// Subscribes in a new session from the position of another one. Also returns the answer.
async fn move_to(server: &TestServer, from: &MockStarling) -> (MockStarling, Value) {
    let mut moved = MockStarling::connect(server.ws_url()).await;
    let request = json!({ "topic": TOPIC, "since": from.topic_position(TOPIC) });
    let answer = moved.request("topic:subscribe", request).await.unwrap();
    (moved, answer)
}

#[tokio::test]
async fn a_client_moves_between_the_owner_an_edge_that_lags_and_a_new_edge_without_a_gap() {
    let Some(nats) = Nats::start().await else { return };
    let (owner, cable) = (owner(&nats.address, |_| {}).await, TestProxy::to(&nats.address).await);
    let lagging = edge(&cable.address().to_string(), |_| {});
    let (mut ann, mut stays) = (subscriber(&owner).await, subscriber(&lagging).await);
    cable.delay(Duration::from_millis(200));
    publish_all(&owner, 0..4).await;
    expect_all(&mut ann, 0..1).await;
    let (mut ann, answer) = move_to(&lagging, &ann).await;
    assert_eq!(answer["replayed"], 3, "{answer}");
    expect_all(&mut ann, 1..2).await;

    let new = edge(&nats.address, |_| {});
    let (mut ann, _) = move_to(&new, &ann).await;
    publish_all(&owner, 4..6).await;
    expect_all(&mut ann, 2..5).await;
    expect_all(&mut move_to(&owner, &ann).await.0, 5..6).await;
    expect_all(&mut stays, 0..6).await;
    stays.refute_notification("topic:gap").await;
}

#[tokio::test]
async fn a_mirror_is_read_only_has_the_same_history_and_holds_only_topics_that_were_asked_for() {
    let Some(nats) = Nats::start().await else { return };
    let (owner, edge) = (owner(&nats.address, |_| {}).await, edge(&nats.address, |_| {}));
    let (mut ann, mut bob) =
        (MockStarling::connect(owner.ws_url()).await, MockStarling::connect(edge.ws_url()).await);
    bob.subscribe("chat:*").await;
    let publication = json!({ "topic": TOPIC, "data": { "é": [1.5] }, "tags": { "kind": "text" } });
    ann.request("topic:publish", publication.clone()).await.unwrap();
    assert_eq!(bob.expect_publication(TOPIC).await, publication["data"]);
    assert!(edge.hub().names("chat", "", "", 1).is_empty());
    let history = async |starling: &mut MockStarling| {
        starling.request("topic:history", json!({ "topic": TOPIC })).await.unwrap()
    };
    assert_eq!(history(&mut bob).await, history(&mut ann).await);
    let refused = format!("{:?}", bob.request("topic:publish", publication).await.unwrap_err());
    assert!(refused.contains("read-only mirror"), "{refused}");
}

#[tokio::test]
async fn an_outage_of_nats_is_reported_and_then_made_up_for_from_the_history() {
    let Some(mut nats) = Nats::start().await else { return };
    let owner = owner(&nats.address, |config| config.topics.nats.buffer_bytes = ByteSize::kib(1)).await;
    let edge = edge(&nats.address, hasty);
    // If it has given up before it was connected, subscriptions succeed without the topic.
    let mut reader = MockStarling::connect(edge.ws_url()).await;
    let history = async || reader.request("topic:history", json!({ "topic": TOPIC })).await.ok();
    found("the edge has the topic", history).await;
    let (mut bob, mut away) = (subscriber(&edge).await, subscriber(&edge).await);
    away.cut();
    nats.process = None;
    publish_all(&owner, 0..100).await;
    assert_eq!(bob.expect_notification("topic:gap").await["reason"], "unreachable");
    let mut late = MockStarling::connect(edge.ws_url()).await;
    late.subscribe("chat:unknown").await;
    assert_eq!(late.expect_notification("topic:gap").await["reason"], "unreachable");
    let (mut current, _) = move_to(&edge, &bob).await;
    current.refute_notification("topic:gap").await;
    let ahead = json!({ "topic": TOPIC, "since": subscriber(&owner).await.topic_position(TOPIC) });
    for (method, payload) in [("topic:history", json!({ "topic": "chat:other" })), ("topic:subscribe", ahead)]
    {
        let refused = format!("{:?}", late.request(method, payload).await.unwrap_err());
        assert!(refused.contains("METHOD_BUSY"), "{refused}");
    }

    nats.run().await;
    expect_all(&mut bob, 0..100).await;
    assert_eq!(away.resume().await.topics[TOPIC]["replayed"], 100);
    assert_eq!(late.expect_notification("topic:gap").await["reason"], "other_history");
}

#[tokio::test]
async fn a_restart_of_the_owner_and_a_publication_that_is_too_large_here_are_gaps() {
    let Some(nats) = Nats::start().await else { return };
    let first = owner(&nats.address, |_| {}).await;
    let edge = edge(&nats.address, |config| {
        config.topics.namespaces.get_mut("chat").unwrap().max_size = ByteSize(100)
    });
    let mut bob = subscriber(&edge).await;
    drop(first);
    let second = owner(&nats.address, |_| {}).await;
    assert_eq!(bob.expect_notification("topic:gap").await["reason"], "other_history");
    publish(&second, "x".repeat(100)).await;
    publish(&second, 0).await;
    assert_eq!(bob.expect_notification("topic:gap").await["missed"], 1);
    expect_all(&mut bob, 0..1).await;
}

#[tokio::test]
async fn the_owner_keeps_a_quiet_topic_that_an_edge_has() {
    let Some(nats) = Nats::start().await else { return };
    let configure = |config: &mut Config| {
        config.topics.linger = DurationOption::secs(4);
        config.topics.namespaces.get_mut("chat").unwrap().history_size = 0;
    };
    let (owner, edge) = (owner(&nats.address, configure).await, edge(&nats.address, |_| {}));
    let mut bob = subscriber(&edge).await;
    // Each eviction moves the position at which topics begin.
    for _ in 0..3 {
        owner.hub().publish(PublishRequest::new("chat:other", Payload::json(&0).unwrap())).await.unwrap();
        until("the other is evicted", || owner.hub().names("chat", "chat:other", "", 1).is_empty()).await;
    }
    publish(&owner, 0).await;
    expect_all(&mut bob, 0..1).await;
    assert_eq!(metric(&edge, "gaps_total"), 0);
}

#[tokio::test]
async fn without_a_history_an_answer_waits_for_the_publications_that_are_being_fetched() {
    let Some(nats) = Nats::start().await else { return };
    let configure = |config: &mut Config| {
        config.topics.nats.heartbeat = DurationOption::secs(60);
        config.topics.namespaces.get_mut("chat").unwrap().history_size = 0;
    };
    let (owner, cable) = (owner(&nats.address, configure).await, TestProxy::to(&nats.address).await);
    let edge = edge(&cable.address().to_string(), configure);
    let (mut ann, mut bob) = (subscriber(&owner).await, subscriber(&edge).await);
    cable.cut_after_sent_to_client(1);
    publish(&owner, 0).await;
    expect_all(&mut ann, 0..1).await;
    assert_eq!(move_to(&edge, &ann).await.1["recovered"], true);
    expect_all(&mut bob, 0..1).await;
    assert_eq!(metric(&edge, "gaps_total"), 0);
}

#[tokio::test]
async fn clients_of_an_edge_leave_the_owner_topics_of_its_own() {
    let Some(nats) = Nats::start().await else { return };
    let (owner, edge) =
        (owner(&nats.address, |config| config.topics.topics_max = 40).await, edge(&nats.address, |_| {}));
    edge.hub().preload(&Vec::from_iter((0..100).map(|it| format!("chat:n{it}")))).await;
    let mut bob = subscriber(&edge).await;
    assert_eq!(owner.hub().totals().topics, 30);
    bob.refute_notification("topic:gap").await;
    publish(&owner, 0).await;
    expect_all(&mut bob, 0..1).await;
}

#[tokio::test]
async fn many_topics_take_few_requests_and_a_history_is_cut_to_one_message_of_nats() {
    let Some(nats) = Nats::start().await else { return };
    let long = |config: &mut Config| {
        config.topics.namespaces.get_mut("chat").unwrap().history_bytes = ByteSize::mib(16)
    };
    let (owner, names) =
        (owner(&nats.address, long).await, Vec::from_iter((0..2_000).map(|it| format!("chat:n{it}"))));
    let data = Payload::json(&"x".repeat(50_000)).unwrap();
    for name in names[..2].iter().cycle().take(60) {
        owner.hub().publish(PublishRequest::new(name, data.clone())).await.unwrap();
    }
    let edge = edge(&nats.address, long);
    let positions =
        |server: &TestServer| Vec::from_iter(server.hub().list(&names).iter().map(|it| it.stats.position));
    found("it has all topics", async || {
        edge.hub().preload(&names).await;
        (positions(&edge) == positions(&owner)).then_some(())
    })
    .await;
    // More if older publications were still on their way.
    assert!(edge.hub().list(&names[..2]).iter().all(|it| it.stats.history >= 20));
    assert!(metric(&edge, "fetches_total") < 100);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_fail_over_of_a_cluster_is_no_gap_on_its_edges() {
    for durable in [true, false] {
        let Some(nats) = Nats::start().await else { return };
        let cable = TestProxy::to(&nats.address).await;
        let config = format!(
            "[topics.namespaces.chat]\npublish = \"everyone\"\ndurable = {durable}\n[topics.nats]\nservers = [\"{}\"]\n\
             export = [\"chat\"]\nuser = \"helios\"\npassword = \"secret\"\nheartbeat = \"10s\"\n",
            cable.address()
        );
        let mut cluster = Cluster::start("serve", &config);
        let leader = cluster.leader();
        let follower = (leader + 1) % 3;
        wait_for("there is a standby", || {
            (cluster.metric(leader, "helios_topic_standbys") == 1).then_some(())
        });
        let edge = edge(&nats.address, |_| {});
        let mut bob = subscriber(&edge).await;
        let publish = |cluster: &Cluster, data: u64| {
            let publication = json!({ "topic": TOPIC, "data": data });
            assert_eq!(
                cluster.http(follower, "POST /api/v1/rpc/topic:publish", "", &publication).unwrap().0,
                200
            );
        };
        // The leader confirms a publication that never reaches NATS.
        cable.forward_to("127.0.0.1:1");
        cable.cut();
        publish(&cluster, 0);
        cluster.kill(leader);
        cable.forward_to(&nats.address);
        expect_all(&mut bob, 0..1).await;
        cluster.serves(follower);
        publish(&cluster, 1);
        expect_all(&mut bob, 1..2).await;
        bob.refute_notification("topic:gap").await;
    }
}

#[tokio::test]
async fn the_silence_of_a_former_owner_does_not_cut_the_wait_for_the_next_one_short() {
    let Some(nats) = Nats::start().await else { return };
    let cable = TestProxy::to(&nats.address).await;
    let _former = owner(&cable.address().to_string(), hasty).await;
    let heartbeat = |ms| move |config: &mut Config| config.topics.nats.heartbeat = DurationOption::millis(ms);
    let edge = edge(&nats.address, heartbeat(500));
    let mut bob = subscriber(&edge).await;
    // The wait may begin with its first message, if the cut drops its history.
    let began = Instant::now();
    let next = owner(&cable.address().to_string(), heartbeat(10_000)).await;
    publish(&next, 0).await;
    until("both are heard", || metric(&edge, "imported_total") == 1).await;
    cable.forward_to("127.0.0.1:1");
    cable.cut();
    while bob.expect_notification("topic:gap").await["reason"] != "unreachable" {}
    // The clock of the mirror counts whole milliseconds.
    assert!(began.elapsed() >= Duration::from_millis(5 * 500 - 1), "{:?}", began.elapsed());
}

#[tokio::test]
async fn a_mirror_counts_its_owners_and_tells_patterns_that_it_has_none() {
    let Some(nats) = Nats::start().await else { return };
    let edge = edge(&nats.address, hasty);
    let mut bob = MockStarling::connect(edge.ws_url()).await;
    bob.subscribe("chat:*").await;
    assert_eq!(bob.expect_notification("topic:gap").await["reason"], "unreachable");
    let counts = async |owners: usize| {
        let line = format!("helios_nats_mirror_owners{{namespace=\"chat\"}} {owners}");
        until(&line, || edge.metrics().page("").1.contains(&line)).await;
    };
    counts(0).await;
    let (_first, second) = (owner(&nats.address, hasty).await, owner(&nats.address, hasty).await);
    counts(2).await;
    drop(second);
    counts(1).await;
}

#[tokio::test]
async fn a_mirror_gets_a_history_that_takes_longer_than_it_first_waits() {
    let Some(nats) = Nats::start().await else { return };
    let patient = |config: &mut Config| config.topics.nats.heartbeat = DurationOption::secs(60);
    let (owner, cable) = (owner(&nats.address, patient).await, TestProxy::to(&nats.address).await);
    let edge = edge(&cable.address().to_string(), patient);
    edge.hub().preload(&["chat:other".to_owned()]).await;
    cable.delay(Duration::from_millis(1_200));
    publish(&owner, 0).await;
    found("it has the history", async || {
        edge.hub().preload(&[TOPIC.to_owned()]).await;
        edge.hub().history(TOPIC, None, 1).unwrap().1.unwrap().pop()
    })
    .await;
}

#[tokio::test]
async fn a_mirror_evicts_a_busy_topic_that_none_of_its_clients_reads() {
    let Some(nats) = Nats::start().await else { return };
    let owner = owner(&nats.address, |_| {}).await;
    let edge = edge(&nats.address, |config| config.topics.linger = DurationOption::secs(1));
    let mut bob = subscriber(&edge).await;
    publish(&owner, 0).await;
    expect_all(&mut bob, 0..1).await;
    let since = json!({ "topic": TOPIC, "since": bob.topic_position(TOPIC) });
    bob.request("topic:unsubscribe", json!({ "topic": TOPIC })).await.unwrap();
    found("it is evicted", async || {
        publish(&owner, 1).await;
        edge.hub().names("chat", "", "", 1).is_empty().then_some(())
    })
    .await;
    assert_eq!(edge.hub().totals().history_bytes, 0);
    assert_eq!(bob.request("topic:subscribe", since).await.unwrap()["recovered"], true);
}

#[tokio::test]
async fn the_owner_answers_queries_once_nats_permits_them() {
    let Some(mut nats) = Nats::start().await else { return };
    let address = nats.address.clone();
    let permit = nats.deny("helios.chat.history").await;
    let (owner, edge) = (owner(&address, |_| {}).await, edge(&address, |_| {}));
    until("it has heard the owner", || metric(&edge, "fetches_total") > 0).await;
    permit();
    let mut bob = subscriber(&edge).await;
    publish(&owner, 0).await;
    expect_all(&mut bob, 0..1).await;
}
