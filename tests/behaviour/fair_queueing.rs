//! A flood of requests waits behind itself, and other users pass it.

use helios::client::Client;
use helios::protocol::RequestId;
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::accounts::{admin, logged_in, peer_of, server, server_with, text};
use crate::jobs::{ask, enqueue, held, job, lease, workers};
use crate::universes::{create, refused};
use crate::wait::{found, slow_disk, until};

async fn user(server: &TestServer, name: &str) -> Client {
    peer_of(server, &text(&logged_in(server, name).await["accessToken"])).await
}

/// Sends a request so many times, and returns once all have begun.
async fn begin(peer: &mut Client, times: usize, method: &str, params: &Value) -> Vec<RequestId> {
    let mut ids = Vec::new();
    for _ in 0..times {
        ids.push(peer.send_request(method, Some(params)).await.unwrap());
    }
    ask(peer, "auth:me", json!({})).await;
    ids
}

#[tokio::test]
async fn users_take_turns_at_a_busy_store_and_each_keeps_its_order() {
    let server = server_with(|config| config.store.queue_max = 4);
    let (mut ann, mut bob) = (user(&server, "ann").await, user(&server, "bob").await);
    let (disk, counter) = (slow_disk(&server).await, json!({ "key": "turn" }));
    let flood = begin(&mut ann, 100, "kv:increment", &counter).await;
    let few = begin(&mut bob, 3, "kv:increment", &counter).await;
    drop(disk);
    for (mut peer, ids, last) in [(bob, few, 10), (ann, flood, 103)] {
        let mut turns = Vec::new();
        for id in ids {
            turns.push(peer.answer(&id).await.unwrap()["value"].as_u64().unwrap());
        }
        assert!(turns.is_sorted() && turns.last() <= Some(&last), "{turns:?}");
    }
}

#[tokio::test]
async fn the_end_of_a_worker_that_has_logged_out_does_not_pass_its_acknowledgement() {
    let server = server_with(|config| (config.store.queue_max, config.jobs.everyone) = (8, false));
    let (mut root, mut worker) = (peer_of(&server, &admin(&server).await).await, server.peer().await);
    ask(&mut worker, "auth:login", json!({ "username": "root", "password": "root password" })).await;
    ask(&mut worker, "jobs:work", json!({ "worker": "w", "concurrency": 1 })).await;
    let id = enqueue(&mut root, "a", json!({ "maxAttempts": 1 })).await;
    let (held, disk) = (held(&lease(&mut worker).await), slow_disk(&server).await);
    begin(&mut root, 200, "kv:increment", &json!({ "key": "busy" })).await;
    begin(&mut worker, 1, "jobs:ack", &held).await;
    worker.send_request("auth:logout", Some(&json!({}))).await.unwrap();
    worker.close().await.unwrap();
    let is_gone =
        async || (workers(&ask(&mut root, "jobs:stats", json!({})).await) == json!([])).then_some(());
    found("the worker is gone", is_gone).await;
    drop(disk);
    let ended = async || Some(job(&mut root, &id).await["status"].take()).filter(|it| it != "IN_PROGRESS");
    assert_eq!(found("the job has ended", ended).await, "DONE");
}

#[tokio::test]
async fn a_revocation_does_not_wait_for_the_audited_calls_of_its_user() {
    let server = server();
    let (mut ann, mut root) = (user(&server, "ann").await, peer_of(&server, &admin(&server).await).await);
    let job = json!({ "id": enqueue(&mut ann, "a", json!({})).await });
    let disk = slow_disk(&server).await;
    begin(&mut ann, 50, "jobs:cancel", &job).await;
    let revocation = begin(&mut root, 1, "users:disable", &json!({ "user": "ann" })).await;
    drop(disk);
    root.answer(&revocation[0]).await.unwrap();
    let log = ask(&mut root, "audit:list", json!({ "limit": 100 })).await;
    let newest_first = log["records"].as_array().unwrap().iter().map(|record| text(&record["action"]));
    let earlier = Vec::from_iter(newest_first.skip_while(|action| action != "user.disable"));
    assert!((1..=2).contains(&earlier.iter().filter(|it| *it == "job.cancel").count()), "{earlier:?}");
}

#[tokio::test]
async fn audited_calls_that_a_revocation_has_passed_do_nothing() {
    let server = server();
    let (mut ann, mut root) = (user(&server, "ann").await, peer_of(&server, &admin(&server).await).await);
    let (first, last) = (enqueue(&mut ann, "a", json!({})).await, enqueue(&mut ann, "a", json!({})).await);
    let disk = slow_disk(&server).await;
    begin(&mut ann, 2, "jobs:cancel", &json!({ "id": first })).await;
    begin(&mut ann, 1, "jobs:cancel", &json!({ "id": last })).await;
    begin(&mut ann, 1, "research:createProject", &json!({ "name": "Late" })).await;
    begin(&mut root, 1, "users:disable", &json!({ "user": "ann" })).await;
    drop(disk);
    until("all calls have ended", || server.connection_metrics().in_flight.get() == 0).await;
    assert_eq!(job(&mut root, &last).await["status"], "PENDING");
    let newest = ask(&mut root, "audit:list", json!({ "limit": 1 })).await["records"][0].take();
    assert_eq!((text(&newest["target"]), &newest["done"]), (format!("job:{last}"), &json!(false)));
}

#[tokio::test]
async fn reads_of_universes_do_not_wait_for_those_of_another_user() {
    for method in ["universe:analyze", "universe:diff"] {
        let server = server();
        let (mut ann, mut bob) = (user(&server, "ann").await, user(&server, "bob").await);
        let large = create(&mut ann, (0..5_000).map(|it| (format!("k{it}"), json!(it))).collect()).await;
        let small = create(&mut bob, json!({})).await;
        let params = |id: &str| match method {
            "universe:diff" => json!({ "from": small, "to": id, "limit": 1 }),
            _ => json!({ "universe": id }),
        };
        begin(&mut ann, 1_000, method, &params(&large)).await;
        ask(&mut bob, method, params(&small)).await;
        assert!(server.connection_metrics().in_flight.get() > 50, "{method} has waited for the flood");
    }
}

#[tokio::test]
async fn a_user_who_fills_the_queue_of_universes_leaves_places_for_others() {
    let server = server_with(|config| config.universes.queue_max = 32);
    let (mut ann, mut bob) = (user(&server, "ann").await, user(&server, "bob").await);
    let update = json!({ "universe": create(&mut ann, json!({})).await, "updates": { "a": 1 } });
    let disk = slow_disk(&server).await;
    let flood = begin(&mut ann, 500, "universe:update", &update).await;
    let one = begin(&mut bob, 1, "universe:update", &update).await;
    drop(disk);
    bob.answer(&one[0]).await.unwrap();
    let mut accepted = 0;
    for id in flood {
        accepted += usize::from(ann.answer(&id).await.is_ok());
    }
    assert!(accepted < 500, "the queue was never full");
}

#[tokio::test]
async fn a_user_has_a_quota_of_watches_in_all_sessions() {
    let server = server_with(|config| config.kv.watches_per_user = 2);
    let (token, all) = (text(&logged_in(&server, "ann").await["accessToken"]), json!({}));
    let (mut one, mut other) = (peer_of(&server, &token).await, peer_of(&server, &token).await);
    ask(&mut one, "kv:watch", json!({})).await;
    let watch = ask(&mut other, "kv:watch", json!({})).await["watch"].take();
    let (code, _, details) = refused(&mut other, "kv:watch", json!({})).await;
    assert_eq!((&*code, details), ("RATE_LIMIT_EXCEEDED", json!({ "limit": 2 })));
    ask(&mut user(&server, "bob").await, "kv:watch", json!({})).await;
    let mut root = peer_of(&server, &admin(&server).await).await;
    for _ in 0..3 {
        ask(&mut root, "kv:watch", json!({})).await;
    }
    ask(&mut other, "kv:unwatch", json!({ "watch": watch })).await;
    ask(&mut other, "kv:watch", json!({})).await;
    one.close().await.unwrap();
    found("an ended session has no watches", async || other.request("kv:watch", &all).await.ok()).await;
}
