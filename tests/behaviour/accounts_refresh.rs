//! A refresh whose answer is lost, a thief who pretends that, and revocation by token.

use std::path::Path;
use std::process::{Command, Stdio};

use helios::base::Clock;
use helios::config::Config;
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::accounts::{PASSWORD, admin, logged_in, peer_of, server_with};
use crate::cluster_nodes::{ADMIN_PASSWORD, Cluster, wait_for};
use crate::http::agent;
use crate::jobs::ask;
use crate::rest::call;
use crate::wait::{slow_disk, until};

const KEY: Option<&str> = Some("the key of the owner");
const HOUR_MS: u64 = 3_600_000;

fn server() -> (TestServer, Clock) {
    let clock = Clock::manual(1_795_000_000_000);
    let configure = |config: &mut Config| {
        config.auth.bcrypt_cost = 4;
        config.auth.admin_user = "root".into();
        config.auth.admin_password = "root password".into();
        config.limits.enabled = false;
        config.gateway.trusted_proxies = vec!["127.0.0.1".into()];
    };
    let hands = clock.clone();
    (TestServer::start_with(configure, move |builder| builder.clock(clock)), hands)
}

/// Returns the new refresh token, or the status of the refusal.
async fn refresh(server: &TestServer, token: &Value, key: Option<&str>, from: &str) -> Result<Value, u16> {
    let (params, from) =
        (json!({ "refresh_token": token, "idempotency_key": key }), [("x-forwarded-for", from)]);
    let answer = call(server, "POST", "/api/v1/auth/refresh", "", Some(&params), &from).await;
    if answer.status == 200 { Ok(answer.json()["refresh_token"].take()) } else { Err(answer.status) }
}

/// Returns the status of the revocation.
async fn revoke(server: &TestServer, token: &Value) -> u16 {
    call(server, "POST", "/api/v1/auth/revoke", "", Some(&json!({ "token": token })), &[]).await.status
}

#[tokio::test]
async fn any_token_of_a_login_revokes_it_and_no_other() {
    let (server, _) = server();
    let other = logged_in(&server, "ann").await["refreshToken"].take();
    for kind in ["accessToken", "refreshToken", "newer"] {
        let credentials = json!({ "username": "ann", "password": PASSWORD });
        let mut login = ask(&mut server.peer().await, "auth:login", credentials).await;
        login["newer"] = refresh(&server, &login["refreshToken"], None, "192.0.2.1").await.unwrap();
        assert_eq!([revoke(&server, &login[kind]).await, revoke(&server, &login[kind]).await], [200, 200]);
        assert_eq!(refresh(&server, &login["newer"], None, "192.0.2.1").await, Err(401), "{kind}");
        let access = login["accessToken"].as_str().unwrap();
        assert_eq!(call(&server, "GET", "/api/v1/auth/me", access, None, &[]).await.status, 401, "{kind}");
    }
    let other = refresh(&server, &other, None, "192.0.2.1").await.unwrap();
    ask(&mut peer_of(&server, &admin(&server).await).await, "users:delete", json!({ "user": "ann" })).await;
    assert_eq!(revoke(&server, &other).await, 200);
}

#[tokio::test]
async fn an_expired_access_token_or_the_id_of_a_login_revokes_nothing() {
    let (server, clock) = server();
    let login = logged_in(&server, "ann").await;
    let real = login["refreshToken"].as_str().unwrap();
    let forged = json!(format!("{}{}", &real[..real.len() - 43], "A".repeat(43)));
    clock.advance_ms(HOUR_MS);
    for token in [&login["accessToken"], &forged, &json!("")] {
        assert_eq!(revoke(&server, token).await, 401, "{token}");
    }
    refresh(&server, &login["refreshToken"], None, "192.0.2.1").await.unwrap();
}

#[tokio::test]
async fn a_refresh_is_repeated_later_and_elsewhere_until_its_token_is_used() {
    let (server, clock) = server();
    let first = logged_in(&server, "ann").await["refreshToken"].take();
    assert_eq!(refresh(&server, &first, Some("guessable"), "192.0.2.1").await, Err(400));
    let second = refresh(&server, &first, KEY, "192.0.2.1").await.unwrap();
    clock.advance_ms(HOUR_MS);
    assert_eq!(refresh(&server, &first, KEY, "198.51.100.1").await.unwrap(), second);
    let third = refresh(&server, &second, KEY, "192.0.2.1").await.unwrap();
    assert_eq!(refresh(&server, &first, KEY, "198.51.100.1").await, Err(401));
    assert_eq!(refresh(&server, &third, KEY, "192.0.2.1").await, Err(401), "the login has ended");
}

#[tokio::test]
async fn a_used_token_without_the_key_of_its_refresh_ends_the_login() {
    let (server, _) = server();
    for (name, own, stolen) in
        [("ann", KEY, None), ("bob", KEY, Some("the key of the thief")), ("eve", None, KEY)]
    {
        let first = logged_in(&server, name).await["refreshToken"].take();
        refresh(&server, &first, own, "192.0.2.1").await.unwrap();
        assert_eq!(refresh(&server, &first, stolen, "198.51.100.1").await, Err(401), "{name}");
        assert_eq!(refresh(&server, &first, own, "192.0.2.1").await, Err(401), "{name}");
    }
}

#[tokio::test]
async fn a_used_token_ends_the_login_although_its_call_times_out() {
    let server = server_with(|config| {
        config.methods.timeout = "3s".parse().unwrap();
        config.gateway.trusted_proxies = vec!["127.0.0.1".into()];
    });
    let mut root = peer_of(&server, &admin(&server).await).await;
    let first = logged_in(&server, "ann").await["refreshToken"].take();
    let stolen = refresh(&server, &first, None, "198.51.100.1").await.unwrap();
    let (disk, role) = (slow_disk(&server).await, json!({ "name": "staff", "permissions": [] }));
    // The revocation waits for its turn behind this change.
    root.send_request("roles:set", Some(&role)).await.unwrap();
    ask(&mut root, "auth:me", json!({})).await;
    assert_eq!(refresh(&server, &first, None, "192.0.2.1").await, Err(504));
    drop(disk);
    ask(&mut root, "roles:set", role).await;
    assert_eq!(refresh(&server, &stolen, None, "198.51.100.1").await, Err(401));
}

fn whoami(server: &TestServer, file: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_helios"));
    command.args(["auth", "whoami", "--url", server.ws_url(), "--login"]).arg(file);
    command.env_remove("HELIOS_KEY").stdout(Stdio::null());
    command
}

#[tokio::test]
async fn a_command_that_is_killed_during_its_refresh_keeps_the_login() {
    let (server, clock) = server();
    let mut login = logged_in(&server, "ann").await;
    login["renewAt"] = json!(0);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, login.to_string()).unwrap();
    let running = || server.connection_metrics().in_flight.get();
    until("nothing runs", || running() == 0).await;
    let disk = slow_disk(&server).await;
    let mut killed = whoami(&server, file.path()).spawn().unwrap();
    until("the refresh waits", || running() > 0).await;
    killed.kill().unwrap();
    killed.wait().unwrap();
    drop(disk);
    until("the refresh has ended", || running() == 0).await;
    clock.advance_ms(HOUR_MS);
    assert!(whoami(&server, file.path()).status().unwrap().success());
}

#[test]
fn a_refresh_is_repeated_elsewhere_at_the_next_leader() {
    let mut cluster = Cluster::start("serve", "gateway.trusted_proxies = [\"127.0.0.1\"]");
    let leader = cluster.leader();
    let follower = cluster.members[(leader + 1) % 3].web.clone();
    let post = |action: &str, params: &Value, from: &str| {
        let mut answer = wait_for(action, || {
            let request = agent().post(format!("http://{follower}/api/v1/auth/{action}"));
            let request = request.header("x-forwarded-for", from).content_type("application/json");
            request.send(params.to_string()).ok().filter(|answer| answer.status() != 503)
        });
        assert_eq!(answer.status(), 200, "{action} from {from}");
        serde_json::from_reader::<_, Value>(answer.body_mut().as_reader()).unwrap()["refresh_token"].take()
    };
    let first = post("login", &json!({ "username": "admin", "password": ADMIN_PASSWORD }), "192.0.2.1");
    let keyed = json!({ "refresh_token": first, "idempotency_key": KEY });
    let lost = post("refresh", &keyed, "192.0.2.1");
    cluster.kill(leader);
    assert_eq!(post("refresh", &keyed, "198.51.100.1"), lost);
}
