//! Leases do not expire because a node keeps their worker from renewing them.

use helios::client::Client;
use serde_json::{Value, json};

use crate::cluster_follower_drain::start_with;
use crate::jobs::{ask, enqueue, job, lease, text};
use crate::wait::found;

#[tokio::test(flavor = "multi_thread")]
async fn the_short_leases_behind_a_silent_follower_get_a_grace_period() {
    let (cluster, [leader, follower], mut admin) = start_with("jobs.everyone = true").await;
    let mut workers = Vec::new();
    for (node, has_token, seconds) in
        [(follower, true, 40), (follower, false, 40), (follower, true, 300), (leader, true, 40)]
    {
        let mut worker = Client::connect(&cluster.url(node), &Default::default()).await.unwrap();
        if has_token {
            ask(&mut worker, "starling:state", json!({})).await;
        }
        ask(&mut worker, "jobs:work", json!({ "worker": workers.len().to_string(), "concurrency": 1 })).await;
        enqueue(&mut admin, "mail", json!({ "visibilityTimeout": seconds })).await;
        workers.push((lease(&mut worker).await, worker));
    }
    cluster.signal(follower, "-STOP");
    let mut gain_ms = async |lease: &Value| {
        let until = |job: &Value| job["leaseUntil"].as_i64().unwrap();
        until(&job(&mut admin, &text(&lease["id"])).await) - until(lease)
    };
    for (lease, _) in &workers[..2] {
        found("it is extended", async || (gain_ms(lease).await >= 20_000).then_some(())).await;
    }
    for (lease, _) in &workers[2..] {
        assert_eq!(gain_ms(lease).await, 0);
    }
}
