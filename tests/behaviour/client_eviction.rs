//! The memory limit of all connections together, and who loses memory above it.

use helios::base::{ByteSize, DurationOption};
use helios::config::Config;
use helios::testing::{MockFrame, MockStarling, MockWebSocket, TestServer};
use serde_json::{Value, json};

use crate::http;
use crate::raw::{RawSocket, frame, handshake};
use crate::wait::{found, gated_server, until};

const LIMIT: usize = 1 << 20;

fn limited(config: &mut Config) {
    config.connections.memory_max = ByteSize(LIMIT);
    config.gateway.trusted_proxies = vec!["127.0.0.1".parse().unwrap()];
}

pub(crate) fn server() -> TestServer {
    TestServer::start_with(limited, |builder| builder)
}

fn evictions(server: &TestServer, action: &str) -> u64 {
    server.connection_metrics().evictions.with_label_values(&[action]).get()
}

pub(crate) fn counted(server: &TestServer) -> usize {
    server.connection_metrics().memory_bytes.get() as usize
}

async fn within_the_limit_after(server: &TestServer, action: &str) {
    until("it is within the limit", || evictions(server, action) > 0 && counted(server) <= LIMIT).await;
}

/// A connection from this address that has sent the first fragment of a message.
pub(crate) async fn incomplete(server: &str, address: &str, bytes: usize) -> RawSocket {
    let head = handshake("/ws", &format!("X-Forwarded-For: {address}\r\n"));
    RawSocket::open_with(server, &head, &frame(0x02, &vec![0; bytes])).await
}

#[tokio::test]
async fn the_address_with_the_most_loses_connections_although_another_has_a_larger_one() {
    let server = server();
    let mut honest = incomplete(server.address(), "10.0.0.1", 400_000).await;
    let mut largest = incomplete(server.address(), "10.0.0.2", 200_000).await;
    let mut crowd = Vec::new();
    for _ in 0..20 {
        crowd.push(incomplete(server.address(), "10.0.0.2", 100_000).await);
    }
    assert_eq!(largest.frame().await.unwrap().payload[..2], 1013_u16.to_be_bytes());
    // None of them answers the close frame.
    until("the crowd is small", || server.starlings().count() <= 9).await;
    honest.write(&frame(0x89, b"alive")).await;
    assert_eq!(honest.frame().await.unwrap().payload, b"alive");
    drop((honest, largest, crowd));
    until("nothing counts", || counted(&server) == 0).await;
}

#[tokio::test]
async fn a_client_that_does_not_acknowledge_loses_its_replay_buffer_and_stays_connected() {
    let server = server();
    let mut peers = Vec::new();
    for _ in 0..3 {
        let mut peer = MockStarling::connect(server.ws_url()).await;
        // In small parts: a connection that mostly holds a running request is closed.
        for _ in 0..20 {
            peer.request("demo:echo", "x".repeat(20_000).into()).await.unwrap();
        }
        peers.push(peer);
    }
    within_the_limit_after(&server, "trim").await;
    for peer in &mut peers {
        peer.request("demo:echo", Value::Null).await.unwrap();
        peer.cut();
        assert!(peer.resume().await.recovered, "it had all messages");
    }
}

#[tokio::test]
async fn a_client_that_needs_trimmed_messages_is_told() {
    let server = server();
    let mut peer = MockStarling::connect(server.ws_url()).await;
    let starling = server.starlings().filter(|_| true).pop().unwrap();
    starling.notify("news", &"x".repeat(700_000)).unwrap();
    let _other = incomplete(server.address(), "10.0.0.2", 500_000).await;
    within_the_limit_after(&server, "trim").await;
    peer.cut();
    let resumed = peer.resume().await;
    assert_eq!((resumed.same_session, resumed.reason.as_deref()), (true, Some("messages_lost")));
}

#[tokio::test]
async fn running_requests_count_and_their_client_resumes_after_its_eviction() {
    let (server, gate) = gated_server(limited);
    let mut peer = MockStarling::connect(server.ws_url()).await;
    for _ in 0..3 {
        let payload = json!("x".repeat(400_000));
        peer.peer().send_request("gated:echo", Some(&payload)).await.unwrap();
    }
    within_the_limit_after(&server, "close").await;
    peer.cut();
    gate.add_permits(3);
    until("they have run", || server.connection_metrics().in_flight.get() == 0).await;
    assert!(peer.resume().await.same_session);
}

#[tokio::test]
async fn a_frame_that_many_slow_readers_share_counts_once() {
    let roomy = |config: &mut Config| {
        config.connections.memory_max = ByteSize::mib(32);
        config.connections.outbox_bytes_max = ByteSize::mib(32);
    };
    let server = TestServer::start_with(roomy, |builder| builder);
    let mut readers = Vec::new();
    for _ in 0..8 {
        readers.push(RawSocket::open(server.address(), "/ws").await);
    }
    until("all are connected", || server.starlings().count() == 8).await;
    // More than the buffers of a socket take.
    for _ in 0..15 {
        server.starlings().broadcast("news", &"x".repeat(1_000_000), |_| true).unwrap();
    }
    until("it is measured", || counted(&server) > 6 << 20).await;
    assert!(counted(&server) < 15 << 20, "{}", counted(&server));
    assert_eq!(evictions(&server, "close"), 0);
}

#[tokio::test]
async fn clients_that_stop_polling_are_evicted() {
    let server = server();
    let path = "/socket.io/?EIO=4&transport=polling";
    let mut paths = Vec::new();
    for _ in 0..4 {
        let opened: Value = serde_json::from_str(&http::get(&server, path).await.2[1..]).unwrap();
        let path = format!("{path}&sid={}", opened["sid"].as_str().unwrap());
        let post = |body| http::agent().post(format!("{}{path}", server.http_url())).send(body).unwrap();
        post("40".to_owned());
        found("it is connected", async || http::get(&server, &path).await.2.contains("40{").then_some(()))
            .await;
        post(format!("421{}", json!(["demo:echo", "x".repeat(400_000)])));
        paths.push(path);
    }
    until("two are left", || server.starlings().count() <= 2).await;
    let mut closed = 0;
    for path in &paths {
        // Whoever is still there answers this. The others may get their last packets first.
        drop(http::agent().post(format!("{}{path}", server.http_url())).send(r#"422["demo:echo",0]"#));
        let is_closed = found("it is answered or closed", async || {
            let body = http::get(&server, path).await.2;
            (body == "1" || body.contains("432[")).then(|| body == "1")
        });
        closed += usize::from(is_closed.await);
    }
    assert!((1..4).contains(&closed), "{closed}");
}

#[tokio::test]
async fn events_that_are_kept_for_socket_io_are_dropped_and_their_clients_stay() {
    let recovering = |config: &mut Config| {
        limited(config);
        config.socket_io.recovery = DurationOption::secs(60);
    };
    let server = TestServer::start_with(recovering, |builder| builder);
    let url = format!("ws://{}/socket.io/?EIO=4&transport=websocket", server.address());
    let expect = async |socket: &mut MockWebSocket, start: &str| loop {
        match socket.receive().await {
            MockFrame::Text(text) if text.starts_with(start) => break,
            frame => assert!(matches!(frame, MockFrame::Text(_)), "{frame:?}"),
        }
    };
    let mut sockets = [MockWebSocket::connect(&url).await, MockWebSocket::connect(&url).await];
    for socket in &mut sockets {
        socket.send_text("40").await;
        expect(socket, "40").await;
    }
    for _ in 0..30 {
        server.starlings().broadcast("news", &"x".repeat(30_000), |_| true).unwrap();
        for socket in &mut sockets {
            expect(socket, r#"42["news""#).await;
        }
    }
    within_the_limit_after(&server, "trim").await;
    assert_eq!((evictions(&server, "close"), server.starlings().count()), (0, 2));
}

#[tokio::test]
async fn a_filter_counts_once_for_all_its_topics() {
    let server = server();
    let topics = Vec::from_iter((0..100).map(|number| format!("demo:r{number}")));
    let filter = json!({ "tag": vec!["x".repeat(250); 100] });
    let mut peer = server.peer().await;
    peer.request("topic:subscribe", &json!({ "topics": topics, "filter": filter })).await.unwrap();
    until("it is measured", || counted(&server) > 0).await;
    assert!(counted(&server) < 200_000, "{}", counted(&server));
}
