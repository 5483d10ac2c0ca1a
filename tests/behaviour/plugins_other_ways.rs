//! Plugins also decide about keys that are reached by a merge, a watch or an unusual command.

use helios::client::Client;
use serde_json::{Value, json};

use crate::accounts::refused;
use crate::atlas_doors::send;
use crate::plugins::house;
use crate::rest::with;
use crate::universe_keys::fork;

async fn guard(peer: &mut Client, settings: Value) {
    let set = json!({ "name": "keyguard", "enabled": true, "settings": settings });
    peer.request("plugins:set", &set).await.unwrap();
}

#[tokio::test]
async fn a_merge_into_main_is_decided_like_the_writes_that_it_makes() {
    let server = house();
    let mut peer = server.peer().await;
    let universe = fork(&mut peer).await;
    let set = |key: &str, value: &str| json!({ "universe": universe, "key": key, "value": value });
    peer.request("kv:set", &set("a", "loud")).await.unwrap();
    peer.request("kv:set", &set("b", "a secret")).await.unwrap();
    let merge = json!({ "target": "main", "sources": [universe] });
    assert_eq!(refused(&mut peer, "universe:merge", merge.clone()).await.0, "PERMISSION_DENIED");
    assert_eq!(peer.request("kv:get", &json!({ "key": "a" })).await.unwrap(), Value::Null, "all or nothing");
    peer.request("kv:set", &set("b", "plain")).await.unwrap();
    assert_eq!(peer.request("universe:merge", &merge).await.unwrap()["changes"], 2);
    assert_eq!(peer.request("kv:get", &json!({ "key": "a" })).await.unwrap()["value"], "LOUD");
}

#[tokio::test]
async fn watches_and_forks_are_decided_like_reads() {
    let server = house();
    let mut peer = server.peer().await;
    guard(&mut peer, json!({ "denied_commands": ["GET", "SCAN"] })).await;
    let reads = [
        ("kv:watch", json!({ "key": "a" })),
        ("kv:watch", json!({})),
        ("universe:fork", json!({ "from": "main" })),
    ];
    for (method, params) in reads {
        assert_eq!(refused(&mut peer, method, params).await.0, "PERMISSION_DENIED", "{method}");
    }
}

#[tokio::test]
async fn the_rules_for_times_to_live_hold_for_each_command_that_sets_one() {
    let server = house();
    guard(&mut server.peer().await, json!({ "require_ttl": true, "max_ttl_ms": 60_000 })).await;
    let answer = async |command: &str| send(&server, format!("{command}\r\nQUIT\r\n").as_bytes()).await;
    for allowed in ["SET k 1 EX 50", "INCR k", "GETEX k", "EXPIRE k 55 GT"] {
        assert!(!answer(allowed).await.starts_with('-'), "{allowed}");
    }
    let permanent = ["SETNX n 1", "GETSET k 1", "MSET k 1", "MSETNX n 1", "PERSIST k", "GETEX k PERSIST"];
    for command in permanent.into_iter().chain(["EXPIRE k 61", "EXPIRE k 61 XX", "GETEX k EX 61"]) {
        assert!(answer(command).await.starts_with("-NOPERM"), "{command}");
    }
}

#[tokio::test]
async fn a_flush_does_not_get_past_the_rules_for_names() {
    let server = house();
    for (rules, answer) in [(json!({}), "+OK"), (json!({ "denied_prefixes": ["kept:"] }), "-NOPERM")] {
        guard(&mut server.peer().await, rules).await;
        assert!(send(&server, b"FLUSHALL\r\nQUIT\r\n").await.starts_with(answer), "{answer}");
    }
}

#[tokio::test]
async fn the_http_requests_of_a_caller_count_as_one_session() {
    let server = house();
    let settings = json!({ "max_commands": 2, "window_ms": 600_000 });
    let set = json!({ "name": "traffic_guard", "enabled": true, "settings": settings });
    server.peer().await.request("plugins:set", &set).await.unwrap();
    for status in [200, 200, 403] {
        let answer = with(&server, "").post("/api/v1/rpc/kv:set", json!({ "key": "a", "value": 1 })).await;
        assert_eq!(answer.0, status, "{answer:?}");
    }
}
