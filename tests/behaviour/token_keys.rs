//! A signing key has leaked, and is revoked.

use helios::client::{ClientOptions, Credential};
use helios::testing::{MockStarling, TestServer};
use identity::{AccessClaims, StateToken, TokenKeySet};
use serde_json::{Map, json};

use crate::accounts::{admin, logged_in, peer_of, server, server_with, text};
use crate::accounts_sockets::closed;
use crate::backups::run;
use crate::cluster_nodes::Cluster;
use crate::cluster_recovery::call;
use crate::rest::with;
use crate::restarts::Server;
use crate::wait::{slow_disk, until};

const REVOKE: &str = "/api/v1/rpc/token:revokeKeys";

/// What a thief finds in a backup.
fn leak(server: &TestServer) -> TokenKeySet {
    serde_json::from_slice(server.store().view().value(b"auth:token-keys").unwrap().as_bytes()).unwrap()
}

/// An access token of the same user that no logout, new password or expiry ends.
fn forge(keys: &TokenKeySet, genuine: &str) -> String {
    let claims = keys.verify_access(genuine, 0).unwrap();
    let (jti, sid) = Default::default();
    keys.issue_access(&AccessClaims { jti, sid, generation: u64::MAX, exp: u64::MAX, ..claims }).unwrap()
}

#[tokio::test]
async fn forged_access_tokens_end_with_their_sockets_and_streams_and_logins_go_on() {
    let server = server();
    let (root, ann) = (admin(&server).await, logged_in(&server, "ann").await);
    let forged = forge(&leak(&server), &root);
    let mut caller = peer_of(&server, &root).await;
    caller.request("token:rotate", &json!({})).await.unwrap();
    let (mut thief, http) = (peer_of(&server, &forged).await, with(&server, &forged));
    assert_eq!(with(&server, &text(&ann["accessToken"])).post(REVOKE, json!({})).await.0, 403);

    let running = || server.connection_metrics().in_flight.get();
    until("nothing runs", || running() == 0).await;
    let poll = http.post("/api/v1/rpc/demo:slow", json!({ "ms": 20_000 }));
    let revoke = async {
        until("the call waits", || running() > 0).await;
        caller.request("token:revokeKeys", &json!({})).await.unwrap()
    };
    let (polled, revoked) = tokio::join!(poll, revoke);
    assert_eq!([closed(&mut thief).await, closed(&mut caller).await], [4012; 2]);
    assert_eq!([polled.0, http.post("/api/v1/rpc/auth:me", json!({})).await.0], [401; 2]);

    let mut back = server.peer().await;
    back.request("auth:refresh", &json!({ "refreshToken": ann["refreshToken"] })).await.unwrap();
    assert_eq!(back.request("auth:me", &json!({})).await.unwrap()["username"], "ann");
    let mut root = peer_of(&server, &admin(&server).await).await;
    assert_eq!(root.request("token:keys", &json!({})).await.unwrap()["keys"], json!([revoked["key"]]));
    assert!(root.request("audit:list", &json!({})).await.unwrap().to_string().contains("token.revoke_keys"));
}

#[tokio::test]
async fn a_session_of_an_api_key_that_was_taken_by_a_forged_state_token_ends() {
    let server = server();
    let root = with(&server, &admin(&server).await);
    let key = root.post("/api/v1/rpc/auth:createKey", json!({ "name": "a", "scopes": ["*"] })).await.1;
    let credential = Some(Credential(text(&key["data"]["key"])));
    let options = ClientOptions { credential, ..ClientOptions::default() };
    let mut owner = MockStarling::connect_with(server.ws_url(), options).await;
    let principal = Some(text(&owner.request("auth:me", json!({})).await.unwrap()["userId"]));
    owner.cut();
    let starling = owner.session().parse().unwrap();
    let token = StateToken {
        starling,
        principal,
        states: Map::new(),
        claims: Map::new(),
        lifetime_s: None,
        timestamp_min: 0,
    };
    let forged = leak(&server).issue_state(&token, server.store().now_ms(), 60, 4_096).unwrap().token;
    let mut thief = MockStarling::connect(server.ws_url()).await;
    thief.set_token(&forged);
    thief.resume().await;
    assert_eq!(thief.request("auth:me", json!({})).await.unwrap()["username"], "root");

    assert_eq!(root.post(REVOKE, json!({})).await.0, 200);
    assert_eq!(closed(thief.peer()).await, 4012);
    assert_eq!(thief.resume().await.reason.as_deref(), Some("unknown_key"));
    assert!(!owner.resume().await.same_session);
    assert_eq!(owner.request("auth:me", json!({})).await.unwrap()["username"], "root");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_leader_refuses_the_old_tokens_and_resumes_the_new_sessions() {
    let mut cluster = Cluster::start("serve", "");
    let leader = cluster.leader();
    let follower = (leader + 1) % 3;
    let old = cluster.login(follower);
    let mut ann = MockStarling::connect(&format!("ws://{}/ws", cluster.members[follower].web)).await;
    call(&cluster, follower, "token:revokeKeys", &json!({}));
    assert_eq!(closed(ann.peer()).await, 4012);
    assert!(!ann.resume().await.same_session);
    ann.request("auth:authenticate", json!({ "accessToken": cluster.login(follower) })).await.unwrap();
    ann.refresh().await;
    ann.cut();

    cluster.kill(leader);
    cluster.login(follower);
    assert_eq!(cluster.http(follower, "POST /api/v1/rpc/auth:me", &old, &json!({})).unwrap().0, 401);
    assert!(ann.resume().await.same_session);
    ann.request("auth:me", json!({})).await.unwrap();
}

#[tokio::test]
async fn a_revocation_on_a_stopped_server_ends_its_stored_sessions() {
    let directory = tempfile::tempdir().unwrap();
    let server = Server::start(directory.path());
    let mut ann = MockStarling::connect(&server.url).await;
    drop(server);
    let (done, said) = run(&["token", "key", "revoke", "--data-dir", directory.path().to_str().unwrap()], "");
    assert!(done, "{said}");
    let server = server_with(|config| config.store.data_dir = directory.path().into());
    assert!(server.starlings().get(ann.session().parse().unwrap()).is_none());
    ann.set_url(server.ws_url());
    assert_eq!(ann.resume().await.reason.as_deref(), Some("unknown_key"));
}

#[tokio::test]
async fn the_command_line_goes_on_with_its_saved_login() {
    let server = server();
    let credentials = json!({ "username": "root", "password": "root password" });
    let mut login = server.peer().await.request("auth:login", &credentials).await.unwrap();
    login["renewAt"] = json!(u64::MAX);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, login.to_string()).unwrap();
    let access = ["--url", server.ws_url(), "--login", file.path().to_str().unwrap()];
    let revoke: &[&str] = &["token", "key", "revoke"];
    for command in [revoke, &["auth", "whoami"], revoke, &["call", "auth:logoutAll"], &["auth", "logout"]] {
        let (done, said) = run(&[command, &access].concat(), "");
        assert!(done, "{command:?}: {said}");
    }
}

#[tokio::test]
async fn a_key_of_the_configuration_is_changed_there() {
    let server = server_with(|config| config.tokens.key = "k".repeat(32).as_str().into());
    let root = with(&server, &admin(&server).await);
    for path in [REVOKE, "/api/v1/rpc/token:rotate"] {
        let (status, answer) = root.post(path, json!({})).await;
        assert!(status == 409 && answer.to_string().contains("change tokens.key"), "{answer}");
    }
}

#[tokio::test]
async fn no_token_authenticates_a_socket_for_more_than_25_hours() {
    let server = server();
    let mut thief = peer_of(&server, &forge(&leak(&server), &admin(&server).await)).await;
    let expires_at = thief.request("auth:me", &json!({})).await.unwrap()["expiresAt"].as_u64().unwrap();
    assert!(expires_at <= server.store().now_ms() + 25 * 3_600_000);
}

#[tokio::test]
async fn a_revocation_on_a_slow_disk_outlives_its_caller_and_a_concurrent_rotation() {
    let server = server();
    let root = admin(&server).await;
    let forged = forge(&leak(&server), &root);
    let (mut caller, mut thief) = (peer_of(&server, &root).await, peer_of(&server, &forged).await);
    let running = || server.connection_metrics().in_flight.get();
    until("nothing runs", || running() == 0).await;
    let disk = slow_disk(&server).await;
    caller.send_request("token:revokeKeys", Some(&json!({}))).await.unwrap();
    thief.send_request("token:rotate", Some(&json!({}))).await.unwrap();
    until("both wait", || running() == 2).await;
    drop(caller);
    until("the caller has left", || server.starlings().count() == 1).await;
    drop(disk);
    assert_eq!(closed(&mut thief).await, 4012);
    until("both have ended", || running() == 0).await;
    assert_eq!(with(&server, &forged).post("/api/v1/rpc/auth:me", json!({})).await.0, 401);
}
