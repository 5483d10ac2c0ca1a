//! A program of its own that runs the whole server on the nodes of a cluster.

use std::collections::HashMap;
use std::fs::OpenOptions;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use helios::app::{ClusterServer, Helios, HeliosBuilder};
use helios::base::DurationOption;
use helios::config::Config;
use helios::dispatch::{Context, MethodError, Starling};
use helios::hub::{NamespaceOptions, TopicMetrics};
use helios::session::SessionEvent;
use helios::testing::{MockStarling, TestServer};
use parking_lot::Mutex;
use serde_json::json;
use tempfile::TempDir;
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::accounts::text;
use crate::accounts_sockets::closed;
use crate::backups::run;
use crate::cluster_nodes::addresses;
use crate::http::agent;
use crate::wait::{PATIENCE, found, until};

/// Three nodes in this process, with the method `game:start`, which broadcasts to a team. Each
/// server that they run holds a clone of `servers`.
async fn start_nodes(home: &TempDir, servers: &Arc<()>) -> Vec<ClusterServer> {
    let peers =
        addresses::<3>().into_iter().zip(1..).map(|(address, number)| format!("node-{number}:{address}"));
    let (peers, mut nodes) = (Vec::from_iter(peers), Vec::new());
    for index in 0..3 {
        nodes.push(start_node(home, &peers, index, servers).await);
    }
    nodes
}

async fn start_node(home: &TempDir, peers: &[String], index: usize, servers: &Arc<()>) -> ClusterServer {
    let (name, address) = peers[index].split_once(':').unwrap();
    let mut config = Config::default();
    config.gateway.listen.set_port(0);
    config.store.data_dir = home.path().join(name);
    config.auth.anonymous.push("*".into());
    config.topics.namespaces.insert("game".into(), NamespaceOptions::open());
    let cluster = &mut config.cluster;
    (cluster.raft, cluster.node, cluster.listen) = (true, name.into(), address.into());
    cluster.peers = peers.to_vec();
    // A busy machine must not cause an election.
    cluster.election_timeout = DurationOption::secs(2);
    let servers = Arc::downgrade(servers);
    ClusterServer::start(config, move || game(servers.upgrade())).await.unwrap()
}

fn game(witness: Option<Arc<()>>) -> HeliosBuilder {
    let roster = Mutex::new(HashMap::new());
    let keep_roster = move |starling: &Starling, event: &SessionEvent| match event {
        SessionEvent::New => drop(roster.lock().insert(starling.id(), starling.clone())),
        SessionEvent::Closed { .. } | SessionEvent::Unloaded => drop(roster.lock().remove(&starling.id())),
        _ => {}
    };
    // Blocks its thread while the file is an open pipe.
    let block =
        |_: Context, path: String| std::future::ready(Ok::<_, MethodError>(std::fs::read(path).is_ok()));
    // Makes the main thread of the server do the same when it ends.
    let (paths, mut saved) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        let mut guards = Vec::new();
        while let Some(path) = saved.recv().await {
            guards.push(ReadOnDrop(path));
        }
    });
    let block_later =
        move |_: Context, path: String| std::future::ready(Ok::<_, MethodError>(paths.send(path).is_ok()));
    let builder = Helios::builder().method("game:load", block).method("game:save", block_later);
    builder.on_session(keep_roster).method("game:start", move |ctx: Context, team: String| {
        let _held = &witness;
        let in_team = |starling: &Starling| starling.get::<String>("team").as_ref() == Some(&team);
        std::future::ready(ctx.broadcast("game:begins", &team, in_team).map_err(MethodError::from))
    })
}

struct ReadOnDrop(String);

impl Drop for ReadOnDrop {
    fn drop(&mut self) {
        drop(std::fs::read(&self.0));
    }
}

async fn player(node: &ClusterServer, team: &str) -> MockStarling {
    let ready = format!("http://{}/ready", node.address());
    until("the node serves", || agent().get(&ready).call().is_ok_and(|answer| answer.status() == 200)).await;
    let mut player = MockStarling::connect(&format!("ws://{}/ws", node.address())).await;
    player.request("starling:set", json!({ "name": "team", "value": team })).await.unwrap();
    player
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broadcast_reaches_the_sessions_of_all_nodes_that_it_chooses() {
    let home = tempfile::tempdir().unwrap();
    let nodes = start_nodes(&home, &Arc::default()).await;
    let (mut red, mut blue) = (Vec::new(), Vec::new());
    for node in &nodes {
        red.push(player(node, "red").await);
        blue.push(player(node, "blue").await);
    }
    for caller in &mut blue {
        assert_eq!(caller.request("game:start", json!("red")).await.unwrap(), 3);
        for player in &mut red {
            assert_eq!(player.expect_notification("game:begins").await, "red");
        }
    }
    for player in red.iter_mut().chain(&mut blue) {
        player.refute_notification("game:begins").await;
    }
}

/// A client of the leader with all that makes the server keep something for a session. Also returns
/// the index of that node.
async fn busy_client(nodes: &[ClusterServer]) -> (MockStarling, usize) {
    let mut client = player(&nodes[0], "red").await;
    let leader = found("all nodes vote", async || {
        let status = client.request("cluster:status", json!({})).await.unwrap();
        let voters = status["peers"].as_array()?.iter().filter(|peer| peer["votes"] == true).count();
        let number: usize = status["leader"]["name"].as_str()?.strip_prefix("node-")?.parse().ok()?;
        (voters == nodes.len()).then(|| number - 1)
    });
    let leader = leader.await;
    let mut client = player(&nodes[leader], "red").await;
    client.subscribe("game:news").await;
    for (method, params) in [
        ("services:provide", json!({ "methods": [{ "name": "shop:buy" }] })),
        ("jobs:work", json!({ "worker": "w", "concurrency": 1 })),
        ("kv:watch", json!({ "prefix": "" })),
    ] {
        client.request(method, params).await.unwrap();
    }
    let polls = format!("http://{}/socket.io/?EIO=4&transport=polling", nodes[leader].address());
    let hello = agent().get(&polls).call().unwrap().body_mut().read_to_string().unwrap();
    let sid = text(&serde_json::from_str::<serde_json::Value>(&hello[1..]).unwrap()["sid"]);
    assert_eq!(agent().post(format!("{polls}&sid={sid}")).send("40").unwrap().status(), 200);
    (client, leader)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_hands_over_frees_its_server() {
    let (home, servers) = (tempfile::tempdir().unwrap(), Arc::default());
    let nodes = start_nodes(&home, &servers).await;
    let (mut client, leader) = busy_client(&nodes).await;
    client.request("cluster:transfer", json!({})).await.unwrap();
    closed(client.peer()).await;
    player(&nodes[leader], "blue").await;
    until("only the next server is left", || Arc::strong_count(&servers) == 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_loses_its_majority_frees_its_server() {
    let (home, servers) = (tempfile::tempdir().unwrap(), Arc::default());
    let mut nodes = start_nodes(&home, &servers).await;
    let (mut client, leader) = busy_client(&nodes).await;
    let _leader = nodes.remove(leader);
    futures_util::future::try_join_all(nodes.into_iter().map(ClusterServer::stop)).await.unwrap();
    // Changes of the session that cannot be written.
    for topic in 0..3 {
        drop(client.request("topic:subscribe", json!({ "topic": format!("game:n{topic}") })).await);
    }
    // A message that waits behind a request that cannot be written.
    let increment = json!({ "key": "k", "by": 1 });
    drop(client.peer().send_request("kv:increment", Some(&increment)).await);
    drop(client.peer().notify("game:move", &json!(1)).await);
    until("no server is left", || Arc::strong_count(&servers) == 1).await;
}

fn named_pipe(home: &TempDir) -> PathBuf {
    let pipe = home.path().join("pipe");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    pipe
}

/// Makes the nodes with these indices lead, one after the other.
async fn transfer(via: &ClusterServer, leaders: &[usize]) {
    for next in leaders {
        let (address, name) = (via.node_address().to_string(), format!("node-{}", next % 3 + 1));
        until("it leads", || run(&["cluster", "transfer", &name, "--address", &address], "").0).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_leads_again_and_stops_although_a_handler_still_blocks_its_thread() {
    let home = tempfile::tempdir().unwrap();
    let mut nodes = start_nodes(&home, &Arc::default()).await;
    let (_, leader) = busy_client(&nodes).await;
    let (other, pipe) = (&nodes[(leader + 1) % 3], named_pipe(&home));
    let mut client = player(other, "red").await;
    client.peer().send_request("game:load", Some(&json!(pipe))).await.unwrap();
    let _writer = OpenOptions::new().write(true).open(&pipe).unwrap();
    transfer(other, &[leader + 1, leader]).await;
    let mut client = player(other, "blue").await;
    let status = client.request("cluster:status", json!({})).await.unwrap();
    assert_eq!(status["node"]["name"], format!("node-{}", leader + 1));
    // This server does not wait for the request of the former one, only for its data directory.
    client.request("config:apply", json!({ "values": { "gateway.drain_timeout": "10m" } })).await.unwrap();
    timeout(2 * PATIENCE, nodes.remove(leader).stop()).await.expect("it stops").unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_former_server_does_not_end_hands_over() {
    let home = tempfile::tempdir().unwrap();
    let nodes = start_nodes(&home, &Arc::default()).await;
    let (_, leader) = busy_client(&nodes).await;
    let (other, pipe) = (&nodes[(leader + 1) % 3], named_pipe(&home));
    let _writer = OpenOptions::new().read(true).write(true).open(&pipe).unwrap();
    player(other, "red").await.request("game:save", json!(pipe)).await.unwrap();
    // The third transfer meets the node while it waits for its former server.
    transfer(other, &[leader + 1, leader, leader + 2, leader]).await;
    let status = player(other, "blue").await.request("cluster:status", json!({})).await.unwrap();
    assert_ne!(status["node"]["name"], format!("node-{}", leader + 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_has_stopped_starts_again_in_the_same_process() {
    let (home, servers) = (tempfile::tempdir().unwrap(), Arc::default());
    let nodes = start_nodes(&home, &servers).await;
    let _client = busy_client(&nodes).await;
    let peers = nodes.iter().zip(1..).map(|(node, number)| format!("node-{number}:{}", node.node_address()));
    let (peers, mut restarted) = (Vec::from_iter(peers), Vec::new());
    for (index, node) in nodes.into_iter().enumerate() {
        node.stop().await.unwrap();
        restarted.push(start_node(&home, &peers, index, &servers).await);
        player(&restarted[index], "red").await;
    }
}

/// Each leader runs a server of its own. The store and the hub hold the metrics, and so does
/// everything that holds one of them.
#[tokio::test]
async fn nothing_of_a_server_outlives_it() {
    let server = TestServer::start();
    let metrics = Arc::downgrade(&server.metrics().group::<TopicMetrics>());
    MockStarling::connect(server.ws_url()).await.subscribe("demo:news").await;
    drop(server);
    until("its last part is freed", || metrics.strong_count() == 0).await;
}
