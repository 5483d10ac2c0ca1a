//! Bodies that are never finished and answers that nobody takes keep a share of the memory and no
//! more.

use std::io::Read;
use std::net::TcpStream;
use std::sync::Arc;

use helios::base::ByteSize;
use helios::dispatch::{Context, MethodError};
use helios::testing::TestServer;
use serde_json::json;
use tokio::sync::Barrier;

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

/// A server whose method `large:get` answers with 10 MiB once so many calls wait. An address may
/// hold 16 MiB.
fn with_large_answers(together: usize) -> TestServer {
    let barrier = Arc::new(Barrier::new(together));
    let large = move |_: Context, (): ()| {
        let barrier = Arc::clone(&barrier);
        async move {
            barrier.wait().await;
            Ok::<_, MethodError>("x".repeat(10 << 20))
        }
    };
    let configure = |config: &mut helios::config::Config| config.gateway.http_memory_max = ByteSize::mib(32);
    TestServer::start_with(configure, move |builder| builder.method("large:get", large.clone()))
}

fn ask_for_much(server: &TestServer, count: usize, accept: &str) -> Vec<TcpStream> {
    let head = format!("POST /api/v1/rpc/large:get HTTP/1.1\r\nhost: localhost\r\naccept: {accept}\r\n\r\n");
    crowd(server, count, &head, false)
}

/// Whether a large answer begins to arrive after its status. The rest stays unread.
fn begins(mut stream: &TcpStream) -> bool {
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    let mut status = [0; 12];
    stream.read_exact(&mut status).unwrap();
    assert_eq!(&status, b"HTTP/1.1 200");
    stream.read_exact(&mut [0; 4_096]).is_ok()
}

#[tokio::test]
async fn unread_answers_to_posts_and_events_keep_further_requests_out() {
    for accept in ["application/json", "text/event-stream"] {
        let server = with_large_answers(1);
        let echo = async || call(&server, "POST", "/api/v1/rpc/demo:echo", "", None, &[]).await.status;
        let deaf = ask_for_much(&server, 2, accept);
        assert!(deaf.iter().all(begins), "{accept}");
        assert_eq!(echo().await, 503, "{accept}");
        drop(deaf);
        found("the memory is free again", async || (echo().await == 200).then_some(())).await;
    }
}

#[test]
fn requests_that_were_admitted_together_are_disconnected_at_twice_the_share() {
    for accept in ["application/json", "text/event-stream"] {
        let server = with_large_answers(6);
        let deaf = ask_for_much(&server, 6, accept);
        assert_eq!(deaf.iter().filter(|stream| begins(stream)).count(), 4, "{accept}");
    }
}
