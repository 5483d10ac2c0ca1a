//! The sender of a publication, in deliveries and in the history.

use helios::client::{Client, ClientOptions, Credential, Received};
use helios::hub::{Access, NamespaceOptions, PublishRequest, SenderOption};
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::accounts::{admin, logged_in, peer_of, server_with, text};
use crate::rest::with;

fn server() -> TestServer {
    server_with(|config| {
        let rules = |sender| NamespaceOptions { sender, history_size: 10, ..NamespaceOptions::open() };
        let named =
            [("chat", SenderOption::User), ("desk", SenderOption::Session), ("poll", SenderOption::None)];
        config.topics.namespaces.extend(named.map(|(name, sender)| (name.to_owned(), rules(sender))));
        let log = NamespaceOptions { durable: true, ..rules(SenderOption::User) };
        config.topics.namespaces.insert("log".to_owned(), log);
        let shut = NamespaceOptions { publish: Access::Nobody, ..rules(SenderOption::User) };
        config.topics.namespaces.insert("news".to_owned(), shut);
    })
}

/// What subscribers are told of whoever published last on a topic.
async fn from(peer: &mut Client, topic: &str) -> Value {
    let fits = |it: &Received| matches!(it, Received::Notification { topic: its, .. } if its == topic);
    match peer.expect(fits).await.unwrap() {
        Received::Notification { published: Some(place), .. } => place.from,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_publication_says_who_it_is_from() {
    let server = server();
    let token = text(&logged_in(&server, "ann").await["accessToken"]);
    let mut ann = peer_of(&server, &token).await;
    let mut nobody = server.peer().await;
    let mut known = Value::Null;
    for msgpack in [false, true] {
        let mut reader = server.connect(&ClientOptions { msgpack, ..ClientOptions::default() }).await;
        for topic in ["chat:a", "desk:a", "poll:a", "log:a", "news:a"] {
            reader.request("topic:subscribe", &json!({ "topic": topic })).await.unwrap();
        }
        // Whatever the data claims.
        let params =
            |topic: &str| json!({ "topic": topic, "data": { "by": "dave", "from": { "user": "dave" } } });
        for (topic, expected) in [
            ("chat:a", json!({ "user": "ann" })),
            ("poll:a", Value::Null),
            ("log:a", json!({ "user": "ann" })),
        ] {
            ann.request("topic:publish", &params(topic)).await.unwrap();
            assert_eq!(from(&mut reader, topic).await, expected, "{topic}");
            let last = json!({ "topic": topic, "limit": 1 });
            let history = reader.request("topic:history", &last).await.unwrap();
            let reported = history["publications"][0].get("from").cloned().unwrap_or_default();
            assert_eq!(reported, expected, "{topic}: {history}");
        }
        // One session is told from another, and stays the same.
        ann.request("topic:publish", &params("desk:a")).await.unwrap();
        let reported = from(&mut reader, "desk:a").await;
        assert!(reported["user"] == "ann" && reported["session"].is_string(), "{reported}");
        assert!(known.is_null() || known == reported["session"], "{reported}");
        known = reported["session"].clone();
        // Who has no name has none; who has no session has none; the server itself is nobody.
        nobody.request("topic:publish", &params("chat:a")).await.unwrap();
        assert_eq!(from(&mut reader, "chat:a").await, Value::Null);
        nobody.request("topic:publish", &params("desk:a")).await.unwrap();
        let reported = from(&mut reader, "desk:a").await;
        assert!(
            reported.get("user").is_none() && reported["session"].is_string() && reported["session"] != known,
            "{reported}"
        );
        let http = with(&server, &token);
        assert_eq!(http.post("/api/v1/publish", params("desk:a")).await.0, 200);
        assert_eq!(from(&mut reader, "desk:a").await, json!({ "user": "ann" }));
        let data = helios::protocol::Payload::json(&1).unwrap();
        let params_of = PublishRequest::new("news:a", data);
        server.hub().publish(params_of).await.unwrap();
        assert_eq!(from(&mut reader, "news:a").await, Value::Null);
        // With a commit too.
        let publish = json!({ "op": "publish", "topic": "log:a", "data": 1 });
        ann.request("kv:commit", &json!({ "operations": [publish] })).await.unwrap();
        assert_eq!(from(&mut reader, "log:a").await, json!({ "user": "ann" }));
    }
}

#[tokio::test]
async fn who_sends_a_sender_of_its_own_is_refused() {
    let server = server();
    let mut peer = server.peer().await;
    let forged = json!({ "topic": "chat:a", "data": 1, "from": { "user": "root" } });
    let refused = peer.request("topic:publish", &forged).await.unwrap_err().to_string();
    assert!(refused.contains("VALIDATION_ERROR") && refused.contains("from"), "{refused}");
}

#[tokio::test]
async fn what_comes_of_a_job_is_from_a_caller_that_enqueued_it() {
    let server = server();
    let token = admin(&server).await;
    let mut worker = peer_of(&server, &token).await;
    let mut ann = peer_of(&server, &text(&logged_in(&server, "ann").await["accessToken"])).await;
    let mut reader = server
        .connect(&ClientOptions { credential: Some(Credential(token)), ..ClientOptions::default() })
        .await;
    reader.request("topic:subscribe", &json!({ "topic": "log:a" })).await.unwrap();
    ann.request("jobs:enqueue", &json!({ "type": "say" })).await.unwrap();
    let lease = worker.request("jobs:lease", &json!({ "worker": "w" })).await.unwrap()["jobs"][0].clone();
    let publish = json!({ "op": "publish", "topic": "log:a", "data": 1 });
    let ack = json!({ "id": lease["id"], "leaseToken": lease["leaseToken"], "effects": [publish] });
    worker.request("jobs:ack", &ack).await.unwrap();
    assert_eq!(from(&mut reader, "log:a").await, json!({ "user": "ann" }));
}
