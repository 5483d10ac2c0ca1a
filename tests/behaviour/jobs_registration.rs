//! The registration of a worker, and requests that arrive while it waits for the disk.

use helios::client::{Client, Received};
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::accounts::{admin, logged_in, peer_of, server_with, text};
use crate::cluster_cli::Running;
use crate::jobs::{ask, enqueue, held, job, lease, lost, refused, with, workers};
use crate::wait::{PATIENCE, found, slow_disk};

/// Sends all requests before the store handles the first. Returns the answers of those that
/// succeed.
async fn pipelined(server: &TestServer, peer: &mut Client, requests: &[(&str, Value)]) -> Vec<Value> {
    let (disk, mut ids, mut answers) = (slow_disk(server).await, Vec::new(), Vec::new());
    for (method, params) in requests {
        ids.push(peer.send_request(method, Some(params)).await.unwrap());
    }
    ask(peer, "demo:echo", json!(1)).await;
    drop(disk);
    for id in ids {
        answers.extend(peer.answer(&id).await);
    }
    answers
}

#[tokio::test]
async fn a_stop_does_not_overtake_the_registration() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    let requests =
        [("jobs:work", json!({ "worker": "w", "concurrency": 1 })), ("jobs:rest", json!({ "worker": "w" }))];
    assert_eq!(pipelined(&server, &mut peer, &requests).await.len(), 2);
    assert_eq!(workers(&ask(&mut peer, "jobs:stats", json!({})).await), json!([]));
}

#[tokio::test]
async fn a_worker_that_was_taken_over_does_not_stop_its_successor() {
    let server = TestServer::start();
    let (mut old, mut new) = (server.peer().await, server.peer().await);
    for peer in [&mut old, &mut new] {
        ask(peer, "jobs:work", json!({ "worker": "w", "concurrency": 1 })).await;
    }
    for finish in [true, false] {
        ask(&mut old, "jobs:rest", json!({ "worker": "w", "finish": finish })).await;
        assert_eq!(workers(&ask(&mut new, "jobs:stats", json!({})).await)[0]["concurrency"], 1);
    }
}

#[tokio::test]
async fn concurrent_registrations_count_against_the_limit_of_a_session() {
    let server = TestServer::start();
    let work = |number| ("jobs:work", json!({ "worker": format!("w{number}"), "concurrency": 1 }));
    let requests: Vec<_> = (0..20).map(work).collect();
    assert_eq!(pipelined(&server, &mut server.peer().await, &requests).await.len(), 16);
}

#[tokio::test]
async fn the_workers_of_the_server_cannot_be_replaced_or_stopped() {
    let server = helios::testing::TestServer::start();
    let mut peer = server.peer().await;
    let worker = json!({ "worker": "server:mail" });
    let registration = json!({ "worker": "server:mail", "concurrency": 1 });
    for (method, params) in
        [("jobs:work", registration), ("jobs:lease", worker.clone()), ("jobs:rest", worker)]
    {
        let (_, details) = refused(&mut peer, method, params).await;
        assert!(details.to_string().contains("reserved"), "{method}: {details}");
    }
}

#[tokio::test]
async fn a_lease_that_a_resumed_worker_does_not_name_is_no_attempt() {
    let server = TestServer::start();
    let (mut before, mut after) = (server.peer().await, server.peer().await);
    ask(&mut before, "jobs:work", json!({ "worker": "w", "concurrency": 1 })).await;
    ask(&mut after, "jobs:enqueue", json!({ "type": "a", "maxAttempts": 1 })).await;
    lease(&mut before).await;
    ask(&mut after, "jobs:work", json!({ "worker": "w", "concurrency": 1, "resumed": true })).await;
    assert_eq!(lease(&mut after).await["attempts"], 1);
}

#[tokio::test]
async fn a_registration_does_not_shorten_an_extended_lease() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    let id = enqueue(&mut peer, "a", json!({})).await;
    ask(&mut peer, "jobs:work", json!({ "worker": "w", "concurrency": 1 })).await;
    let held = held(&lease(&mut peer).await);
    let extended = ask(&mut peer, "jobs:extend", with(held.clone(), json!({ "seconds": 3_000 }))).await;
    ask(&mut peer, "jobs:work", json!({ "worker": "w", "concurrency": 1, "held": [held] })).await;
    let until = |answer: &Value| answer["leaseUntil"].as_u64().unwrap();
    assert!(until(&job(&mut peer, &id).await) >= until(&extended));
}

#[tokio::test]
async fn a_worker_that_is_taken_over_is_told_of_its_lost_leases() {
    let server = TestServer::start();
    let (mut old, mut new) = (server.peer().await, server.peer().await);
    ask(&mut old, "jobs:work", json!({ "worker": "w", "concurrency": 1 })).await;
    let id = enqueue(&mut new, "a", json!({})).await;
    lease(&mut old).await;
    ask(&mut new, "jobs:work", json!({ "worker": "w", "concurrency": 1 })).await;
    assert_eq!(lost(&mut old).await, json!({ "id": id, "reason": "lease_expired" }));
}

#[tokio::test]
async fn a_late_registration_of_an_abandoned_connection_does_not_replace_the_next_one() {
    let server = TestServer::start();
    let mut abandoned = server.peer().await;
    ask(&mut abandoned, "demo:echo", json!(1)).await;
    let mut next = server.peer().await;
    let work = json!({ "worker": "w", "concurrency": 1, "resumed": true, "reconnects": true });
    ask(&mut next, "jobs:work", work.clone()).await;
    assert_eq!(refused(&mut abandoned, "jobs:work", work).await.0, "CONFLICT");
    enqueue(&mut next, "a", json!({})).await;
    lease(&mut next).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_that_loses_its_permission_does_not_idle_on() {
    let server = server_with(|config| config.jobs.everyone = false);
    let (token, ann) = (admin(&server).await, text(&logged_in(&server, "ann").await["accessToken"]));
    let mut root = peer_of(&server, &token).await;
    let role = json!({ "user": "ann", "role": "hand" });
    ask(&mut root, "roles:set", json!({ "name": "hand", "permissions": ["job:work"] })).await;
    ask(&mut root, "users:assignRole", role.clone()).await;
    let mut worker = Running::start(server.ws_url(), &["worker", "--credential", &ann]);
    let is_there = async || workers(&ask(&mut root, "jobs:stats", json!({})).await).get(0).cloned();
    found("it registers", is_there).await;
    ask(&mut root, "users:unassignRole", role).await;
    let id = enqueue(&mut root, "noop", json!({ "maxAttempts": 1 })).await;
    assert!(!worker.succeeds().await);
    assert_eq!(job(&mut root, &id).await["status"], "PENDING");
}

#[tokio::test]
async fn an_older_session_neither_stops_a_worker_nor_resumes_in_its_place() {
    let server = TestServer::start();
    let mut old = server.peer().await;
    ask(&mut old, "demo:echo", json!(1)).await;
    let mut new = server.peer().await;
    ask(&mut new, "jobs:work", json!({ "worker": "w", "concurrency": 1 })).await;
    let resumed = json!({ "worker": "w", "concurrency": 2, "resumed": true });
    assert_eq!(refused(&mut old, "jobs:work", resumed).await.0, "CONFLICT");
    assert_eq!(refused(&mut old, "jobs:rest", json!({ "worker": "w" })).await.0, "CONFLICT");
    assert_eq!(workers(&ask(&mut new, "jobs:stats", json!({})).await)[0]["concurrency"], 1);
}

#[tokio::test]
async fn a_worker_ends_with_its_login_and_keeps_its_leases_if_it_registers_again() {
    let server = server_with(|config| config.jobs.everyone = false);
    let (mut root, mut worker) = (peer_of(&server, &admin(&server).await).await, server.peer().await);
    let login = json!({ "username": "root", "password": "root password" });
    ask(&mut worker, "auth:login", login.clone()).await;
    for name in ["busy", "idle"] {
        ask(&mut worker, "jobs:work", json!({ "worker": name, "types": [name], "concurrency": 2 })).await;
    }
    enqueue(&mut root, "busy", json!({ "maxAttempts": 1 })).await;
    let held = held(&lease(&mut worker).await);
    let cancelled = enqueue(&mut root, "busy", json!({})).await;
    lease(&mut worker).await;
    ask(&mut worker, "auth:logout", json!({})).await;
    let is_end = |it: &Received| matches!(it, Received::Notification { topic, .. } if topic == "jobs:ended");
    for _ in 0..2 {
        tokio::time::timeout(PATIENCE, worker.expect(is_end)).await.unwrap().unwrap();
    }
    ask(&mut root, "jobs:cancel", json!({ "id": cancelled })).await;
    assert_eq!(lost(&mut worker).await["id"], cancelled);
    ask(&mut worker, "auth:login", login).await;
    let again = json!({ "worker": "busy", "types": ["busy"], "concurrency": 2, "held": [held] });
    assert_eq!(ask(&mut worker, "jobs:work", again).await["lost"], json!([]));
    assert_eq!(ask(&mut worker, "jobs:ack", held).await["status"], "DONE");
    let left = workers(&ask(&mut root, "jobs:stats", json!({})).await);
    assert_eq!((&left[0]["worker"], &left[1]), (&json!("busy"), &Value::Null));
}

#[tokio::test]
async fn a_session_stops_the_worker_that_it_has_registered_as_another_user() {
    let server = server_with(|config| config.jobs.everyone = true);
    let mut peer = server.peer().await;
    ask(&mut peer, "jobs:work", json!({ "worker": "w", "concurrency": 1 })).await;
    ask(&mut peer, "auth:login", json!({ "username": "root", "password": "root password" })).await;
    ask(&mut peer, "jobs:rest", json!({ "worker": "w" })).await;
    assert_eq!(workers(&ask(&mut peer, "jobs:stats", json!({})).await), json!([]));
}
