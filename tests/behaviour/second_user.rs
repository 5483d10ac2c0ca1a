//! One user takes all that she can get of something shared, and a second one is still served.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use helios::client::{Client, ClientError};
use helios::identity::Principal;
use helios::plugins::{Manifest, Permission, Plugin, PluginError, PluginFinding};
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::accounts::{admin, logged_in, peer_of, refused, server_with, text};
use crate::wait::{found, until};

/// A plugin whose examinations take as long as the test holds its gate, and then fail.
#[derive(Debug)]
struct Thorough {
    manifest: Manifest,
    gate: Arc<tokio::sync::RwLock<()>>,
    begun: Arc<AtomicUsize>,
}

impl Plugin for Thorough {
    fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    fn configure(&self, _: &Value) -> Result<(), String> {
        Ok(())
    }

    fn check(&self, _: &Value) -> Result<(), String> {
        Ok(())
    }

    fn validate(&self, _: &Value) -> Result<Vec<PluginFinding>, PluginError> {
        self.begun.fetch_add(1, Ordering::Relaxed);
        drop(self.gate.blocking_read());
        Err(PluginError::Failed("it is too much".to_owned()))
    }
}

#[tokio::test]
async fn a_plugin_decides_about_commands_during_a_flood_of_examinations() {
    let manifest = Manifest::new("thorough", "A test.", [Permission::Commands, Permission::Hypotheses]);
    let manifest = Manifest { decision_timeout_ms: 2_000, ..manifest };
    let plugin = Thorough { manifest, gate: Arc::default(), begun: Arc::default() };
    let (gate, begun) = (Arc::clone(&plugin.gate), Arc::clone(&plugin.begun));
    let server = TestServer::start_with(
        |_| {},
        move |builder| builder.identify(|_| Principal::named("root", ["*".to_owned()])).plugin(plugin),
    );
    let (closed, mut ann) = (gate.write_owned().await, server.peer().await);
    let claim = json!({ "text": "Caches always help", "domain": "ml" });
    for _ in 0..20 {
        ann.send_request("research:examine", Some(&claim)).await.unwrap();
    }
    until("it examines", || begun.load(Ordering::Relaxed) >= 2).await;
    for value in 0..10 {
        server.peer().await.request("kv:set", &json!({ "key": "a", "value": value })).await.unwrap();
    }
    drop(closed);
    let mut bob = server.peer().await;
    for _ in 0..5 {
        bob.request("research:examine", &claim).await.unwrap();
    }
    bob.request("kv:set", &json!({ "key": "a", "value": 0 })).await.unwrap();
}

async fn users(server: &TestServer) -> (Client, Client) {
    let user = async |name| peer_of(server, &text(&logged_in(server, name).await["accessToken"])).await;
    (user("ann").await, user("bob").await)
}

/// Repeats a request until it exceeds a quota, and returns the answers before that.
async fn fill(peer: &mut Client, method: &str, payload: impl Fn(usize) -> Value) -> Vec<Value> {
    let mut answers = Vec::new();
    loop {
        match peer.request(method, &payload(answers.len())).await {
            Ok(answer) if answers.len() < 2_000 => answers.push(answer),
            Err(ClientError::Failed(failure)) if failure.code == "QUOTA_EXCEEDED" => return answers,
            other => panic!("after {} requests: {other:?}", answers.len()),
        }
    }
}

/// Pauses or continues the jobs of a type.
async fn pause(server: &TestServer, kind: &str, paused: bool) {
    let mut root = peer_of(server, &admin(server).await).await;
    root.request("jobs:pause", &json!({ "type": kind, "paused": paused })).await.unwrap();
}

#[tokio::test]
async fn the_runs_of_two_users_take_turns() {
    let server = server_with(|config| config.jobs.everyone = false);
    let (mut ann, mut bob) = users(&server).await;
    pause(&server, "research.run", true).await;
    let run =
        json!({ "algorithm": "greedy", "instance": "qap-grid-25", "runs": 1, "budget": { "timeMs": 1 } });
    for _ in 0..5 {
        ann.request("research:run", &run).await.unwrap();
    }
    for _ in 0..2 {
        bob.request("research:run", &run).await.unwrap();
    }
    let job = json!({ "id": ann.request("research:run", &run).await.unwrap()["job"] });
    ann.request("jobs:cancel", &job).await.unwrap();
    assert!(refused(&mut ann, "jobs:retry", job).await.1.to_string().contains("is reserved"));
    pause(&server, "research.run", false).await;
    let runs = found("all have run", async || {
        let page = bob.request("research:runs", &Value::Null).await.unwrap();
        (page["total"] == 7).then_some(page)
    });
    let runs = runs.await;
    let oldest_first: Vec<_> =
        runs["runs"].as_array().unwrap().iter().rev().map(|run| text(&run["by"])).collect();
    assert_eq!(oldest_first, ["ann", "ann", "bob", "ann", "bob", "ann", "ann"]);
}

#[tokio::test]
async fn a_user_has_a_share_of_the_instances_and_of_the_failures() {
    let server = server_with(|_| {});
    let (mut ann, mut bob) = users(&server).await;
    let instance =
        |number| json!({ "name": format!("g{number}"), "problem": "clique", "text": "p edge 3 1\ne 1 2" });
    assert_eq!(fill(&mut ann, "research:addInstance", instance).await.len(), 50);
    bob.request("research:addInstance", &instance(50)).await.unwrap();
    ann.request("research:addInstance", &instance(0)).await.expect("it replaces one");
    let mut root = peer_of(&server, &admin(&server).await).await;
    root.request("research:removeInstance", &json!({ "name": "g0" })).await.unwrap();
    assert_eq!(fill(&mut ann, "research:addInstance", |number| instance(51 + number)).await.len(), 1);

    let failure = json!({ "hypothesis": "Caches always help" });
    let recorded = fill(&mut ann, "research:recordFailure", |_| failure.clone()).await;
    assert_eq!(recorded.len(), 500);
    bob.request("research:recordFailure", &failure).await.unwrap();
    ann.request("research:deleteFailure", &json!({ "id": recorded[0]["id"] })).await.unwrap();
    ann.request("research:recordFailure", &failure).await.unwrap();
}
