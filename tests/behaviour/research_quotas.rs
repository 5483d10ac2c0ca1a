//! What one user of the research workspace can take from the others, and leaves behind.

use helios::base::DurationOption;
use helios::client::Client;
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::accounts::{admin, logged_in, peer_of, refused, server_with, text};
use crate::jobs::ask;
use crate::wait::found;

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

#[tokio::test]
async fn the_hypotheses_of_a_study_count_when_it_is_requested_and_when_it_begins() {
    let (_server, mut ann, mut root) = start().await;
    assert_eq!(refused(&mut ann, "research:startStudy", study(3, false)).await.0, "QUOTA_EXCEEDED");
    ask(&mut root, "jobs:pause", json!({ "type": "research.study", "paused": true })).await;
    let id = ask(&mut ann, "research:startStudy", study(2, false)).await["id"].take();
    ask(&mut ann, "research:createHypothesis", json!({ "text": "Caches always help", "domain": "ml" })).await;
    ask(&mut root, "jobs:pause", json!({ "type": "research.study", "paused": false })).await;
    let failed = async || {
        ask(&mut ann, "research:study", json!({ "id": id })).await["error"].as_str().map(str::to_owned)
    };
    assert!(found("it fails", failed).await.contains("research.records_per_user"));
}

#[tokio::test]
async fn a_deleted_study_leaves_no_waiting_job() {
    let (_server, mut ann, mut root) = start().await;
    ask(&mut root, "jobs:pause", json!({ "type": "research.study", "paused": true })).await;
    let study = ask(&mut ann, "research:startStudy", study(1, false)).await;
    for method in ["research:cancelStudy", "research:deleteStudy"] {
        ask(&mut ann, method, json!({ "id": study["id"] })).await;
    }
    assert_eq!(ask(&mut root, "jobs:get", json!({ "id": study["jobId"] })).await["status"], "CANCELLED");
}

#[tokio::test]
async fn comments_count_until_they_or_their_projects_are_deleted() {
    let (_server, mut ann, _) = start().await;
    for _ in 0..2 {
        let project = ask(&mut ann, "research:createProject", json!({ "name": "p" })).await["id"].take();
        let comment = || json!({ "id": project, "content": "Hello" });
        let first = ask(&mut ann, "research:comment", comment()).await;
        ask(&mut ann, "research:comment", comment()).await;
        assert_eq!(refused(&mut ann, "research:comment", comment()).await.0, "QUOTA_EXCEEDED");
        ask(&mut ann, "research:deleteComment", json!({ "id": first["id"] })).await;
        ask(&mut ann, "research:comment", comment()).await;
        ask(&mut ann, "research:deleteProject", json!({ "id": project })).await;
    }
}

#[tokio::test]
async fn old_deleted_comments_are_purged_and_their_threads_go_on() {
    let (server, mut ann, _) = start().await;
    let project = ask(&mut ann, "research:createProject", json!({ "name": "p" })).await["id"].take();
    let mut last = Value::Null;
    for _ in 0..5 {
        let answer = json!({ "id": project, "content": "Hello", "parentId": last });
        last = ask(&mut ann, "research:comment", answer).await["id"].take();
        ask(&mut ann, "research:deleteComment", json!({ "id": last })).await;
    }
    assert_eq!(ask(&mut ann, "research:comments", json!({ "id": project })).await["total"], 2);
    assert_eq!(server.store().view().count(b"research:comment:"), 2);
    ask(&mut ann, "research:deleteProject", json!({ "id": project })).await;
    assert_eq!(server.store().view().count(b"research:deleted-comments-by:"), 0);
}

#[tokio::test]
async fn a_deleted_account_leaves_no_profile_or_webhook_and_its_projects_can_be_found() {
    let (server, mut ann, mut root) = start().await;
    for peer in [&mut ann, &mut root] {
        ask(peer, "research:updateProfile", json!({ "bio": "Private" })).await;
        ask(
            peer,
            "research:createWebhook",
            json!({ "url": "https://example.invalid/", "events": ["hypothesis.created"] }),
        )
        .await;
    }
    let project = ask(&mut ann, "research:createProject", json!({ "name": "p" })).await;
    ask(&mut root, "users:delete", json!({ "user": "ann" })).await;
    for prefix in ["research:profile:", "research:webhook:"] {
        assert_eq!(server.store().view().count(prefix.as_bytes()), 1, "{prefix}");
    }
    assert_eq!(ask(&mut root, "research:projects", json!({})).await["projects"][0]["id"], project["id"]);
}
