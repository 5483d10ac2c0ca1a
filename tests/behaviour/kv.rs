//! `kv:*` over sockets: values, conditions, pages, commits, and watches through breaks.

use std::collections::HashSet;
use std::time::Duration;

use helios::base::{ByteSize, DurationOption};
use helios::client::{Client, ClientError, ClientOptions, Received, Resume, TokenPlacement};
use helios::dispatch::Starling;
use helios::testing::{TestProxy, TestServer};
use serde_json::{Value, json};

use crate::wait::until;

async fn ask(peer: &mut Client, method: &str, payload: Value) -> Value {
    peer.request(method, &payload).await.unwrap_or_else(|error| panic!("{method} {payload}: {error}"))
}

async fn refused(peer: &mut Client, method: &str, payload: Value) -> (String, Value) {
    match peer.request(method, &payload).await {
        Err(ClientError::Failed(failure)) => (failure.code, failure.details),
        other => panic!("{method} {payload}: {other:?}"),
    }
}

#[tokio::test]
async fn values_are_any_json_text_or_bytes_in_both_codecs() {
    let server = TestServer::start();
    for msgpack in [false, true] {
        let options = helios::client::ClientOptions { msgpack, ..Default::default() };
        let mut peer = server.connect(&options).await;
        for value in [json!(null), json!([1, {"a": "ü\n"}]), json!("text"), json!(-1.5), json!(true)] {
            let set = ask(&mut peer, "kv:set", json!({"key": "a", "value": value})).await;
            assert_eq!(set["done"], true);
            let got = ask(&mut peer, "kv:get", json!({"key": "a"})).await;
            assert_eq!(
                got,
                json!({"key": "a", "value": value, "encoding": "json", "version": set["version"]})
            );
        }
        ask(&mut peer, "kv:set", json!({"key": "b", "value": "data", "encoding": "utf8"})).await;
        let got = ask(&mut peer, "kv:get", json!({"key": "b"})).await;
        assert_eq!((&got["value"], &got["encoding"]), (&json!("data"), &json!("utf8")));
        ask(&mut peer, "kv:set", json!({"key": "c", "value": "AP8=", "encoding": "base64"})).await;
        let got = ask(&mut peer, "kv:get", json!({"key": "c"})).await;
        assert_eq!((&got["value"], &got["encoding"]), (&json!("AP8="), &json!("base64")));
        assert_eq!(ask(&mut peer, "kv:get", json!({"key": "missing"})).await, Value::Null);
    }
}

#[tokio::test]
async fn wrong_parameters_are_named_with_their_place() {
    let server = TestServer::start_with(|config| config.store.data_bytes_max = ByteSize::kib(32), |b| b);
    let mut peer = server.peer().await;
    for (method, payload, text) in [
        ("kv:get", json!({}), "key"),
        ("kv:get", json!({"key": "a", "more": 1}), "more"),
        ("kv:set", json!({"key": "a", "value": 1, "encoding": "utf8"}), "/value: must be a string"),
        ("kv:set", json!({"key": "a", "value": "?", "encoding": "base64"}), "/value: is not base64"),
        ("kv:set", json!({"key": "a", "value": 1, "ttlMs": 0}), "/ttlMs: must be more than 0"),
        (
            "kv:set",
            json!({"key": "a", "value": 1, "ttlMs": 1, "keepTtl": true}),
            "/keepTtl: cannot be combined",
        ),
        ("kv:set", json!({"key": "k".repeat(5_000), "value": 1}), "a key has at most 4096 bytes"),
        ("kv:scan", json!({"cursor": "?"}), "/cursor"),
        ("kv:watch", json!({"from": "x"}), "/from: \"x\" is not a position"),
        (
            "kv:commit",
            json!({"operations": [{"op": "set", "key": "a", "value": 1, "ttlMs": 0}]}),
            "/operations/0/ttlMs",
        ),
        ("kv:commit", json!({"operations": [{"op": "nope", "key": "a"}]}), "/operations/0"),
    ] {
        let (code, details) = refused(&mut peer, method, payload).await;
        assert_eq!(code, "VALIDATION_ERROR", "{method}");
        assert!(details["errors"].to_string().replace("\\\"", "\"").contains(text), "{method}: {details}");
    }
    ask(&mut peer, "kv:set", json!({"key": "text", "value": "x"})).await;
    let (code, _) = refused(&mut peer, "kv:increment", json!({"key": "text"})).await;
    assert_eq!(code, "VALIDATION_ERROR");
    let long = json!({"key": "long", "value": "x".repeat(40_000)});
    assert_eq!(refused(&mut peer, "kv:set", long).await, ("QUOTA_EXCEEDED".into(), json!({"limit": 32_768})));
}

#[tokio::test]
async fn versions_guard_writes_and_commits_are_whole() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    let new = ask(&mut peer, "kv:set", json!({"key": "a", "value": 1, "ifVersion": 0})).await;
    assert_eq!(new["done"], true);
    let again = ask(&mut peer, "kv:set", json!({"key": "a", "value": 2, "ifVersion": 0})).await;
    assert_eq!(again, json!({"done": false, "version": new["version"]}));
    assert_eq!(ask(&mut peer, "kv:increment", json!({"key": "a", "by": 41})).await, json!({"value": 42}));

    let version = ask(&mut peer, "kv:get", json!({"key": "a"})).await["version"].clone();
    let transfer = |version: &Value| {
        json!({
            "checks": [{"key": "a", "version": version}, {"key": "b", "version": 0}],
            "operations": [
                {"op": "increment", "key": "a", "by": -2},
                {"op": "set", "key": "b", "value": {"n": 2}, "ttlMs": 60_000},
                {"op": "delete", "key": "c"},
            ],
        })
    };
    let done = ask(&mut peer, "kv:commit", transfer(&version)).await;
    assert_eq!(done["committed"], true);
    assert_eq!(done["results"][0], json!({"value": 40}));
    assert_eq!(done["results"][1], json!({"done": true, "version": done["revision"]}));
    assert_eq!(done["results"][2], json!({"done": false, "version": 0}));
    let ttl = ask(&mut peer, "kv:ttl", json!({"key": "b"})).await["ttlMs"].as_u64().unwrap();
    assert!((50_000..=60_000).contains(&ttl));

    let conflict = ask(&mut peer, "kv:commit", transfer(&version)).await;
    assert_eq!(conflict, json!({"committed": false, "check": 0, "key": "a", "version": done["revision"]}));
    let wrong =
        json!({"operations": [{"op": "set", "key": "d", "value": 1}, {"op": "increment", "key": "b"}]});
    let (_, details) = refused(&mut peer, "kv:commit", wrong).await;
    assert!(details["errors"][0].as_str().unwrap().starts_with("/operations/1: "), "{details}");
    assert_eq!(ask(&mut peer, "kv:get", json!({"key": "d"})).await, Value::Null, "nothing of it was done");
    let gone = ask(&mut peer, "kv:delete", json!({"key": "b", "ifVersion": 1})).await;
    assert_eq!(gone, json!({"deleted": false, "version": done["revision"]}));
    assert_eq!(ask(&mut peer, "kv:delete", json!({"key": "b"})).await["deleted"], true);
    assert_eq!(ask(&mut peer, "kv:ttl", json!({"key": "b"})).await, json!({"exists": false, "ttlMs": null}));
}

#[tokio::test]
async fn pages_hold_what_fits_and_together_everything() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    let operations: Vec<Value> =
        (0..250).map(|n| json!({"op": "set", "key": format!("p:{n:03}"), "value": n})).collect();
    ask(&mut peer, "kv:commit", json!({ "operations": operations })).await;
    ask(&mut peer, "kv:set", json!({"key": "q", "value": 1})).await;
    let (mut seen, mut cursor) = (Vec::new(), Value::Null);
    loop {
        let mut params = json!({"prefix": "p:", "limit": 99});
        if !cursor.is_null() {
            params["cursor"] = cursor;
        }
        let page = ask(&mut peer, "kv:scan", params).await;
        seen.extend(page["entries"].as_array().unwrap().iter().map(|entry| entry["value"].as_u64().unwrap()));
        cursor = page["cursor"].clone();
        if cursor.is_null() {
            break;
        }
    }
    assert_eq!(seen, (0..250).collect::<Vec<_>>());
    let keys = ask(&mut peer, "kv:scan", json!({"prefix": "q", "keysOnly": true})).await;
    assert_eq!(keys["entries"][0]["key"], "q");
    assert!(keys["entries"][0].get("value").is_none());
    for n in 0..4 {
        ask(&mut peer, "kv:set", json!({"key": format!("big:{n}"), "value": "x".repeat(200_000)})).await;
    }
    let page = ask(&mut peer, "kv:scan", json!({"prefix": "big:"})).await;
    assert_eq!(page["entries"].as_array().unwrap().len(), 2, "as much as fits into a message");
    assert!(page["cursor"].is_string());
}

#[tokio::test]
async fn folders_show_one_level_of_the_names_and_how_much_is_below() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    for key in ["a", "a:1", "a:2:x", "a:2:y", "b:", "b:1"] {
        ask(&mut peer, "kv:set", json!({ "key": key, "value": 1 })).await;
    }
    let names = |page: &Value| -> Vec<String> {
        let text = |it: &Value| format!("{} {}", it["name"].as_str().unwrap(), it["keys"]);
        page["entries"].as_array().unwrap().iter().map(text).collect()
    };
    let top = ask(&mut peer, "kv:folders", json!({})).await;
    assert_eq!(
        (names(&top), &top["cursor"]),
        (vec!["a null".into(), "a: 3".into(), "b: 2".into()], &Value::Null)
    );
    let inside = ask(&mut peer, "kv:folders", json!({ "prefix": "a:", "limit": 1 })).await;
    assert_eq!(names(&inside), ["a:1 null"]);
    let next = json!({ "prefix": "a:", "cursor": inside["cursor"] });
    assert_eq!(names(&ask(&mut peer, "kv:folders", next).await), ["a:2: 2"]);
    assert_eq!(
        names(&ask(&mut peer, "kv:folders", json!({ "prefix": "b:" })).await),
        ["b: null", "b:1 null"]
    );
    let wrong = json!({ "prefix": "b:", "cursor": inside["cursor"] });
    assert_eq!(refused(&mut peer, "kv:folders", wrong).await.0, "VALIDATION_ERROR");
}

async fn changes(peer: &mut Client) -> Value {
    let is = |it: &Received| matches!(it, Received::Notification { topic, .. } if topic.starts_with("kv:"));
    match peer.expect(is).await.unwrap() {
        Received::Notification { topic, data, .. } => {
            assert_eq!(topic, "kv:changes", "{data}");
            data
        }
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_watch_resumes_with_more_than_its_outbox_takes_at_once() {
    let server =
        TestServer::start_with(|config| config.connections.outbox_bytes_max = ByteSize::kib(64), |it| it);
    let mut writer = server.peer().await;
    // In JSON, a zero takes six bytes.
    let escaped = vec![vec![b'x'; 10_000], vec![0; 10_000], vec![b'x']];
    for values in [vec![vec![b'x'; 16_000]; 100], vec![vec![b'x'; 40_000]; 2], escaped] {
        let position = ask(&mut writer, "kv:watch", json!({"prefix": "other:"})).await["position"].clone();
        for (number, value) in values.iter().enumerate() {
            let set = helios::store::Command::set(
                format!("kv:{number}").into_bytes(),
                helios::store::Value::bytes(value.clone()),
            );
            server.store().run(set).await.unwrap().unwrap();
        }
        let mut watcher = server.peer().await;
        ask(&mut watcher, "kv:watch", json!({"from": position})).await;
        for number in 0..values.len() {
            assert_eq!(changes(&mut watcher).await["changes"][0]["key"], number.to_string());
        }
    }
}

#[tokio::test]
async fn watches_of_one_client_take_turns_at_a_large_commit() {
    let server = TestServer::start();
    let (mut writer, cable) = (server.peer().await, TestProxy::to(server.address()).await);
    cable.delay(Duration::from_millis(2));
    let mut watcher = Client::connect(&cable.ws_url(), &ClientOptions::default()).await.unwrap();
    for _ in 0..50 {
        ask(&mut watcher, "kv:watch", json!({"key": "a"})).await;
    }
    ask(&mut writer, "kv:set", json!({"key": "a", "value": "x".repeat(300_000)})).await;
    for _ in 0..50 {
        changes(&mut watcher).await;
    }
}

#[tokio::test]
async fn a_watch_that_resumes_does_not_wait_for_ever_for_a_client_that_reads_nothing() {
    let server = TestServer::start_with(
        |config| config.connections.close_timeout = DurationOption::millis(100),
        |it| it,
    );
    let mut writer = server.peer().await;
    let position = ask(&mut writer, "kv:watch", json!({"prefix": "other:"})).await["position"].clone();
    for _ in 0..150 {
        ask(&mut writer, "kv:set", json!({"key": "a", "value": "x".repeat(100_000)})).await;
    }
    let mut watcher = server.peer().await;
    ask(&mut watcher, "kv:watch", json!({"from": position})).await;
    until("it is closed", || server.starlings().count() == 1).await;
}

#[tokio::test]
async fn a_watch_goes_on_where_it_was_after_a_break() {
    let server = TestServer::start();
    let mut writer = server.peer().await;
    ask(&mut writer, "kv:set", json!({"key": "room:1", "value": "a"})).await;
    ask(&mut writer, "kv:set", json!({"key": "other", "value": "a"})).await;
    let mut watcher = server.peer().await;
    let started = ask(&mut watcher, "kv:watch", json!({"prefix": "room:"})).await;
    assert_eq!(started["entries"].as_array().unwrap().len(), 1);
    assert_eq!((&started["entries"][0]["value"], &started["cursor"]), (&json!("a"), &Value::Null));
    ask(&mut writer, "kv:set", json!({"key": "other", "value": "b"})).await;
    ask(&mut writer, "kv:set", json!({"key": "room:2", "value": "b", "ttlMs": 1_000})).await;
    let reported = changes(&mut watcher).await;
    assert_eq!(reported["changes"][0]["key"], "room:2");
    assert_eq!(reported["changes"][0]["op"], "set");
    assert!(reported["changes"][0]["expiresAt"].is_u64());
    let reported = changes(&mut watcher).await;
    assert_eq!(reported["changes"], json!([{"key": "room:2", "op": "delete", "expired": true}]));
    let position = reported["position"].clone();
    drop(watcher);

    let operations =
        json!([{"op": "delete", "key": "room:1"}, {"op": "emit", "key": "room:bell", "value": 3}]);
    ask(&mut writer, "kv:commit", json!({ "operations": operations })).await;
    let mut watcher = server.peer().await;
    let again = ask(&mut watcher, "kv:watch", json!({"prefix": "room:", "from": position})).await;
    assert!(again.get("entries").is_none());
    let reported = changes(&mut watcher).await;
    assert_eq!(
        reported["changes"],
        json!([
            {"key": "room:1", "op": "delete", "expired": false},
            {"key": "room:bell", "op": "emit", "value": 3, "encoding": "json"},
        ])
    );
    let watch = again["watch"].clone();
    assert_eq!(ask(&mut watcher, "kv:unwatch", json!({ "watch": watch })).await, json!({"ended": true}));
    assert_eq!(ask(&mut watcher, "kv:unwatch", json!({ "watch": watch })).await, json!({"ended": false}));
    ask(&mut writer, "kv:set", json!({"key": "room:3", "value": 1})).await;
    let quiet = tokio::time::timeout(Duration::from_millis(50), watcher.receive()).await;
    assert!(quiet.is_err(), "{quiet:?}");

    let (code, details) = refused(&mut watcher, "kv:watch", json!({"from": "0000000000000000-1"})).await;
    assert_eq!((code.as_str(), &details["position"]), ("POSITION_LOST", &json!("0000000000000000-1")));
}

#[tokio::test]
async fn what_disconnected_sessions_miss_alike_is_in_memory_once() {
    const SESSIONS: usize = 5;
    let server = TestServer::start();
    let mut tokens = Vec::new();
    for _ in 0..SESSIONS {
        let mut watcher = server.plain_peer().await;
        tokens.push(ask(&mut watcher, "starling:state", Value::Null).await["token"].clone());
        ask(&mut watcher, "kv:watch", json!({"prefix": "room:"})).await;
    }
    until("they are away", || server.starlings().filter(Starling::is_connected).is_empty()).await;
    ask(&mut server.peer().await, "kv:set", json!({"key": "room:1", "value": "a"})).await;
    server.starlings().broadcast("news", "b", |_| true).unwrap();

    let stored = || {
        let view = server.store().view();
        view.prefix(b"session:out:").map(|(_, entry)| entry.value.clone()).collect::<Vec<_>>()
    };
    until("both messages are stored for each", || stored().len() == 2 * SESSIONS).await;
    let copies: HashSet<_> = stored().iter().map(|message| message.as_bytes().as_ptr()).collect();
    assert_eq!(copies.len(), 2);
    let longest = stored().into_iter().max_by_key(helios::store::Value::len).unwrap();
    let change: Value = serde_json::from_slice(longest.as_bytes()).unwrap();
    assert_eq!(change["timestamp"], change["notification"]["data"]["at"]);

    for token in tokens {
        let token = token.as_str().unwrap().to_owned();
        let resume = Some(Resume { token, way: TokenPlacement::Url, ..Resume::default() });
        let mut watcher = server.connect(&ClientOptions { resume, plain: true, ..Default::default() }).await;
        let mut missed = Vec::new();
        while missed.len() < 2 {
            let Received::Notification { topic, .. } = watcher.receive().await.unwrap() else { continue };
            missed.push(topic);
        }
        missed.sort();
        assert_eq!(missed, ["kv:changes", "news"]);
    }
}

#[tokio::test]
async fn other_clients_are_served_between_the_watches_of_a_large_commit() {
    const WATCHES: usize = 50;
    let server = TestServer::start_with(|config| config.gateway.workers = 1, |builder| builder);
    let (mut watcher, mut other) = (server.peer().await, server.peer().await);
    for _ in 0..WATCHES {
        ask(&mut watcher, "kv:watch", json!({"prefix": "large"})).await;
    }
    let value = helios::store::Value::json(json!(vec![0; 600_000]).to_string().into_bytes());
    server.store().run(helios::store::Command::set(b"kv:large".to_vec(), value)).await.unwrap().unwrap();
    changes(&mut watcher).await;
    let mut answered = 0;
    let ping = async {
        loop {
            ask(&mut other, "system:ping", Value::Null).await;
            answered += 1;
        }
    };
    tokio::select! {
        biased;
        () = async { for _ in 1..WATCHES { changes(&mut watcher).await; } } => {}
        () = ping => {}
    }
    assert!(answered >= 3, "{answered} requests were answered meanwhile");
}

#[tokio::test]
async fn a_value_is_refused_if_a_page_with_it_would_be_too_deep() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    let nested = |levels| json!({ "key": "deep", "value": (0..levels).fold(json!(1), |it, _| json!([it])) });
    ask(&mut peer, "kv:set", nested(100)).await;
    assert_eq!(ask(&mut peer, "kv:scan", json!({})).await["entries"][0]["value"], nested(100)["value"]);
    let (_, details) = refused(&mut peer, "kv:set", nested(101)).await;
    assert_eq!(details["errors"][0], "/value: is nested more than 100 levels deep");
}

#[tokio::test]
async fn json_that_a_client_could_not_parse_is_shown_as_text() {
    let server = TestServer::start();
    let value = helios::store::Value::json(br#""\ud800""#.to_vec());
    server.store().run(helios::store::Command::set(b"kv:odd".to_vec(), value)).await.unwrap().unwrap();
    let entry = ask(&mut server.peer().await, "kv:get", json!({"key": "odd"})).await;
    assert_eq!((&entry["value"], &entry["encoding"]), (&json!(r#""\ud800""#), &json!("utf8")));
}

#[tokio::test]
async fn what_is_too_long_for_a_message_is_reported_without_its_value() {
    let server = TestServer::start();
    let set = |key: &str, bytes: usize| {
        let key = format!("kv:{key}").into_bytes();
        // Control characters are six times as long in JSON.
        server.store().run(helios::store::Command::set(key, helios::store::Value::bytes(vec![1; bytes])))
    };
    set("w:long", 2_000_000).await.unwrap().unwrap();
    set("w:short", 3).await.unwrap().unwrap();
    let mut peer = server.peer().await;
    let started = ask(&mut peer, "kv:watch", json!({"prefix": "w:"})).await;
    let shown = |entry: &Value| (entry["key"].clone(), entry["valueOmitted"].clone());
    let entries: Vec<_> = started["entries"].as_array().unwrap().iter().map(shown).collect();
    assert_eq!(entries, [(json!("w:long"), json!(true)), (json!("w:short"), Value::Null)]);
    for (key, bytes) in [("w:1", 5), ("w:2", 400_000), ("w:3", 5)] {
        set(key, bytes).await.unwrap().unwrap();
        let reported = changes(&mut peer).await;
        assert_eq!(reported["changes"][0]["key"], key);
        assert_eq!(reported["changes"][0]["valueOmitted"] == true, bytes > 100_000, "{key}");
    }
    let page = ask(&mut peer, "kv:scan", json!({"prefix": "w:"})).await;
    assert_eq!(page["entries"].as_array().unwrap().len(), 5);
}

#[tokio::test]
async fn watches_end_with_their_session_and_are_limited() {
    /// The server itself watches some keys.
    const OWN: i64 = 8;
    let server = TestServer::start_with(|config| config.kv.watches_max = 2, |b| b);
    let watches = || server.metrics().group::<helios::store::AtlasMetrics>().watches.get();
    until("the server watches", || watches() == OWN).await;
    let mut peer = server.peer().await;
    for _ in 0..2 {
        ask(&mut peer, "kv:watch", json!({})).await;
    }
    let (code, details) = refused(&mut peer, "kv:watch", json!({})).await;
    assert_eq!((code.as_str(), details), ("REQUEST_LIMIT_EXCEEDED", json!({"limit": 2})));
    until("it is measured", || watches() == OWN + 2).await;
    drop(peer);
    until("they are gone", || watches() == OWN).await;
}

#[tokio::test]
async fn without_everyone_a_permission_is_needed() {
    let server = TestServer::start_with(|config| config.kv.everyone = false, |b| b);
    let mut peer = server.peer().await;
    for (method, permission) in [("kv:get", "kv:get"), ("kv:set", "kv:set"), ("kv:watch", "kv:get")] {
        let (code, details) = refused(&mut peer, method, json!({"key": "a", "value": 1})).await;
        assert_eq!((code.as_str(), details), ("PERMISSION_DENIED", json!({ "permission": permission })));
    }
}

#[tokio::test]
async fn the_keys_of_the_server_itself_are_out_of_reach() {
    let server = TestServer::start();
    let command =
        helios::store::Command::set(&b"auth:user:1"[..], helios::store::Value::bytes(&b"secret"[..]));
    server.store().run(command).await.unwrap().unwrap();
    let mut peer = server.peer().await;
    assert_eq!(ask(&mut peer, "kv:get", json!({"key": "auth:user:1"})).await, Value::Null);
    assert_eq!(ask(&mut peer, "kv:scan", json!({})).await["entries"], json!([]));
}
