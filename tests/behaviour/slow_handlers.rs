//! A message counts as received, and its handler still runs on another thread while the session
//! goes on elsewhere. A thread that is preempted looks the same.

use std::time::{Duration, Instant};

use helios::config::Config;
use helios::dispatch::TopicEvent;
use helios::testing::{MockStarling, TestServer};
use serde_json::{Value, json};

use crate::wait::until;

#[expect(clippy::disallowed_methods, reason = "the blocked thread is the fault")]
fn keep_slowly(TopicEvent { starling, .. }: TopicEvent<'_>) {
    starling.set("handler", &"started").unwrap();
    std::thread::sleep(Duration::from_millis(300));
    starling.set("handler", &"finished").unwrap();
}

fn server_with(configure: impl FnOnce(&mut Config)) -> TestServer {
    TestServer::start_with(configure, |builder| builder.topic("app:slow", keep_slowly))
}

/// A client that has lost its connection while its second message is being handled.
async fn interrupted_client(server: &TestServer) -> MockStarling {
    let mut client = MockStarling::connect(server.ws_url()).await;
    client.notify("app:slow", Value::Null).await;
    let has_started = || !server.starlings().filter(|it| it.get::<String>("handler").is_some()).is_empty();
    until("the handler has started", has_started).await;
    client.cut();
    client
}

async fn handler_state(client: &mut MockStarling) -> Value {
    client.request("starling:get", json!({ "name": "handler" })).await.unwrap()["value"].take()
}

#[tokio::test]
async fn a_message_of_the_next_connection_does_not_overtake_it() {
    for durable in [true, false] {
        let server = server_with(|config| config.sessions.durable = durable);
        let mut client = interrupted_client(&server).await;
        // The two threads of the server take connections in turn.
        assert_eq!(client.resume().await.received, Some(2));
        assert_eq!(handler_state(&mut client).await, "finished", "durable: {durable}");
    }
}

#[tokio::test]
async fn the_next_server_confirms_it_only_with_its_effects() {
    let directory = tempfile::tempdir().unwrap();
    let start = || server_with(|config| directory.path().clone_into(&mut config.store.data_dir));
    let server = start();
    let mut client = interrupted_client(&server).await;
    let stopped_at = Instant::now();
    drop(server);
    // A busy machine may outlast the wait for the handler. The count is unknown then.
    let may_have_given_up = stopped_at.elapsed() >= Duration::from_secs(1);
    let server = start();
    client.set_url(server.ws_url());
    match client.resume().await.received {
        Some(2) => assert_eq!(handler_state(&mut client).await, "finished"),
        other => assert!(other.is_none() && may_have_given_up, "{other:?}"),
    }
}
