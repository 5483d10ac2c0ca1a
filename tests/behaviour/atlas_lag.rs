//! What a Redis client gets when the store, its messages or its login come late.

use std::time::{Duration, Instant};

use futures_util::FutureExt;
use futures_util::future::join_all;
use helios::base::{ByteSize, DurationOption};
use helios::testing::TestServer;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use crate::accounts::server_with;
use crate::atlas_doors::send;
use crate::wait::{PATIENCE, slow_disk};

fn server() -> TestServer {
    server_with(|config| config.atlas.listen = "127.0.0.1:0".into())
}

/// Sends commands, and reads until the answers end with `end`.
async fn exchange(stream: &mut TcpStream, commands: &str, end: &str) -> String {
    stream.write_all(commands.as_bytes()).await.unwrap();
    let mut answers = Vec::new();
    while !answers.ends_with(end.as_bytes()) {
        let read = timeout(PATIENCE, stream.read_buf(&mut answers)).await;
        assert!(matches!(read, Ok(Ok(1..))), "{read:?} after {} bytes", answers.len());
    }
    String::from_utf8(answers).unwrap()
}

async fn connect(server: &TestServer) -> TcpStream {
    TcpStream::connect(server.atlas_address().unwrap()).await.unwrap()
}

#[tokio::test]
async fn a_counter_whose_ttl_is_shorter_than_its_wait_still_expires() {
    let server = server();
    let disk = slow_disk(&server).await;
    // The stall has to outlast the TTLs.
    tokio::spawn(sleep(Duration::from_millis(500)).map(|()| drop(disk)));
    let commands = "MULTI\nSET a 0 PX 50 NX\nINCR a\nPTTL a\nSET b 0\nPEXPIRE b 60\nINCR b\nPTTL b\nEXEC\n";
    let answers = send(&server, commands.as_bytes()).await.replace("\r\n", " ");
    assert!(answers.ends_with("+OK :1 :50 +OK :1 :1 :60 "), "{answers}");
}

#[tokio::test]
async fn what_was_published_before_an_unsubscribe_comes_before_its_confirmation() {
    let answers = send(&server(), b"HELLO 3\nSUBSCRIBE c\nPUBLISH c farewell\nUNSUBSCRIBE c\n").await;
    let (message, confirmation) = (answers.find("farewell"), answers.find("unsubscribe"));
    assert!(message.is_some() && message < confirmation, "{answers}");
}

#[tokio::test]
async fn subscribers_that_leave_with_a_backlog_get_all_of_it_and_are_not_evicted() {
    let server = server_with(|config| {
        config.atlas.listen = "127.0.0.1:0".into();
        config.atlas.connections_memory_max = ByteSize::mib(64);
    });
    let mut subscribers = Vec::new();
    for _ in 0..16 {
        subscribers.push(connect(&server).await);
        exchange(subscribers.last_mut().unwrap(), "SUBSCRIBE c\n", ":1\r\n").await;
    }
    let publish = format!("*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$20000\r\n{}\r\n", "x".repeat(20_000));
    assert_eq!(send(&server, publish.repeat(1_000).as_bytes()).await, ":16\r\n".repeat(1_000));
    for subscriber in &mut subscribers {
        subscriber.write_all(b"UNSUBSCRIBE c\nPING\n").await.unwrap();
    }
    for answers in join_all(subscribers.iter_mut().map(|it| exchange(it, "", ":0\r\n+PONG\r\n"))).await {
        assert_eq!(answers.len() / 20_032, 1_000);
    }
}

#[tokio::test]
async fn each_change_is_notified_by_the_setting_of_its_time() {
    let server = server();
    let mut subscriber = connect(&server).await;
    exchange(&mut subscriber, "PSUBSCRIBE __keyevent@0__:*\n", ":1\r\n").await;
    let mut commands = String::new();
    for letters in ["E$", "E$", "Eg", "E$", "\"\"", "E$"] {
        commands += &format!("CONFIG SET notify-keyspace-events {letters}\n{}", "SET k 1\n".repeat(500));
    }
    send(&server, format!("{commands}SET last 1\n").as_bytes()).await;
    let events = exchange(&mut subscriber, "", "last\r\n").await;
    assert_eq!(events.matches("\nk\r").count(), 4 * 500);
}

#[tokio::test]
async fn an_old_connection_has_time_to_log_in_after_a_reset() {
    let limit = Duration::from_secs(3);
    let server = server_with(|config| {
        (config.atlas.listen, config.atlas.password) = ("127.0.0.1:0".into(), "secret".into());
        config.atlas.login_timeout = DurationOption::secs(limit.as_secs());
    });
    let mut stream = connect(&server).await;
    exchange(&mut stream, "AUTH secret\n", "+OK\r\n").await;
    // The connection has to be older than the login timeout.
    sleep(limit).await;
    let began = Instant::now();
    exchange(&mut stream, "RESET\n", "+RESET\r\n").await;
    assert_eq!(timeout(PATIENCE, stream.read(&mut [0])).await.unwrap().unwrap(), 0);
    assert!(began.elapsed() >= limit, "closed after {:?}", began.elapsed());
}
