//! Session fixation: two clients have the token of one session, and neither gets the other's login.

use helios::client::{Client, ClientOptions, Resume};
use helios::dispatch::{Context, MethodOptions};
use helios::protocol::RequestId;
use helios::testing::{MockStarling, TestServer};
use serde_json::{Value, json};
use tokio::sync::mpsc;

use crate::accounts::{PASSWORD, logged_in, peer_of, refused, server, server_of, server_with, text};
use crate::accounts_sockets::{closed, reported};
use crate::jobs::ask;
use crate::wait::{slow_disk, until};

fn credentials() -> Value {
    json!({ "username": "ann", "password": PASSWORD })
}

/// Sends a request that waits for the disk until the first result is dropped.
async fn stall(
    server: &TestServer,
    peer: &mut Client,
    method: &str,
    payload: Value,
) -> (impl Sized + use<>, RequestId) {
    let running = || server.connection_metrics().in_flight.get();
    until("nothing runs", || running() == 0).await;
    let disk = slow_disk(server).await;
    let id = peer.send_request(method, Some(&payload)).await.unwrap();
    until("the request waits", || running() > 0).await;
    (disk, id)
}

async fn resume(server: &TestServer, resume: Resume) -> Client {
    server.connect(&ClientOptions { resume: Some(resume), ..ClientOptions::default() }).await
}

fn copy_of(token: &str, instance: Option<&str>) -> Resume {
    Resume { token: token.to_owned(), instance: instance.map(Into::into), ..Resume::default() }
}

/// Ann's socket breaks during her call, and a thief takes the session over. The call must fail.
async fn steal_during(
    server: &TestServer,
    mut ann: Client,
    call: (&str, Value),
    names: [Option<&str>; 2],
) -> Client {
    let token = text(&ask(&mut ann, "starling:state", json!({ "instance": names[0] })).await["token"]);
    let (disk, id) = stall(server, &mut ann, call.0, call.1).await;
    drop(ann);
    let mut thief = resume(server, copy_of(&token, names[1])).await;
    assert_eq!(reported(&mut thief, "hello").await["recovery"]["recovered"], true);
    drop(disk);
    let error = thief.answer(&id).await.expect_err("the thief gets no tokens").to_string();
    assert!(error.contains("CONFLICT"), "{error}");
    thief
}

#[tokio::test]
async fn a_client_that_takes_a_session_over_does_not_inherit_a_running_login() {
    let server = server();
    logged_in(&server, "ann").await;
    for names in [[Some("ann"), Some("thief")], [None, None]] {
        let mut thief =
            steal_during(&server, server.peer().await, ("auth:login", credentials()), names).await;
        assert_eq!(refused(&mut thief, "auth:me", json!({})).await.0, "UNAUTHENTICATED");
        // Its own login counts.
        ask(&mut thief, "auth:login", credentials()).await;
    }
}

#[tokio::test]
async fn nor_does_it_get_the_tokens_of_another_login_or_a_new_password() {
    let server = server();
    let refresh = json!({ "refreshToken": logged_in(&server, "ann").await["refreshToken"] });
    let password = json!({ "currentPassword": PASSWORD, "newPassword": "unknown to the thief" });
    for call in [("auth:refresh", refresh), ("auth:changePassword", password)] {
        let mut ann = server.peer().await;
        ask(&mut ann, "auth:login", credentials()).await;
        steal_during(&server, ann, call, [Some("ann"), Some("thief")]).await;
    }
}

#[tokio::test]
async fn a_client_that_reconnects_keeps_its_running_login() {
    let server = server();
    logged_in(&server, "ann").await;
    let mut ann = MockStarling::connect(server.ws_url()).await;
    let (disk, login) = stall(&server, ann.peer(), "auth:login", credentials()).await;
    ann.cut();
    assert!(ann.resume().await.recovered);
    drop(disk);
    assert_eq!(ann.peer().answer(&login).await.unwrap()["username"], "ann");
}

#[tokio::test]
async fn the_answer_to_a_first_login_waits_for_its_client_and_not_for_the_creator_of_the_session() {
    let server = server();
    logged_in(&server, "ann").await;
    let (first, secret, guessable) = ("the name of the creator", "the secret name of ann", "ann");
    for own in [secret, guessable] {
        let mut creator = server.peer().await;
        let token = text(&ask(&mut creator, "starling:state", json!({ "instance": first })).await["token"]);
        drop(creator);
        let mut ann = resume(&server, copy_of(&token, Some(own))).await;
        reported(&mut ann, "hello").await;
        let (disk, login) = stall(&server, &mut ann, "auth:login", credentials()).await;
        drop((ann, disk));
        until("it has ended", || server.connection_metrics().in_flight.get() == 0).await;
        for name in [Some(first), Some(guessable), None] {
            let mut other = resume(&server, copy_of(&token, name)).await;
            assert_eq!(reported(&mut other, "hello").await["recovery"]["reason"], "other_principal");
        }
        if own == secret {
            let mut ann = resume(&server, copy_of(&token, Some(own))).await;
            assert_eq!(reported(&mut ann, "hello").await["recovery"]["recovered"], true);
            assert_eq!(ann.answer(&login).await.unwrap()["username"], "ann");
        }
    }
}

#[tokio::test]
async fn a_client_without_a_name_that_reconnects_keeps_its_running_refresh() {
    let server = server();
    let tokens = logged_in(&server, "ann").await;
    let mut ann = peer_of(&server, &text(&tokens["accessToken"])).await;
    let token = text(&ask(&mut ann, "starling:state", json!({})).await["token"]);
    let (disk, refresh) =
        stall(&server, &mut ann, "auth:refresh", json!({ "refreshToken": tokens["refreshToken"] })).await;
    let mut ann = resume(&server, copy_of(&token, None)).await;
    reported(&mut ann, "hello").await;
    drop(disk);
    assert_eq!(ann.answer(&refresh).await.unwrap()["username"], "ann");
}

#[tokio::test]
async fn a_login_that_ends_during_a_takeover_makes_the_earlier_token_useless() {
    let server = server_with(|config| config.sessions.takeover_timeout = "5s".parse().unwrap());
    logged_in(&server, "ann").await;
    let mut ann = MockStarling::connect(server.ws_url()).await;
    let (disk, login) = stall(&server, ann.peer(), "auth:login", credentials()).await;
    // Ann does not read, so the server waits in vain for her answer to its ping.
    let mut thief = resume(&server, copy_of(ann.token(), Some("thief"))).await;
    drop(disk);
    assert_eq!(reported(&mut thief, "hello").await["recovery"]["reason"], "other_principal");
    ann.peer().answer(&login).await.unwrap();
}

/// A client without a name, and its token. Its request is queued until the last result is dropped.
async fn queue(server: &TestServer, method: &str, payload: Value) -> (Client, String, impl Sized + use<>) {
    let mut thief = server.peer().await;
    let token = text(&ask(&mut thief, "starling:state", json!({})).await["token"]);
    let (disk, _) = stall(server, &mut thief, "auth:logout", json!({})).await;
    thief.send_request(method, Some(&payload)).await.unwrap();
    // Unlike the queued request, this one counts as soon as it arrives.
    thief.send_request("auth:logout", None).await.unwrap();
    until("all have arrived", || server.connection_metrics().in_flight.get() >= 2).await;
    (thief, token, disk)
}

#[tokio::test]
async fn a_queued_request_for_a_token_does_not_rename_the_next_client() {
    let server = server_with(|config| config.sessions.takeover_timeout = "30s".parse().unwrap());
    let (_former, token, disk) = queue(&server, "starling:state", json!({ "instance": "thief" })).await;
    let mut ann = resume(&server, copy_of(&token, Some("ann"))).await;
    reported(&mut ann, "hello").await;
    drop(disk);
    ask(&mut ann, "starling:state", json!({})).await;
    // She reads, and so answers the ping.
    tokio::spawn(async move { while ann.receive().await.is_ok() {} });
    let mut thief = resume(&server, copy_of(&token, Some("thief"))).await;
    assert_eq!(reported(&mut thief, "hello").await["recovery"]["reason"], "in_use");
}

#[tokio::test]
async fn queued_requests_do_not_run_with_the_credentials_of_the_next_client() {
    let (caller, mut callers) = mpsc::unbounded_channel();
    let note = move |ctx: Context, _: Value| {
        caller.send(ctx.principal().name().map(str::to_owned)).unwrap();
        async { Ok(()) }
    };
    let options = MethodOptions::default().idempotent();
    let server = server_of(|_| {}, |builder| builder.method_with("test:note", options, note));
    let access_token = Some(text(&logged_in(&server, "ann").await["accessToken"]));
    let (mut thief, token, disk) = queue(&server, "test:note", json!({})).await;
    let mut ann = resume(&server, Resume { access_token, ..copy_of(&token, Some("ann")) }).await;
    assert_eq!(closed(&mut thief).await, 4011);
    drop(disk);
    assert_eq!(callers.recv().await, Some(None));
    assert_eq!(ask(&mut ann, "auth:me", json!({})).await["username"], "ann");
}
