//! `helios serve` on three nodes: clients go on when the node that serves them is lost.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::thread;
use std::time::{Duration, Instant};

use helios::protocol::RequestId;
use helios::testing::MockStarling;
use serde_json::{Value, json};

use crate::cluster_nodes::{Cluster, LATE_ELECTIONS, ask, wait_for};
use crate::http::agent;
use crate::jobs::held;

/// Everybody may do what these tests do.
pub(crate) const OPEN: &str = "
[kv]
everyone = true
[universes]
everyone = true
[jobs]
everyone = true
[topics.namespaces.news]
subscribe = \"everyone\"
publish = \"everyone\"
durable = true
history_size = 100
";

impl Cluster {
    pub(crate) fn url(&self, number: usize) -> String {
        format!("ws://{}/ws", self.members[number].web)
    }

    /// Waits until clients of a node are served by a leader other than a lost one.
    pub(crate) fn serves(&self, number: usize) {
        wait_for("a node serves clients", || {
            self.http(number, "GET /ready", "", &Value::Null).filter(|(status, _)| *status == 200)
        });
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_topics_and_jobs_survive_the_loss_of_each_node() {
    let mut cluster = Cluster::start("serve", OPEN);
    let mut leader = cluster.leader();
    cluster.serves(0);
    // Neither knows which node leads.
    let mut ann = MockStarling::connect(&cluster.url((leader + 1) % 3)).await;
    let mut bob = MockStarling::connect(&cluster.url(leader)).await;
    ann.subscribe("news:today").await;
    for round in 0..3 {
        let job = bob.request("jobs:enqueue", json!({ "type": "mail", "payload": round })).await.unwrap();
        bob.request("topic:publish", json!({ "topic": "news:today", "data": round })).await.unwrap();
        assert_eq!(ann.expect_publication("news:today").await, round);
        ann.cut();
        bob.cut();
        // Ann misses it.
        let (status, answer) = cluster
            .http(
                leader,
                "POST /api/v1/rpc/topic:publish",
                "",
                &json!({ "topic": "news:today", "data": "missed" }),
            )
            .unwrap();
        assert_eq!(status, 200, "{answer}");
        let lease = json!({ "worker": "ann", "types": ["mail"] });
        let lease = cluster.http(leader, "POST /api/v1/rpc/jobs:lease", "", &lease).unwrap().1["data"].take();
        assert_eq!((&lease["jobs"][0]["id"], &lease["jobs"][0]["payload"]), (&job["id"], &json!(round)));

        cluster.kill(leader);
        let other = (leader + 1) % 3;
        cluster.serves(other);
        for starling in [&mut ann, &mut bob] {
            starling.set_url(&cluster.url(other));
            let resumed = starling.resume().await;
            assert!(resumed.same_session && resumed.recovered, "round {round}: {resumed:?}");
        }
        assert_eq!(ann.expect_publication("news:today").await, "missed");
        // The lease is neither doubled nor lost.
        let other = bob.request("jobs:lease", json!({ "worker": "bob", "types": ["mail"] })).await.unwrap();
        assert_eq!(other["jobs"], json!([]));
        ann.request("jobs:ack", held(&lease["jobs"][0])).await.unwrap();
        cluster.run(leader);
        leader = cluster.leader();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_runs_once_although_its_node_is_lost() {
    let mut cluster = Cluster::start("serve", OPEN);
    cluster.leader();
    cluster.serves(0);
    let mut ann = MockStarling::connect(&cluster.url(0)).await;
    let (mut done, mut unknown) = (0_u64, 0_u64);
    for round in 0..12_u64 {
        let id = format!("11111111-2222-4333-8444-{round:012}");
        let request = json!({
            "protocol": "helios-starling", "version": "1.0.0", "timestamp": 1, "type": "request",
            "requestId": id, "method": "kv:increment", "payload": { "key": "n", "by": 1 },
        });
        let _ = ann.peer().send_text(request.to_string()).await;
        if round % 4 == 0 {
            let leader = cluster.leader();
            cluster.kill(leader);
            let other = (leader + 1) % 3;
            cluster.serves(other);
            ann.cut();
            ann.set_url(&cluster.url(other));
            assert!(ann.resume().await.recovered);
            ann.peer().send_text(request.to_string()).await.unwrap();
            cluster.run(leader);
        }
        match ann.peer().answer(&RequestId::parse(&id).unwrap()).await {
            Ok(_) => done += 1,
            Err(helios::client::ClientError::Failed(failure)) => {
                assert_eq!(failure.code, "REQUEST_INTERRUPTED");
                unknown += 1;
            }
            Err(error) => panic!("{error}"),
        }
    }
    let value = ann.request("kv:get", json!({ "key": "n" })).await.unwrap()["value"].as_u64().unwrap();
    assert!(done <= value && value <= done + unknown, "{done} answered, {unknown} unknown, {value} ran");
}

#[test]
fn administrators_see_and_change_the_nodes() {
    let mut cluster = Cluster::start("serve", LATE_ELECTIONS);
    let leader = cluster.leader();
    let token = cluster.login(leader);
    let get = |cluster: &Cluster, path: &str| {
        let (status, answer) =
            cluster.http(leader, &format!("GET /admin/cluster/{path}"), &token, &Value::Null).unwrap();
        assert_eq!(status, 200, "{path}: {answer}");
        answer
    };
    assert_eq!(cluster.http(0, "GET /admin/cluster/status", "", &Value::Null).unwrap().0, 401);
    let status = get(&cluster, "status");
    assert_eq!(status["leader"]["name"], cluster.members[leader].name.as_str(), "{status}");
    assert_eq!(get(&cluster, "peers")["peers"].as_array().unwrap().len(), 3);
    wait_for("the leader knows how fast both others answer", || {
        let latency = get(&cluster, "latency");
        let answered = latency["peers"].as_object()?.values().filter(|peer| peer["avg"].as_f64() > Some(0.0));
        (answered.count() == 2).then_some(())
    });
    let follower = &cluster.members[(leader + 1) % 3].name;
    let uptime = || get(&cluster, &format!("uptime?node={follower}"));
    wait_for("it has counted its role", || uptime()["role_seconds"]["follower"].as_u64());
    get(&cluster, "uptime/history?max_events=1");
    get(&cluster, "snapshot");

    // A fourth node waits until it is asked to join.
    cluster.add_member();
    cluster.run_with(3, &[]);
    let (name, address) = (cluster.members[3].name.clone(), cluster.members[3].address.clone());
    let peer = json!({ "id": name, "address": address });
    let (status, answer) = cluster.http(leader, "POST /admin/cluster/peers", &token, &peer).unwrap();
    assert_eq!(status, 201, "{answer}");
    cluster.leader();
    let (status, answer) = cluster.http(leader, "DELETE /admin/cluster/peers", &token, &peer).unwrap();
    assert_eq!(status, 200, "{answer}");
    cluster.kill(3);
    cluster.members.pop();
    cluster.leader();
    let (_, audit) = cluster.http(leader, "GET /admin/audit", &token, &Value::Null).unwrap();
    assert!(
        audit.to_string().contains("cluster.add") && audit.to_string().contains("cluster.remove"),
        "{audit}"
    );
}

#[test]
fn a_node_that_stops_hands_its_clients_over() {
    let mut cluster = Cluster::start("serve", OPEN);
    let leader = cluster.leader();
    cluster.serves(leader);
    assert_eq!(cluster.ask(leader, "SET kept value"), "+OK");
    cluster.stop(leader);
    let other = (leader + 1) % 3;
    wait_for("another node serves", || {
        ask(&cluster.members[other].clients, "GET kept").ok().filter(|it| it == "$5 value")
    });
    cluster.run(leader);
    cluster.leader();
}

#[test]
fn a_follower_that_stops_refuses_new_clients_and_answers_those_it_has() {
    let cluster = Cluster::start("serve", OPEN);
    let follower = (cluster.leader() + 1) % 3;
    cluster.serves(follower);
    let address = &cluster.members[follower].clients;
    let (mut client, mut answer) = (TcpStream::connect(address).unwrap(), [0; 7]);
    client.write_all(b"PING\r\n").unwrap();
    client.read_exact(&mut answer).unwrap();
    client.write_all(b"PI").unwrap();
    cluster.signal(follower, "-TERM");
    wait_for("its port is closed", || TcpStream::connect(address).err());
    client.write_all(b"NG\r\n").unwrap();
    client.read_exact(&mut answer).unwrap();
    assert_eq!(&answer, b"+PONG\r\n");
}

#[test]
fn a_leader_without_a_majority_can_be_stopped() {
    let mut cluster = Cluster::start("serve", OPEN);
    let leader = cluster.leader();
    cluster.serves(leader);
    cluster.kill((leader + 1) % 3);
    cluster.kill((leader + 2) % 3);
    let clients = cluster.members[leader].clients.clone();
    // It waits for a majority that does not come back.
    let writing = thread::spawn(move || ask(&clients, "SET k 1"));
    let begin = Instant::now();
    cluster.stop(leader);
    assert!(begin.elapsed() < Duration::from_secs(20), "{:?}", begin.elapsed());
    assert!(writing.join().unwrap().map_or(true, |answer| answer != "+OK"));
}

#[test]
fn each_node_tells_about_itself_on_a_port_of_its_own() {
    let mut cluster = Cluster::start("atlas", "");
    let leader = cluster.leader();
    let get = |cluster: &Cluster, number: usize, path: &str, host: &str| {
        let address = &cluster.members[number].metrics;
        let request = agent().get(format!("http://{address}{path}"));
        let request = if host.is_empty() { request } else { request.header("host", host) };
        let mut answer = request.call().unwrap();
        (answer.status().as_u16(), answer.body_mut().read_to_string().unwrap())
    };
    for number in 0..3 {
        let (status, health) = get(&cluster, number, "/health", "");
        let health: Value = serde_json::from_str(&health).unwrap();
        let name = cluster.members[number].name.as_str();
        assert_eq!((status, &health["cluster"]["node"]["name"]), (200, &json!(name)), "{health}");
        wait_for("it is ready", || (get(&cluster, number, "/ready", "").0 == 200).then_some(()));
        let metrics = get(&cluster, number, "/metrics", "").1;
        let own = format!("raft_node_uptime_seconds{{node_id=\"{name}\"}}");
        assert!(metrics.contains(&own), "{own}: {metrics}");
        // A web page that has pointed a name of its own at this machine.
        assert_eq!(get(&cluster, number, "/metrics", "evil.example").0, 421);
    }
    cluster.kill(leader);
    cluster.kill((leader + 1) % 3);
    wait_for("the last node knows that it is alone", || {
        (get(&cluster, (leader + 2) % 3, "/ready", "").0 == 503).then_some(())
    });
}

#[test]
fn a_follower_makes_the_backup() {
    let place = tempfile::tempdir().unwrap();
    let cluster =
        Cluster::start("serve", &format!("{LATE_ELECTIONS}[backup]\nevery = '1m'\nto = {:?}", place.path()));
    let leader = cluster.leader();
    let made = |node: usize| cluster.metric(node % 3, "helios_backups_total");
    wait_for("one is made", || (made(leader + 1) + made(leader + 2) > 0).then_some(()));
    assert_eq!(made(leader), 0, "the leader has other work");
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_go_on_when_the_node_that_makes_them_is_lost() {
    let place = tempfile::tempdir().unwrap();
    let to = place.path().to_str().unwrap();
    let mut cluster =
        Cluster::start("serve", &format!("[backup]\nevery = \"4s\"\nkeep = 3\nto = \"{to}\"\n"));
    let leader = cluster.leader();
    cluster.serves(0);
    let names =
        || std::fs::read_dir(place.path()).unwrap().filter_map(|it| it.ok()?.file_name().into_string().ok());
    let made = || names().filter(|name| name.starts_with("backup-")).max();
    let first = wait_for("a backup is made", made);
    cluster.kill((leader + 1) % 3);
    let second = wait_for("somebody else goes on", || made().filter(|last| *last > first));
    let third = wait_for("and again", || made().filter(|last| *last > second));
    let (is_whole, text) = crate::backups::run(&["backup", "verify", &format!("{to}/{third}")], "");
    assert!(is_whole, "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_reads_its_configuration_again_and_the_next_leader_keeps_what_was_changed() {
    let config = |max: usize| {
        format!("auth.anonymous = [\"admin:config\", \"admin:audit\"]\nconnections.max_per_address = {max}\n")
    };
    let mut cluster = Cluster::start("serve", &config(500));
    let leader = cluster.leader();
    cluster.serves(leader);
    let call = |cluster: &Cluster, number: usize, method: &str, payload: Value| {
        let answer = cluster.http(number, &format!("POST /api/v1/rpc/{method}"), "", &payload);
        answer.filter(|(status, _)| *status == 200).map(|(_, answer)| answer["data"].clone())
    };
    let limit = |cluster: &Cluster, number: usize| {
        call(cluster, number, "config:get", json!({}))?["connections"]["max_per_address"].as_u64()
    };
    cluster.configure(&config(400));
    for number in 0..3 {
        // Those who follow go on too.
        cluster.signal(number, "-HUP");
    }
    wait_for("the leader has read it", || limit(&cluster, leader).filter(|max| *max == 400));
    wait_for("the change is in the audit log", || {
        let audit = call(&cluster, leader, "audit:list", json!({ "limit": 1 }))?.to_string();
        (audit.contains("config.change") && audit.contains("max_per_address")).then_some(())
    });

    let values = json!({ "values": { "connections.max_per_address": 300 } });
    call(&cluster, leader, "config:apply", values).unwrap();
    cluster.kill(leader);
    let other = (leader + 1) % 3;
    cluster.serves(other);
    wait_for("the next leader has it", || limit(&cluster, other).filter(|max| *max == 300));
}

#[tokio::test(flavor = "multi_thread")]
async fn every_metric_of_a_cluster_moves() {
    let mut cluster = Cluster::start("atlas", "");
    let leader = cluster.leader();
    let (killed, follower) = ((leader + 1) % 3, (leader + 2) % 3);
    let page = |cluster: &Cluster, number: usize| {
        let page = format!("http://{}/metrics", cluster.members[number].metrics);
        agent().get(page).call().unwrap().body_mut().read_to_string().unwrap()
    };
    let moved = |page: &str, name: &str| {
        let lines = page.lines().filter(|line| line.starts_with(name) && !line.ends_with(" 0"));
        lines.count() > 0
    };
    cluster.admin(leader, &["snapshot"]).unwrap();
    cluster.kill(killed);
    for name in ["raft_peer_consecutive_errors", "raft_cluster_unhealthy_peers"] {
        wait_for(name, || moved(&page(&cluster, leader), name).then_some(()));
    }
    cluster.run(killed);
    cluster.leader();
    let own = page(&cluster, leader);
    for name in [
        "raft_cluster_healthy_peers",
        "raft_node_uptime_seconds",
        "raft_node_total_uptime_seconds",
        "raft_node_leader_time_seconds",
        "raft_node_leadership_ratio",
        "raft_node_elections_total",
        "raft_node_terms_as_leader_total",
        "raft_node_sessions_total",
        "raft_node_uptime_percentage",
        "raft_node_mtbf_seconds",
        "raft_peer_healthy",
        "raft_peer_latency_seconds",
        "raft_peer_rpc_total",
        "raft_snapshot_total",
        "raft_snapshot_duration_seconds_count",
        "raft_snapshot_bytes_written_total",
        "raft_snapshot_size_bytes",
        "raft_snapshot_index",
        "raft_snapshot_term",
        "raft_snapshots_on_disk",
        "raft_snapshot_age_seconds",
    ] {
        assert!(moved(&own, name), "{name} did not move: {own}");
    }
    for name in ["raft_peer_last_contact_seconds", "raft_snapshot_entries_compacted_total"] {
        wait_for(name, || moved(&page(&cluster, leader), name).then_some(()));
    }
    assert!(moved(&page(&cluster, follower), "raft_node_follower_time_seconds"));
    // An election may be over before the time in a role is counted again.
    assert!(own.contains("\nraft_node_candidate_time_seconds"), "{own}");
    for name in ["raft_node_crashes_total", "raft_node_restarts_total", "raft_node_total_downtime_seconds"] {
        wait_for(name, || moved(&page(&cluster, killed), name).then_some(()));
    }
    // A directory stands where the file of the next snapshot would be written.
    for revision in 0..1_000 {
        let file = format!("dump-{revision:020}.rdb.tmp");
        std::fs::create_dir(cluster.members[follower].directory.join(file)).unwrap();
    }
    assert!(cluster.admin(follower, &["snapshot"]).is_none(), "it cannot be written");
    wait_for("a failed snapshot", || {
        moved(&page(&cluster, follower), "raft_snapshot_errors_total").then_some(())
    });
    assert_eq!(cluster.ask(follower, "SET after it"), "+OK", "the node goes on with its last snapshot");
}

#[test]
fn a_trace_goes_on_through_a_follower_to_the_write_on_the_leader() {
    let directory = tempfile::tempdir().unwrap();
    let spans = directory.path().join("spans.jsonl");
    let traces = format!("[telemetry.traces]\nendpoint = \"file:{}\"\n", spans.display());
    let cluster = Cluster::start("serve", &format!("{OPEN}{traces}"));
    let follower = (cluster.leader() + 1) % 3;
    cluster.serves(follower);
    let trace = "4bf92f3577b34da6a3ce929d0e0e4736";
    let request = agent().post(format!("http://{}/api/v1/rpc/kv:set", cluster.members[follower].web));
    let request = request.header("traceparent", format!("00-{trace}-00f067aa0ba902b7-01"));
    let answer = request.content_type("application/json").send(r#"{"key":"traced","value":1}"#).unwrap();
    assert_eq!(answer.status(), 200);
    for name in ["gateway.handle", "kv:set", "atlas.apply"] {
        wait_for(name, || {
            let text = std::fs::read_to_string(&spans).ok()?;
            let batches = text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
            let of = |batch: Value| batch["resourceSpans"][0]["scopeSpans"][0]["spans"].as_array().cloned();
            batches.filter_map(of).flatten().find(|span| span["name"] == name && span["traceId"] == trace)
        });
    }
}

#[test]
fn a_log_level_that_a_follower_has_read_again_stays_when_it_leads() {
    let config = "auth.anonymous = [\"admin:config\"]\n";
    let mut cluster = Cluster::start("serve", config);
    let leader = cluster.leader();
    let followers = [(leader + 1) % 3, (leader + 2) % 3];
    cluster.configure(&format!("{config}telemetry.log_level = \"info,hyper=off\"\n"));
    for number in followers {
        cluster.serves(number);
        cluster.signal(number, "-HUP");
        wait_for("it has read it", || cluster.log(number).contains("log were read again").then_some(()));
    }
    cluster.kill(leader);
    let level = wait_for("the next leader answers", || {
        let (_, answer) = cluster.http(followers[0], "POST /api/v1/rpc/config:get", "", &json!({}))?;
        answer["data"]["telemetry"]["log_level"].as_str().map(str::to_owned)
    });
    assert_eq!(level, "info,hyper=off");
}
