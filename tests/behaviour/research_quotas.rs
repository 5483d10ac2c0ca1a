//! What one user of the research workspace can take from the others, and leaves behind.

use helios::base::DurationOption;
use helios::client::Client;
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::accounts::{admin, logged_in, peer_of, refused, server_with, text};
use crate::jobs::ask;

/// A server with a quota of two records, a user, and an administrator.
async fn start() -> (TestServer, Client, Client) {
    let server = server_with(|config| {
        config.research.budget = DurationOption::millis(5);
        config.research.records_per_user = 2;
        config.universes.everyone = false;
    });
    let root = peer_of(&server, &admin(&server).await).await;
    let ann = peer_of(&server, &text(&logged_in(&server, "ann").await["accessToken"])).await;
    (server, ann, root)
}

fn study(hypotheses: usize, universe: bool) -> Value {
    json!({ "topic": "alloys", "domain": "materials", "numHypotheses": hypotheses, "universe": universe })
}

#[tokio::test]
async fn a_study_creates_universes_only_for_a_caller_who_may() {
    let (_server, mut ann, mut root) = start().await;
    assert_eq!(refused(&mut ann, "research:startStudy", study(1, true)).await.0, "PERMISSION_DENIED");
    ask(&mut ann, "research:startStudy", study(1, false)).await;
    ask(&mut root, "research:startStudy", study(1, true)).await;
}
