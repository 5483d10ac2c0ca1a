//! Jobs whose results, errors or calls are large or slow.

use std::time::Duration;

use helios::dispatch::{Context, MethodError};
use helios::store::{Command, Value};
use helios::testing::TestServer;
use serde_json::json;

use crate::cluster_cli::Running;
use crate::jobs::{ask, held, job, refused, text};
use crate::wait::found;

/// One request may name such a job a thousand times, and the writer of the store would parse all.
#[tokio::test]
async fn the_result_of_a_job_is_not_read_for_a_lease_that_has_ended() {
    let server = TestServer::start_with(|config| config.jobs.everyone = true, |builder| builder);
    let mut peer = server.peer().await;
    ask(&mut peer, "jobs:enqueue", json!({ "type": "a" })).await;
    let mut lease = held(&ask(&mut peer, "jobs:lease", json!({ "worker": "w" })).await["jobs"][0]);
    let ended = lease.clone();
    lease["result"] = "unread".into();
    ask(&mut peer, "jobs:ack", lease.clone()).await;
    let view = server.store().view();
    let cut = view
        .prefix(b"")
        .find_map(|(key, _)| Some((key, view.value(key)?.as_bytes().strip_suffix(b"unread\"}")?)));
    let (key, record) = cut.unwrap();
    server.store().run(Command::set(key, Value::bytes(record))).await.unwrap().unwrap();
    ask(&mut peer, "jobs:ack", lease).await;
    assert_eq!(refused(&mut peer, "jobs:extend", ended).await.0, "LEASE_LOST");
}

/// Lets `helios worker` run a job to its end, and returns its status.
async fn status_after(server: &TestServer, new: serde_json::Value) -> String {
    let (mut peer, _worker) = (server.peer().await, Running::start(server.ws_url(), &["worker"]));
    let id = text(&ask(&mut peer, "jobs:enqueue", new).await["id"]);
    let is_final = |status: &String| !["PENDING", "IN_PROGRESS"].contains(&status.as_str());
    found("it ends", async || Some(text(&job(&mut peer, &id).await["status"])).filter(is_final)).await
}

#[tokio::test]
async fn a_worker_reports_an_error_that_is_longer_than_a_message() {
    let server = TestServer::start_with(|config| config.jobs.everyone = true, |builder| builder);
    let quoted_in_the_error = json!({ "type": "sleep", "payload": { "ms": "\x7f".repeat(200_000) } });
    assert_eq!(status_after(&server, quoted_in_the_error).await, "FAILED");
}

#[tokio::test]
async fn a_worker_renews_its_leases_during_a_benchmark() {
    async fn slow(_: Context, _: serde_json::Value) -> Result<(), MethodError> {
        tokio::time::sleep(Duration::from_secs(7)).await;
        Ok(())
    }
    let server = TestServer::start_with(
        |config| (config.jobs.everyone, config.universes.enabled) = (true, false),
        |builder| builder.method("universe:benchmark", slow),
    );
    let new = json!({ "type": "benchmark.run", "payload": {}, "visibilityTimeout": 5, "maxAttempts": 1 });
    assert_eq!(status_after(&server, new).await, "DONE");
}
