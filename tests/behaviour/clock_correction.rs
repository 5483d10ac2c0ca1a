//! Clock jumps: universes, logouts and sessions after the clock was far ahead for a moment.

use helios::base::Clock;
use helios::testing::{MockStarling, TestServer};
use serde_json::{Value, json};

use crate::accounts::{admin, logged_in, server_of, text};
use crate::accounts_sockets::base64url;
use crate::jobs::ask;
use crate::rest::with;
use crate::universes::create;
use crate::wait::until;

const NOW_MS: u64 = 1_795_000_000_000;
const HOUR_MS: u64 = 3_600_000;

fn server() -> (TestServer, Clock) {
    let clock = Clock::manual(NOW_MS);
    let its_clock = clock.clone();
    (server_of(|config| config.kv.everyone = true, move |builder| builder.clock(its_clock)), clock)
}

#[tokio::test]
async fn keys_in_universes_expire_by_the_corrected_clock() {
    let (server, clock) = server();
    let mut peer = server.peer().await;
    clock.advance_ms(48 * HOUR_MS);
    let universe = create(&mut peer, json!({})).await;
    clock.set_ms(NOW_MS);
    let key = json!({ "universe": universe, "key": "n" });
    ask(&mut peer, "kv:set", json!({ "universe": universe, "key": "n", "value": 10, "ttlMs": HOUR_MS }))
        .await;
    assert_eq!(ask(&mut peer, "kv:increment", key).await["value"], 11);
}

#[tokio::test]
async fn a_logout_holds_although_its_revocation_has_expired_early() {
    let (server, clock) = server();
    let ann = with(&server, &text(&logged_in(&server, "ann").await["accessToken"]));
    assert_eq!(ann.post("/api/v1/auth/logout", Value::Null).await.0, 200);
    clock.advance_ms(48 * HOUR_MS);
    ask(&mut server.peer().await, "kv:set", json!({ "key": "a", "value": 1 })).await;
    clock.set_ms(NOW_MS);
    until("the revocation is gone", || server.store().view().prefix(b"auth:revoked:").next().is_none()).await;
    assert_eq!(ann.get("/api/v1/auth/me").await.0, 401);
}

#[tokio::test]
async fn a_revoked_token_stays_revoked_however_far_the_clock_was_ahead() {
    // A login lasts a week.
    for days in [2, 9] {
        let (server, clock) = server();
        let token = text(&logged_in(&server, "ann").await["accessToken"]);
        let claims: Value = serde_json::from_slice(&base64url(token.split('.').nth(1).unwrap())).unwrap();
        let params = json!({ "user": "ann", "jti": claims["jti"] });
        let root = with(&server, &admin(&server).await);
        assert_eq!(root.post("/api/v1/rpc/users:revokeToken", params).await.0, 200);
        clock.advance_ms(days * 24 * HOUR_MS);
        let mut peer = server.peer().await;
        ask(&mut peer, "kv:set", json!({ "key": "a", "value": 1 })).await;
        clock.set_ms(NOW_MS);
        ask(&mut peer, "kv:set", json!({ "key": "a", "value": 2 })).await;
        assert_eq!(with(&server, &token).get("/api/v1/auth/me").await.0, 401, "{days} days");
    }
}

#[tokio::test]
async fn a_token_from_after_the_correction_is_newer_than_one_from_before() {
    let (server, clock) = server();
    clock.advance_ms(HOUR_MS / 6);
    let mut ann = MockStarling::connect(server.ws_url()).await;
    clock.set_ms(NOW_MS);
    for _ in 0..2 {
        ann.cut();
        assert_eq!(ann.resume().await.reason, None);
        ann.refresh().await;
    }
}
