//! Bodies that are never finished and answers that nobody takes keep a share of the memory and no
//! more.

use std::io::Read;
use std::net::TcpStream;

use helios::base::ByteSize;
use helios::testing::TestServer;
use serde_json::json;

use crate::http_crowd::crowd;
use crate::rest::call;
use crate::wait::{PATIENCE, found};

#[tokio::test]
async fn bodies_that_are_never_finished_take_a_share() {
    let configure = |config: &mut helios::config::Config| config.gateway.http_memory_max = ByteSize::mib(32);
    let server = TestServer::start_with(configure, |builder| builder);
    let head = "POST /api/v1/rpc/demo:echo HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n\
                content-length: 10000000\r\n\r\n";
    let mut sent = crowd(&server, 8, &format!("{head}{}", " ".repeat(6 << 20)), false);
    let mut refused = 0;
    found("all but two are refused", async || {
        for stream in &mut sent {
            let mut head = [0; 64];
            let read = stream.read(&mut head).unwrap_or(0);
            refused += usize::from(head[..read].starts_with(b"HTTP/1.1 503"));
        }
        (refused >= 6).then_some(())
    })
    .await;
    drop(sent);
    let body = json!("x".repeat(4 << 20));
    found("their memory is for others", async || {
        let answer = call(&server, "POST", "/api/v1/rpc/demo:echo", "", Some(&body), &[]).await;
        (answer.status == 200).then_some(())
    })
    .await;
}

#[tokio::test]
async fn answers_that_nobody_reads_take_a_share() {
    let configure = |config: &mut helios::config::Config| config.gateway.http_memory_max = ByteSize::mib(32);
    let server = TestServer::start_with(configure, |builder| builder);
    // More than the buffers of a socket hold.
    let requests = "GET /docs/swagger-ui-bundle.js HTTP/1.1\r\nhost: localhost\r\n\r\n".repeat(8);
    let deaf = crowd(&server, 40, &requests, false);
    let status = |mut stream: &TcpStream| {
        let mut head = [0; 12];
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream.read_exact(&mut head).unwrap();
        head
    };
    assert!(deaf.iter().map(status).any(|head| head == *b"HTTP/1.1 503"));
}
