//! Whose keys they are: rules by namespace, over every way to a key.

use helios::client::Received;
use serde_json::{Value, json};

use crate::accounts::{admin, logged_in, peer_of, refused, server_with, text};
use crate::rest::with;

#[tokio::test]
async fn keys_of_a_user_are_nobody_elses() {
    let server = server_with(|_| {});
    let token = async |name: &str| text(&logged_in(&server, name).await["accessToken"]);
    let (anna, bert, root) = (token("anna").await, token("bert").await, admin(&server).await);
    let mut watching = peer_of(&server, &bert).await;
    watching.request("kv:watch", &json!({ "prefix": "" })).await.unwrap();

    let (anna, root) = (with(&server, &anna), with(&server, &root));
    assert_eq!(anna.put("/api/v1/kv/user:anna:note", json!({ "value": "mine" })).await.0, 200);
    assert_eq!(anna.put("/api/v1/kv/shared", json!({ "value": 1 })).await.0, 200);
    assert_eq!(anna.get("/api/v1/kv/user:anna:note").await.1["value"], "mine");
    assert_eq!(root.get("/api/v1/kv/user:anna:note").await.0, 200, "whoever may everything reaches all");
    let is_change =
        |it: &Received| matches!(it, Received::Notification { topic, .. } if topic == "kv:changes");
    let Received::Notification { data: reported, .. } = watching.expect(is_change).await.unwrap() else {
        unreachable!("it was asked for")
    };
    let keys: Vec<&str> =
        reported["changes"].as_array().unwrap().iter().filter_map(|change| change["key"].as_str()).collect();
    assert_eq!(keys, ["shared"], "a watch tells what its owner may read");

    let mut other = peer_of(&server, &bert).await;
    let key = "user:anna:note";
    for (method, payload) in [
        ("kv:get", json!({ "key": key })),
        ("kv:ttl", json!({ "key": key })),
        ("kv:set", json!({ "key": key, "value": 1 })),
        ("kv:set", json!({ "key": "user:anna", "value": 1 })),
        ("kv:delete", json!({ "key": key })),
        ("kv:increment", json!({ "key": key })),
        ("kv:commit", json!({ "operations": [{ "op": "set", "key": key, "value": 1 }] })),
        ("kv:commit", json!({ "operations": [{ "op": "expire", "key": key }] })),
        ("kv:commit", json!({ "operations": [{ "op": "emit", "key": key, "value": 1 }] })),
        ("kv:commit", json!({ "operations": [], "checks": [{ "key": key, "version": 0 }] })),
    ] {
        let (code, details) = refused(&mut other, method, payload).await;
        assert_eq!(
            (code.as_str(), &details["permission"]),
            ("PERMISSION_DENIED", &json!("kv:any")),
            "{method}"
        );
    }
    let listed = other.request("kv:scan", &json!({ "prefix": "" })).await.unwrap();
    let keys: Vec<&Value> = listed["entries"].as_array().unwrap().iter().map(|entry| &entry["key"]).collect();
    assert_eq!(keys, [&json!("shared")]);
    let started = other.request("kv:watch", &json!({ "prefix": "user:" })).await.unwrap();
    assert_eq!(started["entries"], json!([]));
    assert_eq!(anna.get("/api/v1/kv/user:anna:note").await.1["value"], "mine", "nothing has changed");
}

#[tokio::test]
async fn no_universe_is_a_way_round_the_rules() {
    let server = server_with(|config| config.universes.everyone = true);
    let token = async |name: &str| text(&logged_in(&server, name).await["accessToken"]);
    let (anna, bert, root) = (token("anna").await, token("bert").await, admin(&server).await);
    let anna = with(&server, &anna);
    assert_eq!(anna.put("/api/v1/kv/user:anna:note", json!({ "value": "mine" })).await.0, 200);
    let mut root = peer_of(&server, &root).await;
    let mut bert = peer_of(&server, &bert).await;
    let id = crate::universe_keys::fork(&mut root).await;
    // Whoever may everything has changed it there; whoever may not cannot bring it back, nor see
    // it.
    let set = json!({ "universe": id, "key": "user:anna:note", "value": "theirs" });
    root.request("kv:set", &set).await.unwrap();
    let merge = json!({ "target": "main", "sources": [id] });
    let (code, details) = refused(&mut bert, "universe:merge", merge.clone()).await;
    assert_eq!((code.as_str(), &details["key"]), ("PERMISSION_DENIED", &json!("kv:user:anna:note")));
    assert_eq!(anna.get("/api/v1/kv/user:anna:note").await.1["value"], "mine");
    let other = crate::universe_keys::fork(&mut root).await;
    // Nor can another universe get the change by a merge, or lose it by a step back in its history.
    let merge_there = json!({ "target": other, "sources": [id], "strategy": "theirs" });
    let (code, details) = refused(&mut bert, "universe:merge", merge_there).await;
    assert_eq!((code.as_str(), &details["key"]), ("PERMISSION_DENIED", &json!("kv:user:anna:note")));
    let log = bert.request("universe:log", &json!({ "universe": id })).await.unwrap();
    let first = &log["commits"].as_array().unwrap().last().unwrap()["commitId"];
    let (code, _) = refused(&mut bert, "universe:restore", json!({ "universe": id, "to": first })).await;
    assert_eq!(code, "PERMISSION_DENIED");
    let diff = json!({ "from": other, "to": id, "values": true });
    let seen = bert.request("universe:diff", &diff).await.unwrap().to_string();
    assert!(!seen.contains("theirs") && !seen.contains("bytes"), "{seen}");
    let seen = root.request("universe:diff", &diff).await.unwrap().to_string();
    assert!(seen.contains("theirs"), "{seen}");
    assert_eq!(root.request("universe:merge", &merge).await.unwrap()["changes"], 1);
    assert_eq!(anna.get("/api/v1/kv/user:anna:note").await.1["value"], "theirs");
}

#[tokio::test]
async fn no_cursor_names_a_key_of_somebody_else() {
    use base64::Engine;
    let server = server_with(|_| {});
    let bert = text(&logged_in(&server, "bert").await["accessToken"]);
    let (mut root, mut bert) = (peer_of(&server, &admin(&server).await).await, peer_of(&server, &bert).await);
    for key in ["a", "user:anna:x", "user:bert", "user:bert!x", "user:bert:1", "user:carl:x", "z"] {
        root.request("kv:set", &json!({ "key": key, "value": 1 })).await.unwrap();
    }
    let (mut seen, mut cursor) = (Vec::new(), Value::Null);
    loop {
        let params = json!({ "prefix": "", "limit": 1, "cursor": cursor });
        let page = bert.request("kv:scan", &params).await.unwrap();
        seen.extend(page["entries"].as_array().unwrap().iter().map(|entry| text(&entry["key"])));
        cursor = page["cursor"].clone();
        let Some(reported) = cursor.as_str() else { break };
        let reported = base64::engine::general_purpose::URL_SAFE_NO_PAD.decode(reported).unwrap();
        let reported = String::from_utf8_lossy(&reported).into_owned();
        assert!(["anna", "carl", "bert!"].iter().all(|other| !reported.contains(other)), "{reported}");
    }
    assert_eq!(seen, ["a", "user:bert", "user:bert:1", "z"]);
}
