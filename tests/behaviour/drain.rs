//! The end in order.

use std::sync::Arc;
use std::time::{Duration, Instant};

use helios::app::DrainOutcome;
use helios::base::DurationOption;
use helios::client::{Client, ClientError, ClientOptions, ConnectError, Received};
use helios::dispatch::Context;
use helios::testing::{MockFrame, MockStarling, MockWebSocket, TestServer};
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use crate::cluster_follower_drain::next_text;
use crate::http::{agent, ask, get};
use crate::wait::{PATIENCE, found, gated_server, slow_disk, until};

#[tokio::test]
async fn peers_are_told_requests_are_finished_and_everybody_is_closed() {
    let (mut server, gate) = gated_server(|config| config.gateway.drain_window = DurationOption::millis(700));
    let (mut ours, mut existing) = (server.peer().await, server.plain_peer().await);
    let slow = existing.send_request("gated:echo", Some(&json!("done"))).await.unwrap();
    existing.request("demo:echo", &json!(1)).await.unwrap();
    let drained = server.drain();

    let Received::Notification { topic, data, .. } = ours.receive().await.unwrap() else { panic!() };
    assert_eq!(topic, "system:draining");
    assert!(data["reconnect_after_ms"].as_u64().unwrap() <= 700, "{data}");
    assert_eq!(ours.request("demo:echo", &json!(2)).await.unwrap(), json!(2), "still served");
    assert_eq!(get(&server, "/ready").await.0, 503);
    assert_eq!(get(&server, "/health").await.0, 200);
    match Client::connect(server.ws_url(), &ClientOptions::default()).await {
        Err(ConnectError::Refused { status, headers, .. }) => {
            assert_eq!((status.as_u16(), &headers["retry-after"]), (503, &"1".parse().unwrap()));
        }
        other => panic!("{other:?}"),
    }

    gate.add_permits(1);
    assert_eq!(existing.answer(&slow).await.unwrap(), json!("done"), "an accepted request is answered");
    for peer in [&mut ours, &mut existing] {
        assert!(matches!(peer.receive().await.unwrap_err(), ClientError::Closed(Some(1012))));
    }
    let drained = tokio::task::spawn_blocking(move || drained.recv_timeout(PATIENCE)).await.unwrap();
    assert_eq!(drained.unwrap(), DrainOutcome::Completely);
}

#[tokio::test]
async fn a_request_that_waits_between_two_writes_is_not_refused() {
    let mut server = TestServer::start();
    let (mut ann, mut other) = (MockStarling::connect(server.ws_url()).await, server.peer().await);
    let (disk, mut ids) = (slow_disk(&server).await, Vec::new());
    for method in ["demo:progress", "demo:echo", "demo:progress"] {
        ids.push(ann.peer().send_request(method, Some(&json!({}))).await.unwrap());
    }
    until("both writes wait", || server.connection_metrics().in_flight.get() == 2).await;
    let _drained = server.drain();
    found("requests are refused", async || other.request("demo:echo", &json!(1)).await.err()).await;
    drop(disk);
    assert_eq!(ann.peer().answer(&ids[1]).await.unwrap(), json!({}));
}

#[tokio::test]
async fn a_client_that_resumes_in_the_last_moment_is_not_told_that_its_session_has_ended() {
    let server = TestServer::start();
    let mut ann = MockStarling::connect(server.ws_url()).await;
    ann.cut();
    let mut socket =
        MockWebSocket::connect_with(server.ws_url(), "helios-starling.v1, helios-starling.resume").await;
    server.starlings().abandon_all();
    let resume = json!({
        "protocol": "helios-starling", "version": "1.0.0", "timestamp": 1, "type": "notification",
        "notification": { "topic": "starling:resume", "data": { "token": ann.token() } },
    });
    socket.send_text(resume.to_string()).await;
    assert_eq!(socket.receive().await, MockFrame::Close { code: 1012, reason: "the server restarts".into() });
}

#[tokio::test]
async fn a_drain_has_an_end() {
    let mut server = TestServer::start_with(
        |config| config.gateway.drain_timeout = DurationOption::millis(200),
        |builder| builder,
    );
    let mut peer = server.plain_peer().await;
    peer.send_request("demo:slow", Some(&json!({"ms": 60_000}))).await.unwrap();
    peer.request("demo:echo", &json!(1)).await.unwrap();
    let begin = Instant::now();
    let drained = server.drain();
    assert!(matches!(peer.receive().await.unwrap_err(), ClientError::Closed(Some(1012))));
    let drained = tokio::task::spawn_blocking(move || drained.recv_timeout(PATIENCE)).await.unwrap();
    assert!(matches!(drained.unwrap(), DrainOutcome::Partly { requests: 1, peers: 0 }), "{drained:?}");
    assert!(begin.elapsed() < Duration::from_secs(5));
}

#[tokio::test]
async fn a_client_that_is_connected_in_the_last_moment_is_told_to_come_back() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    server.starlings().abandon_all();
    assert!(matches!(peer.receive().await.unwrap_err(), ClientError::Closed(Some(1012))));
}

#[tokio::test]
async fn a_provider_can_make_the_requests_that_its_answer_needs() {
    let mut server = TestServer::start_with(|config| config.services.everyone = true, |builder| builder);
    let (mut provider, mut caller) = (server.peer().await, server.peer().await);
    provider.request("services:provide", &json!({ "methods": [{ "name": "shop:buy" }] })).await.unwrap();
    let call = caller.send_request("shop:buy", Some(&json!(1))).await.unwrap();
    let asked = provider.expect(|it| matches!(it, Received::Request { .. })).await.unwrap();
    let Received::Request { id, .. } = asked else { unreachable!() };
    let _drained = server.drain();
    found("others are refused", async || caller.request("demo:echo", &json!(1)).await.err()).await;
    let price = provider.request("demo:echo", &json!(7)).await.unwrap();
    provider.respond(&id, &price).await.unwrap();
    assert_eq!(caller.answer(&call).await.unwrap(), 7);
}

#[tokio::test]
async fn a_provider_that_always_owes_an_answer_does_not_prolong_the_drain() {
    let mut server = TestServer::start_with(|config| config.services.everyone = true, |builder| builder);
    let mut provider = server.peer().await;
    let methods = json!({ "methods": [{ "name": "shop:buy" }], "concurrency": 10 });
    provider.request("services:provide", &methods).await.unwrap();
    let (mut owed, mut drained) = (None, None);
    // It answers a call of its own when it has the next one, or that is refused.
    while owed.is_some() || drained.is_none() {
        provider.send_request("shop:buy", Some(&json!(1))).await.unwrap();
        let fits =
            |it: &_| matches!(it, Received::Request { .. } | Received::Response { result: Err(_), .. });
        let next = match provider.expect(fits).await.unwrap() {
            Received::Request { id, .. } => Some(id),
            _ => None,
        };
        if let Some(id) = std::mem::replace(&mut owed, next) {
            provider.respond(&id, &json!(1)).await.unwrap();
        }
        drained.get_or_insert_with(|| server.drain());
    }
    drop(provider);
    assert_eq!(drained.unwrap().recv_timeout(PATIENCE).unwrap(), DrainOutcome::Completely);
}

#[tokio::test]
async fn an_event_source_gets_an_empty_stream_instead_of_503() {
    let (mut server, gate) = gated_server(|config| config.gateway.drain_timeout = DurationOption::secs(60));
    let mut peer = server.peer().await;
    peer.send_request("gated:echo", Some(&json!(1))).await.unwrap();
    peer.request("demo:echo", &json!(1)).await.unwrap();
    let _drained = server.drain();
    found("requests are refused", async || peer.request("demo:echo", &json!(1)).await.err()).await;
    for path in ["/api/v1/topics/demo:a/stream", "/api/v1/topics/demo:*/stream"] {
        assert_eq!(get(&server, path).await.0, 503);
        let (status, _, body) = ask(&server, "GET", path, &[("accept", "text/event-stream")]).await;
        assert_eq!((status, &*body), (200, ": the server is unavailable, try again\n"));
    }
    let metrics = get(&server, "/metrics").await.2;
    let is_refusals = |line: &str| line.contains("/stream") && line.contains("503") && line.ends_with(" 4");
    assert!(metrics.lines().any(is_refusals), "{metrics}");
    gate.add_permits(1);
}

#[tokio::test]
async fn the_only_call_of_a_socket_io_client_is_refused_without_an_acknowledgement() {
    let (mut server, gate) = gated_server(|config| config.gateway.drain_timeout = DurationOption::secs(60));
    let url = format!("ws://{}/socket.io/?EIO=4&transport=websocket", server.address());
    let (mut peer, mut socket) = (server.peer().await, MockWebSocket::connect(&url).await);
    socket.send_text("40").await;
    while !next_text(&mut socket).await.starts_with("40") {}
    peer.send_request("gated:echo", Some(&json!(1))).await.unwrap();
    until("it runs", || server.connection_metrics().in_flight.get() == 1).await;
    let _drained = server.drain();
    while peer.request("system:ping", &json!(null)).await.is_ok() {}
    socket.send_text(r#"421["system:ping"]"#).await;
    let mut packet = String::new();
    while !packet.contains("SERVER_DRAINING") {
        packet = next_text(&mut socket).await;
    }
    assert!(packet.starts_with(r#"42["exception""#), "{packet}");
    gate.add_permits(1);
}

pub(crate) async fn graphql_socket(server: &TestServer) -> MockWebSocket {
    let url = format!("ws://{}/graphql", server.address());
    let mut socket = MockWebSocket::connect_with(&url, "graphql-transport-ws").await;
    socket.send_text(r#"{"type":"connection_init"}"#).await;
    socket.receive().await;
    socket
}

pub(crate) fn operation(id: usize, query: &str) -> String {
    json!({ "type": "subscribe", "id": id.to_string(), "payload": { "query": query } }).to_string()
}

#[tokio::test]
async fn a_graphql_operation_that_comes_too_late_is_not_completed() {
    let (mut server, gate) = gated_server(|config| config.gateway.drain_timeout = DurationOption::secs(60));
    let (mut peer, mut socket) = (server.peer().await, graphql_socket(&server).await);
    peer.send_request("gated:echo", Some(&json!(1))).await.unwrap();
    peer.request("demo:echo", &json!(1)).await.unwrap();
    let _drained = server.drain();
    found("requests are refused", async || peer.request("demo:echo", &json!(1)).await.err()).await;
    socket.send_text(operation(1, r#"subscription { topic(name: "demo:a") { data } }"#)).await;
    socket.send_text(operation(2, r#"subscription { keyChanges(prefix: "") }"#)).await;
    socket.send_text(operation(3, "{ demoEcho }")).await;
    socket.send_text(r#"{"type":"ping"}"#).await;
    assert!(matches!(socket.receive().await, MockFrame::Text(text) if text.contains("pong")));
    gate.add_permits(1);
    assert!(matches!(socket.receive().await, MockFrame::Close { code: 1012, .. }));
}

#[tokio::test]
async fn a_graphql_batch_keeps_the_results_of_the_mutations_that_have_run() {
    let (mut server, gate) = gated_server(|config| config.gateway.drain_timeout = DurationOption::secs(60));
    let (mut peer, url) = (server.peer().await, format!("{}/graphql", server.http_url()));
    let mutation = json!({ "query": r#"mutation { call(method: "gated:echo", payload: 1) }"# });
    let batch = json!([mutation, mutation]).to_string();
    let posted = std::thread::spawn(move || agent().post(url).content_type("application/json").send(batch));
    until("the first runs", || server.connection_metrics().in_flight.get() == 1).await;
    let _drained = server.drain();
    found("requests are refused", async || peer.request("demo:echo", &json!(1)).await.err()).await;
    gate.add_permits(1);
    let mut answer = posted.join().unwrap().unwrap();
    let all: Value = serde_json::from_reader(answer.body_mut().as_reader()).unwrap();
    assert_eq!((answer.status().as_u16(), &all[0]), (200, &json!({ "data": { "call": 1 } })), "{all}");
    assert_eq!(all[1]["errors"][0]["extensions"]["code"], "SERVER_DRAINING");
}

#[tokio::test]
async fn a_slow_reader_of_graphql_gets_the_results_that_were_finished() {
    let gate = Arc::new(Semaphore::new(0));
    let permits = Arc::clone(&gate);
    let large = move |_: Context, _: Value| {
        let permit = Arc::clone(&permits).acquire_owned();
        async move {
            permit.await.unwrap().forget();
            Ok("x".repeat(300_000))
        }
    };
    let mut server = TestServer::start_with(|_| {}, |builder| builder.method("gated:large", large));
    let mut socket = graphql_socket(&server).await;
    socket.send_text(operation(0, r#"subscription { topic(name: "demo:a") { data } }"#)).await;
    // More than the buffers of the socket hold.
    for id in 1..=50 {
        socket.send_text(operation(id, r#"mutation { call(method: "gated:large") }"#)).await;
    }
    for running in (1..=50).rev() {
        until("one more has finished", || server.connection_metrics().in_flight.get() == running).await;
        gate.add_permits(1);
    }
    let (mut other, _drained) = (server.peer().await, server.drain());
    while other.receive().await.is_ok() {}
    let mut completed = 0;
    let end = loop {
        match socket.receive().await {
            MockFrame::Text(text) if !text.contains("errors") => {
                completed += usize::from(text.contains("complete"))
            }
            other => break other,
        }
    };
    assert_eq!((completed, end), (50, MockFrame::Close { code: 1012, reason: "the server restarts".into() }));
}

#[tokio::test]
async fn an_interrupted_graphql_mutation_gets_a_result_so_that_it_is_not_repeated() {
    let (mut server, _gate) = gated_server(|config| config.gateway.drain_timeout = DurationOption::secs(1));
    let mut socket = graphql_socket(&server).await;
    socket.send_text(operation(1, r#"mutation { call(method: "gated:echo", payload: 1) }"#)).await;
    until("it runs", || server.connection_metrics().in_flight.get() == 1).await;
    let _drained = server.drain();
    assert!(matches!(socket.receive().await, MockFrame::Text(text) if text.contains("CONNECTION_CLOSED")));
}

#[tokio::test]
async fn the_backlog_of_a_graphql_client_waits_for_its_turn() {
    let (server, gate) = gated_server(|_| {});
    let mut socket = graphql_socket(&server).await;
    for id in 0..150 {
        socket.send_text(operation(id, r#"mutation { call(method: "gated:echo", payload: 1) }"#)).await;
    }
    until("the limit is reached", || server.connection_metrics().in_flight.get() == 100).await;
    gate.add_permits(150);
    for _ in 0..2 * 150 {
        assert!(matches!(socket.receive().await, MockFrame::Text(text) if !text.contains("errors")));
    }
    for id in 0..=100 {
        socket.send_text(operation(id, r#"subscription { topic(name: "demo:a") { data } }"#)).await;
    }
    assert!(matches!(socket.receive().await, MockFrame::Close { code: 4400, .. }), "these never end");
}

#[tokio::test]
async fn the_backlog_of_a_graphql_client_ends_with_its_socket() {
    let (server, _gate) = gated_server(|_| {});
    let mut socket = graphql_socket(&server).await;
    for id in 0..110 {
        socket.send_text(operation(id, r#"mutation { call(method: "gated:echo", payload: 1) }"#)).await;
    }
    until("the limit is reached", || server.connection_metrics().in_flight.get() == 100).await;
    drop(socket);
    until("its session has ended", || server.starlings().count() == 0).await;
}
