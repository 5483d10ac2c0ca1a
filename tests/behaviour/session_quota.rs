//! The storage quota of sessions: nobody fills the store with them, and others go on.

use helios::base::{ByteSize, Clock};
use helios::client::{Client, ClientError, ClientOptions};
use helios::session::{SessionMetrics, StateProvider};
use helios::testing::{MockStarling, TestServer};
use serde_json::{Value, json};

use crate::accounts::{PASSWORD, admin, logged_in, peer_of, refused, server_with, text};
use crate::restarts::Server;
use crate::wait::until;

const MIB: usize = 1 << 20;

fn server() -> TestServer {
    server_with(|config| config.store.data_bytes_max = ByteSize::mib(8))
}

fn value(bytes: usize) -> Value {
    json!({ "name": "a", "value": "x".repeat(bytes) })
}

/// A session with a token; `None` if that is refused.
async fn session(url: &str, credential: Option<&str>) -> Option<Client> {
    let mut peer = Client::connect(url, &ClientOptions::default()).await.unwrap();
    if let Some(token) = credential {
        peer.request("auth:authenticate", &json!({ "accessToken": token })).await.unwrap();
    }
    succeeds(peer.request("starling:state", &Value::Null).await, "STORE_UNAVAILABLE").then_some(peer)
}

fn succeeds(result: Result<Value, ClientError>, or_code: &str) -> bool {
    match result {
        Ok(_) => true,
        Err(ClientError::Failed(it)) if it.code == or_code && it.message.contains("quota") => false,
        Err(error) => panic!("{error:?}"),
    }
}

/// Opens sessions with a value of so many bytes, until a token or a value is refused.
pub(crate) async fn fill(url: &str, credential: Option<&str>, bytes: usize) -> Vec<Client> {
    let mut peers = Vec::new();
    while let Some(mut peer) = session(url, credential).await
        && succeeds(peer.request("starling:set", &value(bytes)).await, "QUOTA_EXCEEDED")
    {
        peers.push(peer);
        assert!(peers.len() < 500, "nothing is refused");
    }
    peers
}

fn stored_bytes(server: &TestServer) -> usize {
    server.store().view().prefix(b"session:").map(|(key, entry)| key.len() + entry.value.len()).sum()
}

#[tokio::test]
async fn strangers_leave_room_for_the_application_for_users_and_for_a_login() {
    let server = server();
    let (url, token) = (server.ws_url(), text(&logged_in(&server, "ann").await["accessToken"]));
    let mut early = session(url, None).await.unwrap();
    let mut large = fill(url, None, 60_000).await;
    assert!((5 * MIB / 2..13 * MIB / 4).contains(&stored_bytes(&server)), "{}", stored_bytes(&server));
    let small = fill(url, None, 6_000).await;
    assert!(small.len() > 50 && session(url, None).await.is_none(), "{}", small.len());
    let login = json!({ "username": "ann", "password": PASSWORD });
    assert!(!succeeds(large[0].request("auth:login", &login).await, "STORE_UNAVAILABLE"));
    early.request("auth:login", &login).await.unwrap();
    let mut ann = session(url, Some(&token)).await.unwrap();
    assert_eq!(ann.request("starling:set", &value(60_000)).await.unwrap()["saved"], true);
    let mut root = peer_of(&server, &admin(&server).await).await;
    for key in 0..8 {
        root.request("kv:set", &json!({ "key": key.to_string(), "value": "x".repeat(MIB / 2) }))
            .await
            .unwrap();
    }
    assert!(server.metrics().group::<SessionMetrics>().quota_refusals.get() >= 4);
}

#[tokio::test]
async fn room_comes_back_when_a_value_shrinks_or_a_session_ends_or_logs_in() {
    let server = server();
    let token = text(&logged_in(&server, "ann").await["accessToken"]);
    let mut peers = fill(server.ws_url(), None, 60_000).await;
    let steps = [
        ("starling:set", value(1)),
        ("starling:end", Value::Null),
        ("auth:authenticate", json!({ "accessToken": token })),
    ];
    for (method, payload) in steps {
        for mut peer in peers.drain(..10) {
            peer.request(method, &payload).await.unwrap();
        }
        let more = fill(server.ws_url(), None, 60_000).await.len();
        assert!((5..12).contains(&more), "{method}: {more}");
    }
}

/// Revokes a session, and returns why its token is refused six minutes and a restart later.
async fn reason_after_a_while(has_state: bool, restarts_first: bool) -> String {
    let (directory, clock) = (tempfile::tempdir().unwrap(), Clock::manual(1_800_000_000_000));
    let start = || {
        let cart = StateProvider::new("cart", |_| async { Ok(json!(["book"])) }, |_, _| async { Ok(()) });
        let (path, clock) = (directory.path().to_owned(), clock.clone());
        TestServer::start_with(
            |config| config.store.data_dir = path,
            move |builder| if has_state { builder.clock(clock).state(cart) } else { builder.clock(clock) },
        )
    };
    let mut server = start();
    let mut ann = MockStarling::connect(server.ws_url()).await;
    if restarts_first {
        drop(server);
        server = start();
        until("it is loaded", || server.starlings().filter(|_| true).len() == 1).await;
    }
    server.starlings().filter(|_| true)[0].revoke();
    until("it is stored", || server.store().view().count(b"session:revoked:") == 1).await;
    drop(server);
    clock.advance_ms(6 * 60_000);
    let server = start();
    ann.cut();
    ann.set_url(server.ws_url());
    ann.resume().await.reason.unwrap()
}

#[tokio::test]
async fn a_revocation_takes_room_for_long_only_if_its_tokens_could_restore_a_state() {
    assert_eq!(reason_after_a_while(false, false).await, "session_ended");
    assert_eq!(reason_after_a_while(true, false).await, "revoked");
    assert_eq!(reason_after_a_while(true, true).await, "revoked");
}

#[tokio::test]
async fn many_accounts_leave_room_for_the_application_too() {
    let server = server_with(|config| config.store.data_bytes_max = ByteSize::mib(16));
    for name in ["ann", "bob", "eve", "joe"] {
        let token = text(&logged_in(&server, name).await["accessToken"]);
        assert!(fill(server.ws_url(), Some(&token), 60_000).await.len() > 15, "each has its megabyte");
    }
    assert!(stored_bytes(&server) < 23 * MIB / 2, "{}", stored_bytes(&server));
}

#[tokio::test]
async fn a_login_does_not_move_values_past_the_quota() {
    let server = server();
    let login = json!({ "accessToken": logged_in(&server, "ann").await["accessToken"] });
    for _ in 0..4 {
        for mut peer in fill(server.ws_url(), None, 60_000).await {
            succeeds(peer.request("auth:authenticate", &login).await, "STORE_UNAVAILABLE");
        }
    }
    assert!(stored_bytes(&server) < 5 * MIB, "{}", stored_bytes(&server));
}

#[tokio::test]
async fn a_graceful_restart_stores_the_messages_of_sessions_at_the_quota() {
    let directory = tempfile::tempdir().unwrap();
    let start = || Server::start_with(directory.path(), &[("HELIOS__STORE__DATA_BYTES_MAX", "4MiB")]);
    let server = start();
    let mut ann = MockStarling::connect(&server.url).await;
    fill(&server.url, None, 60_000).await;
    ann.request("demo:echo", json!("x".repeat(100_000))).await.unwrap();
    ann.cut();
    server.stop().await;
    let server = start();
    ann.set_url(&server.url);
    assert!(ann.resume().await.received.is_some());
}

#[tokio::test]
async fn values_that_were_set_before_the_token_count() {
    let server = server();
    fill(server.ws_url(), None, 60_000).await;
    let mut peer = server.peer().await;
    peer.request("starling:set", &value(60_000)).await.unwrap();
    assert_eq!(refused(&mut peer, "starling:state", Value::Null).await.0, "STORE_UNAVAILABLE");
}

#[tokio::test]
async fn stored_requests_and_messages_count_also_after_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let start = || Server::start_with(directory.path(), &[("HELIOS__STORE__DATA_BYTES_MAX", "4MiB")]);
    let server = start();
    let long = "x".repeat(30_000);
    let answer = ("demo:fail", json!({ "code": "LONG", "message": "long", "details": long }));
    let message = ("demo:topic", json!({ "topic": "news", "data": long }));
    for _ in 0..40 {
        let mut ann = MockStarling::connect(&server.url).await;
        for (method, payload) in [&answer, &message, &answer, &message] {
            // The later ones are refused.
            let _ = ann.request(method, payload.clone()).await;
        }
    }
    server.kill();
    let server = start();
    assert!(fill(&server.url, None, 60_000).await.is_empty());
    let mut peer = Client::connect(&server.url, &ClientOptions::default()).await.unwrap();
    peer.request("kv:set", &json!({ "key": "a", "value": "x".repeat(MIB / 2) })).await.unwrap();
}

#[tokio::test]
async fn the_quota_can_be_switched_off() {
    let server = server_with(|config| {
        config.store.data_bytes_max = ByteSize::mib(8);
        config.sessions.quota = false;
    });
    for _ in 0..100 {
        let mut peer = session(server.ws_url(), None).await.unwrap();
        assert_eq!(peer.request("starling:set", &value(60_000)).await.unwrap()["saved"], true);
    }
}
