//! One user takes all that she can get of something shared, and a second one is still served.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use helios::identity::Principal;
use helios::plugins::{Manifest, Permission, Plugin, PluginError, PluginFinding};
use helios::testing::TestServer;
use serde_json::{Value, json};

use crate::wait::until;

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
