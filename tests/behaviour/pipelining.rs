//! What a client sends without waiting for answers takes effect in order, however long its checks
//! take.

use std::sync::{Arc, Barrier};

use helios::client::{Client, Received};
use helios::dispatch::Context;
use helios::hub::NamespaceOptions;
use helios::plugins::{Manifest, Permission, Plugin, PluginError, StoreCommand, Verdict};
use helios::testing::TestServer;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use crate::jobs::ask;

/// Sends all requests, and then waits for as many responses.
async fn pipeline(peer: &mut Client, requests: impl IntoIterator<Item = (&str, Value)>) {
    let mut sent = 0;
    for (method, payload) in requests {
        peer.send_request(method, Some(&payload)).await.unwrap();
        sent += 1;
    }
    for _ in 0..sent {
        peer.expect(|it| matches!(it, Received::Response { .. })).await.unwrap();
    }
}

async fn history(peer: &mut Client, topic: &str) -> Vec<Value> {
    let page = ask(peer, "topic:history", json!({ "topic": topic })).await;
    page["publications"].as_array().unwrap().iter().map(|it| it["data"].clone()).collect()
}

#[tokio::test]
async fn publications_keep_their_order_if_the_access_rule_is_slow_for_one() {
    for durable in [false, true] {
        // It allows the first one only after it has refused the second and allowed the third.
        let (asked, later_ones) = (Arc::new(Mutex::new(0)), Arc::new(Semaphore::new(0)));
        let may = move |_: Context, _: Value| {
            let (mut asked, later_ones) = (asked.lock(), Arc::clone(&later_ones));
            *asked += 1;
            let number = *asked;
            async move {
                match number {
                    1 => drop(later_ones.acquire_many(2).await),
                    _ => later_ones.add_permits(1),
                }
                Ok(number != 2)
            }
        };
        let server = TestServer::start_with(
            |config| {
                let publish = "method app:may".parse().unwrap();
                let chat = NamespaceOptions { publish, durable, ..NamespaceOptions::open() };
                config.topics.namespaces.insert("chat".into(), chat);
            },
            move |builder| builder.method("app:may", may),
        );
        let mut peer = server.peer().await;
        pipeline(&mut peer, (1..=3).map(|n| ("topic:publish", json!({ "topic": "chat:a", "data": n }))))
            .await;
        assert_eq!(history(&mut peer, "chat:a").await, [1, 3], "durable: {durable}");
    }
}

#[tokio::test]
async fn publications_keep_their_order_under_backpressure() {
    let server = TestServer::start_with(|config| config.topics.in_flight_max = 4, |builder| builder);
    let (mut publisher, mut subscriber) = (server.peer().await, server.peer().await);
    ask(&mut subscriber, "topic:subscribe", json!({ "topic": "demo:a" })).await;
    for round in 0..10 {
        let numbers = round * 200..(round + 1) * 200;
        let publish = |n| ("topic:publish", json!({ "topic": "demo:a", "data": n }));
        pipeline(&mut publisher, numbers.clone().map(publish)).await;
        crate::topics::expect_data(&mut subscriber, &Vec::from_iter(numbers)).await;
    }
}

/// Decides about the value 1 only when the test has joined it at the barrier, which the test does
/// after it has decided about others.
#[derive(Debug)]
struct SlowForOne(Manifest, Arc<(Barrier, Semaphore)>);

impl Plugin for SlowForOne {
    fn manifest(&self) -> &Manifest {
        &self.0
    }

    fn configure(&self, _: &Value) -> Result<(), String> {
        Ok(())
    }

    fn check(&self, _: &Value) -> Result<(), String> {
        Ok(())
    }

    fn before_command(&self, command: &StoreCommand) -> Result<Verdict, PluginError> {
        let (barrier, others) = &*self.1;
        if command.clone().only_value().is_some_and(|value| value.as_bytes() == b"1") {
            barrier.wait();
        } else {
            others.add_permits(1);
        }
        Ok(Verdict::Allow)
    }
}

#[tokio::test]
async fn writes_keep_their_order_if_a_plugin_is_slow_for_one() {
    let manifest = Manifest::new("slow", "A test.", [Permission::Commands, Permission::Values]);
    let shared = Arc::new((Barrier::new(2), Semaphore::new(0)));
    let plugin = SlowForOne(Manifest { decision_timeout_ms: 20_000, ..manifest }, Arc::clone(&shared));
    let server = TestServer::start_with(|_| {}, move |builder| builder.plugin(plugin));
    let mut peer = server.peer().await;
    let set = |value: u64| json!({ "op": "set", "key": "a", "value": value });
    let writes = [
        ("kv:set", json!({ "key": "a", "value": 1 })),
        ("kv:commit", json!({ "operations": [set(2)] })),
        ("kv:increment", json!({ "key": "a", "by": 10 })),
    ];
    let release = async {
        drop(shared.1.acquire_many(2).await);
        // By its answer, writes that do not wait for the first one are done.
        ask(&mut server.peer().await, "kv:set", json!({ "key": "b", "value": 2 })).await;
        shared.0.wait();
    };
    tokio::join!(pipeline(&mut peer, writes), release);
    assert_eq!(ask(&mut peer, "kv:get", json!({ "key": "a" })).await["value"], 12);
}
