//! Calls and jobs that wait for long do not hold up a stop: a cluster answers nobody meanwhile.

use std::time::{Duration, Instant};

use helios::app::DrainOutcome;
use helios::base::DurationOption;
use helios::client::{Client, Received};
use helios::config::Config;
use helios::testing::{MockStarling, TestServer};
use serde_json::json;

use crate::jobs::{ask, job, text};
use crate::wait::{PATIENCE, found, until};

/// Provides `shop:buy` with one slot, and fills that by a call of `caller`. Returns its id.
pub(crate) async fn occupy(provider: &mut Client, caller: &mut Client) -> String {
    let method = json!({ "name": "shop:buy", "permission": "kv:get" });
    ask(provider, "services:provide", json!({ "methods": [method], "concurrency": 1 })).await;
    caller.send_request("shop:buy", Some(&json!(1))).await.unwrap();
    let asked = provider.expect(|it| matches!(it, Received::Request { .. })).await.unwrap();
    let Received::Request { id, .. } = asked else { unreachable!() };
    id
}

#[tokio::test]
async fn a_call_that_is_queued_for_a_provider_is_refused() {
    let mut server = crate::accounts::server();
    let root = crate::accounts::admin(&server).await;
    let mut provider = crate::accounts::peer_of(&server, &root).await;
    let mut caller = crate::accounts::peer_of(&server, &root).await;
    occupy(&mut provider, &mut caller).await;
    let queued = caller.send_request("shop:buy", Some(&json!(2))).await.unwrap();
    ask(&mut caller, "system:ping", json!({})).await;
    let _drained = server.drain();
    let refusal = caller.answer(&queued).await.unwrap_err().to_string();
    assert!(refusal.contains("METHOD_BUSY"), "{refusal}");
}

#[tokio::test]
async fn a_call_to_a_disconnected_client_fails() {
    // Shorter than the timeout of the call.
    let brief = |config: &mut Config| config.gateway.drain_timeout = DurationOption::secs(5);
    let mut server = TestServer::start_with(brief, |builder| builder);
    let mut ann = MockStarling::connect(server.ws_url()).await;
    ann.peer().send_request("demo:callme", Some(&json!({ "method": "client:sum" }))).await.unwrap();
    ann.peer().expect(|it| matches!(it, Received::Request { .. })).await.unwrap();
    ann.cut();
    until("it is away", || server.starlings().count() == 0).await;
    assert_eq!(server.drain().recv_timeout(PATIENCE).unwrap(), DrainOutcome::Completely);
}

#[tokio::test]
async fn a_long_run_of_research_gets_no_grace_period() {
    let mut server = TestServer::start();
    let mut peer = server.peer().await;
    let budget = json!({ "timeMs": 10_000 });
    let run = json!({ "algorithm": "simulated_annealing", "instance": "qap-grid-25", "runs": 10, "budget": budget });
    let id = text(&ask(&mut peer, "research:run", run).await["job"]);
    found("it runs", async || (job(&mut peer, &id).await["status"] == "IN_PROGRESS").then_some(())).await;
    drop(peer);
    let begun = Instant::now();
    server.drain().recv_timeout(PATIENCE).unwrap();
    assert!(begun.elapsed() < Duration::from_secs(5), "as long as the grace period of other jobs");
}
