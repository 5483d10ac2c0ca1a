//! A client that asks for much work at once shares its thread with the others.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::SinkExt;
use helios::dispatch::{Context, MethodError};
use helios::protocol::{Codec, Outgoing, Raw, RequestId, SUBPROTOCOL_JSON, SUBPROTOCOL_RESUME};
use helios::testing::TestServer;
use parking_lot::Mutex;
use serde_json::Value;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;

use crate::wait::until;

const REQUESTS: usize = 150;

fn request(number: usize) -> String {
    let (id, payload, mut text) = (RequestId::generate(), number.to_string(), Vec::new());
    let payload = Some(Raw::json(&payload));
    let request = Outgoing::Request { id: &id, method: "test:busy", payload, peer: None, trace: None };
    Codec::Json.encode(&request, 1, &mut text).unwrap();
    String::from_utf8(text).unwrap()
}

/// Pipelines requests of 15 ms each: they run in order, and another client is answered meanwhile.
async fn pipeline(subprotocols: &str) {
    let done = Arc::new(Mutex::new(Vec::new()));
    let (noted, count) = (Arc::clone(&done), || done.lock().len());
    let busy = move |_: Context, number: usize| {
        let began = Instant::now();
        while began.elapsed() < Duration::from_millis(15) {}
        noted.lock().push(number);
        async { Ok::<_, MethodError>(()) }
    };
    let server =
        TestServer::start_with(|config| config.gateway.workers = 1, |it| it.method("test:busy", busy));
    let (mut other, mut handshake) = (server.peer().await, server.ws_url().into_client_request().unwrap());
    handshake.headers_mut().insert("sec-websocket-protocol", subprotocols.parse().unwrap());
    let (mut greedy, _) = tokio_tungstenite::connect_async(handshake).await.unwrap();
    for number in 0..REQUESTS {
        greedy.feed(request(number).into()).await.unwrap();
    }
    greedy.flush().await.unwrap();
    until("they have begun", || count() > 0).await;
    other.request("system:ping", &Value::Null).await.unwrap();
    assert!(count() < REQUESTS);
    until("the rest is done", || count() == REQUESTS).await;
    assert!(done.lock().is_sorted());
}

#[tokio::test]
async fn a_pipeline_of_slow_requests_leaves_time_for_other_clients() {
    pipeline(SUBPROTOCOL_JSON).await;
}

#[tokio::test]
async fn so_do_requests_that_were_buffered_until_their_session_was_found() {
    pipeline(&format!("{SUBPROTOCOL_JSON}, {SUBPROTOCOL_RESUME}")).await;
}
