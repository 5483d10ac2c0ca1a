//! Bodies that are never finished and answers that nobody takes keep a share of the memory and no
//! more.

use std::io::Read;
use std::path::Path;
use std::sync::Arc;

use helios::base::ByteSize;
use helios::testing::TestServer;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;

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

/// A connection over TLS that speaks HTTP/2, byte by byte.
async fn http2(server: &TestServer, authority: &Path) -> TlsStream<TcpStream> {
    let mut roots = rustls::RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(authority).unwrap()).unwrap();
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = rustls::ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let mut config = config.unwrap().with_root_certificates(roots).with_no_client_auth();
    config.alpn_protocols = vec![b"h2".to_vec()];
    let socket = TcpStream::connect(server.address()).await.unwrap();
    let name = ServerName::try_from("127.0.0.1").unwrap();
    tokio_rustls::TlsConnector::from(Arc::new(config)).connect(name, socket).await.unwrap()
}

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = (payload.len() as u32).to_be_bytes();
    [&length[1..], &[kind, flags][..], &stream.to_be_bytes()[..], payload].concat()
}

#[tokio::test]
async fn streams_that_take_nothing_take_a_share() {
    const STREAMS: u32 = 200;
    let (cert, key) = crate::tls::files("streams");
    let paths = (cert.clone(), key);
    let configure = move |config: &mut helios::config::Config| {
        (config.gateway.tls.cert, config.gateway.tls.key) = paths;
        config.gateway.http_memory_max = ByteSize::mib(32);
    };
    let server = TestServer::start_with(configure, |builder| builder);
    let mut socket = http2(&server, &cert).await;
    // A window of nothing: answers begin, and no byte of them is taken.
    let mut sent = [&b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"[..], &frame(4, 0, 0, &[0, 4, 0, 0, 0, 0])].concat();
    let path = b"/docs/swagger-ui-bundle.js";
    // GET, https, the path, and the authority "x".
    let head = [&[0x82, 0x87, 0x04, path.len() as u8][..], &path[..], &[0x01, 1, b'x'][..]].concat();
    (0..STREAMS).for_each(|number| sent.extend(frame(1, 5, 2 * number + 1, &head)));
    socket.write_all(&sent).await.unwrap();
    let heads = async {
        let (mut heads, mut fine) = (0, 0);
        while heads < STREAMS {
            let mut start = [0; 9];
            socket.read_exact(&mut start).await.unwrap();
            let mut payload = vec![0; u32::from_be_bytes([0, start[0], start[1], start[2]]) as usize];
            socket.read_exact(&mut payload).await.unwrap();
            if start[3] == 1 {
                heads += 1;
                // 0x88 is ":status: 200".
                fine += u32::from(payload[0] == 0x88);
            }
        }
        fine
    };
    let fine = tokio::time::timeout(PATIENCE, heads).await.expect("every stream is answered");
    assert!((1..30).contains(&fine), "{fine} of {STREAMS} answers wait in memory");
}
