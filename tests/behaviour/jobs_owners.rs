//! Whose jobs are: what an account sees of them, what comes of them, and how many of them may wait.

use std::time::Instant;

use helios::client::Client;
use helios::identity::Principal;
use helios::store::{self, Command};
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::accounts::{admin, logged_in, peer_of, refused, server_with, text};
use crate::jobs::{ask, enqueue};
use crate::rest::with;

fn closed() -> TestServer {
    server_with(|config| {
        (config.jobs.everyone, config.kv.everyone) = (false, false);
    })
}

#[tokio::test]
async fn an_account_sees_and_cancels_its_own_jobs_alone() {
    let server = closed();
    let root = peer_of(&server, &admin(&server).await).await;
    let mut root = root;
    let mut ann = peer_of(&server, &text(&logged_in(&server, "ann").await["accessToken"])).await;
    let bob_token = text(&logged_in(&server, "bob").await["accessToken"]);
    let mut bob = peer_of(&server, &bob_token).await;
    let job = enqueue(&mut ann, "mail", json!({ "payload": { "secret": 1 } })).await;
    let others = enqueue(&mut root, "mail", json!({})).await;
    assert_eq!(ask(&mut ann, "jobs:get", json!({ "id": job })).await["payload"]["secret"], 1);
    let listed = ask(&mut ann, "jobs:list", json!({})).await;
    assert_eq!((listed["jobs"].as_array().unwrap().len(), &listed["jobs"][0]["id"]), (1, &json!(job)));
    assert!(listed["jobs"][0].get("owner").is_none(), "what it may do is nobody's business: {listed}");
    assert_eq!(ask(&mut bob, "jobs:list", json!({})).await["jobs"], json!([]));
    for method in ["jobs:get", "jobs:cancel", "jobs:retry"] {
        assert_eq!(refused(&mut bob, method, json!({ "id": job })).await.0, "NOT_FOUND", "{method}");
        assert_eq!(refused(&mut ann, method, json!({ "id": others })).await.0, "NOT_FOUND", "{method}");
    }
    for method in ["jobs:stats", "jobs:schedules"] {
        assert_eq!(refused(&mut ann, method, json!({})).await.0, "PERMISSION_DENIED", "{method}");
    }
    // Over HTTP it is the same.
    let http = with(&server, &bob_token);
    assert_eq!(http.get(&format!("/api/v1/jobs/{job}")).await.0, 404);
    assert_eq!(http.get("/api/v1/jobs").await.1["jobs"], json!([]));
    // What happens to it is heard by whoever it belongs to.
    ask(&mut ann, "topic:subscribe", json!({ "topic": format!("jobs:{job}") })).await;
    for topic in [format!("jobs:{others}"), "jobs:events".to_owned()] {
        let (code, _) = refused(&mut ann, "topic:subscribe", json!({ "topic": topic })).await;
        assert_eq!(code, "PERMISSION_DENIED", "{topic}");
    }
    assert_eq!(ask(&mut ann, "jobs:cancel", json!({ "id": job })).await["status"], "CANCELLED");
    assert_eq!(ask(&mut root, "jobs:list", json!({})).await["jobs"].as_array().unwrap().len(), 2);
    let why = ask(&mut ann, "auth:explain", json!({ "method": "jobs:list" })).await;
    assert_eq!((&why["allowed"], &why["grantedBy"][0]["grant"]), (&json!(true), &json!("job:own")), "{why}");
    // Somebody else of that name, later, is somebody else.
    let root = with(&server, &admin(&server).await);
    assert_eq!(root.delete("/admin/users/ann").await.0, 200);
    let mut another = peer_of(&server, &text(&logged_in(&server, "ann").await["accessToken"])).await;
    assert_eq!(ask(&mut another, "jobs:list", json!({})).await["jobs"], json!([]));
}

#[tokio::test]
async fn what_comes_of_a_job_may_do_no_more_than_a_caller_that_enqueued_it() {
    let server = server_with(|config| {
        (config.jobs.everyone, config.kv.everyone) = (false, false);
        config.topics.namespaces.insert("news".into(), durable("permission"));
    });
    let token = admin(&server).await;
    let mut worker = peer_of(&server, &token).await;
    let root = with(&server, &token);
    root.put("/admin/roles/sender", json!({ "permissions": ["job:create"] })).await;
    let mut ann = peer_of(&server, &text(&logged_in(&server, "ann").await["accessToken"])).await;
    root.post("/admin/users/ann/roles", json!({ "role": "sender" })).await;
    root.delete("/admin/users/ann/roles/user").await;
    let id = enqueue(&mut ann, "kv.set", json!({})).await;
    let lease = ask(&mut worker, "jobs:lease", json!({ "worker": "w" })).await["jobs"][0].clone();
    let ack = |effect: Value| json!({ "id": id, "leaseToken": lease["leaseToken"], "effects": [effect] });
    let set = json!({ "op": "set", "key": "user:root:x", "value": 1 });
    let (code, details) = refused(&mut worker, "jobs:ack", ack(set.clone())).await;
    assert_eq!((code.as_str(), &details["permission"]), ("PERMISSION_DENIED", &json!("kv:set")));
    // What it may, it may, and what is enqueued by that is its own, not the worker's.
    let next = ack(json!({ "op": "enqueue", "type": "kv.set" }));
    assert_eq!(ask(&mut worker, "jobs:ack", next).await["status"], "DONE");
    let lease = ask(&mut worker, "jobs:lease", json!({ "worker": "w" })).await["jobs"][0].clone();
    assert_eq!(lease["createdBy"], "ann");
    let ack = json!({ "id": lease["id"], "leaseToken": lease["leaseToken"], "effects": [set] });
    assert_eq!(refused(&mut worker, "jobs:ack", ack).await.0, "PERMISSION_DENIED");
    let nack = json!({ "id": lease["id"], "leaseToken": lease["leaseToken"], "permanent": true });
    ask(&mut worker, "jobs:nack", nack).await;
    // Nor may it publish, or reach keys that are somebody else's, whatever its worker may.
    let mut bob = peer_of(&server, &text(&logged_in(&server, "bob").await["accessToken"])).await;
    let id = enqueue(&mut bob, "kv.set", json!({})).await;
    let lease = ask(&mut worker, "jobs:lease", json!({ "worker": "w" })).await["jobs"][0].clone();
    let publish = json!({ "op": "publish", "topic": "news:today", "data": 1 });
    let others = json!({ "op": "set", "key": "user:ann:x", "value": 1 });
    for (effect, permission) in [(&publish, "topic:publish:news"), (&others, "kv:any")] {
        let ack = json!({ "id": id, "leaseToken": lease["leaseToken"], "effects": [effect] });
        let (code, details) = refused(&mut worker, "jobs:ack", ack).await;
        assert_eq!((code.as_str(), &details["permission"]), ("PERMISSION_DENIED", &json!(permission)));
    }
    let own = json!({ "op": "set", "key": "user:bob:x", "value": 1 });
    let ack = json!({ "id": id, "leaseToken": lease["leaseToken"], "effects": [own] });
    assert_eq!(ask(&mut worker, "jobs:ack", ack).await["status"], "DONE");
    // A schedule is whoever's made it.
    root.put("/admin/roles/planner", json!({ "permissions": ["job:admin"] })).await;
    root.post("/admin/users/ann/roles", json!({ "role": "planner" })).await;
    let every = json!({ "name": "x", "cron": "* * * * *", "type": "kv.set" });
    let made = ask(&mut ann, "jobs:schedule", every).await;
    assert!(made.get("owner").is_none() && made["createdBy"] == "ann", "{made}");
    let view = server.store().view();
    let kept: Value = serde_json::from_slice(view.value(b"queue:schedule:x").unwrap().as_bytes()).unwrap();
    assert_eq!(kept["owner"]["grants"], json!(["job:admin", "job:create"]), "{kept}");
    assert!(kept["owner"]["subject"].is_string());
}

fn durable(access: &str) -> helios::hub::NamespaceOptions {
    let access: helios::hub::Access = access.parse().unwrap();
    helios::hub::NamespaceOptions { publish: access, durable: true, ..Default::default() }
}

#[tokio::test]
async fn one_account_has_a_share_of_the_jobs_that_may_wait() {
    let server = server_with(|config| {
        config.jobs.everyone = false;
        (config.jobs.waiting_max, config.jobs.waiting_share) = (10, 30);
    });
    let mut root = peer_of(&server, &admin(&server).await).await;
    let mut ann = peer_of(&server, &text(&logged_in(&server, "ann").await["accessToken"])).await;
    let mut bob = peer_of(&server, &text(&logged_in(&server, "bob").await["accessToken"])).await;
    for more in [json!({}), json!({}), json!({ "delayMs": 60_000 })] {
        enqueue(&mut ann, "a", more).await;
    }
    let params = json!({ "type": "a" });
    let (code, details) = refused(&mut ann, "jobs:enqueue", params.clone()).await;
    assert_eq!((code.as_str(), &details["limit"]), ("QUEUE_FULL", &json!(3)));
    enqueue(&mut bob, "a", json!({})).await;
    // What runs does not wait, and what comes back does.
    let lease = ask(&mut root, "jobs:lease", json!({ "worker": "w" })).await["jobs"][0].clone();
    assert_eq!(lease["createdBy"], "ann");
    enqueue(&mut ann, "a", json!({})).await;
    let held = json!({ "id": lease["id"], "leaseToken": lease["leaseToken"] });
    ask(&mut root, "jobs:release", held).await;
    assert_eq!(refused(&mut ann, "jobs:enqueue", params).await.0, "QUEUE_FULL");
    assert_eq!(server.store().view().count(b"queue:share:"), 2, "one key for each owner");
    let jobs = ask(&mut root, "jobs:list", json!({ "status": "PENDING" })).await;
    for job in jobs["jobs"].as_array().unwrap() {
        ask(&mut root, "jobs:cancel", json!({ "id": job["id"] })).await;
    }
    assert_eq!(server.store().view().count(b"queue:share:"), 0, "nothing is left behind");
}

#[tokio::test]
async fn a_waiting_job_of_an_earlier_version_counts_against_the_share_until_it_runs() {
    let server = server_with(|config| (config.jobs.waiting_max, config.jobs.waiting_share) = (10, 20));
    let mut root = peer_of(&server, &admin(&server).await).await;
    let mut ann = peer_of(&server, &text(&logged_in(&server, "ann").await["accessToken"])).await;
    let params = json!({ "type": "a" });
    let old = text(&ask(&mut ann, "jobs:enqueue", params.clone()).await["id"]);
    // Up to 0.2.0 there was a key for each waiting job, and no counter.
    let counter = server.store().view().prefix(b"queue:share:").next().unwrap().0.to_vec();
    let subject = str::from_utf8(&counter[b"queue:share:".len()..]).unwrap();
    let index = format!("queue:waiting:{}:{subject}:{old}", subject.len());
    for command in [Command::set(index.as_bytes(), store::Value::bytes(*b"")), Command::delete(counter)] {
        server.store().run(command).await.unwrap().unwrap();
    }
    for _ in 0..2 {
        ask(&mut ann, "jobs:enqueue", params.clone()).await;
        assert_eq!(refused(&mut ann, "jobs:enqueue", params.clone()).await.0, "QUEUE_FULL");
        ask(&mut root, "jobs:lease", json!({ "worker": "w" })).await;
    }
    assert_eq!(server.store().view().count(b"queue:waiting:"), 0);
}

/// Leases in a second, as they are acknowledged one by one. The median round counts, because
/// other tests delay some.
async fn leases_of(server: &TestServer, types: usize) -> f64 {
    let mut peer = server.peer().await;
    enqueue_types(&mut peer, types).await;
    let mut rounds = Vec::new();
    for _ in 0..200 {
        let started = Instant::now();
        let lease = ask(&mut peer, "jobs:lease", json!({ "worker": "w" })).await["jobs"][0].clone();
        let held = json!({ "id": lease["id"], "leaseToken": lease["leaseToken"] });
        assert_eq!(ask(&mut peer, "jobs:ack", held).await["status"], "DONE");
        rounds.push(started.elapsed());
    }
    rounds.sort();
    1.0 / rounds[rounds.len() / 2].as_secs_f64()
}

/// One job of each of so many types.
async fn enqueue_types(peer: &mut Client, types: usize) {
    for from in (0..types).step_by(1_000) {
        let jobs: Vec<Value> =
            (from..types.min(from + 1_000)).map(|n| json!({ "type": format!("t{n}") })).collect();
        ask(peer, "jobs:enqueueEach", json!({ "jobs": jobs })).await;
    }
}

#[tokio::test]
async fn a_lease_costs_the_same_however_many_types_there_are() {
    let few = leases_of(&TestServer::start(), 300).await;
    let many = leases_of(&TestServer::start(), 20_000).await;
    assert!(many * 4.0 > few, "{few:.0} leases in a second among 300 types, {many:.0} among 20,000");
}

#[tokio::test]
async fn no_cursor_names_a_job_of_somebody_else() {
    let server = closed();
    let mut root = peer_of(&server, &admin(&server).await).await;
    let mut ann = peer_of(&server, &text(&logged_in(&server, "ann").await["accessToken"])).await;
    enqueue(&mut ann, "a", json!({})).await;
    enqueue(&mut root, "hidden", json!({})).await;
    let last = enqueue(&mut ann, "z", json!({})).await;
    let first = ask(&mut ann, "jobs:list", json!({ "status": "PENDING", "limit": 1 })).await;
    assert!(!text(&first["cursor"]).contains("hidden"), "{first}");
    let params = json!({ "status": "PENDING", "limit": 1, "cursor": first["cursor"] });
    let next = ask(&mut ann, "jobs:list", params).await;
    assert_eq!((&next["jobs"][0]["id"], &next["cursor"]), (&json!(last), &Value::Null));
}

#[tokio::test]
async fn what_a_job_enqueues_belongs_to_the_same_account() {
    let server = closed();
    let mut worker = peer_of(&server, &admin(&server).await).await;
    let mut ann = peer_of(&server, &text(&logged_in(&server, "ann").await["accessToken"])).await;
    let id = enqueue(&mut ann, "a", json!({})).await;
    let lease = ask(&mut worker, "jobs:lease", json!({ "worker": "w" })).await["jobs"][0].clone();
    let next = json!({ "op": "enqueue", "type": "b" });
    let ack = json!({ "id": id, "leaseToken": lease["leaseToken"], "effects": [next] });
    ask(&mut worker, "jobs:ack", ack).await;
    let listed = ask(&mut ann, "jobs:list", json!({})).await;
    let types: Vec<&Value> = listed["jobs"].as_array().unwrap().iter().map(|job| &job["type"]).collect();
    assert_eq!(types, ["a", "b"]);
}

#[tokio::test]
async fn nobody_takes_the_dedup_id_of_somebody_else() {
    let server = closed();
    let mut ann = peer_of(&server, &text(&logged_in(&server, "ann").await["accessToken"])).await;
    let mut bob = peer_of(&server, &text(&logged_in(&server, "bob").await["accessToken"])).await;
    let params = |kind: &str| json!({ "type": kind, "dedupId": "order-1" });
    assert_eq!(ask(&mut ann, "jobs:enqueue", params("a")).await["duplicate"], false);
    assert_eq!(ask(&mut bob, "jobs:enqueue", params("a")).await["duplicate"], false, "somebody else");
    assert_eq!(ask(&mut ann, "jobs:enqueue", params("b")).await["duplicate"], false, "another type");
    assert_eq!(ask(&mut ann, "jobs:enqueue", params("a")).await["duplicate"], true);
}

#[tokio::test]
async fn jobs_of_very_many_types_are_reported_in_short() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    enqueue_types(&mut peer, 12_000).await;
    let reported = ask(&mut peer, "jobs:stats", json!({})).await;
    assert_eq!(
        (&reported["counts"]["ready"], reported["types"].as_object().unwrap().len()),
        (&json!(12_000), 1_000)
    );
    let types: Vec<String> = (0..1_001).map(|number| format!("t{number}")).collect();
    for (method, more) in [("jobs:lease", "max"), ("jobs:work", "concurrency")] {
        let params = json!({ "worker": "w", "types": types, more: 1 });
        let (code, details) = refused(&mut peer, method, params).await;
        assert!(
            code == "VALIDATION_ERROR" && details.to_string().contains("1000 types"),
            "{method}: {details}"
        );
    }
}

#[tokio::test]
async fn a_job_and_a_webhook_may_do_no_more_than_the_api_key_that_has_made_them() {
    let server = server_with(|config| {
        (config.jobs.everyone, config.research.everyone) = (false, false);
        config.topics.namespaces.insert("news".into(), durable("users"));
    });
    let mut root = peer_of(&server, &admin(&server).await).await;
    let scopes = json!({ "name": "narrow", "scopes": ["job:create", "kv:set", "research:write"] });
    let mut key = peer_of(&server, &text(&ask(&mut root, "auth:createKey", scopes).await["key"])).await;
    let id = enqueue(&mut key, "topic.publish", json!({})).await;
    let lease = ask(&mut root, "jobs:lease", json!({ "worker": "w" })).await["jobs"][0].take();
    let publish = json!({ "op": "publish", "topic": "news:today", "data": 1 });
    let ack = json!({ "id": id, "leaseToken": lease["leaseToken"], "effects": [publish] });
    assert_eq!(refused(&mut root, "jobs:ack", ack).await.1["permission"], "topic:publish:news");
    let webhook = json!({ "url": "https://example.com" });
    assert_eq!(refused(&mut key, "research:createWebhook", webhook).await.1["permission"], "research:read");
}

#[tokio::test]
async fn a_job_of_a_deleted_account_does_not_write_the_keys_of_the_next_with_its_name() {
    let server = server_with(|_| {});
    let mut root = peer_of(&server, &admin(&server).await).await;
    let mut ann = peer_of(&server, &text(&logged_in(&server, "ann").await["accessToken"])).await;
    let mut acks = Vec::new();
    for _ in 0..2 {
        enqueue(&mut ann, "kv.set", json!({})).await;
        let lease = ask(&mut root, "jobs:lease", json!({ "worker": "w" })).await["jobs"][0].take();
        let set = json!({ "op": "set", "key": "user:ann:note", "value": 1 });
        acks.push(json!({ "id": lease["id"], "leaseToken": lease["leaseToken"], "effects": [set] }));
    }
    ask(&mut root, "jobs:ack", acks.remove(0)).await;
    ask(&mut root, "users:delete", json!({ "user": "ann" })).await;
    logged_in(&server, "ann").await;
    assert_eq!(refused(&mut root, "jobs:ack", acks.remove(0)).await.0, "PERMISSION_DENIED");
}

#[tokio::test]
async fn a_caller_that_the_application_names_by_a_uuid_is_no_deleted_account() {
    let named = || Principal::named("11111111-2222-4333-8444-555555555555", ["*".to_owned()]);
    let server = TestServer::start_with(|_| {}, move |builder| builder.identify(move |_| named()));
    let mut peer = server.peer().await;
    enqueue(&mut peer, "kv.set", json!({})).await;
    let lease = ask(&mut peer, "jobs:lease", json!({ "worker": "w" })).await["jobs"][0].take();
    let effects = json!([{ "op": "set", "key": "a", "value": 1 }]);
    ask(
        &mut peer,
        "jobs:ack",
        json!({ "id": lease["id"], "leaseToken": lease["leaseToken"], "effects": effects }),
    )
    .await;
}
