//! A leader that stops or transfers leadership hands its clients and their volatile topics over to
//! the next one.

use helios::client::{Client, ClientOptions};
use helios::testing::{MockFrame, MockStarling, MockWebSocket};
use serde_json::{Value, json};

use crate::cluster_nodes::{Cluster, LATE_ELECTIONS};

pub(crate) const TOPICS: &str = "
atlas.topics = [\"channels:a\"]
[topics.namespaces]
chat = { subscribe = \"everyone\", publish = \"everyone\", history_size = 1000, history_bytes = \"16MiB\" }
channels = { subscribe = \"everyone\", publish = \"everyone\", history_size = 10 }
";

pub(crate) const MOVES: &str = "helios-starling.v1, helios-starling.move";

pub(crate) async fn publish(
    cluster: &Cluster,
    node: usize,
    topic: &str,
    all: impl IntoIterator<Item = Value>,
) {
    cluster.serves(node);
    let mut publisher = MockStarling::connect(&cluster.url(node)).await;
    for data in all {
        publisher.request("topic:publish", json!({ "topic": topic, "data": data })).await.unwrap();
    }
    publisher.cut();
}

/// A subscriber that has lost its connection.
pub(crate) async fn absent_subscriber(cluster: &Cluster, node: usize, topics: &[&str]) -> MockStarling {
    cluster.serves(node);
    let mut subscriber = MockStarling::connect(&cluster.url(node)).await;
    for topic in topics {
        subscriber.subscribe(topic).await;
    }
    // The subscriptions are on disk with the token.
    subscriber.refresh().await;
    subscriber.cut();
    subscriber
}

#[tokio::test(flavor = "multi_thread")]
async fn volatile_topics_go_on_after_a_stop() {
    let mut cluster = Cluster::start("serve", TOPICS);
    let mut ann = absent_subscriber(&cluster, 0, &["chat:a", "channels:a"]).await;
    // She is away for two handovers.
    for round in 0..2 {
        let leader = cluster.leader();
        publish(&cluster, leader, "chat:a", [json!(round)]).await;
        cluster.stop(leader);
        cluster.run(leader);
    }
    let leader = cluster.leader();
    publish(&cluster, leader, "chat:a", [json!(2)]).await;
    let topics = ann.resume().await.topics;
    assert_eq!(topics["chat:a"]["replayed"], 3, "{topics:?}");
    assert_eq!(topics["channels:a"]["recovered"], true, "{topics:?}");
    for number in 0..3 {
        assert_eq!(ann.expect_publication("chat:a").await, number);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn of_a_long_history_the_newest_publications_are_handed_over() {
    let mut cluster = Cluster::start("serve", &format!("{LATE_ELECTIONS}{TOPICS}"));
    let leader = cluster.leader();
    let (follower, data) = ((leader + 1) % 3, |number| json!(format!("{number:050000}")));
    let mut early = absent_subscriber(&cluster, follower, &["chat:a"]).await;
    publish(&cluster, leader, "chat:a", (0..90).map(data)).await;
    let mut late = absent_subscriber(&cluster, follower, &["chat:a"]).await;
    publish(&cluster, leader, "chat:a", (90..100).map(data)).await;
    cluster.stop(leader);
    cluster.serves(follower);
    assert_eq!(early.resume().await.topics["chat:a"]["reason"], "history_expired");
    assert_eq!(late.resume().await.topics["chat:a"]["replayed"], 10);
    assert!(late.expect_publication("chat:a").await == data(90));
}

pub(crate) fn message(mut members: Value) -> String {
    (members["protocol"], members["version"], members["timestamp"]) =
        ("helios-starling".into(), "1.0.0".into(), 1.into());
    members.to_string()
}

pub(crate) fn request(number: u8, method: &str, payload: &Value) -> String {
    let id = format!("11111111-2222-4333-8444-{number:012}");
    message(json!({ "type": "request", "requestId": id, "method": method, "payload": payload }))
}

pub(crate) async fn receive(socket: &mut MockWebSocket) -> Value {
    match socket.receive().await {
        MockFrame::Text(text) => serde_json::from_str(&text).unwrap(),
        other => panic!("{other:?}"),
    }
}

/// A socket whose session has a token, and that token.
pub(crate) async fn with_token(url: &str, subprotocols: &str) -> (MockWebSocket, Value) {
    let mut socket = MockWebSocket::connect_with(url, subprotocols).await;
    receive(&mut socket).await;
    socket.send_text(request(1, "starling:state", &Value::Null)).await;
    let token = receive(&mut socket).await["data"]["token"].take();
    (socket, token)
}

/// Reads the two notices of a leader that stops.
async fn expect_request_to_move(socket: &mut MockWebSocket) {
    for moves in [Value::Null, true.into()] {
        let notice = receive(socket).await["notification"].take();
        assert_eq!((&notice["topic"], &notice["data"]["move"]), (&json!("system:draining"), &moves));
    }
}

/// Follows the request of a leader to move.
async fn move_to(url: &str, mut old: MockWebSocket, token: &Value) {
    expect_request_to_move(&mut old).await;
    old.send_text(request(2, "starling:set", &json!({ "name": "late", "value": 1 }))).await;
    let mut new = MockWebSocket::connect_with(url, "helios-starling.v1, helios-starling.resume").await;
    let resume = json!({ "topic": "starling:resume", "data": { "token": token, "position": 1 } });
    new.send_text(message(json!({ "type": "notification", "notification": resume }))).await;
    let recovery = receive(&mut new).await["notification"]["data"]["recovery"].take();
    assert_eq!((&recovery["recovered"], &recovery["received"]), (&json!(true), &json!(1)), "{recovery}");
    // The old socket is still open, and the late request was not answered on it.
    old.close(4000, "moved").await;
    assert_eq!(old.receive().await, MockFrame::Close { code: 4000, reason: "moved".into() });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_can_move_keeps_its_socket_until_the_next_leader_has_its_session() {
    let mut cluster = Cluster::start("serve", "");
    let leader = cluster.leader();
    let [one, other] = [(leader + 1) % 3, (leader + 2) % 3];
    let mut clients = Vec::new();
    for node in [leader, one, other] {
        cluster.serves(node);
        clients.push(with_token(&cluster.url(node), MOVES).await);
    }
    let (mut unable, _) = with_token(&cluster.url(one), "helios-starling.v1").await;
    let (mut unwilling, _) = with_token(&cluster.url(one), MOVES).await;
    cluster.signal(leader, "-TERM");
    receive(&mut unable).await;
    assert!(matches!(unable.receive().await, MockFrame::Close { code: 1012, .. }));

    for ((old, token), node) in clients.into_iter().zip([other, one, one]) {
        move_to(&cluster.url(node), old, &token).await;
    }

    assert!(Client::connect(&cluster.url(leader), &ClientOptions::default()).await.is_err());
    expect_request_to_move(&mut unwilling).await;
    assert!(matches!(unwilling.receive().await, MockFrame::Close { code: 1012, .. }));
    cluster.wait_for_exit(leader);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_node_of_a_cluster_keeps_nobody_waiting_and_reports_a_gap() {
    let mut cluster = Cluster::planned("serve", TOPICS);
    cluster.members.truncate(1);
    cluster.run(0);
    let mut ann = absent_subscriber(&cluster, 0, &["chat:a"]).await;
    publish(&cluster, 0, "chat:a", [json!(1)]).await;
    let (mut socket, _) = with_token(&cluster.url(0), MOVES).await;
    let closed = tokio::spawn(async move {
        expect_request_to_move(&mut socket).await;
        let asked = std::time::Instant::now();
        assert!(matches!(socket.receive().await, MockFrame::Close { code: 1012, .. }));
        // A client that does not move to a next leader has five seconds.
        assert!(asked.elapsed().as_secs() < 4, "{:?}", asked.elapsed());
    });
    cluster.stop(0);
    closed.await.unwrap();
    cluster.run(0);
    cluster.serves(0);
    assert_eq!(ann.resume().await.topics["chat:a"]["reason"], "other_history");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_client_without_positions_holds_nobody_up_and_gets_each_publication_once() {
    let limits = "connections.outbox_bytes_max = \"64MiB\"\nsessions.buffer_bytes_max = \"64MiB\"";
    let mut cluster = Cluster::start("serve", &format!("{LATE_ELECTIONS}{limits}{TOPICS}"));
    let leader = cluster.leader();
    let (follower, data) = ((leader + 1) % 3, |number| json!(format!("{number:050000}")));
    cluster.serves(leader);
    let mut slow = MockWebSocket::connect(&cluster.url(leader)).await;
    slow.send_text(request(1, "topic:subscribe", &json!({ "topic": "chat:a" }))).await;
    receive(&mut slow).await;
    slow.send_text(request(2, "starling:state", &Value::Null)).await;
    let token = receive(&mut slow).await["data"]["token"].take();
    // More than the buffers of the kernel take.
    publish(&cluster, leader, "chat:a", (0..200).map(data)).await;
    let (mut moving, _) = with_token(&cluster.url(follower), MOVES).await;
    cluster.signal(leader, "-TERM");
    expect_request_to_move(&mut moving).await;
    cluster.serves(follower);
    moving.close(1000, "").await;

    let mut next = 0;
    while let MockFrame::Text(text) = slow.receive().await {
        assert!(
            serde_json::from_str::<Value>(&text).unwrap()["notification"]["data"] == data(next),
            "{next}"
        );
        next += 1;
    }
    assert!(next < 200, "the old socket has taken everything");
    let url = format!("{}?recover={}", cluster.url(follower), token.as_str().unwrap());
    let mut slow = MockWebSocket::connect(&url).await;
    for number in next..200 {
        assert!(receive(&mut slow).await["notification"]["data"] == data(number), "{number} after {next}");
    }
    cluster.wait_for_exit(leader);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transfer_moves_clients_and_topics_and_the_former_leader_goes_on_as_a_follower() {
    let cluster = Cluster::start("serve", &format!("{LATE_ELECTIONS}{TOPICS}"));
    let first = cluster.leader();
    let second = (first + 1) % 3;
    let mut ann = absent_subscriber(&cluster, second, &["chat:a"]).await;
    publish(&cluster, first, "chat:a", [json!(1)]).await;
    let (socket, token) = with_token(&cluster.url(first), MOVES).await;
    let _unwilling = with_token(&cluster.url(first), MOVES).await;
    // Over HTTP, the server that is asked is the one that ends.
    let name = &cluster.members[second].name;
    let transfer = format!("POST /admin/cluster/transfer?node={name}");
    let answer = cluster.http(first, &transfer, &cluster.login(first), &Value::Null);
    assert_eq!(answer, Some((200, json!({ "leader": name }))));
    move_to(&cluster.url(first), socket, &token).await;
    assert_eq!(cluster.leader(), second);
    publish(&cluster, first, "chat:a", [json!(2)]).await;

    // And back, while the former server still waits for a client.
    let name = &cluster.members[first].name;
    assert_eq!(cluster.admin(first, &["transfer", name]), Some(json!({ "leader": name })));
    cluster.serves(first);
    cluster.serves(second);
    assert_eq!(ann.resume().await.topics["chat:a"]["replayed"], 2);
    assert_eq!([ann.expect_publication("chat:a").await, ann.expect_publication("chat:a").await], [1, 2]);
    // Her node's link of the first term ends within this time, and she must not be on it.
    assert_eq!(ann.publication_within(std::time::Duration::from_secs(15)).await.unwrap(), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transfer_to_a_node_that_has_failed_is_refused_and_disturbs_nobody() {
    let mut cluster = Cluster::start("serve", "");
    let leader = cluster.leader();
    let (failed, other, token) = ((leader + 1) % 3, (leader + 2) % 3, cluster.login(leader));
    let (mut socket, _) = with_token(&cluster.url(leader), MOVES).await;
    cluster.kill(failed);
    let transfer = format!("POST /admin/cluster/transfer?node={}", cluster.members[failed].name);
    let (status, answer) = cluster.http(leader, &transfer, &token, &Value::Null).unwrap();
    assert!(status == 409 && answer.to_string().contains("does not answer"), "{status} {answer}");
    socket.send_text(request(2, "system:ping", &Value::Null)).await;
    assert_eq!(receive(&mut socket).await["success"], true);
    assert_eq!(cluster.admin(leader, &["transfer"]).unwrap()["leader"], cluster.members[other].name);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_stops_closes_an_existing_client_with_1012_after_its_answers() {
    let mut cluster = Cluster::start("serve", "demo.enabled = true");
    let follower = (cluster.leader() + 1) % 3;
    cluster.serves(follower);
    let mut socket = MockWebSocket::connect(&cluster.url(follower)).await;
    socket.send_text(request(1, "demo:slow", &json!({ "ms": 2_000 }))).await;
    // The server has spoken last, so the follower cannot tell that the client waits.
    socket.send_text(request(2, "system:ping", &Value::Null)).await;
    assert_eq!(receive(&mut socket).await["success"], true);
    cluster.signal(follower, "-TERM");
    assert_eq!(receive(&mut socket).await["success"], true);
    assert!(matches!(socket.receive().await, MockFrame::Close { code: 1012, .. }));
    drop(socket);
    cluster.wait_for_exit(follower);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_stops_closes_a_graphql_socket_with_1012() {
    let mut cluster = Cluster::start("serve", "graphql.enabled = true");
    let follower = (cluster.leader() + 1) % 3;
    cluster.serves(follower);
    let url = format!("ws://{}/graphql", cluster.members[follower].web);
    let mut socket = MockWebSocket::connect_with(&url, "graphql-transport-ws").await;
    socket.send_text(r#"{"type":"connection_init"}"#).await;
    assert_eq!(receive(&mut socket).await["type"], "connection_ack");
    cluster.signal(follower, "-TERM");
    assert!(matches!(socket.receive().await, MockFrame::Close { code: 1012, .. }));
    drop(socket);
    cluster.wait_for_exit(follower);
}
