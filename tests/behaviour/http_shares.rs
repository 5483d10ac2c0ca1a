//! A client behind a trusted proxy has the same share of the HTTP limits as any other.

use std::io::Read;
use std::net::{TcpListener, TcpStream};

use helios::base::ByteSize;
use helios::config::Config;
use helios::testing::TestServer;
use serde_json::json;

use crate::http_crowd::crowd;
use crate::rest::call;
use crate::wait::{PATIENCE, found};

const GREEDY: &str = "192.0.2.1";
const FORGING: &str = "192.0.2.1\r\nforwarded: for=192.0.2.99";
const ECHO: &str = "/api/v1/rpc/demo:echo";

/// An address may have 16 slots, 4 event streams and 16 MiB.
fn behind_proxy(proxy: &str) -> TestServer {
    let configure = |config: &mut Config| {
        let gateway = &mut config.gateway;
        gateway.listen.set_ip(proxy.parse().unwrap());
        gateway.trusted_proxies = vec![proxy.into()];
        (gateway.http_connections_max, gateway.http_waiting_max) = (32, 8);
        gateway.http_memory_max = ByteSize::mib(32);
    };
    TestServer::start_with(configure, |builder| builder)
}

fn head(request: &str, client: &str, more: &str) -> String {
    format!("{request} HTTP/1.1\r\nhost: localhost\r\nx-forwarded-for: {client}\r\n{more}\r\n")
}

fn unfinished_bodies(server: &TestServer, client: &str, count: usize, bytes: usize) -> Vec<TcpStream> {
    let more = "content-type: application/json\r\ncontent-length: 10000000\r\n";
    crowd(server, count, &(head(&format!("POST {ECHO}"), client, more) + &" ".repeat(bytes)), false)
}

fn status(mut stream: &TcpStream) -> Option<u16> {
    let mut line = [0; 12];
    stream.read_exact(&mut line).ok()?;
    String::from_utf8_lossy(&line[9..]).parse().ok()
}

/// Waits until one of the connections has an answer, and returns its status.
async fn first_status(sent: &[TcpStream]) -> u16 {
    sent.iter().for_each(|stream| stream.set_nonblocking(true).unwrap());
    found("one is answered", async || sent.iter().find_map(status)).await
}

#[tokio::test]
async fn unfinished_requests_take_half_of_the_slots_also_with_a_forged_header() {
    for client in [GREEDY, FORGING] {
        let server = behind_proxy("127.0.0.1");
        let sent = unfinished_bodies(&server, client, 17, 1);
        assert_eq!(first_status(&sent).await, 503);
        let upgrade = "connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\n\
                       sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\n";
        let handshake =
            async |client| first_status(&crowd(&server, 1, &head("GET /ws", client, upgrade), false)).await;
        assert_eq!([handshake(client).await, handshake("192.0.2.2").await], [503, 101]);
        drop(sent);
        found("its share is free again", async || (handshake(client).await == 101).then_some(())).await;
    }
}

#[tokio::test]
async fn unfinished_bodies_take_half_of_the_memory() {
    let (server, large) = (behind_proxy("127.0.0.1"), json!("x".repeat(5 << 20)));
    let sent = unfinished_bodies(&server, GREEDY, 3, 7 << 20);
    assert_eq!(first_status(&sent).await, 503);
    let other = call(&server, "POST", ECHO, "", Some(&large), &[("x-forwarded-for", "192.0.2.2")]).await;
    assert_eq!(other.status, 200);
}

#[test]
fn event_streams_take_half_of_their_places_behind_an_ipv4_or_ipv6_proxy() {
    for proxy in ["127.0.0.1", "::1"].into_iter().filter(|proxy| TcpListener::bind((*proxy, 0)).is_ok()) {
        let (server, mut open) = (behind_proxy(proxy), Vec::new());
        let follow = |client| {
            let request = head("GET /api/v1/topics/demo:a/stream", client, "");
            open.extend(crowd(&server, 1, &request, false));
            open.last().inspect(|stream| stream.set_read_timeout(Some(PATIENCE)).unwrap()).and_then(status)
        };
        let statuses = [GREEDY, GREEDY, GREEDY, GREEDY, GREEDY, "192.0.2.2"].map(follow);
        assert_eq!(statuses, [200, 200, 200, 200, 503, 200].map(Some), "{proxy}");
    }
}
