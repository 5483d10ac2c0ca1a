//! Which runs and deliveries make room for new ones.

use std::sync::atomic::{AtomicBool, Ordering};

use helios::base::DurationOption;
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::accounts::text;
use crate::http_hooks::application;
use crate::jobs::ask;
use crate::rest::with;
use crate::wait::{found, until};

#[tokio::test]
async fn no_run_displaces_the_seeds_of_the_leaderboard() {
    let server = TestServer::start_with(|config| config.research.budget = DurationOption::millis(5), |it| it);
    let (mut peer, count) =
        (server.peer().await, |prefix: &str| server.store().view().count(prefix.as_bytes()));
    for (seed, runs) in [(1, 10), (11, 30)].into_iter().chain([(1, 1); 5]) {
        let run =
            json!({ "algorithm": "degree_ranking", "instance": "ranking-500", "seed": seed, "runs": runs });
        ask(&mut peer, "research:run", run).await;
        until("it has run", || count("research:request:") == 0).await;
    }
    let board = with(&server, "").get("/api/v1/leaderboard/graph").await.1;
    let entries = board["data"]["entries"].as_array().unwrap();
    let entry = entries.iter().find(|it| it["id"] == "degree_ranking").unwrap();
    assert_eq!((&entry["rank"], &entry["tests"]), (&json!(1), &json!(10)), "{entry}");
    assert_eq!((count("research:runs-standard:"), count("research:run:")), (9 + 3, 9 + 3 + 30));
}

#[tokio::test]
async fn the_deliveries_of_a_webhook_take_a_bounded_room() {
    static IS_DOWN: AtomicBool = AtomicBool::new(false);
    let (address, _) = application(|_| (if IS_DOWN.load(Ordering::SeqCst) { 503 } else { 204 }, Value::Null));
    let server = TestServer::start_with(
        |config| config.research.webhook_networks = vec!["127.0.0.0/8".into()],
        |it| it,
    );
    let caller = with(&server, "");
    let hook = json!({ "url": format!("http://{address}/"), "events": ["hypothesis.created"] });
    let id = text(&caller.post("/api/v1/webhooks", hook).await.1["data"]["id"]);
    let path = format!("/api/v1/webhooks/{id}/deliveries");
    let large = vec!["\u{1F600}".repeat(1_000); 50];
    let claim = json!({ "text": "Caches help", "domain": "ml", "assumptions": large, "evidence": large });
    let (status, created) = caller.post("/api/v1/hypotheses", claim).await;
    assert_eq!(status, 201, "{created}");
    for _ in 0..30 {
        let newest = found("the newest is delivered", async || {
            let mut all = caller.get(&format!("{path}?limit=1")).await.1;
            (all["data"][0]["delivered"] == true).then(|| all["data"][0]["id"].take())
        });
        assert_eq!(caller.post(&format!("{path}/{}", text(&newest.await)), Value::Null).await.0, 202);
    }
    let kept = server.store().view().count(b"research:delivery:");
    assert!((15..=22).contains(&kept), "{kept} of 400 KB");
    IS_DOWN.store(true, Ordering::SeqCst);
    let again = format!("{path}/{}", text(&caller.get(&format!("{path}?limit=1")).await.1["data"][0]["id"]));
    futures_util::future::join_all((0..60).map(|_| caller.post(&again, Value::Null))).await;
    let kept = server.store().view().count(b"research:delivery:");
    assert!(kept <= 43, "{kept} of 400 KB");
    for by_hand in [again, format!("/api/v1/webhooks/{id}/test")] {
        assert_eq!(caller.post(&by_hand, Value::Null).await.1["error"]["code"], "QUOTA_EXCEEDED");
    }
}
