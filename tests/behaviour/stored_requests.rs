//! What the store keeps of a session, above all of its request log.

use std::time::Duration;

use helios::base::{ByteSize, DurationOption};
use helios::client::ClientError;
use helios::protocol::RequestId;
use helios::testing::{MockStarling, TestServer};
use serde_json::{Value, json};

use crate::accounts::{logged_in, server_with};
use crate::restarts::Server;
use crate::wait::until;

/// Sends a request whose id sorts by `number`.
async fn send(ann: &mut MockStarling, number: u32, method: &str, payload: Value) -> RequestId {
    let id = format!("{number:08}-2222-4333-8444-555555555555");
    let request = json!({
        "protocol": "helios-starling", "version": "1.0.0", "timestamp": 1, "type": "request",
        "requestId": id, "method": method, "payload": payload,
    });
    ann.peer().send_text(request.to_string()).await.unwrap();
    RequestId::parse(&id).unwrap()
}

async fn request(
    ann: &mut MockStarling,
    number: u32,
    method: &str,
    payload: Value,
) -> Result<Value, ClientError> {
    let id = send(ann, number, method, payload).await;
    ann.peer().answer(&id).await
}

/// Kills a server, and resumes the session on the next one.
async fn restart(server: Server, start: impl Fn() -> Server, ann: &mut MockStarling) -> Server {
    ann.cut();
    server.kill();
    let server = start();
    ann.set_url(&server.url);
    assert!(ann.resume().await.same_session);
    server
}

#[tokio::test]
async fn after_a_kill_the_oldest_responses_are_dropped_first() {
    let directory = tempfile::tempdir().unwrap();
    let start = || Server::start_with(directory.path(), &[("HELIOS__SESSIONS__CALLS_BYTES_MAX", "1KiB")]);
    let server = start();
    let mut ann = MockStarling::connect(&server.url).await;
    let count = || json!({ "key": "n" });
    for number in (1..=20).rev() {
        request(&mut ann, number, "kv:increment", count()).await.unwrap();
    }
    let _server = restart(server, start, &mut ann).await;
    assert_eq!(request(&mut ann, 1, "kv:increment", count()).await.unwrap()["value"], 20);
}

#[tokio::test]
async fn a_request_that_has_run_longer_than_a_full_log_does_not_run_again_after_a_kill() {
    let directory = tempfile::tempdir().unwrap();
    let start = || Server::start_with(directory.path(), &[("HELIOS__SESSIONS__CALLS_MAX", "4")]);
    let server = start();
    let mut ann = MockStarling::connect(&server.url).await;
    let long = || json!({ "steps": 100, "stepMs": 1_000 });
    send(&mut ann, 0, "demo:progress", long()).await;
    for number in 1..=6 {
        request(&mut ann, number, "kv:increment", json!({ "key": "n" })).await.unwrap();
    }
    let _server = restart(server, start, &mut ann).await;
    request(&mut ann, 7, "kv:increment", json!({ "key": "n" })).await.unwrap();
    let repeated = request(&mut ann, 0, "demo:progress", long()).await;
    assert!(
        matches!(&repeated, Err(ClientError::Failed(it)) if it.code == "REQUEST_INTERRUPTED"),
        "{repeated:?}"
    );
}

fn stored_bytes(server: &TestServer) -> usize {
    server.store().view().prefix(b"session:call:").map(|(_, entry)| entry.value.len()).sum()
}

#[tokio::test]
async fn long_responses_leave_the_store_when_they_leave_the_log() {
    let server = TestServer::start();
    let mut ann = MockStarling::connect(server.ws_url()).await;
    let failure = || json!({ "code": "LONG", "message": "long", "details": "x".repeat(20_000) });
    for number in 0..50 {
        request(&mut ann, number, "demo:fail", failure()).await.unwrap_err();
    }
    until("only the newest are stored", || (200_000..270_000).contains(&stored_bytes(&server))).await;
    assert_eq!(server.store().view().count(b"session:call:"), 50, "all are still known to have run");
}

#[tokio::test]
async fn the_requests_of_a_revoked_session_are_not_stored() {
    let server = TestServer::start();
    let mut ann = MockStarling::connect(server.ws_url()).await;
    ann.request("starling:end", Value::Null).await.unwrap();
    ann.request("demo:topic", json!({ "topic": "news" })).await.unwrap();
    assert_eq!(stored_bytes(&server), 0);
}

#[tokio::test]
async fn a_session_with_many_keys_is_deleted_in_one_commit() {
    let server = TestServer::start();
    let mut ann = MockStarling::connect(server.ws_url()).await;
    let starling = server.starlings().filter(|_| true).pop().unwrap();
    (0..5_000).for_each(|name| starling.set(&name.to_string(), &1).unwrap());
    assert!(starling.saved().await);
    let mut watch = server.store().watch(b"session:data:", None).unwrap();
    ann.request("starling:end", Value::Null).await.unwrap();
    assert_eq!(watch.next().await.unwrap().changes.len(), 5_000);
}

#[tokio::test]
async fn a_logout_erases_the_responses_that_only_the_store_has() {
    let server = server_with(|config| config.sessions.calls_bytes_max = ByteSize::kib(1));
    let token = logged_in(&server, "ann").await["accessToken"].clone();
    let mut ann = MockStarling::connect(server.ws_url()).await;
    ann.request("auth:authenticate", json!({ "accessToken": token })).await.unwrap();
    for _ in 0..20 {
        ann.request("kv:increment", json!({ "key": "n", "by": 1_000_000_000 })).await.unwrap();
    }
    let has_responses = || {
        let has_value = |bytes: &[u8]| String::from_utf8_lossy(bytes).contains("\"value\"");
        server.store().view().prefix(b"session:call:").any(|(_, entry)| has_value(entry.value.as_bytes()))
    };
    assert!(has_responses());
    ann.request("auth:logout", Value::Null).await.unwrap();
    assert!(!has_responses());
}

#[tokio::test]
async fn the_requests_of_an_idle_client_expire_unless_its_connection_may_be_dead() {
    let server = server_with(|config| config.sessions.calls_window = DurationOption::millis(100));
    let mut silent = MockStarling::connect(server.ws_url()).await;
    let mut alive = MockStarling::connect(server.ws_url()).await;
    for peer in [&mut silent, &mut alive] {
        peer.request("demo:topic", json!({ "topic": "news" })).await.unwrap();
    }
    let stored = |peer: &MockStarling| {
        server.store().view().count(format!("session:call:{}", peer.session()).as_bytes())
    };
    let expires = async {
        while stored(&alive) > 0 {
            alive.request("demo:echo", Value::Null).await.unwrap();
        }
    };
    tokio::time::timeout(Duration::from_secs(20), expires).await.unwrap();
    assert_eq!(stored(&silent), 1);
}
