//! The threads of an application's job handlers, which may block.

use std::future::ready;
use std::sync::mpsc;

use helios::app::Helios;
use helios::client::{Client, ClientOptions};
use helios::config::Config;
use helios::jobs::{JobContext, JobFailure};
use helios::testing::TestServer;
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::wait::{PATIENCE, found};

/// A server whose jobs of the type `work` block if their payload is `true`, until the sender is
/// dropped.
fn server() -> (TestServer, mpsc::Sender<()>) {
    let (release, released) = mpsc::channel();
    let released = Mutex::new(released);
    let work = move |_: JobContext, blocks: bool| {
        if blocks {
            let _ = released.lock().recv_timeout(2 * PATIENCE);
        }
        ready(Ok::<_, JobFailure>(()))
    };
    (TestServer::start_with(|_| {}, move |builder| builder.job("work", work)), release)
}

/// Waits until a job is as `fits` wants it.
async fn job_when(peer: &mut Client, job: &Value, fits: impl Fn(&Value) -> bool) -> Value {
    let get = json!({ "id": job["id"] });
    found("the job has changed", async || Some(peer.request("jobs:get", &get).await.unwrap()).filter(&fits))
        .await
}

#[tokio::test]
async fn a_job_that_blocks_keeps_its_lease_and_holds_up_no_other_worker() {
    let (server, release) = server();
    let mut peer = server.peer().await;
    let job = json!({ "type": "work", "payload": true, "visibilityTimeout": 9 });
    let job = peer.request("jobs:enqueue", &job).await.unwrap();
    let first = job_when(&mut peer, &job, |job| job["leaseUntil"].is_u64()).await["leaseUntil"].as_u64();
    job_when(&mut peer, &job, |job| job["leaseUntil"].as_u64() > first).await;
    peer.request("jobs:enqueue", &json!({ "type": "other", "delayMs": 1 })).await.unwrap();
    let lease = json!({ "worker": "w", "types": ["other"], "waitMs": 20_000 });
    assert_eq!(peer.request("jobs:lease", &lease).await.unwrap()["jobs"][0]["type"], "other");
    drop(release);
    assert_eq!(job_when(&mut peer, &job, |job| job["status"] == "DONE").await["attempts"], 1);
}

#[tokio::test]
async fn the_next_job_runs_although_one_that_has_timed_out_still_blocks() {
    let (server, _release) = server();
    let mut peer = server.peer().await;
    let hanging = json!({ "type": "work", "payload": true, "timeout": 1, "maxAttempts": 1 });
    peer.request("jobs:enqueue", &hanging).await.unwrap();
    let next = peer.request("jobs:enqueue", &json!({ "type": "work", "payload": false })).await.unwrap();
    assert_eq!(job_when(&mut peer, &next, |job| job["status"] == "DONE").await["attempts"], 1);
}

#[test]
fn jobs_run_although_the_handle_of_the_server_was_dropped() {
    let (directory, mut config) = (tempfile::tempdir().unwrap(), Config::default());
    config.gateway.listen.set_port(0);
    config.jobs.everyone = true;
    directory.path().clone_into(&mut config.store.data_dir);
    let work = async |_: JobContext, _: Value| Ok::<_, JobFailure>(());
    actix_rt::System::new().block_on(async {
        let url = Helios::builder().config(config).job("work", work).start().await.unwrap().ws_url();
        let mut peer = Client::connect(&url, &ClientOptions::default()).await.unwrap();
        let job = peer.request("jobs:enqueue", &json!({ "type": "work" })).await.unwrap();
        job_when(&mut peer, &job, |job| job["status"] == "DONE").await;
    });
}
