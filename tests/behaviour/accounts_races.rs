//! A change of accounts that was admitted, and waits while its caller loses the right to it.

use helios::hub::{NamespaceOptions, PublishRequest};
use helios::protocol::Payload;
use helios::store::{self, AtomicCommit, Command};
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::accounts::{PASSWORD, admin, logged_in, peer_of, refused, server, server_with, text};
use crate::drain_waiting::occupy;
use crate::http::agent;
use crate::jobs::ask;
use crate::rest::with;
use crate::wait::{found, slow_disk, until};

/// Ann manages users. Her call waits for the disk behind that of the administrator, and must fail.
/// Returns the error, and her API keys.
async fn race(of_root: (&str, Value), of_ann: (&str, Value)) -> (String, Value) {
    let server = server();
    let mut root = peer_of(&server, &admin(&server).await).await;
    let token = text(&logged_in(&server, "ann").await["accessToken"]);
    logged_in(&server, "bob").await;
    ask(&mut root, "roles:set", json!({ "name": "support", "permissions": ["admin:users"] })).await;
    ask(&mut root, "users:assignRole", json!({ "user": "ann", "role": "support" })).await;
    let mut ann = peer_of(&server, &token).await;
    let disk = slow_disk(&server).await;
    let first = root.send_request(of_root.0, Some(&of_root.1)).await.unwrap();
    ask(&mut root, "auth:me", json!({})).await;
    let second = ann.send_request(of_ann.0, Some(&of_ann.1)).await.unwrap();
    ask(&mut ann, "auth:me", json!({})).await;
    drop(disk);
    root.answer(&first).await.unwrap();
    let error = ann.answer(&second).await.unwrap_err().to_string();
    // Her socket may be closed before her call has had its turn. A login has its turn after it.
    admin(&server).await;
    (error, ask(&mut root, "users:keys", json!({ "user": "ann" })).await["keys"].take())
}

#[tokio::test]
async fn a_revoked_login_creates_no_api_key() {
    let key = json!({ "name": "lasting", "scopes": ["*"] });
    assert_eq!(race(("users:logout", json!({ "user": "ann" })), ("auth:createKey", key)).await.1, json!([]));
}

#[tokio::test]
async fn a_role_that_was_taken_cannot_be_used_to_get_it_back() {
    let role = json!({ "user": "ann", "role": "support" });
    let (error, _) = race(("users:unassignRole", role.clone()), ("users:assignRole", role)).await;
    assert!(error.contains("PERMISSION_DENIED"), "{error}");
}

#[tokio::test]
async fn the_password_of_a_new_administrator_cannot_be_set_with_fewer_permissions() {
    let password = json!({ "user": "bob", "password": "known to another" });
    let (error, _) = race(
        ("users:assignRole", json!({ "user": "bob", "role": "admin" })),
        ("users:setPassword", password),
    )
    .await;
    assert!(error.contains("PERMISSION_DENIED"), "{error}");
}

/// Gives the role `staff` more holders than one commit takes, all after the real users.
async fn add_staff(server: &TestServer) {
    let keys = (0..600).map(|number| format!("rbac:user_roles:{:x}", u128::MAX - number).into_bytes());
    let commands = keys.map(|key| Command::set(key, store::Value::json(&br#"["staff"]"#[..]))).collect();
    server.store().commit(AtomicCommit { commands, ..AtomicCommit::default() }).await.unwrap();
}

#[tokio::test]
async fn the_deletion_of_a_role_goes_on_after_its_time_limit() {
    let server = server_with(|config| config.methods.timeout = "3s".parse().unwrap());
    let mut root = peer_of(&server, &admin(&server).await).await;
    ask(&mut root, "roles:set", json!({ "name": "staff", "permissions": [] })).await;
    add_staff(&server).await;
    let (disk, role) = (slow_disk(&server).await, json!({ "name": "staff" }));
    assert_eq!(refused(&mut root, "roles:delete", role.clone()).await.0, "REQUEST_TIMEOUT");
    drop(disk);
    found("it is gone", async || root.request("roles:get", &role).await.err()).await;
}

#[tokio::test]
async fn the_deletion_of_a_role_goes_on_after_its_caller_has_lost_it() {
    let server = server();
    let mut root = peer_of(&server, &admin(&server).await).await;
    let token = text(&logged_in(&server, "ann").await["accessToken"]);
    ask(&mut root, "roles:set", json!({ "name": "staff", "permissions": ["admin:roles"] })).await;
    ask(&mut root, "users:assignRole", json!({ "user": "ann", "role": "staff" })).await;
    add_staff(&server).await;
    ask(&mut peer_of(&server, &token).await, "roles:delete", json!({ "name": "staff" })).await;
    assert_eq!(refused(&mut root, "roles:get", json!({ "name": "staff" })).await.0, "NOT_FOUND");
}

#[tokio::test]
async fn calls_that_wait_for_a_provider_or_a_job_end_with_their_permission() {
    let server = server_with(|config| config.jobs.everyone = false);
    let mut root = peer_of(&server, &admin(&server).await).await;
    let token = text(&logged_in(&server, "ann").await["accessToken"]);
    ask(&mut root, "roles:set", json!({ "name": "user", "permissions": ["kv:get", "job:work"] })).await;
    let mut ann = peer_of(&server, &token).await;
    occupy(&mut root, &mut ann).await;
    let queued = ann.send_request("shop:buy", Some(&json!(2))).await.unwrap();
    let lease = json!({ "worker": "w", "waitMs": 60_000 });
    let waiting = ann.send_request("jobs:lease", Some(&lease)).await.unwrap();
    ask(&mut ann, "auth:me", json!({})).await;
    ask(&mut root, "users:unassignRole", json!({ "user": "ann", "role": "user" })).await;
    for call in [queued, waiting] {
        let refusal = ann.answer(&call).await.unwrap_err().to_string();
        assert!(refusal.contains("PERMISSION_DENIED"), "{refusal}");
    }
}

#[tokio::test]
async fn a_stream_ends_although_its_reader_may_still_see_how_the_topic_is_used() {
    let server = server_with(|config| {
        let rules =
            NamespaceOptions { subscribe: "permission".parse().unwrap(), ..NamespaceOptions::default() };
        config.topics.namespaces.insert("news".into(), rules);
    });
    let mut root = peer_of(&server, &admin(&server).await).await;
    let token = text(&logged_in(&server, "ann").await["accessToken"]);
    let role = |permissions: &[&str]| json!({ "name": "user", "permissions": permissions });
    ask(&mut root, "roles:set", role(&["admin:topics", "topic:subscribe:news"])).await;
    let request = agent().get(format!("{}/api/v1/topics/news:a/stream", server.http_url()));
    let mut stream = request.header("authorization", format!("Bearer {token}")).call().unwrap();
    ask(&mut root, "roles:set", role(&["admin:topics"])).await;
    let reader = std::thread::spawn(move || stream.body_mut().read_to_string().unwrap());
    found("it ends", async || {
        server.hub().publish(PublishRequest::new("news:a", Payload::json(&1).unwrap())).await.unwrap();
        reader.is_finished().then_some(())
    })
    .await;
    let events = reader.join().unwrap();
    assert!(events.contains("PERMISSION_DENIED"), "{events}");
}

#[tokio::test]
async fn a_poll_whose_login_has_ended_gets_an_error_like_any_other() {
    let server = server_with(|config| {
        config.topics.namespaces.insert("news".into(), NamespaceOptions::open());
    });
    let ann = with(&server, &text(&logged_in(&server, "ann").await["accessToken"]));
    let position = text(&ann.get("/api/v1/topics/news:a/poll").await.1["position"]);
    until("that one has ended", || server.hub().subscribers("news:a") == 0).await;
    let next = format!("/api/v1/topics/news:a/poll?since={position}");
    let ((status, answer), ()) = tokio::join!(ann.get(&next), async {
        until("it waits", || server.hub().subscribers("news:a") == 1).await;
        assert_eq!(ann.post("/api/v1/rpc/auth:logout", json!({})).await.0, 200);
        // The permission is checked at most once a second.
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        server.hub().publish(PublishRequest::new("news:a", Payload::json(&1).unwrap())).await.unwrap();
    });
    assert_eq!((status, &answer["status"]), (401, &json!("error")), "{answer}");
}

#[tokio::test]
async fn the_later_fields_of_a_mutation_do_not_run_with_revoked_credentials() {
    let server = server_with(|config| config.graphql.enabled = true);
    let token = text(&logged_in(&server, "ann").await["accessToken"]);
    let query = r#"mutation {
        before: call(method: "kv:set", payload: { key: "before", value: 1 })
        logout: call(method: "auth:logout")
        after: call(method: "kv:set", payload: { key: "after", value: 1 })
    }"#;
    let (_, answer) = with(&server, &token).post("/graphql", json!({ "query": query })).await;
    let error = &answer["errors"][0];
    assert_eq!(
        (&error["path"][0], &error["extensions"]["code"]),
        (&json!("after"), &json!("UNAUTHENTICATED")),
        "{answer}"
    );
}

#[tokio::test]
async fn a_revoked_login_changes_no_password() {
    let server = server();
    let mut root = peer_of(&server, &admin(&server).await).await;
    let ann = with(&server, &text(&logged_in(&server, "ann").await["accessToken"]));
    let disk = slow_disk(&server).await;
    root.send_request("users:logout", Some(&json!({ "user": "ann" }))).await.unwrap();
    ask(&mut root, "auth:me", json!({})).await;
    let release = async {
        until("both wait", || server.connection_metrics().in_flight.get() >= 2).await;
        drop(disk);
    };
    let change = json!({ "currentPassword": PASSWORD, "newPassword": "after the revocation" });
    let ((status, answer), ()) = tokio::join!(ann.post("/api/v1/rpc/auth:changePassword", change), release);
    assert_eq!(status, 401, "{answer}");
}

#[tokio::test]
async fn a_logout_holds_if_the_password_change_before_it_fails() {
    let server = server();
    let token = text(&logged_in(&server, "ann").await["accessToken"]);
    until("no other session is left", || server.starlings().count() == 0).await;
    let mut ann = peer_of(&server, &token).await;
    let session = server.starlings().filter(|it| it.principal().account().is_some()).remove(0);
    let login = || session.principal().account().cloned();
    let (before, disk) = (login(), slow_disk(&server).await);
    // The commit of the change conflicts with this one.
    let head = server.store().view().value(b"audit:head").unwrap().clone();
    let mut conflict = Box::pin(server.store().run(helios::store::Command::set(*b"audit:head", head)));
    assert!(futures_util::FutureExt::now_or_never(&mut conflict).is_none());
    let change = json!({ "currentPassword": PASSWORD, "newPassword": "it is never stored" });
    let change = ann.send_request("auth:changePassword", Some(&change)).await.unwrap();
    until("it has the new login", || login() != before).await;
    let logout = ann.send_request("auth:logout", None).await.unwrap();
    until("it has none", || login().is_none()).await;
    drop(disk);
    ann.answer(&change).await.unwrap_err();
    ann.answer(&logout).await.unwrap();
    assert_eq!(with(&server, &token).post("/api/v1/rpc/auth:me", json!({})).await.0, 401);
}

#[tokio::test]
async fn a_batch_begins_no_operation_after_a_logout() {
    let server = server();
    let mut root = peer_of(&server, &admin(&server).await).await;
    let universe = ask(&mut root, "universe:create", json!({})).await["universes"][0]["id"].take();
    let (clone, disk) = (json!({ "universe": universe, "operation": "clone" }), slow_disk(&server).await);
    let batch =
        root.send_request("universe:batch", Some(&json!({ "operations": [clone, clone] }))).await.unwrap();
    root.send_request("auth:logout", None).await.unwrap();
    refused(&mut root, "auth:me", json!({})).await;
    drop(disk);
    let done = root.answer(&batch).await.unwrap();
    assert_eq!(done["results"][1]["code"], "UNAUTHENTICATED", "{done}");
}
