//! A program that stops its server and starts another one on the same runtime, directory and ports.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use actix_rt::System;
use helios::app::{ClusterServer, Helios, HeliosBuilder};
use helios::config::Config;
use helios::dispatch::{Context, MethodError, NoParams};
use helios::hub::TopicMetrics;
use helios::plugins::PluginMetrics;
use helios::testing::MockStarling;
use serde_json::json;
use tempfile::TempDir;

use crate::cluster_nodes::addresses;
use crate::http::agent;
use crate::wait::until;

/// A directory and the addresses of all ports that a server can have.
struct Place {
    home: TempDir,
    ports: [SocketAddr; 6],
}

impl Place {
    fn new() -> Self {
        Self { home: tempfile::tempdir().unwrap(), ports: addresses().map(|it| it.parse().unwrap()) }
    }

    fn config(&self) -> Config {
        let (mut config, [_, atlas, console, metrics, proxy, _]) =
            (Config::default(), self.ports.map(|it| it.to_string()));
        config.store.data_dir = self.home.path().into();
        config.gateway.listen = self.ports[0];
        (config.atlas.listen, config.console.listen) = (atlas, console);
        (config.telemetry.listen, config.proxy.listen) = (metrics, proxy);
        config.auth.anonymous.push("*".into());
        (config.demo.enabled, config.research.enabled) = (true, true);
        config.atlas.topics.push("demo:*".into());
        config
    }

    /// A cluster of one node, which has a read port in place of the proxy.
    fn node_config(&self) -> Config {
        let (mut config, address) = (self.config(), self.ports[5].to_string());
        let cluster = &mut config.cluster;
        (cluster.raft, cluster.node, cluster.peers) = (true, "node".into(), vec![format!("node:{address}")]);
        (cluster.listen, cluster.read_listen) = (address, std::mem::take(&mut config.proxy.listen));
        config
    }

    fn builder(&self) -> HeliosBuilder {
        Helios::builder().config(self.config())
    }

    fn assert_ports_are_free(&self) {
        for port in self.ports {
            assert!(TcpListener::bind(port).is_ok(), "{port} of {:?} is in use", self.ports);
        }
    }
}

async fn nothing(_: Context, _: NoParams) -> Result<(), MethodError> {
    Ok(())
}

/// A garbage collection needs the file of the history.
async fn assert_has_universes(address: SocketAddr) {
    let ready = format!("http://{address}/ready");
    until("it serves", || agent().get(&ready).call().is_ok_and(|answer| answer.status() == 200)).await;
    let mut client = MockStarling::connect(&format!("ws://{address}/ws")).await;
    client.request("universe:create", json!({})).await.unwrap();
    client.request("universe:gc", json!({})).await.unwrap();
}

#[test]
fn a_server_that_has_stopped_starts_again() {
    System::new().block_on(async {
        let (place, mut kept) = (Place::new(), Vec::new());
        for _ in 0..3 {
            let server = place.builder().start().await.unwrap();
            assert_has_universes(server.address()).await;
            kept.push((server.universes().cloned(), server.store().clone(), server.routes()));
            server.stop().await;
            place.assert_ports_are_free();
        }
    });
}

#[test]
fn a_server_that_has_stopped_is_freed_although_its_runtime_goes_on() {
    System::new().block_on(async {
        let place = Place::new();
        let server = place.builder().start().await.unwrap();
        let mut client = MockStarling::connect(&server.ws_url()).await;
        client.subscribe("demo:news").await;
        for (method, params) in [
            ("services:provide", json!({ "methods": [{ "name": "shop:buy" }] })),
            ("jobs:work", json!({ "worker": "w", "concurrency": 1 })),
            ("kv:watch", json!({ "prefix": "" })),
            ("plugins:set", json!({ "name": "audit", "enabled": true })),
        ] {
            client.request(method, params).await.unwrap();
        }
        // The store and the hub hold the metrics, and so does everything that holds one of them.
        let metrics = Arc::downgrade(&server.metrics().group::<TopicMetrics>());
        let of_plugins = Arc::downgrade(&server.metrics().group::<PluginMetrics>());
        server.stop().await;
        until("its last part is freed", || metrics.strong_count() == 0).await;
        until("its plugins are freed", || of_plugins.strong_count() == 0).await;
    });
}

#[test]
fn a_start_that_has_failed_can_be_repeated_at_once() {
    let mistakes: [fn(&mut Config); 4] = [
        |config| config.auth.admin_user = "no name".into(),
        |config| config.research.keys = "no key".into(),
        |config| config.proxy.file = "missing.toml".into(),
        |config| config.atlas.topics.push("unknown:*".into()),
    ];
    System::new().block_on(async {
        let place = Place::new();
        let misconfigured = mistakes.map(|mistake| {
            let mut config = place.config();
            mistake(&mut config);
            Helios::builder().config(config)
        });
        let duplicate = place.builder().method("game:start", nothing).method("game:start", nothing);
        for builder in misconfigured.into_iter().chain([duplicate]) {
            println!("{}", builder.start().await.unwrap_err());
            place.assert_ports_are_free();
            let server = place.builder().start().await.unwrap();
            assert_has_universes(server.address()).await;
            server.stop().await;
        }
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_starts_again_after_a_stop_and_after_a_start_that_has_failed() {
    let place = Place::new();
    for _ in 0..2 {
        // The first call is for the dry run, and the second for the read port.
        let calls = AtomicUsize::new(0);
        let fails_late = move || {
            assert_eq!(calls.fetch_add(1, Ordering::SeqCst), 0, "this panic is expected");
            Helios::builder()
        };
        ClusterServer::start(place.node_config(), fails_late).await.unwrap_err();
        place.assert_ports_are_free();
        let node = ClusterServer::start(place.node_config(), Helios::builder).await.unwrap();
        assert_has_universes(node.address()).await;
        node.stop().await.unwrap();
        place.assert_ports_are_free();
    }
}
