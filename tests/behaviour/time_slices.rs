//! A client that asks for much work at once shares its thread with the others.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::SinkExt;
use helios::app::HeliosBuilder;
use helios::dispatch::{Context, MethodError};
use helios::protocol::{Codec, Outgoing, Raw, RequestId, SUBPROTOCOL_JSON, SUBPROTOCOL_RESUME};
use helios::testing::TestServer;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream};

use crate::accounts::{admin, logged_in, peer_of, server_of, text};
use crate::wait::until;

const REQUESTS: usize = 150;

const SUBPROTOCOLS: &str = "sec-websocket-protocol";

fn request(number: usize) -> String {
    let (id, payload, mut text) = (RequestId::generate(), number.to_string(), Vec::new());
    let payload = Some(Raw::json(&payload));
    let request = Outgoing::Request { id: &id, method: "test:busy", payload, peer: None, trace: None };
    Codec::Json.encode(&request, 1, &mut text).unwrap();
    String::from_utf8(text).unwrap()
}

/// The numbers of the requests that have run.
type Done = Arc<Mutex<Vec<usize>>>;

/// A server with one thread, and a method that takes 15 ms of it.
fn busy_server() -> (TestServer, Done) {
    let done = Done::default();
    let noted = Arc::clone(&done);
    let busy = move |_: Context, number: usize| {
        let began = Instant::now();
        while began.elapsed() < Duration::from_millis(15) {}
        noted.lock().push(number);
        async { Ok::<_, MethodError>(()) }
    };
    let build = |builder: HeliosBuilder| builder.method("test:busy", busy);
    (server_of(|config| config.gateway.workers = 1, build), done)
}

/// Connects with these headers, and sends all requests at once.
async fn pipeline(
    server: &TestServer,
    headers: &[(&'static str, &str)],
    requests: usize,
) -> WebSocketStream<MaybeTlsStream<TcpStream>> {
    let mut handshake = server.ws_url().into_client_request().unwrap();
    for (name, value) in headers {
        handshake.headers_mut().insert(*name, value.parse().unwrap());
    }
    let (mut greedy, _) = tokio_tungstenite::connect_async(handshake).await.unwrap();
    for number in 0..requests {
        greedy.feed(request(number).into()).await.unwrap();
    }
    greedy.flush().await.unwrap();
    greedy
}

/// The requests run in order, and another client is answered meanwhile.
async fn shares_its_thread(subprotocols: &str) {
    let (server, done) = busy_server();
    let (mut other, count) = (server.peer().await, || done.lock().len());
    let _greedy = pipeline(&server, &[(SUBPROTOCOLS, subprotocols)], REQUESTS).await;
    until("they have begun", || count() > 0).await;
    other.request("system:ping", &Value::Null).await.unwrap();
    assert!(count() < REQUESTS);
    until("the rest is done", || count() == REQUESTS).await;
    assert!(done.lock().is_sorted());
}

#[tokio::test]
async fn a_pipeline_of_slow_requests_leaves_time_for_other_clients() {
    shares_its_thread(SUBPROTOCOL_JSON).await;
}

#[tokio::test]
async fn so_do_requests_that_were_buffered_until_their_session_was_found() {
    shares_its_thread(&format!("{SUBPROTOCOL_JSON}, {SUBPROTOCOL_RESUME}")).await;
}

#[tokio::test]
async fn queued_requests_do_not_run_once_their_user_is_disabled() {
    for has_left in [false, true] {
        let (server, done) = busy_server();
        let bearer = format!("Bearer {}", text(&logged_in(&server, "ann").await["accessToken"]));
        let mut root = peer_of(&server, &admin(&server).await).await;
        until("only the administrator is there", || server.starlings().count() == 1).await;
        let buffering = format!("{SUBPROTOCOL_JSON}, {SUBPROTOCOL_RESUME}");
        let greedy =
            pipeline(&server, &[(SUBPROTOCOLS, &buffering), ("authorization", &bearer)], 1_000).await;
        until("they have begun", || done.lock().len() > 10).await;
        if has_left {
            drop(greedy);
            until("the session has ended", || server.starlings().count() == 1).await;
        }
        root.request("users:disable", &json!({ "user": "ann" })).await.unwrap();
        let before = done.lock().len();
        until("the queue is empty", || server.connection_metrics().in_flight.get() == 0).await;
        assert_eq!(done.lock().len(), before, "has left: {has_left}");
    }
}

#[tokio::test]
async fn a_pipeline_of_http_requests_shares_its_thread() {
    let server = server_of(|config| config.gateway.workers = 1, |builder| builder);
    let (mut other, mut greedy) = (server.peer().await, TcpStream::connect(server.address()).await.unwrap());
    let request = "HEAD /docs/swagger-ui.css HTTP/1.1\r\nHost: localhost\r\nAccept-Encoding: br\r\n\r\n";
    greedy.write_all(request.repeat(REQUESTS).as_bytes()).await.unwrap();
    let count = || {
        let metrics = server.metrics().render();
        let line = metrics.lines().find(|line| line.contains("requests_total{") && line.contains("/docs/"));
        line.and_then(|line| line.rsplit(' ').next()?.parse().ok()).unwrap_or(0)
    };
    until("they have begun", || count() > 0).await;
    other.request("system:ping", &Value::Null).await.unwrap();
    assert!(count() < REQUESTS);
}
