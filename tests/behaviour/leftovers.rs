//! What a client has asked for leaves nothing behind that counts for no limit.

use std::sync::Arc;

use futures_util::{SinkExt, StreamExt};
use helios::base::DurationOption;
use helios::client::{Client, ClientOptions, Received};
use helios::config::Config;
use helios::dispatch::{Context, MethodError, MethodOptions, Starling};
use helios::identity::Principal;
use helios::protocol::{Dialect, Outgoing, Payload, RequestId};
use helios::session::{ProxyMode, ResumeRequest, StateProvider};
use helios::testing::{MockStarling, TestServer};
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use tokio_tungstenite::connect_async;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;

use crate::bombs::MEASURED;
use crate::jobs::{ask, refused};
use crate::restarts::Server;
use crate::wait::until;

#[tokio::test]
async fn a_session_that_is_not_persisted_keeps_no_names_of_removed_values() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    for value in [json!(1), Value::Null] {
        ask(&mut peer, "starling:set", json!({ "name": "a", "value": value })).await;
    }
    let starling = server.starlings().filter(|_| true).remove(0);
    assert_eq!(starling.data().take_changed(), []);
    drop(peer);

    let ended = MockStarling::connect(server.ws_url()).await;
    let starling = server.starlings().get(ended.session().parse().unwrap()).unwrap().starling();
    starling.revoke();
    starling.set("a", &1).unwrap();
    starling.unset("a");
    assert_eq!(starling.data().take_changed(), []);
}

#[tokio::test]
async fn only_the_start_of_a_long_topic_without_a_handler_is_remembered() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    peer.notify(&"a".repeat(100_000), &json!(1)).await.unwrap();
    let error = format!("{:?}", peer.expect(|it| matches!(it, Received::Error { .. })).await.unwrap());
    assert!(error.contains("TOPIC_NOT_HANDLED") && error.len() < 1_000, "{} bytes", error.len());
}

#[tokio::test]
async fn reads_and_pauses_end_with_their_session() {
    let never = async |_: Context, _: Value| std::future::pending::<Result<(), MethodError>>().await;
    let options = MethodOptions::default().read_only();
    let server =
        TestServer::start_with(|_| {}, move |builder| builder.method_with("app:read", options, never));
    let mut peer = server.peer().await;
    let slow =
        [("demo:slow", json!({ "ms": 60_000 })), ("demo:progress", json!({ "steps": 99, "stepMs": 1_000 }))];
    for (method, payload) in slow.into_iter().chain([("app:read", json!({}))]) {
        peer.send_request(method, Some(&payload)).await.unwrap();
    }
    let in_flight = || server.connection_metrics().in_flight.get();
    until("all wait", || in_flight() == 3).await;
    drop(peer);
    until("all have ended", || in_flight() == 0).await;
}

#[tokio::test]
async fn the_notifications_that_the_demo_delays_are_bounded() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    let later = json!({ "topic": "a", "data": "x".repeat(1_000_000), "delayMs": 60_000 });
    for _ in 0..33 {
        ask(&mut peer, "demo:later", later.clone()).await;
    }
    assert_eq!(refused(&mut peer, "demo:later", later).await.0, "METHOD_BUSY");
}

#[tokio::test]
async fn only_one_upgrade_of_a_polling_client_is_free_of_the_limits_of_connections() {
    let server = TestServer::start_with(|config| config.connections.max_per_address = 1, |builder| builder);
    let opened = crate::http::get(&server, "/socket.io/?EIO=4&transport=polling").await.2;
    let sid = serde_json::from_str::<Value>(&opened[1..]).unwrap()["sid"].take();
    let url = format!(
        "ws://{}/socket.io/?EIO=4&transport=websocket&sid={}",
        server.address(),
        sid.as_str().unwrap()
    );
    let _probe = connect_async(&url).await.unwrap();
    let refusal = connect_async(&url).await.map(drop).unwrap_err().to_string();
    assert!(refusal.contains("429"), "{refusal}");
}

#[tokio::test]
async fn what_is_kept_while_a_client_waits_has_a_limited_length() {
    let server = TestServer::start();
    let (mut peer, long) = (server.peer().await, "a".repeat(5_000));
    assert_eq!(refused(&mut peer, "kv:watch", json!({ "prefix": long })).await.0, "VALIDATION_ERROR");

    let mut handshake = format!("ws://{}/graphql", server.address()).into_client_request().unwrap();
    handshake.headers_mut().insert("sec-websocket-protocol", "graphql-transport-ws".parse().unwrap());
    let (mut socket, _) = connect_async(handshake).await.unwrap();
    let start = json!({ "type": "subscribe", "id": long, "payload": { "query": "{ __typename }" } });
    for message in [json!({ "type": "connection_init" }), start] {
        socket.send(message.to_string().into()).await.unwrap();
    }
    socket.next().await;
    let end = socket.next().await.unwrap().unwrap();
    assert!(end.is_close(), "{end}");
}

#[tokio::test]
async fn the_values_that_a_server_has_started_with_leave_its_memory_when_they_are_deleted() {
    let directory = tempfile::tempdir().unwrap();
    let keys = || (0..100).map(|number| format!("key{number}"));
    let first = Server::start_with(directory.path(), &MEASURED);
    let mut client = MockStarling::connect(&first.url).await;
    for key in keys() {
        client.request("kv:set", json!({ "key": key, "value": "x".repeat(1_000_000) })).await.unwrap();
    }
    first.kill();
    let server = Server::start_with(directory.path(), &MEASURED);
    let (mut client, before) = (MockStarling::connect(&server.url).await, server.resident_bytes());
    for key in keys() {
        client.request("kv:delete", json!({ "key": key })).await.unwrap();
    }
    until("half of their memory is free", || server.resident_bytes() + 50_000_000 < before).await;
}

#[tokio::test]
async fn the_field_peer_counts_for_the_requests_in_flight() {
    let server =
        TestServer::start_with(|config| config.connections.proxy = ProxyMode::ById, |builder| builder);
    let mut client = MockStarling::connect(server.ws_url()).await;
    let itself = json!({ "starling": client.session(), "ballast": vec![json!({ "": 0 }); 5_000] });
    let (itself, ids) = (Payload::json(&itself).unwrap(), [(); 3].map(|()| RequestId::generate()));
    for id in &ids {
        let request =
            Outgoing::Request { id, method: "a:b", payload: None, peer: Some(itself.as_raw()), trace: None };
        client.peer().send(&request).await.unwrap();
    }
    let refusal = client.peer().answer(&ids[2]).await.unwrap_err().to_string();
    assert!(refusal.contains("REQUEST_LIMIT_EXCEEDED"), "{refusal}");
}

#[tokio::test]
async fn idle_sockets_and_waiting_requests_keep_no_large_message() {
    let directory = tempfile::tempdir().unwrap();
    let server = Server::start_with(directory.path(), &MEASURED);
    let (before, mut idle) = (server.resident_bytes(), Vec::new());
    let assert_small = |what: &str| {
        let grown = server.resident_bytes().saturating_sub(before) >> 20;
        assert!(grown < 60, "{grown} MiB for {what}");
    };
    for _ in 0..100 {
        let mut peer = Client::connect(&server.url, &ClientOptions::default()).await.unwrap();
        ask(&mut peer, "demo:slow", json!({ "ms": 0, "ballast": "x".repeat(1_000_000) })).await;
        idle.push(peer);
    }
    assert_small("idle sockets");

    let url = server.url.replace("ws://", "http://").replace("/ws", "/api/v1/rpc/demo:slow");
    let post = crate::http::agent().post(url).header("accept", "text/event-stream");
    let body = json!({ "ms": 60_000, "ballast": vec![json!({ "": 0 }); 200_000] }).to_string();
    let _stream = post.content_type("application/json").send(body).unwrap();
    assert_small("a request");
}

#[test]
fn a_resume_whose_request_is_dropped_leaves_no_session() {
    let restored = Arc::new(Semaphore::new(0));
    let gate = Arc::clone(&restored);
    let restore = move |_: Starling, _: Value| {
        let gate = Arc::clone(&gate);
        async move { gate.acquire().await.map(drop).or(Ok(())) }
    };
    let provider = StateProvider::new("app", async |_: Starling| Ok(json!(1)), restore);
    let ttl = |config: &mut Config| config.sessions.disconnection_ttl = DurationOption::millis(1);
    let server = TestServer::start_with(ttl, |builder| builder.state(provider));
    let sessions = || server.starlings().filter(|_| true).len();
    actix_rt::System::new().block_on(async {
        let token = MockStarling::connect(server.ws_url()).await.token().to_owned();
        until("its session has ended", || sessions() == 0).await;
        let claim = ResumeRequest { token, ..ResumeRequest::default() };
        tokio::select! {
            _ = server.starlings().resume_session(claim, Dialect::LEGACY, Principal::anonymous()) => panic!(),
            () = until("its state is being restored", || sessions() == 1) => {}
        }
        restored.add_permits(1);
        until("the new session has ended", || sessions() == 0).await;
    });
}
