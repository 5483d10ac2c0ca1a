//! A number keeps the text that it was written with, whichever way it takes.

use helios::client::{ClientOptions, Received};
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::jobs::{ask, enqueue, held, job, with as also};
use crate::rest::with;

const NUMBERS: [&str; 4] = [
    "18446744073709551616",
    "-9223372036854775809",
    "0.1234567890123456789012345",
    "3.141592653589793238462643383279",
];

fn all() -> Value {
    serde_json::from_str(&format!("{{\"all\":[{}]}}", NUMBERS.join(","))).unwrap()
}

fn kept(way: &str, reported: &Value) {
    let text = reported.to_string();
    NUMBERS.iter().for_each(|number| assert!(text.contains(number), "{way}: {number} is not in {text}"));
}

#[tokio::test]
async fn no_way_through_the_server_loses_a_digit() {
    let server = TestServer::start();
    let (mut peer, http) = (server.peer().await, with(&server, ""));
    ask(&mut peer, "kv:set", json!({ "key": "a", "value": all() })).await;
    kept("kv:get", &ask(&mut peer, "kv:get", json!({ "key": "a" })).await);
    kept("kv:scan", &ask(&mut peer, "kv:scan", json!({})).await);
    ask(&mut peer, "kv:commit", json!({ "operations": [{ "op": "set", "key": "b", "value": all() }] })).await;
    kept("kv:commit", &http.get("/api/v1/kv/b").await.1);
    kept("PUT", &http.put("/api/v1/kv/c", json!({ "value": all() })).await.1);
    kept("rpc", &http.post("/api/v1/rpc/demo:echo", all()).await.1);

    let id = enqueue(&mut peer, "a", json!({ "payload": all() })).await;
    kept("jobs:get", &job(&mut peer, &id).await);
    let lease = ask(&mut peer, "jobs:lease", json!({ "worker": "w" })).await["jobs"][0].clone();
    kept("jobs:lease", &lease);
    ask(&mut peer, "jobs:ack", also(held(&lease), json!({ "result": all() }))).await;
    kept("GET of a job", &http.get(&format!("/api/v1/jobs/{id}")).await.1["result"]);

    let made = ask(&mut peer, "universe:create", json!({ "state": all() })).await;
    let id = made["universes"][0]["id"].clone();
    ask(&mut peer, "universe:update", json!({ "universe": id, "updates": { "deep": all() } })).await;
    let found = http.get(&format!("/api/universes/{}", id.as_str().unwrap())).await.1;
    kept("a universe", &found["data"]["state"]["all"]);
    kept("a merge patch", &found["data"]["state"]["deep"]);

    ask(&mut peer, "topic:subscribe", json!({ "topic": "demo:a" })).await;
    http.post("/api/v1/publish", json!({ "topic": "demo:a", "data": all() })).await;
    let fits = |it: &Received| matches!(it, Received::Notification { topic, .. } if topic == "demo:a");
    let Received::Notification { data, .. } = peer.expect(fits).await.unwrap() else { panic!() };
    kept("a publication", &data);

    // The compact codec has no such numbers: it has the nearest double, and never a text or a map.
    let mut compact = server.connect(&ClientOptions { msgpack: true, ..ClientOptions::default() }).await;
    let got = ask(&mut compact, "kv:get", json!({ "key": "a" })).await;
    assert_eq!(got["value"]["all"][0].as_f64(), Some(18_446_744_073_709_551_616.0), "{got}");
}
