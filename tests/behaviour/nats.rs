//! Servers that share topics through a real NATS server.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::process::{Command, Stdio};

use helios::base::{ByteSize, DurationOption};
use helios::client::{ClientOptions, Received};
use helios::config::Config;
use helios::hub::{Access, NamespaceOptions, PublishRequest};
use helios::protocol::Payload;
use helios::testing::{MockStarling, TestProxy, TestServer};
use serde_json::{Value, json};

use crate::cluster_nodes::{Cluster, addresses};
use crate::outside::{Killed, is_there};
use crate::signals::send_signal;
use crate::wait::{PATIENCE, found, until};

pub(crate) const TOPIC: &str = "chat:lobby";

pub(crate) struct Nats {
    pub(crate) address: String,
    pub(crate) process: Option<Killed>,
}

impl Nats {
    /// `None` if it is not installed, which in CI is a failure.
    pub(crate) async fn start() -> Option<Self> {
        let [address] = addresses();
        let must_run = std::env::var_os("CI").is_some() || is_there("nats-server", &["-v"]);
        let mut nats = must_run.then_some(Self { address, process: None })?;
        nats.run().await;
        Some(nats)
    }

    pub(crate) async fn run(&mut self) {
        self.run_with_password("secret").await;
    }

    pub(crate) async fn run_with_password(&mut self, password: &str) {
        self.run_with(&["--pass", password]).await;
    }

    /// Restarts it without the permission to subscribe to `subject`. The result grants that.
    pub(crate) async fn deny(&mut self, subject: &str) -> impl Fn() + use<'_> {
        let (file, address) = (tempfile::NamedTempFile::new().unwrap(), &self.address);
        let config = move |subject: &str| {
            let user = format!(
                "user: helios, password: secret, permissions: {{ subscribe: {{ deny: {subject:?} }} }}"
            );
            format!("listen: {address:?}\nauthorization {{ users: [{{ {user} }}] }}")
        };
        std::fs::write(&file, config(subject)).unwrap();
        self.process = None;
        let process = Command::new("nats-server").arg("-c").arg(file.path()).stderr(Stdio::null()).spawn();
        let process = self.process.insert(Killed(process.unwrap()));
        until("NATS listens", || TcpStream::connect(address).is_ok()).await;
        move || {
            std::fs::write(&file, config("another")).unwrap();
            send_signal(&process.0, "-HUP");
        }
    }

    async fn run_with(&mut self, flags: &[&str]) {
        let (host, port) = self.address.split_once(':').unwrap();
        let mut command = Command::new("nats-server");
        command.args(["-a", host, "-p", port, "--user", "helios"]).args(flags);
        self.process = Some(Killed(command.stderr(Stdio::null()).spawn().unwrap()));
        until("NATS listens", || TcpStream::connect(&self.address).is_ok()).await;
    }
}

/// A server that exports and imports `chat`.
pub(crate) fn server(nats: &str, configure: impl FnOnce(&mut Config)) -> TestServer {
    let configure = |config: &mut Config| {
        for name in ["chat", "own"] {
            let rules = NamespaceOptions { history_size: 10_000, ..NamespaceOptions::open() };
            config.topics.namespaces.insert(name.to_owned(), rules);
        }
        let options = &mut config.topics.nats;
        (options.servers, options.export, options.import) =
            (vec![nats.into()], vec!["chat".into()], vec!["chat".into()]);
        (options.user, options.password) = ("helios".into(), "secret".into());
        configure(config);
    };
    TestServer::start_with(configure, |builder| builder)
}

/// Gaps are reported after half a second.
pub(crate) fn hasty(config: &mut Config) {
    config.topics.nats.heartbeat = DurationOption::millis(100);
}

pub(crate) async fn subscriber(server: &TestServer) -> MockStarling {
    let mut starling = MockStarling::connect(server.ws_url()).await;
    starling.subscribe(TOPIC).await;
    starling
}

pub(crate) async fn publish(server: &TestServer, data: impl Into<Value>) {
    server.hub().publish(PublishRequest::new(TOPIC, Payload::json(&data.into()).unwrap())).await.unwrap();
}

pub(crate) fn metric(server: &TestServer, name: &str) -> u64 {
    let page = server.metrics().page("").1;
    page.lines().find_map(|line| line.strip_prefix(&format!("helios_nats_{name} "))).unwrap().parse().unwrap()
}

#[tokio::test]
async fn publications_reach_all_servers_once_with_their_tags_and_other_namespaces_stay() {
    let Some(nats) = Nats::start().await else { return };
    let (here, there) = (server(&nats.address, |_| {}), server(&nats.address, |_| {}));
    let (mut ann, mut bob) = (subscriber(&here).await, there.peer().await);
    bob.request("topic:subscribe", &json!({ "topic": "chat:*" })).await.unwrap();
    bob.request("topic:subscribe", &json!({ "topic": "own:news" })).await.unwrap();
    let mut compact = here.connect(&ClientOptions { msgpack: true, ..ClientOptions::default() }).await;
    compact.request("topic:publish", &json!({ "topic": "own:news", "data": 0 })).await.unwrap();
    let publication = json!({ "topic": TOPIC, "data": { "é": [1.5] }, "tags": { "kind": "text" } });
    compact.request("topic:publish", &publication).await.unwrap();

    let received = bob.expect(|it| matches!(it, Received::Notification { published: Some(_), .. })).await;
    let Ok(Received::Notification { topic, data, published: Some(about), .. }) = received else { panic!() };
    assert_eq!(json!({ "topic": topic, "data": data, "tags": about.tags }), publication);
    publish(&there, "answer").await;
    assert_eq!(ann.expect_publication(TOPIC).await, publication["data"]);
    assert_eq!(ann.expect_publication(TOPIC).await, "answer", "nothing comes back");
}

#[tokio::test]
async fn what_a_cut_link_loses_is_fetched_in_order() {
    let Some(nats) = Nats::start().await else { return };
    let cables = [TestProxy::to(&nats.address).await, TestProxy::to(&nats.address).await];
    let [here, there] = cables.each_ref().map(|cable| server(&cable.address().to_string(), |_| {}));
    let mut bob = subscriber(&there).await;
    let cuts: u64 = std::env::var("HELIOS_NATS_CUTS").map_or(50, |cuts| cuts.parse().unwrap());
    for cut in 0..cuts {
        // In the middle of a message, on the way to NATS or from it.
        match cut % 2 {
            0 => cables[0].cut_after_sent_to_server(cut % 97 + 1),
            _ => cables[1].cut_after_sent_to_client(cut % 97 + 1),
        }
        let numbers = cut * 20..(cut + 1) * 20;
        for number in numbers.clone() {
            publish(&here, number).await;
        }
        // One after the hole shows it sooner than a heartbeat.
        let filler = PublishRequest::new("chat:other", Payload::json(&0).unwrap());
        found("they have arrived", async || {
            here.hub().publish(filler.clone()).await.unwrap();
            (there.hub().totals().deliveries >= numbers.end).then_some(())
        })
        .await;
        for number in numbers {
            assert_eq!(bob.expect_publication(TOPIC).await, number);
        }
        bob.acknowledge().await;
    }
    assert!(metric(&there, "fetches_total") > cuts / 2 && metric(&there, "gaps_total") == 0);
}

#[tokio::test]
async fn without_nats_local_delivery_goes_on_and_the_gap_is_reported_also_to_those_who_are_away() {
    let Some(mut nats) = Nats::start().await else { return };
    let (here, there) = (server(&nats.address, hasty), server(&nats.address, hasty));
    let (mut ann, mut away) = (subscriber(&here).await, subscriber(&there).await);
    publish(&here, "before").await;
    for starling in [&mut ann, &mut away] {
        assert_eq!(starling.expect_publication(TOPIC).await, "before");
    }
    away.cut();
    // Bob subscribes late, so that he gets no gap that an earlier stall of the machine has caused.
    let mut bob = subscriber(&there).await;

    nats.process = None;
    until("it knows", || metric(&here, "connected") == 0).await;
    publish(&here, "meanwhile").await;
    assert_eq!(ann.expect_publication(TOPIC).await, "meanwhile");
    let gap = bob.expect_notification("topic:gap").await;
    assert_eq!(gap, json!({ "topic": TOPIC, "missed": 0, "reason": "unreachable" }));
    assert_eq!(away.resume().await.topics[TOPIC]["recovered"], false);

    nats.run().await;
    assert_eq!(bob.expect_publication(TOPIC).await, "meanwhile", "it was still in the buffer");
}

#[tokio::test]
async fn who_subscribes_during_an_outage_gets_a_gap_at_its_end() {
    let Some(mut nats) = Nats::start().await else { return };
    nats.process = None;
    let there = server(&nats.address, hasty);
    until("the outage is reported", || metric(&there, "gaps_total") == 1).await;
    let mut bob = subscriber(&there).await;
    nats.run().await;
    bob.expect_notification("topic:gap").await;
}

#[tokio::test]
async fn a_subscription_that_nats_refuses_is_a_gap_until_it_is_permitted() {
    let Some(mut nats) = Nats::start().await else { return };
    let address = nats.address.clone();
    let permit = nats.deny("helios.chat.live").await;
    let (here, there) = (server(&address, hasty), server(&address, hasty));
    until("it is reported", || metric(&there, "connected") == 1 && metric(&there, "gaps_total") > 0).await;
    let mut bob = subscriber(&there).await;
    publish(&here, "meanwhile").await;
    permit();
    assert_eq!(bob.expect_publication(TOPIC).await, "meanwhile");
}

#[tokio::test]
async fn fetches_work_once_nats_permits_them() {
    for subject in ["helios.chat.fetch.*", "helios._inbox.>"] {
        let Some(mut nats) = Nats::start().await else { return };
        let (address, cable) = (nats.address.clone(), TestProxy::to(&nats.address).await);
        let permit = nats.deny(subject).await;
        let (here, there) = (server(&address, |_| {}), server(&cable.address().to_string(), |_| {}));
        let mut bob = subscriber(&there).await;
        cable.cut_after_sent_to_client(1);
        publish(&here, "missed").await;
        until("it fetches in vain", || metric(&there, "fetches_total") > 1).await;
        permit();
        assert_eq!(bob.expect_publication(TOPIC).await, "missed", "{subject}");
    }
}

#[tokio::test]
async fn a_subscription_limit_of_nats_is_an_outage() {
    let Some(mut nats) = Nats::start().await else { return };
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "max_subscriptions: 3").unwrap();
    nats.process = None;
    nats.run_with(&["--pass", "secret", "-c", file.path().to_str().unwrap()]).await;
    let server = server(&nats.address, hasty);
    until("it is reported", || metric(&server, "connected") == 0 && metric(&server, "gaps_total") > 0).await;
    nats.process = None;
    nats.run().await;
    until("it is over", || metric(&server, "connected") == 1 && metric(&server, "gaps_total") > 1).await;
}

#[tokio::test]
async fn what_has_left_the_buffer_or_is_too_large_here_is_a_gap() {
    let Some(mut nats) = Nats::start().await else { return };
    nats.process = None;
    let there = server(&nats.address, |config| {
        config.topics.nats.heartbeat = DurationOption::secs(60);
        config.topics.namespaces.get_mut("chat").unwrap().max_size = ByteSize(100);
    });
    let here = server(&nats.address, |config| config.topics.nats.buffer_bytes = ByteSize::kib(1));
    let mut bob = subscriber(&there).await;
    for number in 0..100 {
        publish(&here, number).await;
    }
    nats.run().await;
    bob.expect_notification("topic:gap").await;
    let first = bob.expect_publication(TOPIC).await.as_u64().unwrap();
    assert!(first > 0);
    for number in first + 1..100 {
        assert_eq!(bob.expect_publication(TOPIC).await, number);
    }
    publish(&here, "x".repeat(100)).await;
    bob.expect_notification("topic:gap").await;
}

#[tokio::test]
async fn a_server_gets_nothing_from_before_its_start_and_one_that_stops_leaves_no_gap() {
    let Some(nats) = Nats::start().await else { return };
    let here = server(&nats.address, |config| config.topics.nats.heartbeat = DurationOption::millis(400));
    publish(&here, "earlier").await;
    // Its age counts, and a fetch takes time.
    let clock = here.store().clock().clone();
    let published_ms = clock.now_ms();
    until("it is old", || clock.now_ms() > published_ms + 2_000).await;
    let there = server(&nats.address, hasty);
    let mut bob = subscriber(&there).await;
    publish(&here, "later").await;
    assert_eq!(bob.expect_publication(TOPIC).await, "later");
    publish(&here, "last").await;
    drop(here);
    assert_eq!(bob.expect_publication(TOPIC).await, "last");
    let stopped_ms = clock.now_ms();
    until("five heartbeats are missing", || clock.now_ms() > stopped_ms + 2_500).await;
    assert_eq!((metric(&there, "imported_total"), metric(&there, "gaps_total")), (2, 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edge_follows_the_durable_topics_of_a_cluster_through_a_fail_over() {
    let Some(nats) = Nats::start().await else { return };
    let config = format!(
        "[topics.namespaces.chat]\npublish = \"everyone\"\ndurable = true\n[topics.nats]\nservers = [\"{}\"]\n\
         export = [\"chat\"]\nuser = \"helios\"\npassword = \"secret\"\nheartbeat = \"200ms\"\n",
        nats.address
    );
    let edge = server(&nats.address, |config| config.topics.nats.export.clear());
    let (mut cluster, mut bob) = (Cluster::start("serve", &config), subscriber(&edge).await);
    let leader = cluster.leader();
    let follower = (leader + 1) % 3;
    let publish = |cluster: &Cluster, data: &str| {
        cluster.serves(follower);
        let publication = json!({ "topic": TOPIC, "data": data });
        assert_eq!(
            cluster.http(follower, "POST /api/v1/rpc/topic:publish", "", &publication).unwrap().0,
            200
        );
    };
    publish(&cluster, "before");
    assert_eq!(bob.expect_publication(TOPIC).await, "before");
    cluster.kill(leader);
    publish(&cluster, "after");
    assert_eq!(bob.expect_publication(TOPIC).await, "after");
    // The lost leader may have committed more than it has sent.
    bob.expect_notification("topic:gap").await;
}

#[tokio::test]
async fn garbage_on_the_subjects_reaches_no_other_namespace_and_stops_nothing() {
    let Some(nats) = Nats::start().await else { return };
    let (here, there) = (server(&nats.address, |_| {}), server(&nats.address, |_| {}));
    let mut bob = subscriber(&there).await;
    bob.subscribe("own:news").await;
    publish(&here, "before").await;
    assert_eq!(bob.expect_publication(TOPIC).await, "before");

    // An origin of the test, which answers the first fetch with a topic that is not imported.
    let message = |origin: &str, first: u64, lost: u64, publications: Value| {
        let segment = json!({ "first": first, "lost": lost, "publications": publications });
        json!({ "origin": origin, "heartbeatMs": 60_000, "closed": false, "segment": segment }).to_string()
    };
    let (origin, mut forger) = ("00000000000000aa", TcpStream::connect(&nats.address).unwrap());
    forger.set_read_timeout(Some(PATIENCE)).unwrap();
    let mut lines = BufReader::new(forger.try_clone().unwrap()).lines().map(Result::unwrap);
    write!(
        forger,
        "CONNECT {{\"user\":\"helios\",\"pass\":\"secret\"}}\r\nSUB helios.chat.fetch.{origin} 1\r\n"
    )
    .unwrap();
    let mut send =
        |subject: &str, text: &str| write!(forger, "PUB {subject} {}\r\n{text}\r\n", text.len()).unwrap();
    let extreme = message("00000000000000bb", u64::MAX, u64::MAX, json!([1]));
    for text in [
        "",
        "{",
        &"[".repeat(100_000),
        &message("a b\r\n", 0, 0, json!([])),
        &extreme,
        &message(origin, 0, 0, json!([])),
    ] {
        send("helios.chat.live", text);
    }
    let forged = message(origin, 0, 0, json!([{ "topic": "own:news", "data": "forged" }, 7]));
    for fetch in lines.by_ref().filter(|line| line.starts_with("MSG ")).take(2) {
        send(fetch.split(' ').nth(3).unwrap(), &forged);
    }
    bob.expect_notification("topic:gap").await;
    publish(&here, "after").await;
    assert_eq!(bob.publication_within(PATIENCE).await.unwrap(), Some((TOPIC.to_owned(), json!("after"))));
}

#[tokio::test]
async fn only_an_inbox_gets_an_answer() {
    let Some(nats) = Nats::start().await else { return };
    let mut forger = TcpStream::connect(&nats.address).unwrap();
    forger.set_read_timeout(Some(PATIENCE)).unwrap();
    write!(forger, "CONNECT {{\"user\":\"helios\",\"pass\":\"secret\"}}\r\nSUB helios.> 1\r\n").unwrap();
    let _here = server(&nats.address, hasty);
    let mut lines = BufReader::new(forger.try_clone().unwrap()).lines().map(Result::unwrap);
    let heartbeat: Value = lines.find_map(|line| serde_json::from_str(&line).ok()).unwrap();
    let fetch = format!("helios.chat.fetch.{}", heartbeat["origin"].as_str().unwrap());
    for reply in ["helios.own.live", "helios._inbox.a"] {
        write!(forger, "PUB {fetch} {reply} 10\r\n{{\"from\":0}}\r\n").unwrap();
    }
    let answer = lines.find(|line| line.starts_with("MSG ") && !line.starts_with("MSG helios.chat."));
    assert!(answer.as_ref().unwrap().starts_with("MSG helios._inbox.a "), "{answer:?}");
}

#[tokio::test]
async fn events_of_jobs_are_exported_without_a_local_subscriber() {
    let Some(nats) = Nats::start().await else { return };
    let with_jobs = |config: &mut Config| {
        config.topics.namespaces.insert("jobs".to_owned(), NamespaceOptions::open());
    };
    let here = server(&nats.address, |config| {
        with_jobs(config);
        config.topics.nats.export.push("jobs".into());
    });
    let there = server(&nats.address, |config| {
        with_jobs(config);
        config.topics.nats.import.push("jobs".into());
        config.jobs.enabled = false;
    });
    let mut bob = subscriber(&there).await;
    bob.subscribe("jobs:events").await;
    publish(&here, "connected").await;
    bob.expect_publication(TOPIC).await;
    here.peer().await.request("jobs:enqueue", &json!({ "type": "mail", "payload": 1 })).await.unwrap();
    assert!(bob.expect_publication("jobs:events").await.to_string().contains("mail"));
}

#[test]
fn wrong_options_are_named() {
    let mut topics = Config::default().topics;
    topics
        .namespaces
        .insert("kept".into(), NamespaceOptions { durable: true, ..NamespaceOptions::default() });
    topics.nats.servers = vec!["nats://ann:secret@localhost".into(), "wss://localhost".into()];
    (topics.nats.export, topics.nats.import, topics.nats.prefix) =
        (vec!["chat".into()], vec!["kept".into()], "a.>".into());
    topics.nats.mirror = vec!["kept".into()];
    let keys: Vec<_> = topics.problems().into_iter().map(|(key, _)| key).collect();
    assert_eq!(
        keys,
        [
            "nats.servers",
            "nats.servers",
            "nats.prefix",
            "nats.export",
            "nats.import",
            "nats.mirror",
            "nats.mirror"
        ]
    );
}

#[test]
fn private_topics_of_another_server_need_a_closed_registration() {
    let mut config = Config::default();
    let private = NamespaceOptions { subscribe: Access::Owner, ..NamespaceOptions::default() };
    config.topics.namespaces.insert("inbox".into(), private);
    (config.topics.nats.servers, config.topics.nats.mirror) =
        (vec!["localhost".into()], vec!["inbox".into()]);
    assert_eq!(config.problems()[0].0, "topics.namespaces.inbox.subscribe");
    config.auth.registration = false;
    assert_eq!(config.problems(), []);
}
