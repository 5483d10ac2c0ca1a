//! The limits of disconnected sessions, and the share that each user has of them.

use helios::base::ByteSize;
use helios::config::Config;
use helios::dispatch::{Context, MethodError};
use helios::session::SessionMetrics;
use helios::testing::{MockStarling, TestServer};
use serde_json::{Value, json};

use crate::accounts::{logged_in, server_with};
use crate::wait::until;

/// Connects, makes requests without acknowledging anything, and loses the connection.
async fn leave(server: &TestServer, token: Option<&Value>, requests: &[(&str, Value)]) -> MockStarling {
    let mut peer = MockStarling::connect(server.ws_url()).await;
    if let Some(token) = token {
        peer.request("auth:authenticate", json!({ "accessToken": token })).await.unwrap();
        peer.refresh().await;
    }
    for (method, payload) in requests {
        peer.request(method, payload.clone()).await.unwrap();
    }
    peer.cut();
    until("it is disconnected", || server.starlings().count() == 0).await;
    peer
}

fn disconnected(server: &TestServer) -> i64 {
    server.metrics().group::<SessionMetrics>().disconnected.get()
}

#[tokio::test]
async fn messages_of_strangers_leave_room_for_those_of_users() {
    let server = server_with(|config| config.sessions.waiting_bytes_max = ByteSize::mib(1));
    let token = logged_in(&server, "ann").await["accessToken"].clone();
    let mut ann = leave(&server, Some(&token), &[]).await;
    let to_ann = server.starlings().filter(|_| true).pop().unwrap();
    for _ in 0..3 {
        leave(&server, None, &[("system:methods", Value::Null)]).await;
    }
    assert!(server.metrics().group::<SessionMetrics>().waiting_bytes.get() > 1 << 20);
    let stranger = server.starlings().filter(|it| it.principal().name().is_none()).pop().unwrap();
    assert!(stranger.notify("news", &1).is_err());
    to_ann.notify("news", &1).unwrap();
    assert!(ann.resume().await.recovered);
}

#[tokio::test]
async fn sessions_of_strangers_leave_room_for_those_of_users() {
    let server = server_with(|config| config.sessions.disconnected_max = 128);
    let token = logged_in(&server, "ann").await["accessToken"].clone();
    for _ in 0..130 {
        leave(&server, None, &[]).await;
    }
    assert_eq!(disconnected(&server), 128);
    assert!(leave(&server, Some(&token), &[]).await.resume().await.recovered);
}

#[tokio::test]
async fn the_memory_of_disconnected_sessions_is_limited() {
    let long = |bytes: usize| "x".repeat(bytes);
    let set = ("starling:set", json!({ "name": "a", "value": long(60_000) }));
    let watch = ("kv:watch", json!({ "key": long(4_000) }));
    let filter: Vec<String> = (0..100).map(|number| format!("{number}{}", long(250))).collect();
    let subscribe = |topic| ("topic:subscribe", json!({ "topic": topic, "filter": { "a": filter } }));
    let message = ("demo:topic", json!({ "topic": "news", "data": long(60_000) }));
    for requests in [vec![set], vec![watch; 4], vec![subscribe("demo:a"), subscribe("demo:b")], vec![message]]
    {
        let server = server_with(|config| config.sessions.disconnected_bytes_max = ByteSize::kib(100));
        let token = logged_in(&server, "ann").await["accessToken"].clone();
        let mut first = leave(&server, Some(&token), &requests).await;
        for _ in 0..3 {
            leave(&server, Some(&token), &requests).await;
        }
        assert_eq!(disconnected(&server), 2, "{}", requests[0].0);
        leave(&server, Some(&token), &[]).await;
        assert_eq!(disconnected(&server), 3, "a small one always waits");
        assert!(first.resume().await.recovered);
        first.request("starling:end", Value::Null).await.unwrap();
        first.cut();
        leave(&server, Some(&token), &requests).await;
        assert_eq!(disconnected(&server), 3, "a resume makes room");
    }
}

#[tokio::test]
async fn what_requests_add_after_the_disconnect_counts_too() {
    let limit = |config: &mut Config| config.sessions.disconnected_bytes_max = ByteSize::kib(32);
    let (gate, opened) = tokio::sync::watch::channel(false);
    let keep = move |context: Context, _: Value| {
        let mut opened = opened.clone();
        async move {
            opened.wait_for(|is_open| *is_open).await.unwrap();
            // Few bytes, but many names.
            (0..500).for_each(|name| context.starling().set(&name.to_string(), &1).unwrap());
            Ok::<_, MethodError>(())
        }
    };
    let server = TestServer::start_with(limit, |builder| builder.method("app:keep", keep));
    let mut peer = MockStarling::connect(server.ws_url()).await;
    peer.peer().send_request("app:keep", Some(&json!({}))).await.unwrap();
    peer.request("demo:echo", Value::Null).await.unwrap();
    peer.cut();
    until("it waits", || disconnected(&server) == 1).await;
    gate.send_replace(true);
    until("it has ended", || disconnected(&server) == 0).await;
}
