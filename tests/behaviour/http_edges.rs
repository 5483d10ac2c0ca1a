//! HTTP at its edges: bodies that are too long, offers of other protocols, and ids, byte by byte.

use helios::testing::TestServer;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// What a server answers to these bytes until it closes, or until the head is there if it does not.
async fn reported(server: &TestServer, request: &str, to_its_end: bool) -> String {
    let mut socket = TcpStream::connect(server.address()).await.unwrap();
    socket.write_all(request.as_bytes()).await.unwrap();
    let mut answer = Vec::new();
    let mut some = [0; 4_096];
    loop {
        let read = socket.read(&mut some).await.unwrap();
        answer.extend_from_slice(&some[..read]);
        let text = String::from_utf8_lossy(&answer).into_owned();
        if read == 0 || (!to_its_end && text.contains("\r\n\r\n")) {
            return text.to_ascii_lowercase();
        }
    }
}

const PUT: &str = "PUT /api/v1/kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n";

#[tokio::test]
async fn a_refusal_arrives_while_the_body_is_still_being_sent() {
    let server = TestServer::start();
    let mut socket = TcpStream::connect(server.address()).await.unwrap();
    socket.write_all(format!("{PUT}Content-Length: 40000000\r\n\r\n").as_bytes()).await.unwrap();
    let chunk = vec![b'x'; 100_000];
    for number in 0..400 {
        socket.write_all(&chunk).await.unwrap_or_else(|error| panic!("{error} after {number} of 400"));
    }
    let mut answer = String::new();
    socket.read_to_string(&mut answer).await.unwrap();
    assert!(answer.starts_with("HTTP/1.1 413") && answer.contains("VALUE_TOO_LARGE"), "{answer}");
}

#[tokio::test]
async fn who_asks_before_sending_is_refused_before_sending() {
    let server = TestServer::start();
    let asked = |bytes: usize| format!("{PUT}Content-Length: {bytes}\r\nExpect: 100-continue\r\n\r\n");
    let answer = reported(&server, &asked(99_999_999), true).await;
    assert!(answer.starts_with("http/1.1 413") && answer.contains("connection: close"), "{answer}");
    assert!(reported(&server, &asked(12), false).await.starts_with("http/1.1 100"));
}

#[tokio::test]
async fn offers_of_other_protocols_are_answered_and_the_close_is_reported() {
    let server = TestServer::start();
    let offer = "GET /health HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\n\
                 HTTP2-Settings: AAMAAABkAAQAoAAAAAIAAAAA\r\n\r\n";
    let answer = reported(&server, offer, true).await;
    assert!(answer.starts_with("http/1.1 200") && answer.contains("connection: close"), "{answer}");
    assert!(!answer.contains("connection: upgrade"), "{answer}");
}

fn handshake(version: &str, more: &str) -> String {
    format!(
        "GET /ws HTTP/{version}\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n{more}\
         Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
    )
}

#[tokio::test]
async fn handshakes_have_ids_and_begin_with_http_1_1() {
    let server = TestServer::start();
    let id = "e996f0d2-4115-4a64-b77f-e4ae77b0808c";
    let answer = reported(&server, &handshake("1.1", &format!("X-Request-Id: {id}\r\n")), false).await;
    assert!(
        answer.starts_with("http/1.1 101") && answer.contains(&format!("x-request-id: {id}")),
        "{answer}"
    );
    let refused = reported(&server, &handshake("1.1", "Origin: https://evil.example\r\n"), true).await;
    assert!(refused.starts_with("http/1.1 403") && refused.contains("x-request-id: "), "{refused}");
    let old = reported(&server, &handshake("1.0", ""), true).await;
    assert!(old.contains(" 426 ") && old.contains("http/1.1"), "{old}");
}

#[tokio::test]
async fn an_id_is_the_same_in_the_question_the_answer_and_its_body() {
    let server = TestServer::start();
    let id = "e996f0d2-4115-4a64-b77f-e4ae77b0808c";
    for path in ["/health", "/api/universes", "/api/nothing", "/api/universes/x"] {
        let (_, headers, body) = crate::http::ask(&server, "GET", path, &[("x-request-id", id)]).await;
        let body: serde_json::Value = serde_json::from_str(&body).unwrap();
        assert_eq!((headers["x-request-id"].as_str(), body["requestId"].as_str()), (id, Some(id)), "{path}");
    }
}

#[tokio::test]
async fn what_nobody_will_read_is_refused_before_it_is_sent() {
    let server = TestServer::start();
    for (path, status) in [("rpc/no:such", "404"), ("publish", "413")] {
        let request = format!(
            "POST /api/v1/{path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 9000000\r\n\r\n"
        );
        let answer = reported(&server, &request, false).await;
        assert!(answer.starts_with(&format!("http/1.1 {status}")), "{path}: {answer}");
    }
}
