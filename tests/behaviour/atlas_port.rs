//! The port of the store as a port: encryption, who may open it to whom, and its end.

use std::sync::Arc;
use std::time::Duration;

use helios::base::DurationOption;
use helios::redis::AtlasOptions;
use helios::testing::TestServer;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::tls::files;
use crate::topics::{publication, subscribe};
use crate::wait::until;

#[tokio::test]
async fn it_speaks_tls() {
    let (cert, key) = files("atlas");
    let paths = (cert.clone(), key.clone());
    let server = TestServer::start_with(
        move |config| {
            config.atlas.listen = "127.0.0.1:0".into();
            (config.atlas.tls.cert, config.atlas.tls.key) = paths;
        },
        |builder| builder,
    );
    let mut roots = rustls::RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(&cert).unwrap()).unwrap();
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let stream = TcpStream::connect(server.atlas_address().unwrap()).await.unwrap();
    let name = ServerName::try_from("localhost").unwrap();
    let mut stream = TlsConnector::from(Arc::new(config)).connect(name, stream).await.unwrap();
    let value = "x".repeat(100_000);
    let sent = format!("*3\r\n$3\r\nSET\r\n$1\r\na\r\n$100000\r\n{value}\r\nSTRLEN a\r\nQUIT\r\n");
    stream.write_all(sent.as_bytes()).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    assert_eq!(answer, "+OK\r\n:100000\r\n+OK\r\n");
    [cert, key].iter().for_each(|path| std::fs::remove_file(path).unwrap());
}

#[tokio::test]
async fn a_pipeline_reads_its_own_writes_in_a_store_so_large_that_keys_are_prefetched() {
    let server =
        TestServer::start_with(|config| config.atlas.listen = "127.0.0.1:0".into(), |builder| builder);
    let (mut sent, mut wanted) = (String::new(), String::new());
    for n in 0..5_000 {
        sent += &format!("SET k{n} old\r\n");
        wanted += "+OK\r\n";
    }
    for n in 0..100 {
        sent += &format!("GET k{n}\r\nGET none\r\nSET k{n} new\r\nMGET k{n} k4999\r\nMGET none\r\n");
        wanted += "$3\r\nold\r\n$-1\r\n+OK\r\n*2\r\n$3\r\nnew\r\n$3\r\nold\r\n*1\r\n$-1\r\n";
    }
    let mut stream = TcpStream::connect(server.atlas_address().unwrap()).await.unwrap();
    let (mut reader, mut writer) = stream.split();
    let mut answer = vec![0; wanted.len()];
    tokio::try_join!(writer.write_all(sent.as_bytes()), reader.read_exact(&mut answer)).unwrap();
    assert_eq!(String::from_utf8(answer).unwrap(), wanted);
    assert!(server.store().view().outgrows_cache());
}

#[test]
fn it_is_opened_to_others_only_with_a_password_or_tls() {
    let problems = |listen: &str, password: &str| {
        let options = AtlasOptions { listen: listen.into(), password: password.into(), ..Default::default() };
        options.problems().into_iter().map(|(key, text)| format!("{key}: {text}")).collect::<Vec<_>>()
    };
    assert_eq!(problems("", ""), [""; 0]);
    assert_eq!(problems("127.0.0.1:6379", ""), [""; 0]);
    assert_eq!(problems("[::1]:6379", ""), [""; 0]);
    assert_eq!(problems("0.0.0.0:6379", "secret"), [""; 0]);
    assert_eq!(
        problems("0.0.0.0:6379", ""),
        ["listen: 0.0.0.0:6379 can be reached by others: set a password, accounts or TLS"]
    );
    assert!(problems("6379", "")[0].starts_with("listen: \"6379\" is not an address and a port"));
}

#[tokio::test]
async fn a_silent_connection_is_closed_if_that_is_configured() {
    let server = TestServer::start_with(
        |config| {
            config.atlas.listen = "127.0.0.1:0".into();
            config.atlas.idle_timeout = DurationOption::secs(2);
        },
        |builder| builder,
    );
    let mut stream = TcpStream::connect(server.atlas_address().unwrap()).await.unwrap();
    stream.write_all(b"PING\r\n").await.unwrap();
    let mut answer = String::new();
    tokio::time::timeout(Duration::from_secs(20), stream.read_to_string(&mut answer)).await.unwrap().unwrap();
    assert_eq!(answer, "+PONG\r\n");
    let atlas = server.metrics().group::<helios::store::AtlasMetrics>();
    assert_eq!(atlas.connections_refused.with_label_values(&["idle"]).get(), 1);
    until("it is counted out", || atlas.connections.get() == 0).await;
}

#[tokio::test]
async fn at_the_end_what_was_asked_is_answered_and_connections_are_closed() {
    let mut server = TestServer::start_with(|config| config.atlas.listen = "127.0.0.1:0".into(), |b| b);
    let mut stream = TcpStream::connect(server.atlas_address().unwrap()).await.unwrap();
    stream.write_all(b"SET a 1\r\n").await.unwrap();
    let mut answer = [0; 5];
    stream.read_exact(&mut answer).await.unwrap();
    let drained = server.drain();
    let mut rest = Vec::new();
    stream.read_to_end(&mut rest).await.unwrap();
    assert_eq!((&answer, rest.as_slice()), (b"+OK\r\n", &b""[..]));
    tokio::task::spawn_blocking(move || drained.recv()).await.unwrap().unwrap();
}

fn server_with_login_timeout() -> TestServer {
    let change = |config: &mut helios::config::Config| {
        config.atlas.listen = "127.0.0.1:0".into();
        config.atlas.password = "p".into();
        config.atlas.login_timeout = DurationOption::secs(2);
    };
    TestServer::start_with(change, |builder| builder)
}

#[tokio::test]
async fn a_caller_that_does_not_say_the_password_in_time_leaves_the_place_to_others() {
    let server = server_with_login_timeout();
    let connect = async || TcpStream::connect(server.atlas_address().unwrap()).await.unwrap();
    let (mut silent, mut noisy, mut known) = (connect().await, connect().await, connect().await);
    known.write_all(b"AUTH p\r\n").await.unwrap();
    let mut answer = [0; 5];
    known.read_exact(&mut answer).await.unwrap();
    assert_eq!(&answer, b"+OK\r\n");
    // Saying something else is not saying who one is.
    while noisy.write_all(b"PING\r\n").await.is_ok() {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let mut rest = Vec::new();
    let _ = silent.read_to_end(&mut rest).await;
    known.write_all(b"PING\r\n").await.unwrap();
    known.read_exact(&mut answer).await.unwrap();
    assert_eq!(&answer, b"+PONG");
}

#[tokio::test]
async fn the_time_to_log_in_also_ends_for_a_caller_that_reads_no_answers() {
    let server = server_with_login_timeout();
    let mut deaf = TcpStream::connect(server.atlas_address().unwrap()).await.unwrap();
    // Long errors fill the buffers of the socket well within that time.
    let commands = b"HELLO\r\n".repeat(10_000);
    let refused = async { while deaf.write_all(&commands).await.is_ok() {} };
    tokio::time::timeout(std::time::Duration::from_secs(30), refused).await.unwrap();
}

#[tokio::test]
async fn topics_are_channels_if_that_is_wanted() {
    let server = TestServer::start_with(
        |config| {
            config.atlas.listen = "127.0.0.1:0".into();
            config.atlas.topics = vec!["demo:*".into()];
        },
        |builder| builder,
    );
    let mut peer = server.peer().await;
    subscribe(&mut peer, "demo:a").await;
    let address = server.atlas_address().unwrap();
    let mut subscriber = TcpStream::connect(address).await.unwrap();
    subscriber.write_all(b"SUBSCRIBE demo:a other\r\n").await.unwrap();
    expect(
        &mut subscriber,
        "*3\r\n$9\r\nsubscribe\r\n$6\r\ndemo:a\r\n:1\r\n*3\r\n$9\r\nsubscribe\r\n$5\r\nother\r\n:2\r\n",
    )
    .await;

    let mut publisher = TcpStream::connect(address).await.unwrap();
    publisher
        .write_all(b"PUBLISH demo:a hello\r\nPUBLISH demo:a '{\"a\":1}'\r\nPUBLISH other x\r\n")
        .await
        .unwrap();
    expect(&mut publisher, ":2\r\n:2\r\n:1\r\n").await;
    assert_eq!(publication(&mut peer).await.1, json!("hello"));
    assert_eq!(publication(&mut peer).await.1, json!({ "a": 1 }));
    peer.request("topic:publish", &json!({ "topic": "demo:a", "data": "back" })).await.unwrap();
    let message =
        |data: &str| format!("*3\r\n$7\r\nmessage\r\n$6\r\ndemo:a\r\n${}\r\n{data}\r\n", data.len());
    let other = "*3\r\n$7\r\nmessage\r\n$5\r\nother\r\n$1\r\nx\r\n";
    let mut received =
        vec![0; message("hello").len() + message("{\"a\":1}").len() + message("back").len() + other.len()];
    subscriber.read_exact(&mut received).await.unwrap();
    let received = String::from_utf8(received).unwrap();
    // Other channels need no topic, and so may be faster.
    let topics = received.replace(other, "");
    assert_eq!(topics, message("hello") + &message("{\"a\":1}") + &message("back"));

    // No double can hold this number, so it arrives as a text.
    publisher.write_all(b"PUBLISH demo:a 1e400\r\n").await.unwrap();
    expect(&mut publisher, ":2\r\n").await;
    expect(&mut subscriber, &message("1e400")).await;
}

async fn expect(stream: &mut TcpStream, wanted: &str) {
    let mut received = vec![0; wanted.len()];
    stream.read_exact(&mut received).await.unwrap();
    assert_eq!(String::from_utf8_lossy(&received), wanted);
}
