//! Methods that several clients provide, and that several call.

use helios::client::{Client, Received};
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::jobs::{ask, refused};

fn server() -> TestServer {
    TestServer::start_with(|config| config.services.everyone = true, |builder| builder)
}

async fn provider(server: &TestServer, method: Value, concurrency: usize) -> Client {
    let mut peer = server.peer().await;
    ask(&mut peer, "services:provide", json!({ "methods": [method], "concurrency": concurrency })).await;
    peer
}

/// The id and the payload of the next call.
async fn next_call(provider: &mut Client) -> (String, Value) {
    match provider.expect(|it| matches!(it, Received::Request { .. })).await {
        Ok(Received::Request { id, payload, .. }) => (id, payload),
        other => panic!("no call comes: {other:?}"),
    }
}

#[tokio::test]
async fn the_rules_of_a_provider_end_with_it_and_a_refused_registration_changes_none() {
    let server = server();
    let mut older = provider(&server, json!({ "name": "pay:refund" }), 1).await;
    let mut strict = provider(&server, json!({ "name": "pay:refund", "permission": "admin:users" }), 1).await;
    let (mut caller, mut other) = (server.peer().await, server.peer().await);
    let half_valid =
        json!({ "methods": [{ "name": "pay:refund" }, { "name": "pay:x", "schema": { "type": 5 } }] });
    for peer in [&mut other, &mut older, &mut strict] {
        assert_eq!(refused(peer, "services:provide", half_valid.clone()).await.0, "CONFLICT");
        assert_eq!(refused(&mut caller, "pay:refund", json!(7)).await.0, "PERMISSION_DENIED");
    }
    ask(&mut other, "services:provide", json!({ "methods": [{ "name": "pay:refund" }] })).await;
    ask(&mut other, "services:withdraw", json!({ "methods": ["pay:refund"] })).await;
    assert_eq!(refused(&mut caller, "pay:refund", json!(7)).await.0, "PERMISSION_DENIED");
}

#[tokio::test]
async fn no_namespace_of_the_server_can_be_provided() {
    let server = crate::plugins::house();
    let mut peer = server.peer().await;
    let methods = ask(&mut peer, "system:methods", json!({})).await;
    for method in methods["methods"].as_array().unwrap() {
        let name = format!("{}:mine", method["name"].as_str().unwrap().split(':').next().unwrap());
        let refusal = refused(&mut peer, "services:provide", json!({ "methods": [{ "name": name }] })).await;
        assert_eq!(refusal.0, "VALIDATION_ERROR", "{name}");
    }
}

#[tokio::test]
async fn a_caller_with_hundreds_of_waiting_calls_takes_turns_with_another() {
    let server = server();
    let mut provider = provider(&server, json!({ "name": "shop:buy" }), 1).await;
    let (mut greedy, mut modest) = (server.peer().await, server.peer().await);
    for (caller, count, name) in [(&mut greedy, 500, "greedy"), (&mut modest, 5, "modest")] {
        for _ in 0..count {
            caller.send_request("shop:buy", Some(&json!(name))).await.unwrap();
        }
        ask(caller, "system:ping", json!({})).await;
    }
    let mut served = 0;
    for _ in 0..100 {
        let (id, payload) = next_call(&mut provider).await;
        served += usize::from(payload == "modest");
        provider.respond(&id, &json!(1)).await.unwrap();
    }
    assert_eq!(served, 5);
}

#[tokio::test]
async fn large_calls_wait_for_a_provider_that_does_not_read() {
    let server = server();
    let mut provider = provider(&server, json!({ "name": "shop:buy" }), 100).await;
    let (mut callers, payload) = (Vec::new(), json!("x".repeat(1_000_000)));
    for _ in 0..50 {
        let mut caller = server.peer().await;
        let id = caller.send_request("shop:buy", Some(&payload)).await.unwrap();
        ask(&mut caller, "system:ping", json!({})).await;
        callers.push((caller, id));
    }
    for _ in &callers {
        let (id, _) = next_call(&mut provider).await;
        provider.respond(&id, &json!(1)).await.unwrap();
    }
    for (mut caller, id) in callers {
        assert_eq!(caller.answer(&id).await.unwrap(), 1);
    }
}

#[tokio::test]
async fn a_provider_cannot_tell_its_caller_that_a_call_has_not_run() {
    let server = server();
    let (mut provider, mut caller) =
        (provider(&server, json!({ "name": "shop:buy" }), 1).await, server.peer().await);
    let refuse = async {
        let (id, _) = next_call(&mut provider).await;
        provider.refuse(&id, "SERVER_DRAINING", "from a request of its own").await.unwrap();
    };
    assert_eq!(tokio::join!(refused(&mut caller, "shop:buy", json!(1)), refuse).0.0, "REQUEST_INTERRUPTED");
}
