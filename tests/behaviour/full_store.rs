//! A store that has reached `store.data_bytes_max`: nothing is lost silently, and room can be made.

use futures_util::future::join_all;
use helios::base::ByteSize;
use helios::client::{Client, ClientError, ClientOptions, Received, Resume};
use helios::hub::NamespaceOptions;
use helios::testing::MockStarling;
use serde_json::{Value, json};

use crate::accounts::{PASSWORD, admin, logged_in, peer_of, refused, server_with, text};
use crate::jobs::{ask, enqueue, held};
use crate::rest::with;
use crate::restarts::Server;
use crate::wait::until;

const LIMITED: &[(&str, &str)] = &[("HELIOS__STORE__DATA_BYTES_MAX", "256KiB")];

/// More than the headroom of sessions.
fn large() -> Value {
    "x".repeat(20_000).into()
}

async fn connect(url: &str) -> Client {
    Client::connect(url, &ClientOptions::default()).await.unwrap()
}

/// Writes keys until not even a short one fits. Most of the room is taken by the key `most`.
async fn fill(peer: &mut Client) {
    peer.request("kv:set", &json!({ "key": "most", "value": "x".repeat(150_000) })).await.unwrap();
    for bytes in [8_000, 400, 1] {
        for number in 0.. {
            let entry = json!({ "key": format!("{bytes}:{number}"), "value": "x".repeat(bytes) });
            match peer.request("kv:set", &entry).await {
                Ok(_) => {}
                Err(ClientError::Failed(failure)) if failure.code == "QUOTA_EXCEEDED" => break,
                Err(error) => panic!("{error:?}"),
            }
        }
    }
}

/// A full server, and a session that it had before.
async fn full_server(directory: &tempfile::TempDir) -> (Server, MockStarling) {
    let server = Server::start_with(directory.path(), LIMITED);
    let ann = MockStarling::connect(&server.url).await;
    fill(&mut connect(&server.url).await).await;
    (server, ann)
}

/// What the next process tells a client that has the messages up to `position`.
async fn recovery(directory: &tempfile::TempDir, token: &str, position: u64) -> Value {
    let server = Server::start_with(directory.path(), LIMITED);
    let resume = Resume { token: token.to_owned(), position: Some(position), ..Resume::default() };
    let options = ClientOptions { resume: Some(resume), ..ClientOptions::default() };
    let hello = Client::connect(&server.url, &options).await.unwrap().receive().await.unwrap();
    let Received::Notification { data, .. } = hello else { panic!("{hello:?}") };
    data["recovery"].clone()
}

#[tokio::test]
async fn a_message_that_did_not_fit_is_reported_as_lost_after_a_kill_or_a_stop() {
    for is_killed in [true, false] {
        let directory = tempfile::tempdir().unwrap();
        let (server, mut ann) = full_server(&directory).await;
        let position = ann.position();
        // The later one would fit.
        for data in [large(), json!(1)] {
            ann.request("demo:topic", json!({ "topic": "news", "data": data })).await.unwrap();
        }
        ann.cut();
        if is_killed {
            server.kill()
        } else {
            server.stop().await
        }
        let recovery = recovery(&directory, ann.token(), position).await;
        assert_eq!(recovery["reason"], "messages_lost", "killed: {is_killed}: {recovery}");
    }
}

#[tokio::test]
async fn a_client_that_has_the_message_has_lost_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let (server, mut ann) = full_server(&directory).await;
    ann.request("demo:topic", json!({ "topic": "news", "data": large() })).await.unwrap();
    server.kill();
    assert_eq!(recovery(&directory, ann.token(), ann.position()).await["recovered"], true);
}

#[tokio::test]
async fn nothing_is_lost_once_the_client_has_acknowledged_what_did_not_fit() {
    let directory = tempfile::tempdir().unwrap();
    let (server, mut ann) = full_server(&directory).await;
    ann.request("demo:topic", json!({ "topic": "news", "data": large() })).await.unwrap();
    ann.acknowledge().await;
    let position = ann.position();
    ann.request("demo:topic", json!({ "topic": "news", "data": 1 })).await.unwrap();
    server.kill();
    let recovery = recovery(&directory, ann.token(), position).await;
    assert_eq!((&recovery["recovered"], &recovery["replayed"]), (&json!(true), &json!(1)), "{recovery}");
}

#[tokio::test]
async fn a_value_that_did_not_fit_is_reported_unless_a_later_write_has_found_room() {
    for has_room in [false, true] {
        let directory = tempfile::tempdir().unwrap();
        let (server, mut ann) = full_server(&directory).await;
        let set = ann.request("starling:set", json!({ "name": "cart", "value": large() })).await;
        assert_eq!(set.unwrap()["saved"], false);
        ann.refresh().await;
        if has_room {
            ann.request("kv:delete", json!({ "key": "most" })).await.unwrap();
        }
        server.kill();
        assert_eq!(recovery(&directory, ann.token(), ann.position()).await["recovered"], has_room);
    }
}

#[tokio::test]
async fn a_client_with_a_token_can_log_in_and_make_room() {
    let server = server_with(|config| config.store.data_bytes_max = ByteSize::kib(256));
    fill(&mut peer_of(&server, &admin(&server).await).await).await;
    let mut root = MockStarling::connect(server.ws_url()).await;
    root.request("auth:login", json!({ "username": "root", "password": "root password" })).await.unwrap();
    root.request("kv:delete", json!({ "key": "most" })).await.unwrap();
    root.request("kv:set", json!({ "key": "new", "value": large() })).await.unwrap();
}

#[tokio::test]
async fn users_cannot_take_the_headroom_of_administrators() {
    let server = server_with(|config| config.store.data_bytes_max = ByteSize::kib(256));
    let token = text(&logged_in(&server, "ann").await["accessToken"]);
    fill(&mut peer_of(&server, &token).await).await;
    let (mut peer, ann) = (server.peer().await, json!({ "username": "ann", "password": PASSWORD }));
    while peer.request("auth:login", &ann).await.is_ok() {}
    for password in [PASSWORD, "a wrong one"].repeat(20) {
        let login = json!({ "username": "ann", "password": password });
        assert_eq!(refused(&mut peer, "auth:login", login).await.0, "QUOTA_EXCEEDED");
    }
    let mut peer = peer_of(&server, &token).await;
    assert_eq!(refused(&mut peer, "auth:revokeKey", json!({ "id": "*" })).await.0, "QUOTA_EXCEEDED");
    peer.request("auth:logout", &Value::Null).await.unwrap();
    // Its client asks for a token first, as ours do.
    let mut root = peer_of(&server, &admin(&server).await).await;
    assert_eq!(refused(&mut root, "starling:state", Value::Null).await.0, "STORE_UNAVAILABLE");
    root.request("users:disable", &json!({ "user": "ann" })).await.unwrap();
    root.request("kv:delete", &json!({ "key": "most" })).await.unwrap();
    root.request("starling:state", &Value::Null).await.unwrap();
}

#[tokio::test]
async fn of_concurrent_logouts_only_one_takes_the_headroom_of_administrators() {
    for method in ["auth:revoke", "auth:logout", "auth:logoutAll"] {
        let server = server_with(|config| config.store.data_bytes_max = ByteSize::kib(256));
        let tokens = logged_in(&server, "ann").await;
        let token = text(&tokens["accessToken"]);
        fill(&mut peer_of(&server, &token).await).await;
        let (mut peer, ann) = (server.peer().await, json!({ "username": "ann", "password": PASSWORD }));
        while peer.request("auth:login", &ann).await.is_ok() {}
        let params =
            if method == "auth:revoke" { json!({ "token": tokens["refreshToken"] }) } else { json!({}) };
        let (ann, path) = (with(&server, &token), format!("/api/v1/rpc/{method}"));
        let before = server.store().view().len();
        let statuses = join_all((0..100).map(async |_| ann.post(&path, params.clone()).await.0)).await;
        assert!(statuses.contains(&200), "{method}: {statuses:?}");
        let added = server.store().view().len() - before;
        assert!(added <= 3, "{method}: {added} new keys, more than one audit record and two revocations");
    }
}

#[tokio::test]
async fn operators_and_publishers_are_told() {
    let server = server_with(|config| {
        config.store.data_bytes_max = ByteSize::kib(256);
        let durable = NamespaceOptions { durable: true, history_size: 10, ..NamespaceOptions::open() };
        config.topics.namespaces.insert("ledger".into(), durable);
    });
    let mut root = peer_of(&server, &admin(&server).await).await;
    fill(&mut root).await;
    let publication = json!({ "topic": "ledger:a", "data": 1 });
    assert_eq!(refused(&mut root, "topic:publish", publication).await.0, "QUOTA_EXCEEDED");
    let (status, health) = with(&server, "").get("/health").await;
    assert_eq!((status, &health["status"]), (200, &json!("degraded")));
    assert_eq!(health["components"]["store"]["reason"], "the store is full (store.data_bytes_max)");
    assert_eq!(root.request("system:status", &Value::Null).await.unwrap()["writable"], false);
    until("it is measured", || server.store().atlas_metrics().store_usage.get() > 0.99).await;
}

#[tokio::test]
async fn a_user_can_delete_research() {
    let server = server_with(|config| config.store.data_bytes_max = ByteSize::kib(256));
    let token = text(&logged_in(&server, "ann").await["accessToken"]);
    let ann = with(&server, &token);
    let id = |(_, created): (u16, Value)| text(&created["data"]["id"]);
    let project =
        format!("/api/v1/projects/{}", id(ann.post("/api/v1/projects", json!({ "name": "A" })).await));
    let comment = id(ann.post(&format!("{project}/comments"), json!({ "content": "Why?" })).await);
    let webhook = json!({ "url": "https://a.example/", "events": ["hypothesis.created"] });
    id(ann.post("/api/v1/webhooks", webhook).await);
    fill(&mut peer_of(&server, &token).await).await;
    for _ in 0..3 {
        admin(&server).await;
    }
    for path in [format!("/api/v1/comments/{comment}"), project] {
        let (status, answer) = ann.delete(&path).await;
        assert_eq!(status, 200, "{answer}");
    }
}

#[tokio::test]
async fn a_change_of_the_configuration_is_stored() {
    let server = server_with(|config| config.store.data_bytes_max = ByteSize::kib(256));
    let mut root = peer_of(&server, &admin(&server).await).await;
    fill(&mut root).await;
    let values = json!({ "values": { "limits.policies.api.capacity": 7 } });
    root.request("config:apply", &values).await.unwrap();
    assert_eq!(server.store().view().count(b"cluster:config:"), 2);
}

#[tokio::test]
async fn a_server_far_beyond_its_limit_starts_and_does_not_confirm_a_revocation() {
    let directory = tempfile::tempdir().unwrap();
    let (server, mut ann) = full_server(&directory).await;
    ann.cut();
    server.stop().await;
    // A signing key and an administrator are due, and do not fit.
    let environment = [
        ("HELIOS__STORE__DATA_BYTES_MAX", "16KiB"),
        ("HELIOS__TOKENS__KEY_ROTATION", "1ms"),
        ("HELIOS_ADMIN_USER", "root"),
        ("HELIOS_ADMIN_PASSWORD", "root password"),
    ];
    let server = Server::start_with(directory.path(), &environment);
    ann.set_url(&server.url);
    assert!(ann.resume().await.same_session);
    for _ in 0..2 {
        assert_eq!(refused(ann.peer(), "starling:end", Value::Null).await.0, "STORE_UNAVAILABLE");
    }
}

#[tokio::test]
async fn a_lease_is_renewed_far_beyond_the_limit() {
    let directory = tempfile::tempdir().unwrap();
    let everyone = ("HELIOS__JOBS__EVERYONE", "true");
    let server = Server::start_with(directory.path(), &[everyone]);
    let mut peer = connect(&server.url).await;
    enqueue(&mut peer, "a", json!({ "payload": large() })).await;
    let lease = held(&ask(&mut peer, "jobs:lease", json!({ "worker": "w" })).await["jobs"][0]);
    server.kill();
    let server =
        Server::start_with(directory.path(), &[everyone, ("HELIOS__STORE__DATA_BYTES_MAX", "16KiB")]);
    ask(&mut connect(&server.url).await, "jobs:extend", lease).await;
}
