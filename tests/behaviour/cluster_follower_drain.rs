//! A follower that stops drains the connections of busy clients that cannot resume.

use helios::client::{Client, Received};
use helios::testing::{MockFrame, MockWebSocket};
use serde_json::{Value, json};

use crate::cluster_clients::{connect, start};
use crate::cluster_nodes::Cluster;
use crate::jobs::{ask, enqueue, held};

/// A cluster, its leader and a follower, and a client of the leader.
pub(crate) async fn start_with(config: &str) -> (Cluster, [usize; 2], Client) {
    let (cluster, token) = start(&format!("limits.enabled = false\nservices.everyone = true\n{config}"));
    let leader = cluster.leader();
    let client = connect(&cluster, leader, &token).await;
    (cluster, [leader, (leader + 1) % 3], client)
}

pub(crate) fn shop() -> Value {
    json!({ "methods": [{ "name": "shop:buy" }], "concurrency": 10 })
}

pub(crate) async fn next_text(socket: &mut MockWebSocket) -> String {
    match socket.receive().await {
        MockFrame::Text(text) => text,
        other => panic!("{other:?}"),
    }
}

/// Sends `call` until it is refused, and expects an answer to each other one before the close. The
/// provider answers a call only when it has the next, so the socket is never idle.
pub(crate) async fn overlap_calls(
    mut socket: MockWebSocket,
    call: &str,
    provider: &mut Client,
    stop: impl Fn(),
) {
    ask(provider, "services:provide", shop()).await;
    let is_call = |it: &_| matches!(it, Received::Request { .. });
    socket.send_text(call).await;
    let mut running = Some(provider.expect(is_call).await.unwrap());
    stop();
    while let Some(Received::Request { id, .. }) = running {
        socket.send_text(call).await;
        running = tokio::select! {
            next = provider.expect(is_call) => Some(next.unwrap()),
            refusal = next_text(&mut socket) => {
                assert!(refusal.contains("SERVER_DRAINING"), "{refusal}");
                None
            }
        };
        provider.respond(&id, &json!("bought")).await.unwrap();
        assert!(next_text(&mut socket).await.contains("bought"));
    }
    assert!(matches!(socket.receive().await, MockFrame::Close { .. }));
}

pub(crate) async fn events_socket(cluster: &Cluster, node: usize) -> MockWebSocket {
    MockWebSocket::connect_with(&cluster.url(node), "helios-events.v1").await
}

async fn emit(socket: &mut MockWebSocket, event: &str, data: Value, ack: Option<u8>) {
    socket.send_text(json!({ "event": event, "data": data, "ack": ack }).to_string()).await;
}

async fn succeed(socket: &mut MockWebSocket, method: &str, data: Value) {
    emit(socket, method, data, Some(9)).await;
    let answer = next_text(socket).await;
    assert!(answer.contains(r#""ack":9"#) && !answer.contains("error"), "{method}: {answer}");
}

/// Receives a call, and returns the message that answers it.
async fn take_call(provider: &mut MockWebSocket) -> String {
    let call: Value = serde_json::from_str(&next_text(provider).await).unwrap();
    json!({ "ack": call["ack"], "data": "bought" }).to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_call_of_a_client_that_is_never_idle_is_answered_or_refused() {
    let (cluster, [_, follower], mut provider) = start_with("").await;
    let (socket, call) = (events_socket(&cluster, follower).await, r#"{"event":"shop:buy","ack":1}"#);
    overlap_calls(socket, call, &mut provider, || cluster.signal(follower, "-TERM")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_is_removed_drains_its_clients() {
    let (mut cluster, [leader, follower], mut provider) = start_with("").await;
    let (socket, call) = (events_socket(&cluster, follower).await, r#"{"event":"shop:buy","ack":1}"#);
    let remove = || drop(cluster.admin(leader, &["remove", &cluster.members[follower].name]).unwrap());
    overlap_calls(socket, call, &mut provider, remove).await;
    cluster.wait_for_failure(follower);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_provider_finishes_its_calls_and_later_ones_wait_for_its_return() {
    let (mut cluster, [leader, follower], mut caller) = start_with("jobs.everyone = true").await;
    let mut provider = events_socket(&cluster, follower).await;
    succeed(&mut provider, "services:provide", shop()).await;
    let running = caller.send_request("shop:buy", None).await.unwrap();
    let answer = take_call(&mut provider).await;
    cluster.signal(follower, "-TERM");
    // A long poll returns when the refusal has begun.
    succeed(&mut provider, "jobs:lease", json!({ "worker": "w", "types": ["mail"], "waitMs": 60_000 })).await;

    // By now it gets no more calls, but may make those that its answer needs.
    let waiting = caller.send_request("shop:buy", None).await.unwrap();
    emit(&mut provider, "shop:buy", Value::Null, Some(9)).await;
    let nested = take_call(&mut provider).await;
    provider.send_text(nested).await;
    assert!(next_text(&mut provider).await.contains("bought"));
    provider.send_text(answer).await;
    assert_eq!(caller.answer(&running).await.unwrap(), "bought");
    assert!(matches!(provider.receive().await, MockFrame::Close { code: 1012, .. }));
    drop(provider);
    cluster.wait_for_exit(follower);

    let mut provider = events_socket(&cluster, leader).await;
    emit(&mut provider, "services:provide", shop(), None).await;
    let answer = take_call(&mut provider).await;
    provider.send_text(answer).await;
    assert_eq!(caller.answer(&waiting).await.unwrap(), "bought");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lease_is_renewed_while_other_calls_are_refused() {
    let (cluster, [_, follower], mut provider) = start_with("jobs.everyone = true").await;
    ask(&mut provider, "services:provide", shop()).await;
    enqueue(&mut provider, "mail", json!({})).await;
    let poll = json!({ "worker": "w", "types": ["mail"], "waitMs": 60_000 });
    let mut worker = events_socket(&cluster, follower).await;
    emit(&mut worker, "jobs:lease", poll.clone(), Some(1)).await;
    let leased: Value = serde_json::from_str(&next_text(&mut worker).await).unwrap();
    // The drain waits for this call, which gets no answer.
    emit(&mut worker, "shop:buy", Value::Null, Some(2)).await;
    provider.expect(|it| matches!(it, Received::Request { .. })).await.unwrap();
    cluster.signal(follower, "-TERM");
    succeed(&mut worker, "jobs:lease", poll).await;
    emit(&mut worker, "system:ping", Value::Null, Some(3)).await;
    assert!(next_text(&mut worker).await.contains("SERVER_DRAINING"));
    succeed(&mut worker, "jobs:extend", held(&leased["data"]["jobs"][0])).await;
}
