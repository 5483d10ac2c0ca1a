//! A state token that somebody else has a copy of, while its session logs in, out and in again.

use helios::base::DurationOption;
use helios::client::{Client, ClientOptions, Credential, Resume};
use helios::dispatch::Starling;
use helios::testing::{MockFrame, MockWebSocket, TestServer};
use serde_json::{Value, json};

use crate::accounts::{PASSWORD, admin, logged_in, peer_of, server, server_with, text};
use crate::accounts_sockets::{SHORT_LIFETIME, closed, reported};
use crate::jobs::ask;
use crate::rest::with;
use crate::wait::until;

const OWN_NAME: &str = "the secret name of its client";

/// Returns the new connection, and why it has not got the session, or null.
async fn resume(server: &TestServer, resume: Resume) -> (Client, Value) {
    let mut peer = server.connect(&ClientOptions { resume: Some(resume), ..ClientOptions::default() }).await;
    let reason = reported(&mut peer, "hello").await["recovery"]["reason"].take();
    (peer, reason)
}

async fn token_of(peer: &mut Client) -> Resume {
    let token = text(&ask(peer, "starling:state", json!({ "instance": OWN_NAME })).await["token"]);
    Resume { token, ..Resume::default() }
}

#[tokio::test]
async fn a_token_of_an_earlier_login_does_not_get_the_next_one() {
    let server = server();
    for name in ["ann", "bob"] {
        let mut peer = peer_of(&server, &text(&logged_in(&server, name).await["accessToken"])).await;
        let copy = token_of(&mut peer).await;
        let key = ask(&mut peer, "auth:createKey", json!({ "name": "narrow", "scopes": ["kv:get"] })).await;
        let given = if name == "ann" {
            let change = json!({ "currentPassword": PASSWORD, "newPassword": "better horse" });
            ask(&mut peer, "auth:changePassword", change).await
        } else {
            ask(&mut peer, "auth:logoutAll", json!({})).await;
            ask(&mut peer, "auth:login", json!({ "username": name, "password": PASSWORD })).await
        };
        drop(peer);
        for instance in [None, Some("thief".to_owned())] {
            assert_eq!(resume(&server, Resume { instance, ..copy.clone() }).await.1, "other_principal");
        }
        let credential = Some(Credential(text(&key["key"])));
        let options = ClientOptions { resume: Some(copy.clone()), credential, ..ClientOptions::default() };
        let hello = reported(&mut server.connect(&options).await, "hello").await;
        assert_eq!(
            hello["recovery"]["reason"], "other_principal",
            "a key would get what waits for the login"
        );
        // Its own client may have lost the answer, and a page that is reloaded has the new login.
        let own = Resume { instance: Some(OWN_NAME.into()), attempt: 1, ..copy.clone() };
        assert_eq!(resume(&server, own).await.1, Value::Null);
        let reloaded = Resume { access_token: Some(text(&given["accessToken"])), ..copy };
        assert_eq!(resume(&server, reloaded).await.1, Value::Null);
    }
}

#[tokio::test]
async fn a_client_without_a_name_does_not_take_a_session_that_is_about_to_log_in() {
    let server = server();
    let mut peer = server.peer().await;
    let copy = token_of(&mut peer).await;
    tokio::select! {
        (_, reason) = resume(&server, copy) => assert_eq!(reason, "in_use"),
        code = closed(&mut peer) => panic!("it was closed with {code}"),
    }
}

#[tokio::test]
async fn a_session_waits_for_a_new_access_token_although_its_account_changes() {
    let server = server_with(|config| {
        (config.auth.access_lifetime, config.auth.grace) = (SHORT_LIFETIME, DurationOption::secs(0));
    });
    let given = logged_in(&server, "ann").await;
    let mut peer = peer_of(&server, &text(&given["accessToken"])).await;
    let token = token_of(&mut peer).await;
    assert_eq!(closed(&mut peer).await, 4012);
    let login = json!({ "username": "ann", "password": PASSWORD });
    let elsewhere = text(&with(&server, "").post("/api/v1/auth/login", login).await.1["token"]);
    let mut other_device = peer_of(&server, &elsewhere).await;
    with(&server, &elsewhere).post("/api/v1/auth/logout", Value::Null).await;
    assert_eq!(closed(&mut other_device).await, 4013);
    with(&server, &admin(&server).await).delete("/admin/users/ann/roles/user").await;
    let may_read = |session: &Starling| session.principal().has_permission("kv:get");
    until("it has lost its role", || server.starlings().filter(may_read).is_empty()).await;
    let refresh = json!({ "refresh_token": given["refreshToken"] });
    let fresh = text(&with(&server, "").post("/api/v1/auth/refresh", refresh).await.1["token"]);
    assert_eq!(resume(&server, Resume { access_token: Some(fresh), ..token }).await.1, Value::Null);
}

#[tokio::test]
async fn a_client_of_socket_io_that_a_hook_has_named_needs_a_new_handshake_after_its_session() {
    let server = crate::config_changes::administrated();
    let url = format!("ws://{}/socket.io/?EIO=4&transport=websocket", server.address());
    for is_ended_by_server in [true, false] {
        let mut socket = MockWebSocket::connect(&url).await;
        socket.send_text("40").await;
        while !matches!(socket.receive().await, MockFrame::Text(text) if text.starts_with("40")) {}
        let session = server.starlings().filter(|_| true)[0].id();
        let end = json!({ "session": session, "end": true });
        match is_ended_by_server {
            true => drop(ask(&mut server.peer().await, "sessions:disconnect", end).await),
            false => socket.send_text("41").await,
        }
        until("it has ended", || server.starlings().filter(|_| true).is_empty()).await;
        socket.send_text("40").await;
        while let MockFrame::Text(text) = socket.receive().await {
            assert!(!text.starts_with("40"), "it has another session");
        }
    }
}
