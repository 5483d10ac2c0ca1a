//! Who is let in.

use std::time::Duration;

use helios::client::{Client, ClientOptions, ConnectError};
use helios::config::Config;
use helios::testing::{MockStarling, TestServer};

use crate::raw::{RawSocket, handshake};
use crate::wait::until;

fn limited(configure: impl FnOnce(&mut Config)) -> TestServer {
    TestServer::start_with(configure, |builder| builder)
}

/// Tries to connect and gives status, `Retry-After` and text of the refusal.
async fn refused(server: &TestServer) -> (u16, Option<String>, String) {
    match Client::connect(server.ws_url(), &ClientOptions::default()).await {
        Err(ConnectError::Refused { status, headers, text }) => {
            let after = headers.get("retry-after").map(|value| value.to_str().unwrap().to_owned());
            (status.as_u16(), after, text)
        }
        other => panic!("{other:?}"),
    }
}

fn count(server: &TestServer, reason: &str) -> u64 {
    server.connection_metrics().connections_refused.with_label_values(&[reason]).get()
}

#[tokio::test]
async fn a_full_server_says_so_and_has_room_again() {
    let server = limited(|config| config.connections.max = 2);
    let (first, _second) = (server.peer().await, server.peer().await);
    let (status, after, text) = refused(&server).await;
    assert_eq!((status, after.as_deref()), (503, Some("5")));
    assert!(text.contains("maximum number of connections"), "{text}");
    assert_eq!(count(&server, "full"), 1);
    drop(first);
    until("a place is free", || server.starlings().count() == 1).await;
    server.peer().await;
}

#[tokio::test]
async fn a_mock_client_waits_for_a_place() {
    let server = limited(|config| config.connections.max = 1);
    let other = server.peer().await;
    let leaving = async {
        until("it is refused", || count(&server, "full") > 0).await;
        drop(other);
    };
    let (starling, ()) = tokio::join!(MockStarling::connect(server.ws_url()), leaving);
    assert!(!starling.token().is_empty());
}

#[tokio::test]
#[should_panic(expected = "Refused { status: 503")]
async fn a_mock_client_gives_up_on_a_server_that_stays_full() {
    let server = limited(|config| config.connections.max = 1);
    let _other = server.peer().await;
    let options = ClientOptions { timeout: Duration::from_secs(6), ..ClientOptions::default() };
    MockStarling::connect_with(server.ws_url(), options).await;
}

#[tokio::test]
async fn one_address_takes_no_more_than_its_share() {
    let server = limited(|config| config.connections.max_per_address = 1);
    let peer = server.peer().await;
    let (status, _, text) = refused(&server).await;
    assert_eq!(status, 429);
    assert!(text.contains("from your address"), "{text}");
    assert_eq!(count(&server, "address"), 1);
    drop(peer);
    until("the place is free", || server.starlings().count() == 0).await;
    server.peer().await;
}

#[tokio::test]
async fn one_address_leaves_the_last_connections_to_others() {
    let server = limited(|config| {
        config.connections.max = 32;
        config.gateway.trusted_proxies = vec!["127.0.0.1".parse().unwrap()];
    });
    let from = |address: &str| handshake("/ws", &format!("X-Forwarded-For: {address}\r\n"));
    let mut sockets = Vec::new();
    for _ in 0..30 {
        sockets.push(RawSocket::open_with(server.address(), &from("10.0.0.1"), &[]).await);
    }
    let answer = RawSocket::refused(server.address(), &from("10.0.0.1")).await;
    assert!(answer.starts_with("HTTP/1.1 429"), "{answer}");
    sockets.push(RawSocket::open_with(server.address(), &from("10.0.0.2"), &[]).await);
}

#[tokio::test]
async fn connections_come_no_faster_than_allowed() {
    let clock = helios::base::Clock::manual(1_795_000_000_000);
    let its = clock.clone();
    let server = TestServer::start_with(|it| it.connections.per_second = 2, |builder| builder.clock(its));
    let _peers = [server.peer().await, server.peer().await];
    let (status, after, _) = refused(&server).await;
    assert_eq!((status, after.as_deref(), count(&server, "rate")), (429, Some("1"), 1));
    clock.advance_ms(500);
    server.peer().await;
}

#[tokio::test]
async fn a_handshake_that_takes_too_long_is_given_up() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    // Before the start: the deadline comes from a clock that actix updates twice a second.
    let begin = std::time::Instant::now();
    let server =
        limited(|config| config.connections.handshake_timeout = helios::base::DurationOption::secs(2));
    let mut stream = tokio::net::TcpStream::connect(server.address()).await.unwrap();
    stream.write_all(b"GET /ws HTTP/1.1\r\nHost: localhost\r\nUpgrade: web").await.unwrap();
    let mut answer = Vec::new();
    tokio::time::timeout(crate::wait::PATIENCE, stream.read_to_end(&mut answer)).await.unwrap().unwrap();
    let text = String::from_utf8_lossy(&answer);
    assert!(text.starts_with("HTTP/1.1 408"), "{text}");
    assert!(begin.elapsed() >= Duration::from_secs(2));
    assert_eq!(server.starlings().count(), 0);
}
