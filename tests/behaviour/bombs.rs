//! Short inputs that would overflow the stack or take all memory, either of which ends the process.

use data_encoding::HEXLOWER;
use futures_util::{SinkExt, StreamExt};
use helios::client::{Client, ClientError};
use helios::testing::{MockStarling, TestServer};
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::client::IntoClientRequest;

use crate::atlas_doors::send;
use crate::rest::call;
use crate::restarts::Server;

/// A server whose memory is measured. Otherwise its allocator would keep free pages for seconds.
pub(crate) const MEASURED: [(&str, &str); 2] =
    [("HELIOS__GATEWAY__WORKERS", "1"), ("_RJEM_MALLOC_CONF", "dirty_decay_ms:0")];

/// JSON of 4,800 levels: `serde_json` parses the text at this key again, with a new limit of 128.
fn nested_texts() -> String {
    (0..40).fold("1".to_owned(), |inner, _| {
        let (open, close) = ("[".repeat(120), "]".repeat(120));
        let inner = inner.replace('\\', "\\u005c").replace('"', "\\u0022");
        format!(r#"{open}{{"$serde_json::private::RawValue":"{inner}"}}{close}"#)
    })
}

/// Sends a message on a WebSocket, and reads until the server closes it or mentions the key.
async fn refused_on_socket(server: &TestServer, path: &str, subprotocol: Option<&str>, message: String) {
    let mut request = format!("ws://{}{path}", server.address()).into_client_request().unwrap();
    if let Some(subprotocol) = subprotocol {
        request.headers_mut().insert("sec-websocket-protocol", subprotocol.parse().unwrap());
    }
    let (mut socket, _) = tokio_tungstenite::connect_async(request).await.unwrap();
    socket.send(message.into()).await.unwrap();
    while socket.next().await.is_some_and(|it| it.is_ok_and(|it| !it.to_string().contains("reserved"))) {}
}

#[tokio::test]
async fn no_door_parses_json_texts_within_each_other() {
    let server =
        TestServer::start_with(|config| config.atlas.listen = "127.0.0.1:0".into(), |builder| builder);
    let (bomb, mut peer) = (nested_texts(), server.peer().await);
    let in_query = bomb.replace('"', "%22").replace('\\', "%5C");
    for path in ["/graphql?query=x&variables=", "/api/v1/topics/a:b/stream?filter=", "/api/v1/jobs?limit="] {
        assert_eq!(
            call(&server, "GET", &format!("{path}{in_query}"), "", None, &[]).await.status,
            400,
            "{path}"
        );
    }
    let post = crate::http::agent().post(format!("{}/graphql", server.http_url()));
    assert_eq!(post.content_type("application/json").send(&bomb).unwrap().status(), 400);
    let init = format!(r#"{{"type":"connection_init","payload":{bomb}}}"#);
    refused_on_socket(&server, "/graphql", Some("graphql-transport-ws"), init).await;
    refused_on_socket(&server, "/socket.io/?EIO=4&transport=websocket", None, format!("40{bomb}")).await;
    refused_on_socket(&server, "/stream", None, bomb.clone()).await;
    let line = format!("{{\"cmd\":\"PING\",\"extra\":{bomb}}}\n");
    assert!(send(&server, line.as_bytes()).await.contains("are reserved"));
    // As a text, it is a value like any other.
    peer.request("kv:set", &json!({ "key": "a", "value": bomb, "encoding": "utf8" })).await.unwrap();
    assert_eq!(peer.request("kv:get", &json!({ "key": "a" })).await.unwrap()["value"], bomb);
}

#[tokio::test]
async fn a_long_name_in_a_universe_is_refused_before_each_of_its_members_copies_it() {
    let server = TestServer::start();
    let (name, members) = ("k".repeat(400_000), Value::from_iter((0..1_000).map(|at| (format!("{at}"), 0))));
    let error = server.peer().await.request("universe:create", &json!({ "state": { name: members } })).await;
    // The length of the name itself, not that of a path below it.
    assert!(format!("{error:?}").contains("400001"), "{error:?}");
}

/// Parsed, each of these takes 120 times its bytes.
#[tokio::test]
async fn what_anonymous_clients_leave_on_the_server_takes_memory_like_its_text() {
    let directory = tempfile::tempdir().unwrap();
    let server = Server::start_with(directory.path(), &MEASURED);
    let objects = json!(vec![(0..20).fold(json!(0), |inner, _| json!({ "": inner })); 600]);
    let (before, mut kept) = (server.resident_bytes(), Vec::new());
    for _ in 0..50 {
        let mut session = MockStarling::connect(&server.url).await;
        session.request("starling:set", json!({ "name": "a", "value": objects })).await.unwrap();
        let url = server.url.replace("/ws", "/socket.io/?EIO=4&transport=websocket");
        let (mut socket, _) = tokio_tungstenite::connect_async(url).await.unwrap();
        socket.send(format!(r#"451-["never gets its attachment",{objects}]"#).into()).await.unwrap();
        kept.push((session, socket));
    }
    let grown = server.resident_bytes().saturating_sub(before) >> 20;
    assert!(grown < 200, "{grown} MiB for 6 MiB of text");
}

#[cfg(feature = "jemalloc")]
#[tokio::test]
async fn the_memory_of_one_parsed_message_is_reused_for_the_next() {
    let directory = tempfile::tempdir().unwrap();
    // No page is given back, however slow the test is.
    let server =
        Server::start_with(directory.path(), &[MEASURED[0], ("_RJEM_MALLOC_CONF", "dirty_decay_ms:-1")]);
    let value = json!({ "name": "a", "value": vec![json!({ "": 0 }); 9_000] });
    let (before, mut kept) = (server.resident_bytes(), Vec::new());
    for _ in 0..60 {
        let mut session = MockStarling::connect(&server.url).await;
        session.request("starling:set", value.clone()).await.unwrap();
        kept.push(session);
    }
    let grown = server.resident_bytes().saturating_sub(before) >> 20;
    assert!(grown < 120, "{grown} MiB for 4 MiB of text");
}

#[tokio::test]
async fn research_bounds_its_findings_and_its_pages() {
    let server = TestServer::start();
    let mut peer = server.peer().await;
    let claim = json!({ "text": "a=2 ".repeat(1_250), "domain": "ml", "depth": 2 });
    assert!(peer.request("research:examine", &claim).await.unwrap().to_string().len() < 30_000);
    let list = vec!["🔭".repeat(2_000); 50];
    let large =
        json!({ "text": "Large claims are heavy", "domain": "ml", "evidence": list, "predictions": list });
    for _ in 0..22 {
        peer.request("research:createHypothesis", &large).await.unwrap();
    }
    let error = peer.request("research:hypotheses", &Value::Null).await.unwrap_err();
    assert!(format!("{error:?}").contains("ask for fewer"), "{error:?}");
    let padded = json!({ "hypothesis": format!("Padding is not free{}", " ".repeat(5_000)) });
    let error = peer.request("research:recordFailure", &padded).await.unwrap_err();
    assert!(format!("{error:?}").contains("not 5019"), "{error:?}");
    peer.request("research:export", &json!({ "kind": "hypotheses", "format": "csv" })).await.unwrap();
}

#[tokio::test]
async fn a_body_of_tiny_objects_is_refused_before_it_is_parsed() {
    let server = TestServer::start();
    let post = crate::http::agent().post(format!("{}/api/v1/rpc/system:ping", server.http_url()));
    let body = format!("[{}0]", r#"{"":0},"#.repeat(500_000));
    assert_eq!(post.content_type("application/json").send(&body).unwrap().status(), 413);
}

#[tokio::test]
async fn the_body_of_a_login_is_short_on_each_route() {
    let server = TestServer::start();
    let body = json!({ "username": "a", "password": "x".repeat(70_000) }).to_string();
    for path in ["auth/login", "rpc/auth:login"] {
        let post = crate::http::agent().post(format!("{}/api/v1/{path}", server.http_url()));
        assert_eq!(post.content_type("application/json").send(&body).unwrap().status(), 413, "{path}");
    }
}

/// A server that lets everybody provide methods, and a client that provides `test:run`.
async fn provided(schema: Value) -> (TestServer, Client, Result<Value, ClientError>) {
    let server = TestServer::start_with(|config| config.services.everyone = true, |builder| builder);
    let mut peer = server.peer().await;
    let methods = json!({ "methods": [{ "name": "test:run", "schema": schema }] });
    let answer = peer.request("services:provide", &methods).await;
    (server, peer, answer)
}

/// A schema of so many definitions: `link` makes each from a reference to the next.
fn chain(length: usize, link: impl Fn(Value) -> Value, last: Value) -> Value {
    let mut all = Vec::from_iter((1..length).map(|next| link(json!({ "$ref": format!("#/$defs/{next}") }))));
    all.push(last);
    let defs = Value::from_iter(all.into_iter().enumerate().map(|(at, schema)| (at.to_string(), schema)));
    json!({ "$ref": "#/$defs/0", "$defs": defs })
}

#[tokio::test]
async fn no_schema_of_a_provider_overflows_the_stack() {
    let mut long = chain(5_000, |next| json!({ "allOf": [next] }), json!(false));
    let (_, _, answer) = provided(long.clone()).await;
    assert!(format!("{answer:?}").contains("within each other"), "{answer:?}");
    long["unevaluatedProperties"] = false.into();
    let (_, _, answer) = provided(long).await;
    assert!(format!("{answer:?}").contains("unevaluatedProperties is not supported"), "{answer:?}");
    let deepest = (0..120).fold(json!(1), |inner, _| json!([inner]));
    let recursive = json!({ "type": "array", "items": { "$ref": "#/$defs/0" } });
    for schema in [
        chain(8, |next| json!({ "oneOf": [next, false] }), recursive),
        chain(10_000, |next| json!({ "type": "array", "items": next }), json!(false)),
    ] {
        let (_server, mut peer, answer) = provided(schema).await;
        answer.unwrap();
        let error = peer.request("test:run", &deepest).await;
        assert!(format!("{error:?}").contains("VALIDATION_ERROR"), "{error:?}");
        peer.request("services:withdraw", &json!({ "methods": ["test:run"] })).await.unwrap();
    }
}

#[tokio::test]
async fn a_mistake_deep_in_a_recursive_payload_is_not_reported_for_each_way_to_it() {
    let operation =
        |op| json!({ "type": "object", "properties": { "op": { "const": op }, "of": { "$ref": "#" } } });
    let schema = json!({ "oneOf": [{ "type": "number" }, operation("negate"), operation("square")] });
    let (_server, mut peer, answer) = provided(schema).await;
    answer.unwrap();
    let formula = (0..40).fold(json!("no number"), |of, _| json!({ "op": "square", "of": of }));
    let error = peer.request("test:run", &formula).await;
    assert!(format!("{error:?}").contains("too deeply nested to say where"), "{error:?}");
}

#[tokio::test]
async fn persisted_queries_take_memory_like_their_text() {
    let directory = tempfile::tempdir().unwrap();
    let server = Server::start_with(directory.path(), &MEASURED);
    let url = server.url.replace("ws://", "http://").replace("/ws", "/graphql");
    let persist = |number: usize| {
        let query = format!("{{n{number} {}}}", "a{a{a}}".repeat(1_100));
        let hash = HEXLOWER.encode(digest(&SHA256, query.as_bytes()).as_ref());
        let extensions = json!({ "persistedQuery": { "version": 1, "sha256Hash": hash } });
        let body = json!({ "query": query, "extensions": extensions }).to_string();
        let mut answer =
            crate::http::agent().post(&url).content_type("application/json").send(&body).unwrap();
        assert!(!answer.body_mut().read_to_string().unwrap().contains("sha"));
    };
    (0..3).for_each(persist);
    let before = server.resident_bytes();
    (3..53).for_each(persist);
    let grown = server.resident_bytes().saturating_sub(before) >> 20;
    assert!(grown < 15, "{grown} MiB for 380 KiB of text");
}

#[tokio::test]
async fn a_filter_counts_once_for_each_topic_of_a_session() {
    let open = |config: &mut helios::config::Config| {
        config.topics.namespaces.insert("room".into(), helios::hub::NamespaceOptions::open());
    };
    let server = TestServer::start_with(open, |builder| builder);
    let (mut peer, filter) = (server.peer().await, json!({ "tag": vec!["a".repeat(256); 100] }));
    let mut subscribe = async |rooms: std::ops::Range<usize>| {
        let topics = Vec::from_iter(rooms.map(|number| format!("room:r{number}")));
        peer.request("topic:subscribe", &json!({ "topics": topics, "filter": filter })).await
    };
    subscribe(0..100).await.unwrap();
    subscribe(0..140).await.unwrap();
    let error = subscribe(140..150).await.unwrap_err();
    assert!(format!("{error:?}").contains("in all subscriptions of a session"), "{error:?}");
    // These are six times as long in the store.
    let topics = Vec::from_iter((0..30).map(|number| format!("room:r{number}")));
    let escaped = json!({ "topics": topics, "filter": { "tag": vec!["\u{1}".repeat(256); 100] } });
    server.peer().await.request("topic:subscribe", &escaped).await.unwrap_err();
}

#[tokio::test]
async fn a_socket_io_client_that_connects_again_and_again_is_admitted_each_time() {
    let server = TestServer::start_with(|config| config.connections.per_second = 5, |builder| builder);
    let path = "/socket.io/?EIO=4&transport=polling";
    let opened: Value = serde_json::from_str(&crate::http::get(&server, path).await.2[1..]).unwrap();
    let path = format!("{path}&sid={}", opened["sid"].as_str().unwrap());
    let post = crate::http::agent().post(format!("{}{path}", server.http_url()));
    let packets = "40\x1e41\x1e".repeat(300) + "40\x1e421[\"system:ping\"]";
    assert_eq!(post.send(packets).unwrap().status(), 200);
    let is_answered = async || crate::http::get(&server, &path).await.2.contains("431[").then_some(());
    crate::wait::found("the last one has had its turn", is_answered).await;
    assert!(server.connection_metrics().connections_opened.get() < 100);
}

#[tokio::test]
async fn refused_commits_leave_no_job_types_in_memory_and_lose_no_others() {
    let directory = tempfile::tempdir().unwrap();
    let server =
        Server::start_with(directory.path(), &[MEASURED[0], MEASURED[1], ("HELIOS__JOBS__EVERYONE", "true")]);
    let mut session = MockStarling::connect(&server.url).await;
    session.request("kv:set", json!({ "key": "text", "value": "a" })).await.unwrap();
    session.request("jobs:enqueue", json!({ "type": "kept" })).await.unwrap();
    let mut sizes = Vec::new();
    for round in 0..40 {
        let jobs = (0..3_000).map(|at| json!({ "op": "enqueue", "type": format!("t{round}-{at:060}") }));
        let operations = Vec::from_iter(jobs.chain([json!({ "op": "increment", "key": "text" })]));
        let refusal = session.request("kv:commit", json!({ "operations": operations })).await.unwrap_err();
        assert!(format!("{refusal:?}").contains("3000"), "{refusal:?}");
        sizes.push(server.resident_bytes() >> 20);
    }
    assert!(sizes[30..].iter().min().unwrap() < &(sizes[..5].iter().max().unwrap() + 15), "{sizes:?} MiB");
    let leased = session.request("jobs:lease", json!({ "worker": "w" })).await.unwrap();
    assert_eq!(leased["jobs"][0]["type"], "kept");
}
