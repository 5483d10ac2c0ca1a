//! Histories that outlive the process, and commits that publish.

use std::path::Path;
use std::sync::Arc;

use helios::base::DurationOption;
use helios::client::{Client, ClientError, ClientOptions, Received};
use helios::dispatch::{Context, MethodOptions};
use helios::hub::NamespaceOptions;
use helios::testing::{MockStarling, TestServer};
use serde_json::{Value, json};

use crate::jobs::{ask, refused};
use crate::restart_state::Machine;
use crate::restarts::Server;
use crate::wait::{PATIENCE, found, until};

/// `helios serve` with a durable namespace.
fn start(directory: &Path) -> Server {
    let rules =
        [("SUBSCRIBE", "everyone"), ("PUBLISH", "everyone"), ("DURABLE", "true"), ("HISTORY_SIZE", "5")];
    let named: Vec<_> =
        rules.map(|(key, value)| (format!("HELIOS__TOPICS__NAMESPACES__CHAT__{key}"), value)).into();
    let environment: Vec<(&str, &str)> = named.iter().map(|(key, value)| (key.as_str(), *value)).collect();
    Server::start_with(directory, &environment)
}

async fn peer(url: &str) -> Client {
    let mut peer = Client::connect(url, &ClientOptions::default()).await.unwrap();
    peer.receive().await.unwrap();
    peer
}

async fn publish(peer: &mut Client, data: Value) -> Value {
    peer.request("topic:publish", &json!({ "topic": "chat:a", "data": data })).await.unwrap()
}

async fn expect_data(peer: &mut Client, wanted: &[i64]) {
    for number in wanted {
        let fits = |it: &Received| matches!(it, Received::Notification { published: Some(_), .. });
        let Received::Notification { data, .. } = peer.expect(fits).await.unwrap() else { unreachable!() };
        assert_eq!(data, json!(number));
    }
}

#[tokio::test]
async fn a_durable_history_survives_a_kill_and_subscribers_go_on_where_they_were() {
    let directory = tempfile::tempdir().unwrap();
    let server = start(directory.path());
    let mut ann = peer(&server.url).await;
    let mut bob = MockStarling::connect(&server.url).await;
    bob.subscribe("chat:a").await;
    assert_eq!(publish(&mut ann, json!(1)).await["delivered"], 1);
    assert_eq!(bob.expect_publication("chat:a").await, 1);
    bob.cut();
    let third = {
        publish(&mut ann, json!(2)).await;
        publish(&mut ann, json!(3)).await["position"].clone()
    };
    server.kill();
    let server = start(directory.path());
    let mut ann = peer(&server.url).await;
    publish(&mut ann, json!(4)).await;
    bob.set_url(&server.url);
    let resumed = bob.resume().await;
    assert_eq!(
        (&resumed.topics["chat:a"]["recovered"], &resumed.topics["chat:a"]["replayed"]),
        (&json!(true), &json!(3)),
        "{resumed:?}"
    );
    for number in 2..=4 {
        assert_eq!(bob.expect_publication("chat:a").await, number);
    }
    // Without the session too: the position is all that is needed.
    let mut cat = peer(&server.url).await;
    let since = json!({ "topic": "chat:a", "since": third });
    assert_eq!(cat.request("topic:subscribe", &since).await.unwrap()["replayed"], 1);
    publish(&mut ann, json!(5)).await;
    expect_data(&mut cat, &[4, 5]).await;
    for number in 6..=8 {
        publish(&mut ann, json!(number)).await;
    }
    server.kill();
    let server = start(directory.path());
    let mut ann = peer(&server.url).await;
    let history = ann.request("topic:history", &json!({ "topic": "chat:a" })).await.unwrap();
    let data: Vec<i64> =
        history["publications"].as_array().unwrap().iter().map(|it| it["data"].as_i64().unwrap()).collect();
    assert_eq!(data, [4, 5, 6, 7, 8], "no more than the namespace keeps");
    let reported = ann.request("topic:subscribe", &since).await.unwrap();
    assert_eq!((&reported["recovered"], &reported["replayed"]), (&json!(true), &json!(5)));
}

#[tokio::test]
async fn a_publisher_without_echo_does_not_get_its_publications_after_a_restart_either() {
    let directory = tempfile::tempdir().unwrap();
    let server = start(directory.path());
    let mut bob = MockStarling::connect(&server.url).await;
    bob.subscribe("chat:a").await;
    bob.request("topic:publish", json!({ "topic": "chat:a", "data": 1, "echo": false })).await.unwrap();
    bob.cut();
    server.kill();
    let server = start(directory.path());
    publish(&mut peer(&server.url).await, json!(2)).await;
    bob.set_url(&server.url);
    assert!(bob.resume().await.recovered);
    assert_eq!(bob.expect_publication("chat:a").await, 2);
}

#[tokio::test]
async fn one_commit_writes_keys_and_publishes() {
    let server = TestServer::start_with(
        |config| {
            config
                .topics
                .namespaces
                .insert("chat".into(), NamespaceOptions { durable: true, ..NamespaceOptions::open() });
        },
        |builder| builder,
    );
    let (mut ann, mut bob) = (server.peer().await, server.peer().await);
    bob.request("topic:subscribe", &json!({ "topic": "chat:a" })).await.unwrap();
    let commit = |version: u64, topic: &str| {
        json!({
            "checks": [{ "key": "a", "version": version }],
            "operations": [
                { "op": "set", "key": "a", "value": 1 },
                { "op": "publish", "topic": topic, "data": version, "tags": { "x": "y" } },
                { "op": "publish", "topic": topic, "data": version + 1 },
            ],
        })
    };
    assert_eq!(ann.request("kv:commit", &commit(0, "chat:a")).await.unwrap()["committed"], true);
    expect_data(&mut bob, &[0, 1]).await;
    assert_eq!(ann.request("kv:commit", &commit(0, "chat:a")).await.unwrap()["committed"], false);
    for topic in ["demo:a", "none:a"] {
        assert!(
            matches!(ann.request("kv:commit", &commit(0, topic)).await, Err(ClientError::Failed(_))),
            "{topic}"
        );
    }
    assert_eq!(publish(&mut ann, json!(7)).await["delivered"], 1, "neither was published");
    expect_data(&mut bob, &[7]).await;
    let listed = ann.request("topic:history", &json!({ "topic": "chat:a" })).await.unwrap();
    assert_eq!(
        (listed["publications"].as_array().unwrap().len(), &listed["publications"][0]["tags"]["x"]),
        (3, &json!("y"))
    );
}

#[tokio::test]
async fn a_pattern_gets_what_is_published_where_nobody_else_is() {
    let server = TestServer::start_with(
        |config| {
            let rules = NamespaceOptions { durable: true, ..NamespaceOptions::open() };
            config.topics.namespaces.insert("chat".into(), rules);
        },
        |builder| builder,
    );
    let (mut ann, mut bob) = (server.peer().await, server.peer().await);
    bob.request("topic:subscribe", &json!({ "topic": "chat:*" })).await.unwrap();
    assert_eq!(publish(&mut ann, json!(1)).await["delivered"], 1);
    // Nor does it matter who has looked at the topic, or subscribed to it.
    ann.request("topic:history", &json!({ "topic": "chat:a" })).await.unwrap();
    assert_eq!(publish(&mut ann, json!(2)).await["delivered"], 1);
    ann.request("topic:subscribe", &json!({ "topic": "chat:a" })).await.unwrap();
    assert_eq!(publish(&mut ann, json!(3)).await["delivered"], 2);
    expect_data(&mut bob, &[1, 2, 3]).await;
    server.store().run(helios::store::Command::Clear { keep: [].into() }).await.unwrap().unwrap();
    let fits = |it: &Received| matches!(it, Received::Notification { topic, .. } if topic == "topic:gap");
    let Received::Notification { data, .. } = bob.expect(fits).await.unwrap() else { unreachable!() };
    assert_eq!((&data["topic"], &data["reason"]), (&json!("chat:*"), &json!("lagged")));
}

#[tokio::test]
async fn durable_publications_keep_their_order_under_load() {
    let server = TestServer::start_with(
        |config| {
            let rules = NamespaceOptions { durable: true, history_size: 2_000, ..NamespaceOptions::open() };
            config.topics.namespaces.insert("chat".into(), rules);
        },
        |builder| builder,
    );
    let mut bob = server.peer().await;
    bob.request("topic:subscribe", &json!({ "topic": "chat:a" })).await.unwrap();
    let mut ann = server.peer().await;
    let mut last = None;
    for number in 0..500 {
        last = Some(
            ann.send_request("topic:publish", Some(&json!({ "topic": "chat:a", "data": number })))
                .await
                .unwrap(),
        );
    }
    ann.answer(&last.unwrap()).await.unwrap();
    let wanted: Vec<i64> = (0..500).collect();
    expect_data(&mut bob, &wanted).await;
    // Whoever clears the store clears the histories too: subscribers are told, and old positions
    // mean nothing.
    let old = publish(&mut ann, json!(500)).await["position"].clone();
    expect_data(&mut bob, &[500]).await;
    server.store().run(helios::store::Command::Clear { keep: [].into() }).await.unwrap().unwrap();
    let fits = |it: &Received| matches!(it, Received::Notification { topic, .. } if topic == "topic:gap");
    bob.expect(fits).await.unwrap();
    publish(&mut ann, json!(1)).await;
    expect_data(&mut bob, &[1]).await;
    let since = json!({ "topic": "chat:a", "since": old });
    assert_eq!(ann.request("topic:subscribe", &since).await.unwrap()["reason"], "other_history");
}

#[tokio::test]
async fn a_position_from_after_a_backup_is_of_another_history_once_it_is_restored() {
    let place = tempfile::tempdir().unwrap();
    let [live, copy, back] = ["live", "copy", "back"].map(|name| place.path().join(name));
    let server = start(&live);
    let mut ann = peer(&server.url).await;
    publish(&mut ann, json!(1)).await;
    helios::store::tools::create_backup(&live, &copy, &helios::base::Clock::default()).unwrap();
    let seen = publish(&mut ann, json!(2)).await["position"].clone();
    server.kill();
    helios::store::tools::restore_backup(&copy, &back).unwrap();
    let server = start(&back);
    let mut ann = peer(&server.url).await;
    for number in 3..6 {
        publish(&mut ann, json!(number)).await;
    }
    let params = json!({ "topic": "chat:a", "since": seen });
    let reported = ann.request("topic:subscribe", &params).await.unwrap();
    assert_eq!(reported["recovered"], false, "{reported}");
}

#[tokio::test]
async fn a_namespace_that_was_not_durable_for_a_while_reports_the_hole_and_others_do_not() {
    let directory = tempfile::tempdir().unwrap();
    let start = |durable| {
        let environment = [
            ("HELIOS__TOPICS__NAMESPACES__CHAT__SUBSCRIBE", "everyone"),
            ("HELIOS__TOPICS__NAMESPACES__CHAT__PUBLISH", "everyone"),
            ("HELIOS__TOPICS__NAMESPACES__CHAT__HISTORY_SIZE", "5"),
            ("HELIOS__TOPICS__NAMESPACES__CHAT__DURABLE", durable),
            ("HELIOS__TOPICS__NAMESPACES__NEWS__SUBSCRIBE", "everyone"),
            ("HELIOS__TOPICS__NAMESPACES__NEWS__HISTORY_SIZE", "5"),
            ("HELIOS__TOPICS__NAMESPACES__NEWS__DURABLE", "true"),
        ];
        Server::start_with(directory.path(), &environment)
    };
    let (mut chat, mut news) = (Value::Null, Value::Null);
    for (durable, is_whole) in [("true", None), ("false", None), ("true", Some(false)), ("true", Some(true))]
    {
        let server = start(durable);
        let mut ann = peer(&server.url).await;
        let of_news = ask(&mut ann, "topic:subscribe", json!({ "topic": "news:a", "since": news })).await;
        if let Some(is_whole) = is_whole {
            let of_chat = ask(&mut ann, "topic:subscribe", json!({ "topic": "chat:a", "since": chat })).await;
            assert_eq!((&of_chat["recovered"], &of_news["recovered"]), (&json!(is_whole), &json!(true)));
        }
        let position = publish(&mut ann, json!(durable)).await["position"].take();
        if durable == "true" {
            (chat, news) = (position, of_news["position"].clone());
        }
        server.kill();
    }
}

#[tokio::test]
async fn a_commit_does_not_begin_after_its_timeout() {
    let gate = Arc::new(tokio::sync::Notify::new());
    let opened = Arc::clone(&gate);
    let may = move |_: Context, _: Value| {
        let opened = Arc::clone(&opened);
        async move {
            opened.notified().await;
            Ok(true)
        }
    };
    let patient = MethodOptions::default().with_timeout(PATIENCE);
    let server = TestServer::start_with(
        |config| {
            let publish = "method chat:may".parse().unwrap();
            config.topics.namespaces.insert(
                "chat".into(),
                NamespaceOptions { durable: true, publish, ..NamespaceOptions::open() },
            );
            (config.methods.timeout, config.methods.concurrency) = (DurationOption::secs(1), 1);
        },
        |builder| builder.method_with("chat:may", patient, may),
    );
    let mut peer = server.peer().await;
    let set = |key| json!({ "op": "set", "key": key, "value": 1 });
    let late = json!({ "operations": [set("late"), { "op": "publish", "topic": "chat:a", "data": 1 }] });
    assert_eq!(refused(&mut peer, "kv:commit", late).await.0, "REQUEST_TIMEOUT");
    gate.notify_one();
    let next = json!({ "operations": [set("next")] });
    found("the first call has ended", async || peer.request("kv:commit", &next).await.ok()).await;
    assert_eq!(peer.request("kv:get", &json!({ "key": "late" })).await.unwrap(), Value::Null);
}

#[tokio::test]
async fn the_store_keeps_as_much_of_a_history_as_history_bytes_allows() {
    let machine = Machine::start(|config| {
        let chat = "subscribe = 'everyone'\npublish = 'everyone'\ndurable = true\nhistory_bytes = '64KiB'";
        config.topics.namespaces.insert("chat".into(), toml::from_str(chat).unwrap());
    });
    let mut ann = peer(machine.server.ws_url()).await;
    ann.request("topic:publish", &json!({ "topic": "chat:ab", "data": 1 })).await.unwrap();
    for number in 0..30 {
        // Over an eighth of the limit, so that each one is followed by a trim.
        publish(&mut ann, json!([number, "x".repeat(10_000)])).await;
    }
    let stored = |prefix: &str| machine.server.store().view().prefix(prefix.as_bytes()).count();
    until("it is trimmed", || stored("topic:log:chat:a/") == 6).await;
    assert_eq!(stored("topic:log:chat:ab/"), 1);
    let machine = machine.crash(0);
    let mut ann = peer(machine.server.ws_url()).await;
    let history = ann.request("topic:history", &json!({ "topic": "chat:a" })).await.unwrap();
    let numbers: Vec<_> =
        history["publications"].as_array().unwrap().iter().map(|it| &it["data"][0]).collect();
    assert_eq!(numbers, [27, 28, 29], "in memory, each counts twice");
}

#[tokio::test]
async fn a_publication_is_delivered_although_its_commit_took_longer_than_its_age() {
    // The access method has to outlast the age of the history.
    let slowly = async |_: Context, _: Value| {
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        Ok(true)
    };
    let server = TestServer::start_with(
        |config| {
            let (publish, history_age) = ("method app:may".parse().unwrap(), DurationOption::millis(1));
            let chat = NamespaceOptions { publish, history_age, durable: true, ..NamespaceOptions::open() };
            config.topics.namespaces.insert("chat".into(), chat);
        },
        move |builder| builder.method("app:may", slowly),
    );
    let (mut ann, mut bob) = (server.peer().await, server.peer().await);
    ask(&mut bob, "topic:subscribe", json!({ "topic": "chat:a" })).await;
    let operations = json!([{ "op": "publish", "topic": "chat:a", "data": 1 }]);
    ask(&mut ann, "kv:commit", json!({ "operations": operations })).await;
    publish(&mut ann, json!(2)).await;
    expect_data(&mut bob, &[1, 2]).await;
}
