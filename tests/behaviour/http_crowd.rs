//! One client that takes all it can get: HTTP goes on for the others, and for health checks.

use std::cell::RefCell;
use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use helios::testing::TestServer;
use serde_json::json;

use crate::http::ask;
use crate::rest::call;
use crate::wait::until;

fn server() -> TestServer {
    TestServer::start_with(
        |config| {
            config.gateway.http_connections_max = 32;
            config.gateway.http_connections_per_address = 24;
            config.gateway.http_waiting_max = 64;
            config.gateway.write_timeout = helios::base::DurationOption::secs(3);
        },
        |builder| builder,
    )
}

/// Connections that each send a request, and read only as much of the answer as is said.
pub(crate) fn crowd(server: &TestServer, count: usize, request: &str, read: bool) -> Vec<TcpStream> {
    let open = |_| {
        let mut stream = TcpStream::connect(server.address()).unwrap();
        stream.set_read_timeout(Some(Duration::from_millis(300))).unwrap();
        let _ = stream.write_all(request.as_bytes());
        if read {
            let _ = stream.read(&mut [0; 4_096]);
        }
        stream
    };
    (0..count).map(open).collect()
}

async fn is_there(server: &TestServer) {
    let begin = Instant::now();
    assert_eq!(call(server, "GET", "/health", "", None, &[]).await.status, 200);
    server.peer().await;
    assert!(begin.elapsed() < Duration::from_secs(8), "{:?}", begin.elapsed());
}

#[tokio::test]
async fn idle_connections_give_way() {
    let server = server();
    let _idle = crowd(&server, 60, "GET /health HTTP/1.1\r\nhost: localhost\r\n\r\n", true);
    is_there(&server).await;
    let answer = call(&server, "POST", "/api/v1/rpc/demo:echo", "", Some(&json!(1)), &[]).await;
    assert_eq!(answer.status, 200);
}

#[tokio::test]
async fn silent_connections_give_way() {
    let server = server();
    let _silent = crowd(&server, 60, "", false);
    is_there(&server).await;
}

#[tokio::test]
async fn a_caller_that_reads_nothing_gives_way() {
    let server = server();
    let requests = "GET /docs/swagger-ui-bundle.js HTTP/1.1\r\nhost: localhost\r\n\r\n".repeat(4);
    let _stuck = crowd(&server, 60, &requests, false);
    is_there(&server).await;
}

#[tokio::test]
async fn long_polls_are_counted_apart_and_bounded() {
    let server = server();
    let body = json!({ "worker_id": "w", "types": ["none"], "max": 1, "wait": 30 }).to_string();
    let length = body.len();
    let request = format!(
        "POST /api/v1/jobs/lease HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: {length}\r\n\r\n{body}"
    );
    let waiting = crowd(&server, 60, &request, false);
    is_there(&server).await;
    let answered = waiting.iter().filter_map(|mut stream| {
        let mut head = [0; 64];
        let read = stream.read(&mut head).ok()?;
        Some(String::from_utf8_lossy(&head[..read]).into_owned())
    });
    let refused = answered.filter(|head| head.contains(" 503 ") || head.contains(" 409 ") || head.is_empty());
    assert!(refused.count() >= 20, "one address has half of the places");
    let answer = call(&server, "POST", "/api/v1/rpc/demo:echo", "", Some(&json!(1)), &[]).await;
    assert_eq!(answer.status, 200);
}

#[tokio::test]
async fn a_caller_that_waits_for_places_takes_none_from_others() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let server = server();
    let _silent = crowd(&server, 500, "", false);
    let begin = Instant::now();
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    // Somebody else, as far as the server can tell.
    socket.bind("127.0.0.2:0".parse().unwrap()).unwrap();
    let mut stream = socket.connect(server.address().parse().unwrap()).await.unwrap();
    stream.write_all(b"GET /health HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n").await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    assert!(answer.starts_with("HTTP/1.1 200") && begin.elapsed() < Duration::from_secs(5), "{answer}");
}

/// A request of a page that keeps its place for a minute.
const SLOW: &str = "POST /api/v1/rpc/demo:slow HTTP/1.1\r\nhost: localhost\r\norigin: http://localhost\r\n\
                    content-type: application/json\r\ncontent-length: 12\r\n\r\n{\"ms\":60000}";

#[tokio::test]
async fn a_caller_that_gets_no_place_is_told_so() {
    let server = server();
    // 24 places, 16 reserved ones, and 24 that wait: the oldest of those makes room for the next.
    let all = crowd(&server, 80, SLOW, false);
    all.iter().for_each(|stream| stream.set_nonblocking(true).unwrap());
    let answers = RefCell::new(vec![String::new(); all.len()]);
    until("16 are refused", || {
        let mut answers = answers.borrow_mut();
        for (mut stream, answer) in all.iter().zip(answers.iter_mut()) {
            match stream.read_to_string(answer) {
                Err(error) if error.kind() != ErrorKind::WouldBlock => panic!("without an answer: {error}"),
                _ => {}
            }
        }
        answers.iter().filter(|answer| answer.contains("too many open connections")).count() == 16
    })
    .await;
    let answers = answers.into_inner();
    assert!(answers.iter().all(|answer| answer.is_empty() || answer.starts_with("HTTP/1.1 503")));
    for answer in answers.iter().filter(|answer| answer.contains("too many open connections")) {
        assert!(answer.contains("access-control-allow-origin: http://localhost\r\n"), "{answer}");
    }
}

#[tokio::test]
async fn a_full_server_answers_a_preflight_so_that_the_page_gets_the_refusal() {
    let server = server();
    let _busy = crowd(&server, 24, SLOW, false);
    until("all places are taken", || server.connection_metrics().in_flight.get() == 24).await;
    let origin = server.http_url();
    let (page, path) = ([("origin", origin)], "/api/v1/kv/a");
    let ((preflight, allowed, _), (request, readable, _), (health_check, ..)) = tokio::join!(
        ask(&server, "OPTIONS", path, &page),
        ask(&server, "DELETE", path, &page),
        ask(&server, "OPTIONS", path, &[]),
    );
    assert_eq!([preflight, request, health_check], [204, 503, 503]);
    assert!(allowed["access-control-allow-methods"].contains("DELETE"));
    assert_eq!(readable["access-control-allow-origin"], origin);
}
