//! The topics on which the server itself publishes.

use helios::base::DurationOption;
use helios::testing::{MockStarling, TestServer};
use serde_json::json;

use crate::accounts::server_with;
use crate::jobs::{ask, refused};
use crate::wait::until;

#[tokio::test]
async fn the_permission_for_events_opens_their_topics_and_no_others() {
    let (open, closed) = (TestServer::start(), server_with(|config| config.universes.everyone = false));
    ask(
        &mut open.peer().await,
        "topic:subscribe",
        json!({ "topics": ["universe:operation", "metrics:update"] }),
    )
    .await;
    for (server, topic) in
        [(&open, "universe:other"), (&open, "metrics:bob"), (&closed, "universe:operation")]
    {
        let (code, _) = refused(&mut server.peer().await, "topic:subscribe", json!({ "topic": topic })).await;
        assert_eq!(code, "PERMISSION_DENIED", "{topic}");
    }
}

const CREATED: &str = "universes:created";

/// Whether the only subscriber has no gap, after so many events once `is_away` holds.
async fn is_replayed(server: &TestServer, events: usize, is_away: impl Fn() -> bool) -> bool {
    let (mut peer, mut ann) = (server.peer().await, MockStarling::connect(server.ws_url()).await);
    ann.subscribe(CREATED).await;
    ann.cut();
    until("she is away", is_away).await;
    for _ in 0..events {
        ask(&mut peer, "universe:create", json!({})).await;
    }
    let recovered = ann.resume().await.topics[CREATED]["recovered"] == true;
    for _ in (0..events).filter(|_| recovered) {
        ann.expect_publication(CREATED).await;
    }
    recovered
}

#[tokio::test]
async fn the_only_subscriber_gets_what_it_has_missed_or_a_gap() {
    let server = TestServer::start();
    let is_away = || server.hub().subscribers(CREATED) == 0;
    assert!(is_replayed(&server, 100, is_away).await);
    assert!(!is_replayed(&server, 101, is_away).await, "more than the history");
    let server = TestServer::start_with(|config| config.topics.linger = DurationOption::millis(100), |it| it);
    assert!(!is_replayed(&server, 1, || !server.hub().has_audience(CREATED)).await, "it was evicted");
}
