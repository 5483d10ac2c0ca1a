//! Commands that outlast a node or a connection.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::{Child, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use futures_util::{SinkExt, StreamExt};
use helios::base::DurationOption;
use helios::client::Client;
use helios::dispatch::{Context, MethodError};
use helios::protocol::ErrorCode;
use helios::testing::{TestProxy, TestServer};
use serde_json::{Value, json};
use tempfile::{NamedTempFile, TempDir};
use tokio_tungstenite::tungstenite::handshake::server::{Request, Response};

use crate::accounts::{admin, logged_in, peer_of, server_with, text};
use crate::cli::{Process, helios};
use crate::cluster_clients::{connect, start};
use crate::cluster_nodes::Cluster;
use crate::jobs::{ask, enqueue, job, workers};
use crate::signals::send_signal;
use crate::wait::{found, slow_disk, until};

/// A command that is killed with the test.
pub(crate) struct Running(Child);

impl Running {
    pub(crate) fn start(url: &str, arguments: &[&str]) -> Self {
        Self(helios(arguments).env("HELIOS_URL", url).stdin(Stdio::piped()).spawn().unwrap())
    }

    fn signal(&self, name: &str) {
        send_signal(&self.0, name);
    }

    pub(crate) async fn succeeds(&mut self) -> bool {
        found("it ends", async || self.0.try_wait().unwrap()).await.success()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = (self.0.kill(), self.0.wait());
    }
}

/// Starts a shell job, which runs until its directory is dropped.
async fn running_job(peer: &mut Client) -> (String, TempDir) {
    let directory = tempfile::tempdir().unwrap();
    let marker = directory.path().join("running");
    let command = format!("touch {0}; while [ -e {0} ]; do sleep 0.05; done", marker.display());
    let id = enqueue(peer, "shell", json!({ "payload": { "command": command } })).await;
    until("it runs", || marker.exists()).await;
    (id, directory)
}

async fn attempts_when_done(peer: &mut Client, id: &str) -> Value {
    let is_done = async || Some(job(peer, id).await).filter(|job| job["status"] == "DONE");
    found("it is done", is_done).await["attempts"].take()
}

#[test]
fn nodes_that_are_down_or_silent_are_passed_over() {
    let (server, silent) = (TestServer::start(), TcpListener::bind("127.0.0.1:0").unwrap());
    let urls = format!("ws://127.0.0.1:1/ws,ws://{}/ws,{}", silent.local_addr().unwrap(), server.ws_url());
    let output = helios(&["call", "demo:echo", "7"]).env("HELIOS_URL", urls).output().unwrap();
    assert_eq!(output.stdout, b"7\n", "{output:?}");
}

#[tokio::test]
async fn a_silent_node_behind_a_balancer_is_passed_over() {
    let (server, silent) = (TestServer::start(), tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap());
    let balancer = TestProxy::to(&silent.local_addr().unwrap().to_string()).await;
    let mut call = Running::start(&balancer.ws_url(), &["call", "demo:echo", "7"]);
    let _unanswered = silent.accept().await.unwrap();
    balancer.forward_to(server.address());
    assert!(call.succeeds().await);
}

/// A server whose access tokens expire soon, and a login file for it.
async fn short_login() -> (TestServer, NamedTempFile) {
    let server = server_with(|config| {
        (config.auth.access_lifetime, config.auth.grace) = (DurationOption::secs(4), DurationOption::secs(3));
    });
    let file = NamedTempFile::new().unwrap();
    let path = file.path().to_str().unwrap();
    let mut login = Running::start(server.ws_url(), &["auth", "login", "root", "--save", path]);
    login.0.stdin.take().unwrap().write_all(b"root password\n").unwrap();
    assert!(login.succeeds().await);
    (server, file)
}

#[tokio::test]
async fn long_running_commands_outlast_their_access_token() {
    let (server, file) = short_login().await;
    let login = ["--login", file.path().to_str().unwrap()];
    let commands = [&["kv", "watch", "a"][..], &["logs", "--follow"], &["pub", "demo:a"], &["sub", "demo:*"]];
    let running = commands.map(|arguments| {
        let mut command = helios(arguments);
        command.args(login).env("HELIOS_URL", server.ws_url());
        Running(command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap())
    });
    let expiry = Instant::now() + Duration::from_secs(9);
    until("their first token has expired", || Instant::now() > expiry).await;
    for mut command in running {
        command.0.kill().unwrap();
        assert_eq!(std::io::read_to_string(command.0.stderr.take().unwrap()).unwrap(), "");
    }
}

#[tokio::test]
async fn a_worker_that_stops_still_renews_its_login() {
    let (server, file) = short_login().await;
    let mut command = helios(&["worker", "--shell", "--grace", "1m", "--url", server.ws_url(), "--login"]);
    let mut worker = Running(command.arg(file.path()).stderr(Stdio::piped()).spawn().unwrap());
    let (_, running) = running_job(&mut peer_of(&server, &admin(&server).await).await).await;
    worker.signal("-TERM");
    let expiry = Instant::now() + Duration::from_secs(9);
    until("its token has expired", || Instant::now() > expiry).await;
    drop(running);
    assert!(worker.succeeds().await);
    let said = std::io::read_to_string(worker.0.stderr.take().unwrap()).unwrap();
    assert!(!said.contains("the connection is lost"), "{said}");
}

#[tokio::test]
async fn a_subscriber_reconnects_with_a_renewed_login() {
    let (server, file) = short_login().await;
    let path = file.path().to_str().unwrap();
    let mut subscriber = Running::start(server.ws_url(), &["sub", "demo:a", "--count", "1", "--login", path]);
    until("it subscribes", || server.hub().subscribers("demo:a") == 1).await;
    subscriber.signal("-STOP");
    until("its token expires", || server.hub().subscribers("demo:a") == 0).await;
    ask(&mut server.peer().await, "topic:publish", json!({ "topic": "demo:a", "data": 1 })).await;
    subscriber.signal("-CONT");
    assert!(subscriber.succeeds().await);
}

#[tokio::test]
async fn a_subscriber_repeats_a_refresh_that_a_fail_over_has_interrupted() {
    let server = server_with(|_| {});
    let (mut login, file) = (logged_in(&server, "ann").await, NamedTempFile::new().unwrap());
    let mut renew_at = |at: u64| {
        login["renewAt"] = at.into();
        std::fs::write(&file, login.to_string()).unwrap();
    };
    renew_at(u64::MAX);
    let (link, path) = (TestProxy::to(server.address()).await, file.path().to_str().unwrap());
    let mut subscriber = Running::start(&link.ws_url(), &["sub", "demo:a", "--count", "1", "--login", path]);
    until("it has subscribed", || server.hub().subscribers("demo:a") == 1).await;
    renew_at(0);
    let former_leader = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    link.forward_to(&former_leader.local_addr().unwrap().to_string());
    link.cut();
    let socket = former_leader.accept().await.unwrap().0;
    link.forward_to(server.address());
    assert_eq!(interrupt_a_request(socket).await, "auth:refresh");
    // Repeated: if the cut came before its first position, nothing is replayed to it.
    let mut peer = server.peer().await;
    let has_ended = async || {
        ask(&mut peer, "topic:publish", json!({ "topic": "demo:a", "data": 1 })).await;
        subscriber.0.try_wait().unwrap()
    };
    assert!(found("it gets a publication", has_ended).await.success());
}

/// Answers the first request of a WebSocket with `REQUEST_INTERRUPTED`. Returns its method.
#[expect(clippy::result_large_err, reason = "tungstenite defines the callback")]
async fn interrupt_a_request(socket: tokio::net::TcpStream) -> Value {
    let choose = |_: &Request, mut response: Response| {
        response.headers_mut().insert("sec-websocket-protocol", "helios-starling.v1".parse().unwrap());
        Ok(response)
    };
    let mut socket = tokio_tungstenite::accept_hdr_async(socket, choose).await.unwrap();
    let mut message: Value =
        serde_json::from_slice(&socket.next().await.unwrap().unwrap().into_data()).unwrap();
    let method = message["method"].take();
    let error = json!({ "code": "REQUEST_INTERRUPTED", "message": "the leader has changed" });
    let failure = json!({
        "protocol": "helios-starling", "version": "1.0.0", "timestamp": 1,
        "type": "response", "requestId": message["requestId"], "success": false, "error": error,
    });
    socket.send(failure.to_string().into()).await.unwrap();
    method
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subscriber_waits_for_the_provider_of_the_method_that_grants_access() {
    let calls = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&calls);
    let may = move |_: Context, _: Value| {
        let is_provided = counted.fetch_add(1, Ordering::SeqCst) % 2 == 1;
        async move { is_provided.then_some(true).ok_or(MethodError::from(ErrorCode::MethodNotFound)) }
    };
    let rules = serde_json::from_value(json!({ "subscribe": "method app:may", "publish": "everyone" }));
    let server = TestServer::start_with(
        |config| drop(config.topics.namespaces.insert("news".into(), rules.unwrap())),
        |builder| builder.method("app:may", may),
    );
    let link = TestProxy::to(server.address()).await;
    let mut command = helios(&["sub", "news:a", "--count", "2", "--url", &link.ws_url()]);
    assert!(!Running(command.spawn().unwrap()).succeeds().await, "at first, it may be a typo");
    let mut subscriber = Running(command.stdout(Stdio::piped()).spawn().unwrap());
    let (mut peer, published) = (server.peer().await, json!({ "topic": "news:a", "data": 1 }));
    until("it has subscribed", || server.hub().subscribers("news:a") == 1).await;
    ask(&mut peer, "topic:publish", published.clone()).await;
    BufReader::new(subscriber.0.stdout.as_mut().unwrap()).read_line(&mut String::new()).unwrap();
    link.cut();
    until("it has asked twice more", || calls.load(Ordering::SeqCst) == 4).await;
    ask(&mut peer, "topic:publish", published).await;
    assert!(subscriber.succeeds().await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_that_stops_reports_to_another_node_if_its_own_crashes() {
    let (mut cluster, token) = start("");
    let leader = cluster.leader();
    let follower = (leader + 1) % 3;
    let urls = [follower, leader].map(|node| cluster.url(node)).join(",");
    let mut worker = Running::start(&urls, &["worker", "--shell", "--credential", &token]);
    let mut admin = connect(&cluster, leader, &token).await;
    let (id, running) = running_job(&mut admin).await;
    worker.signal("-TERM");
    found("it takes no more", async || {
        (workers(&ask(&mut admin, "jobs:stats", json!({})).await)[0]["concurrency"] == 0).then_some(())
    })
    .await;
    cluster.kill(follower);
    drop(running);
    assert!(worker.succeeds().await);
    let done = job(&mut admin, &id).await;
    assert_eq!((&done["status"], &done["attempts"]), (&json!("DONE"), &json!(1)));
}

#[tokio::test]
async fn a_worker_keeps_its_leases_through_a_pause_of_its_only_server() {
    let server = Process::with_variables("paused", &[("HELIOS__JOBS__EVERYONE", "true")]);
    let mut worker =
        Running(helios(&["worker", "--shell", "--url", &server.url]).stderr(Stdio::piped()).spawn().unwrap());
    let mut peer = Client::connect(&server.url, &Default::default()).await.unwrap();
    let (id, running) = running_job(&mut peer).await;
    server.signal("-STOP");
    let mut log = BufReader::new(worker.0.stderr.take().unwrap()).lines();
    assert!(log.any(|line| line.unwrap().contains("the connection is lost")));
    server.signal("-CONT");
    drop(running);
    assert_eq!(attempts_when_done(&mut peer, &id).await, 1);
}

/// A worker that is slow to retry, and what waits for its first failure to connect.
fn hesitant_worker(proxy: &TestProxy, arguments: &[&str]) -> (Running, impl Future<Output = ()> + use<>) {
    let mut command = helios(&["worker", "--shell", "--poll-interval", "1m", "--url", &proxy.ws_url()]);
    let log = NamedTempFile::new().unwrap();
    let worker = Running(command.args(arguments).stderr(log.reopen().unwrap()).spawn().unwrap());
    let is_refused = move || std::fs::read_to_string(&log).unwrap().contains("cannot be reached");
    (worker, until("it is refused", is_refused))
}

async fn has_worker(peer: &mut Client) -> bool {
    workers(&ask(peer, "jobs:stats", json!({})).await)[0]["concurrency"].as_u64() > Some(0)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_named_worker_that_stops_without_a_connection_leaves_its_successor_alone() {
    let server = TestServer::start();
    let (proxy, mut peer) = (TestProxy::to(server.address()).await, server.peer().await);
    let (mut worker, refusal) = hesitant_worker(&proxy, &["--worker-id", "w"]);
    found("it registers", async || has_worker(&mut peer).await.then_some(())).await;
    proxy.forward_to("127.0.0.1:1");
    proxy.cut();
    refusal.await;
    ask(&mut peer, "jobs:work", json!({ "worker": "w", "concurrency": 1 })).await;
    proxy.forward_to(server.address());
    worker.signal("-TERM");
    assert!(worker.succeeds().await);
    assert!(has_worker(&mut peer).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_named_worker_that_reconnects_while_it_stops_keeps_its_job_unless_it_has_a_successor() {
    for has_successor in [false, true] {
        let server = TestServer::start();
        let (proxy, mut peer) = (TestProxy::to(server.address()).await, server.peer().await);
        let (mut worker, refusal) = hesitant_worker(&proxy, &["--worker-id", "w"]);
        let (id, running) = running_job(&mut peer).await;
        worker.signal("-TERM");
        found("it takes no more", async || (!has_worker(&mut peer).await).then_some(())).await;
        proxy.forward_to("127.0.0.1:1");
        proxy.cut();
        refusal.await;
        if has_successor {
            ask(&mut peer, "jobs:work", json!({ "worker": "w", "concurrency": 1 })).await;
        }
        proxy.forward_to(server.address());
        drop(running);
        assert!(worker.succeeds().await);
        assert_eq!(has_worker(&mut peer).await, has_successor);
        assert_eq!(job(&mut peer, &id).await["status"] == "DONE", !has_successor);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_worker_that_cannot_unregister_stops_without_an_error() {
    let (server, silent) = (TestServer::start(), TcpListener::bind("127.0.0.1:0").unwrap());
    let (proxy, mut peer) = (TestProxy::to(server.address()).await, server.peer().await);
    let (mut worker, refusal) = hesitant_worker(&proxy, &["--grace", "1s"]);
    found("it registers", async || has_worker(&mut peer).await.then_some(())).await;
    proxy.forward_to("127.0.0.1:1");
    proxy.cut();
    refusal.await;
    proxy.forward_to(&silent.local_addr().unwrap().to_string());
    worker.signal("-TERM");
    assert!(worker.succeeds().await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_that_stops_without_a_connection_releases_the_lease_that_it_has_missed() {
    let server = TestServer::start();
    let (proxy, mut peer) = (TestProxy::to(server.address()).await, server.peer().await);
    let (mut worker, refusal) = hesitant_worker(&proxy, &[]);
    let first = enqueue(&mut peer, "noop", json!({})).await;
    attempts_when_done(&mut peer, &first).await;
    proxy.forward_to("127.0.0.1:1");
    proxy.cut_after_sent_to_client(1_000);
    let id = enqueue(&mut peer, "noop", json!({ "maxAttempts": 1, "payload": "x".repeat(2_000) })).await;
    refusal.await;
    proxy.forward_to(server.address());
    worker.signal("-TERM");
    assert!(worker.succeeds().await);
    assert_eq!(job(&mut peer, &id).await["status"], "PENDING");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_with_leases_does_not_wait_for_its_poll_interval() {
    let server = TestServer::start();
    let (proxy, mut peer) = (TestProxy::to(server.address()).await, server.peer().await);
    let (_worker, refusal) = hesitant_worker(&proxy, &[]);
    let (id, running) = running_job(&mut peer).await;
    proxy.forward_to("127.0.0.1:1");
    proxy.cut();
    refusal.await;
    proxy.forward_to(server.address());
    drop(running);
    assert_eq!(attempts_when_done(&mut peer, &id).await, 1);
}

#[tokio::test]
async fn a_worker_keeps_its_leases_through_a_restart_of_a_proxy() {
    let server = TestServer::start();
    let (proxy, mut peer) = (TestProxy::to(server.address()).await, server.peer().await);
    let _worker = Running::start(&proxy.ws_url(), &["worker", "--shell"]);
    let (id, running) = running_job(&mut peer).await;
    proxy.cut();
    drop(running);
    assert_eq!(attempts_when_done(&mut peer, &id).await, 1);
}

#[tokio::test]
async fn a_worker_stops_although_the_server_does_not_answer() {
    let server = TestServer::start();
    let mut worker = Running::start(server.ws_url(), &["worker", "--shell", "--grace", "50ms"]);
    let (_, running) = running_job(&mut server.peer().await).await;
    let _disk = slow_disk(&server).await;
    drop(running);
    until("its outcome waits", || server.connection_metrics().in_flight.get() == 1).await;
    worker.signal("-TERM");
    assert!(!worker.succeeds().await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_and_a_subscriber_leave_a_frozen_node_and_lose_nothing() {
    let (cluster, token) = start("demo.enabled = true");
    let leader = cluster.leader();
    let follower = (leader + 1) % 3;
    let urls = [follower, leader].map(|node| cluster.url(node)).join(",");
    let mut admin = connect(&cluster, leader, &token).await;
    let publication = json!({ "topic": "demo:a", "data": 1 });
    let _worker = Running::start(&urls, &["worker", "--shell", "--credential", &token]);
    let mut subscriber = Running::start(&urls, &["sub", "demo:a", "--count", "1", "--credential", &token]);
    found("it subscribes", async || {
        let stats = ask(&mut admin, "topic:stats", json!({ "topic": "demo:a" })).await;
        (stats["subscribers"] == 1).then_some(())
    })
    .await;
    let (id, running) = running_job(&mut admin).await;
    cluster.signal(follower, "-STOP");
    drop(running);
    found("the leader has given up the follower", async || {
        (workers(&ask(&mut admin, "jobs:stats", json!({})).await)[0]["away"] == true).then_some(())
    })
    .await;
    ask(&mut admin, "topic:publish", publication).await;
    assert!(subscriber.succeeds().await);
    assert_eq!(attempts_when_done(&mut admin, &id).await, 1);
}

#[tokio::test]
async fn a_worker_keeps_its_leases_while_the_server_defers_an_outcome() {
    let server = server_with(|config| {
        let policy = json!({ "methods": ["jobs:ack"], "capacity": 1, "refill": 1, "per": "2s" });
        config.limits.enabled = true;
        config.limits.policies = [("acks".into(), serde_json::from_value(policy).unwrap())].into();
    });
    let token = admin(&server).await;
    let mut peer = peer_of(&server, &token).await;
    let _worker = Running::start(server.ws_url(), &["worker", "--shell", "--credential", &token]);
    let (first, second) = (running_job(&mut peer).await, running_job(&mut peer).await);
    for id in [first, second].map(|(id, _running)| id) {
        assert_eq!(attempts_when_done(&mut peer, &id).await, 1);
    }
    assert!(server.connection_metrics().rate_limited.with_label_values(&["acks"]).get() > 0);
}

#[tokio::test]
async fn a_subscriber_fails_when_it_loses_its_permission() {
    let server = server_with(|config| {
        let news = serde_json::from_value(json!({ "subscribe": "permission" })).unwrap();
        config.topics.namespaces.insert("news".into(), news);
    });
    let token = text(&logged_in(&server, "ann").await["accessToken"]);
    let root = admin(&server).await;
    let roles = async |method, path: &str, body: Option<&Value>| {
        let path = format!("/admin/users/ann/roles{path}");
        assert_eq!(crate::rest::call(&server, method, &path, &root, body, &[]).await.status, 200);
    };
    roles("POST", "", Some(&json!({ "role": "admin" }))).await;
    let mut subscriber = Running::start(server.ws_url(), &["sub", "news:a", "--credential", &token]);
    until("it subscribes", || server.hub().subscribers("news:a") == 1).await;
    roles("DELETE", "/admin", None).await;
    assert!(!subscriber.succeeds().await);
}

#[test]
fn a_node_without_a_majority_is_alive_but_not_ready() {
    let mut cluster = Cluster::planned("serve", "");
    cluster.run(0);
    for (arguments, raft, succeeds) in
        [(&["health", "--live"][..], "false", true), (&["health"], "true", false)]
    {
        let output = helios(arguments)
            .env("HELIOS__CLUSTER__RAFT", raft)
            .env("HELIOS__GATEWAY__LISTEN", &cluster.members[0].web)
            .env("HELIOS__TELEMETRY__LISTEN", &cluster.members[0].metrics)
            .output()
            .unwrap();
        assert_eq!(output.status.success(), succeeds, "{output:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_publisher_goes_on_at_the_next_server_but_repeats_no_unanswered_line() {
    let (first, second) = (TestServer::start(), Process::with("publisher", &["serve", "--demo"], &[]));
    let mut command = helios(&["pub", "demo:a", "--timeout", "5s"]);
    command.env("HELIOS_URL", format!("{},{}", first.ws_url(), second.url));
    let mut publisher =
        Running(command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap());
    let mut input = publisher.0.stdin.take().unwrap();
    let mut answers = BufReader::new(publisher.0.stdout.take().unwrap()).lines();
    let mut is_published = || writeln!(input, "1").is_ok() && answers.next().is_some();
    assert!(is_published());
    drop(first);
    assert!(is_published());
    second.signal("-STOP");
    assert!(!is_published() && !publisher.succeeds().await);
    let said = std::io::read_to_string(publisher.0.stderr.take().unwrap()).unwrap();
    assert!(said.contains("line 3: it may or may not have been published"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_resumes_after_a_lost_connection_and_fails_on_another_store() {
    let (server, other) = (TestServer::start(), TestServer::start());
    let (proxy, mut peer) = (TestProxy::to(server.address()).await, server.peer().await);
    let mut set = async |value: u8| ask(&mut peer, "kv:set", json!({ "key": "a", "value": value })).await;
    set(0).await;
    let mut watch =
        Running(helios(&["kv", "watch", "--url", &proxy.ws_url()]).stdout(Stdio::piped()).spawn().unwrap());
    let mut lines = BufReader::new(watch.0.stdout.take().unwrap()).lines();
    let mut next = || serde_json::from_str::<Value>(&lines.next().unwrap().unwrap()).unwrap();
    assert_eq!(next()["value"], 0);
    for value in 1..=2 {
        proxy.cut();
        set(value).await;
        assert_eq!(next()["changes"][0]["value"], value);
    }
    proxy.forward_to(other.address());
    proxy.cut();
    assert!(!watch.succeeds().await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_continues_its_first_listing_after_a_lost_connection() {
    let server = TestServer::start();
    let (proxy, mut peer) = (TestProxy::to(server.address()).await, server.peer().await);
    // Each is a page.
    for key in ["k:a", "k:b", "k:c"] {
        ask(&mut peer, "kv:set", json!({ "key": key, "value": "x".repeat(400_000) })).await;
    }
    let mut command = helios(&["kv", "watch", "k:", "--url", &proxy.ws_url()]);
    let mut watch = Running(command.stdout(Stdio::piped()).spawn().unwrap());
    let mut output = BufReader::new(watch.0.stdout.take().unwrap());
    // The first line does not fit into the pipe, so the command waits here.
    output.fill_buf().unwrap();
    proxy.cut();
    ask(&mut peer, "kv:set", json!({ "key": "k:a", "value": 1 })).await;
    let mut lines = output.lines();
    let mut next = || serde_json::from_str::<Value>(&lines.next().unwrap().unwrap()).unwrap();
    assert_eq!([(); 3].map(|()| next()["key"].take()), ["k:a", "k:b", "k:c"]);
    assert_eq!(next()["changes"][0]["value"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_of_nodes_is_tried_again_if_one_kept_the_client_waiting() {
    let (server, silent) = (TestServer::start(), tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap());
    let node = TestProxy::to(&silent.local_addr().unwrap().to_string()).await;
    let mut command =
        Running::start(&format!("{},ws://127.0.0.1:1/ws", node.ws_url()), &["universe", "list"]);
    let _waiting = silent.accept().await.unwrap();
    node.forward_to(server.address());
    assert!(command.succeeds().await);
}
