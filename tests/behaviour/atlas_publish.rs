//! PUBLISH of a Redis client on a topic: its answer says what has happened.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use helios::base::ByteSize;
use helios::config::Config;
use helios::hub::NamespaceOptions;
use helios::redis::{AtlasOptions, AtlasPort, AtlasSocket, ChannelPublication, ChannelTopics};
use helios::store::Keyspace;
use helios::testing::TestServer;
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::jobs::ask;
use crate::topics::{expect_data, subscribe};
use crate::wait::{PATIENCE, slow_disk};

/// The namespaces `demo` and `ledger` are channels, and the second is durable.
fn server(configure: impl FnOnce(&mut Config)) -> TestServer {
    let configure = |config: &mut Config| {
        config.atlas.listen = "127.0.0.1:0".into();
        config.atlas.topics = vec!["demo:*".into(), "ledger:a".into()];
        let durable = NamespaceOptions { durable: true, ..NamespaceOptions::open() };
        config.topics.namespaces.insert("ledger".into(), durable);
        configure(config);
    };
    TestServer::start_with(configure, |builder| builder)
}

/// Sends commands in one piece, and returns the first word of each line of their answers.
async fn pipeline(server: &TestServer, commands: &str) -> Vec<String> {
    let mut stream = TcpStream::connect(server.atlas_address().unwrap()).await.unwrap();
    stream.write_all(format!("{commands}\nQUIT\n").as_bytes()).await.unwrap();
    let (mut lines, mut words) = (BufReader::new(stream).lines(), Vec::new());
    while let Some(line) = lines.next_line().await.unwrap() {
        words.extend(line.split(' ').next().map(str::to_owned));
    }
    assert_eq!(words.pop().unwrap(), "+OK");
    words
}

#[tokio::test]
async fn a_pipeline_is_published_in_order_before_it_is_answered() {
    // Small limits, so that publications wait at both.
    let server = server(|config| (config.store.queue_max, config.topics.in_flight_max) = (30, 50));
    let (mut peer, numbers) = (server.peer().await, Vec::from_iter(1..=1_500));
    for topic in ["ledger:a", "demo:a"] {
        subscribe(&mut peer, topic).await;
        let commands: String = numbers.iter().map(|number| format!("PUBLISH {topic} {number}\n")).collect();
        assert_eq!(pipeline(&server, &commands).await, [":1"; 1_500]);
        let last = ask(&mut peer, "topic:history", json!({ "topic": topic, "limit": 1 })).await;
        assert_eq!(last["publications"][0]["data"], 1_500);
        expect_data(&mut peer, &numbers).await;
    }
}

#[tokio::test]
async fn a_publication_that_fails_has_its_error_in_its_place() {
    let server = server(|config| config.store.data_bytes_max = ByteSize::kib(32));
    let long = "x".repeat(40_000);
    let commands = format!(
        "PING\nPUBLISH ledger:a {long}\nPUBLISH demo:a 1\nINCRBY n 7\n\
        MULTI\nPUBLISH demo:a 2\nINCR n\nPUBLISH ledger:a {long}\nEXEC\nPUBLISH other 3\nPING"
    );
    assert_eq!(
        pipeline(&server, &commands).await.join(" "),
        "+PONG -OOM :0 :7 +OK +QUEUED +QUEUED +QUEUED *3 :0 :8 -OOM :0 +PONG"
    );
    assert_eq!(pipeline(&server, "PUBLISH demo:a 1\nSUBSCRIBE demo:a").await[0], ":0");
    server.hub().close();
    assert_eq!(pipeline(&server, "PUBLISH demo:a 1").await, ["-TRYAGAIN"]);
}

#[tokio::test]
async fn a_volatile_topic_does_not_wait_for_the_disk_behind_durable_ones() {
    let server = server(|_| {});
    let (_disk, mut waiting) = (slow_disk(&server).await, Vec::new());
    for _ in 0..3 {
        let mut stream = TcpStream::connect(server.atlas_address().unwrap()).await.unwrap();
        stream.write_all("PUBLISH ledger:a 1\n".repeat(200).as_bytes()).await.unwrap();
        waiting.push(stream);
    }
    // Several, since the first may be ahead of those.
    for _ in 0..20 {
        assert_eq!(timeout(PATIENCE, pipeline(&server, "PUBLISH demo:a 1")).await.unwrap(), [":0"]);
    }
}

/// Topics whose subscribers never get their turn. A publication adds a permit.
#[derive(Debug)]
struct StuckTopics(Semaphore);

impl ChannelTopics for StuckTopics {
    fn contains(&self, _: &str) -> bool {
        true
    }

    fn publish<'a>(&'a self, _: &'a [ChannelPublication]) -> BoxFuture<'a, Vec<Result<usize, String>>> {
        self.0.add_permits(1);
        Box::pin(std::future::pending())
    }
}

#[tokio::test]
async fn a_port_that_is_dropped_does_not_wait_for_subscribers() {
    let (server, topics) = (TestServer::start(), Arc::new(StuckTopics(Semaphore::new(0))));
    let options = AtlasOptions { listen: "127.0.0.1:0".into(), ..AtlasOptions::default() };
    let socket = AtlasSocket::bind(&options).unwrap().unwrap().with_topics(Arc::default(), topics.clone());
    let port = AtlasPort::open(socket, server.store(), &options, None, Keyspace::Application).unwrap();
    let (mut stream, mut answer) = (TcpStream::connect(port.address()).await.unwrap(), String::new());
    stream.write_all(b"PUBLISH a 1\n").await.unwrap();
    drop(topics.0.acquire().await);
    std::thread::spawn(|| drop(port));
    timeout(PATIENCE, stream.read_to_string(&mut answer)).await.unwrap().unwrap();
    assert!(answer.starts_with("-UNCERTAIN"), "{answer}");
}
