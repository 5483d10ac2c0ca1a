//! The memory of parsed GraphQL requests and of their events, on each transport.

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use helios::base::ByteSize;
use helios::testing::{MockFrame, MockWebSocket, TestServer};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::client_eviction::{counted, server};
use crate::rest::call;
use crate::wait::{PATIENCE, found, gated_server, until};

const GATED: &str = r#"mutation { call(method: "gated:echo", payload: 1) }"#;

/// A subscription whose document takes a quarter of a megabyte.
fn large_subscription() -> Value {
    let unused = format!("query Q {{ {} }}", "__typename ".repeat(900));
    let query = format!(r#"subscription S {{ keyChanges(prefix: "a") }} {unused}"#);
    json!({ "query": query, "operationName": "S" })
}

async fn graphql(server: &TestServer) -> MockWebSocket {
    let url = format!("ws://{}/graphql", server.address());
    let mut socket = MockWebSocket::connect_with(&url, "graphql-transport-ws").await;
    socket.send_text(r#"{"type":"connection_init"}"#).await;
    socket.receive().await;
    socket
}

fn operation(id: usize, payload: &Value) -> String {
    json!({ "type": "subscribe", "id": id.to_string(), "payload": payload }).to_string()
}

#[tokio::test]
async fn the_parsed_queries_of_graphql_subscriptions_count() {
    let server = server();
    let mut socket = graphql(&server).await;
    for id in 0..5 {
        socket.send_text(operation(id, &large_subscription())).await;
    }
    assert!(matches!(socket.receive().await, MockFrame::Close { code: 1013, .. }));
    until("nothing counts", || counted(&server) == 0).await;
}

#[tokio::test]
async fn a_graphql_operation_waits_while_others_have_large_variables_or_queries() {
    let variables = json!({ "query": GATED, "variables": { "unused": vec![json!({ "": 0 }); 30_000] } });
    let unused = format!(r#"mutation B {{ call(method: "", payload: [{}]) }}"#, "{a:0}".repeat(19_000));
    let literals =
        json!({ "query": GATED.replace("mutation", "mutation A") + &unused, "operationName": "A" });
    for large in [variables, literals] {
        let (server, gate) = gated_server(|_| {});
        let mut socket = graphql(&server).await;
        socket.send_text(operation(0, &large)).await;
        socket.send_text(operation(1, &json!({ "query": "{ __typename }" }))).await;
        until("it counts", || counted(&server) > 16 << 20).await;
        gate.add_permits(1);
        assert!(matches!(socket.receive().await, MockFrame::Text(text) if text.contains(r#""call":1"#)));
    }
}

#[tokio::test]
async fn events_count_no_more_once_they_are_sent() {
    let server = TestServer::start();
    let (mut socket, mut peer) = (graphql(&server).await, server.plain_peer().await);
    socket.send_text(operation(0, &large_subscription())).await;
    let one = found("it counts", async || Some(counted(&server)).filter(|bytes| *bytes > 100_000)).await;
    let change = json!({ "key": "a", "value": "x".repeat(500_000) });
    found("it gets a change", async || {
        peer.request("kv:set", &change).await.unwrap();
        timeout(Duration::from_millis(500), socket.receive()).await.ok()
    })
    .await;
    let mut other = graphql(&server).await;
    other.send_text(operation(0, &large_subscription())).await;
    let is_twice = || counted(&server).abs_diff(2 * one) < 50_000;
    until("two subscriptions count, and nothing else", is_twice).await;
}

/// Everything that the server writes for a request of an event stream, until it closes the socket.
async fn event_stream(server: &TestServer, body: &Value, connection: &str) -> String {
    let body = body.to_string();
    let request = format!(
        "POST /graphql HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\
         Connection: {connection}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    let (mut stream, mut answer) = (TcpStream::connect(server.address()).await.unwrap(), String::new());
    stream.write_all(request.as_bytes()).await.unwrap();
    timeout(PATIENCE, stream.read_to_string(&mut answer)).await.unwrap().unwrap();
    answer
}

#[tokio::test]
async fn an_evicted_event_stream_loses_its_connection_and_is_not_complete() {
    let server = TestServer::start_with(|config| config.connections.memory_max = ByteSize::kib(100), |it| it);
    let mut body = large_subscription();
    body["query"] = format!("{} mutation Unused {{ __typename }}", body["query"].as_str().unwrap()).into();
    let answer = event_stream(&server, &body, "keep-alive").await;
    assert!(!answer.contains("event:"), "{answer}");
}

#[tokio::test]
async fn an_evicted_mutation_is_complete_so_that_its_client_does_not_repeat_it() {
    let (server, _gate) = gated_server(|config| config.connections.memory_max = ByteSize::kib(100));
    let body = json!({ "query": GATED, "variables": { "unused": "x".repeat(300_000) } });
    let answer = event_stream(&server, &body, "close").await;
    assert!(answer.contains("errors") && answer.contains("event: complete"), "{answer}");
}

/// Variables of less than a megabyte that take about `mib` MiB when parsed.
fn nested_lists(mib: usize) -> Value {
    json!({ "lists": vec![(0..100).fold(json!(0), |inner, _| json!([inner])); mib * 1024 / 50] })
}

/// A mutation that waits at the gate, with [`nested_lists`] as its argument.
fn with_argument(mib: usize) -> Value {
    let query = r#"mutation($lists: JSON) { call(method: "gated:echo", payload: $lists) }"#;
    json!({ "query": query, "variables": nested_lists(mib) })
}

#[tokio::test]
async fn large_http_requests_are_refused_while_others_of_their_address_have_its_memory() {
    let (server, gate) = gated_server(|config| config.gateway.trusted_proxies = vec!["127.0.0.1".to_owned()]);
    let status = async |address: &str, body: &Value| {
        call(&server, "POST", "/graphql", "", Some(body), &[("x-forwarded-for", address)]).await.status
    };
    let large = json!({ "query": "{ __typename }", "variables": nested_lists(100) });
    let batch = json!([{ "query": GATED }, large]);
    let mut running = FuturesUnordered::from_iter([(); 3].map(|()| status("10.0.0.1", &batch)));
    assert_eq!(running.next().await, Some(503));
    assert_eq!(status("10.0.0.1", &json!({ "query": "{ __typename }" })).await, 200);
    assert_eq!(status("10.0.0.2", &large).await, 200);
    gate.add_permits(3);
    assert_eq!(running.collect::<Vec<_>>().await, [200, 200]);
    assert_eq!(status("10.0.0.1", &batch).await, 200, "they have given it back");
}

#[tokio::test]
async fn the_copies_of_an_argument_count() {
    let (server, _gate) = gated_server(|_| {});
    let post = async |body: &Value| call(&server, "POST", "/graphql", "", Some(body), &[]).await.json();
    let (fits_once, never_fits) = (with_argument(70), with_argument(130));
    let error = post(&never_fits).await["errors"][0].take();
    assert_eq!(error["message"], "the request takes more than 256 MiB when parsed: send fewer values");
    let mut running = FuturesUnordered::from_iter([post(&fits_once), post(&fits_once)]);
    assert_eq!(running.next().await.unwrap()["errors"][0]["extensions"]["code"], "METHOD_BUSY");
}

#[tokio::test]
async fn an_argument_in_a_fragment_counts_as_one_without() {
    let server = TestServer::start();
    let query =
        r#"mutation($lists: JSON) { ...F } fragment F on Mutation { call(method: "a:b", payload: $lists) }"#;
    let body = json!({ "query": query, "variables": nested_lists(100) });
    let answer = call(&server, "POST", "/graphql", "", Some(&body), &[]).await.json();
    assert_eq!(answer["errors"][0]["extensions"]["code"], "METHOD_NOT_FOUND");
}

#[tokio::test]
async fn mutations_over_event_streams_share_the_budget_of_http() {
    let ((server, _gate), body) = (gated_server(|_| {}), with_argument(70));
    let mut running = FuturesUnordered::from_iter([(); 2].map(|()| event_stream(&server, &body, "close")));
    let refused = running.next().await.unwrap();
    assert!(refused.contains("too many large requests"), "{refused}");
}
