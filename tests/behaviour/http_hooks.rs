//! HTTP hooks: an endpoint in any language answers methods, decides who may connect and subscribe,
//! and learns of ended sessions; also when it fails.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use helios::base::DurationOption;
use helios::client::{Client, ClientError, ClientOptions, ConnectError};
use helios::config::Config;
use helios::dispatch::Context;
use helios::hub::NamespaceOptions;
use helios::testing::TestServer;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use crate::accounts::{logged_in, peer_of, server_of, text};
use crate::cluster_nodes::Cluster;
use crate::rest::with;
use crate::wait::{found, until};

pub(crate) type Seen = Arc<Mutex<Vec<(String, Value)>>>;

/// An application that answers each event by a function. Gives its address, and the headers and
/// bodies that it has seen.
pub(crate) fn application(
    answer: impl Fn(&Value) -> (u16, Value) + Send + Sync + 'static,
) -> (SocketAddr, Seen) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (address, seen, answer) = (listener.local_addr().unwrap(), Seen::default(), Arc::new(answer));
    let all = Arc::clone(&seen);
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let (seen, answer) = (Arc::clone(&all), Arc::clone(&answer));
            std::thread::spawn(move || serve(stream, &seen, &*answer));
        }
    });
    (address, seen)
}

fn serve(mut stream: TcpStream, seen: &Seen, answer: &dyn Fn(&Value) -> (u16, Value)) {
    let mut reader = BufReader::new(stream.try_clone().unwrap());
    loop {
        let (mut head, mut length) = (String::new(), 0);
        while !head.ends_with("\r\n\r\n") {
            let start = head.len();
            if reader.read_line(&mut head).unwrap_or(0) == 0 {
                return;
            }
            length = head[start..]
                .strip_prefix("content-length: ")
                .map_or(length, |it| it.trim().parse().unwrap());
        }
        let mut body = vec![0; length];
        reader.read_exact(&mut body).unwrap();
        let event: Value = serde_json::from_slice(&body).unwrap();
        let (status, text) = answer(&event);
        seen.lock().push((format!("{head}{}", String::from_utf8_lossy(&body)), event));
        let text = text.to_string();
        // Nobody should go there.
        let location = if status / 100 == 3 { "location: /elsewhere\r\n" } else { "" };
        let head = format!("HTTP/1.1 {status} X\r\n{location}content-length: {}", text.len());
        let _ = write!(stream, "{head}\r\n\r\n{text}");
    }
}

pub(crate) fn server(address: SocketAddr, configure: impl FnOnce(&mut Config)) -> TestServer {
    let configure = |config: &mut Config| {
        config.hooks.url = format!("http://{address}/helios");
        configure(config);
    };
    TestServer::start_with(configure, |builder| builder)
}

#[tokio::test]
async fn the_application_answers_methods() {
    let (address, seen) = application(|event| match &event["payload"]["text"] {
        Value::Null => (200, json!({ "error": { "code": "APP_EMPTY", "message": "say something" } })),
        text => (200, json!({ "data": { "sent": text } })),
    });
    let server = server(address, |config| {
        config.hooks.methods = vec!["chat:send".into()];
        config.hooks.secret = "a secret of both".into();
    });
    let mut peer = server.peer().await;
    let answer = peer.request("chat:send", &json!({ "text": "hi" })).await.unwrap();
    assert_eq!(answer, json!({ "sent": "hi" }));
    let refused = peer.request("chat:send", &json!({})).await;
    assert!(
        matches!(&refused, Err(ClientError::Failed(failure)) if failure.code == "APP_EMPTY"),
        "{refused:?}"
    );
    let (request, event) = seen.lock()[0].clone();
    assert!(request.starts_with("POST /helios HTTP/1.1\r\n"), "{request}");
    assert_eq!((&event["event"], &event["method"]), (&json!("method"), &json!("chat:send")));
    assert_eq!(event["caller"]["address"], "127.0.0.1");
    // As the documentation tells the application to check it.
    let (head, body) = request.split_once("\r\n\r\n").unwrap();
    let signature = head.lines().find_map(|line| line.strip_prefix("x-helios-signature: ")).unwrap();
    let (time, tag) = signature.strip_prefix("t=").unwrap().split_once(",v1=").unwrap();
    let key = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, b"a secret of both");
    let tag: Vec<u8> =
        (0..32).map(|byte| u8::from_str_radix(&tag[2 * byte..2 * byte + 2], 16).unwrap()).collect();
    ring::hmac::verify(&key, format!("{time}.{body}").as_bytes(), &tag).unwrap();
}

#[tokio::test]
async fn the_application_decides_who_connects_and_subscribes() {
    let (address, seen) = application(|event| match event["event"].as_str().unwrap() {
        "connect" if event["query"] == "ticket=good" => {
            (200, json!({ "data": { "name": "ann", "permissions": ["kv:get"] } }))
        }
        "connect" => (403, json!({})),
        "subscribe" if event["topic"] == "room:broken" => (502, json!({})),
        "subscribe" if event["topic"] == "room:unknown" => (404, json!({})),
        "subscribe" => {
            (200, json!({ "data": event["topic"] == "room:open" && event["caller"]["name"] == "ann" }))
        }
        _ => (200, json!({})),
    });
    let server = server(address, |config| {
        (config.hooks.connect, config.hooks.closed) = (true, true);
        config.sessions.disconnection_ttl = DurationOption::millis(100);
        let rules =
            NamespaceOptions { subscribe: "method hooks:subscribe".parse().unwrap(), ..Default::default() };
        config.topics.namespaces.insert("room".into(), rules);
    });
    let anonymous = with(&server, "").post("/api/v1/rpc/demo:echo", json!({})).await;
    assert_eq!(anonymous.0, 401, "HTTP is no way around it: {anonymous:?}");
    let account = json!({ "username": "ann", "password": "correct horse" });
    let registered = with(&server, "").post("/api/v1/auth/register", account).await;
    assert_eq!(registered.0, 403, "nor is an account with the name of a user: {registered:?}");
    let refused = Client::connect(server.ws_url(), &ClientOptions::default()).await;
    assert!(
        matches!(&refused, Err(ConnectError::Refused { status, .. }) if status.as_u16() == 403),
        "{refused:?}"
    );
    let url = format!("{}?ticket=good", server.ws_url());
    let mut ann = Client::connect(&url, &ClientOptions::default()).await.unwrap();
    ann.request("topic:subscribe", &json!({ "topic": "room:open" })).await.unwrap();
    let closed = ann.request("topic:subscribe", &json!({ "topic": "room:closed" })).await;
    assert!(
        matches!(&closed, Err(ClientError::Failed(failure)) if failure.code == "PERMISSION_DENIED"),
        "{closed:?}"
    );
    for (topic, code) in [("room:broken", "METHOD_BUSY"), ("room:unknown", "METHOD_ERROR")] {
        assert_eq!(
            crate::jobs::refused(&mut ann, "topic:subscribe", json!({ "topic": topic })).await.0,
            code
        );
    }
    ann.request("starling:state", &Value::Null).await.unwrap();
    drop(ann);
    until("the end is reported", || seen.lock().iter().any(|(_, event)| event["reason"] == "timed_out"))
        .await;
}

#[tokio::test]
#[allow(clippy::disallowed_methods, reason = "the application has a thread of its own")]
async fn an_application_that_fails_is_spared_and_comes_back() {
    let broken = Arc::new(std::sync::atomic::AtomicBool::new(true));
    let state = Arc::clone(&broken);
    let (address, seen) = application(move |_| {
        if state.load(std::sync::atomic::Ordering::SeqCst) {
            std::thread::sleep(Duration::from_secs(2));
        }
        (200, json!({ "data": 1 }))
    });
    let server = server(address, |config| {
        config.hooks.methods = vec!["slow:call".into()];
        config.hooks.timeout = DurationOption::millis(50);
    });
    let mut peer = server.peer().await;
    for _ in 0..5 {
        let late = peer.request("slow:call", &json!({})).await;
        assert!(
            matches!(&late, Err(ClientError::Failed(failure)) if failure.message.contains("did not answer")),
            "{late:?}"
        );
    }
    // A call that waits takes the whole timeout; one that does not may be late by chance.
    crate::wait::found("nobody waits for it any more", async || {
        let started = Instant::now();
        assert!(peer.request("slow:call", &json!({})).await.is_err());
        (started.elapsed() < Duration::from_millis(50)).then_some(())
    })
    .await;
    broken.store(false, std::sync::atomic::Ordering::SeqCst);
    crate::wait::found("it is asked again", async || peer.request("slow:call", &json!({})).await.ok()).await;
    assert!(seen.lock().iter().all(|(_, event)| event["event"] == "method"), "a call is never sent twice");
}

#[tokio::test]
async fn calls_that_wait_for_the_endpoint_end_with_their_session() {
    static OPEN: OnceLock<()> = OnceLock::new();
    let (address, seen) = application(|_| (200, json!({ "data": OPEN.wait() })));
    let server = server(address, |config| {
        (config.hooks.methods, config.hooks.timeout) = (vec!["chat:send".into()], DurationOption::secs(25));
    });
    let mut peer = server.peer().await;
    for _ in 0..300 {
        peer.send_request("chat:send", Some(&json!({}))).await.unwrap();
    }
    let in_flight = || server.connection_metrics().in_flight.get();
    until("all wait", || in_flight() == 300).await;
    drop(peer);
    until("only those are left that have begun", || in_flight() == 128).await;
    OPEN.set(()).unwrap();
    server.peer().await.request("chat:send", &json!({})).await.unwrap();
    until("all are done", || in_flight() == 0).await;
    assert_eq!(seen.lock().len(), 129);
}

#[tokio::test]
async fn changes_of_credentials_ask_about_one_subscription_at_a_time_and_about_all() {
    let (asked, answers) = (Arc::new(AtomicUsize::new(0)), Arc::new(Semaphore::new(2)));
    let (counted, given) = (Arc::clone(&asked), Arc::clone(&answers));
    let may = move |ctx: Context, _: Value| {
        let (given, is_user) = (Arc::clone(&given), ctx.principal().name().is_some());
        counted.fetch_add(1, Ordering::SeqCst);
        async move {
            given.acquire().await.unwrap().forget();
            Ok(is_user)
        }
    };
    let rules = NamespaceOptions { subscribe: "method app:may".parse().unwrap(), ..NamespaceOptions::open() };
    let configure = |config: &mut Config| drop(config.topics.namespaces.insert("private".into(), rules));
    let server = server_of(configure, move |builder| builder.method("app:may", may));
    let token = json!({ "accessToken": logged_in(&server, "ann").await["accessToken"] });
    let mut ann = server.peer().await;
    ann.request("auth:authenticate", &token).await.unwrap();
    ann.request("topic:subscribe", &json!({ "topics": ["private:a", "private:b"] })).await.unwrap();
    for _ in 0..5 {
        ann.request("auth:authenticate", &token).await.unwrap();
    }
    ann.request("auth:logout", &json!({})).await.unwrap();
    assert_eq!(asked.load(Ordering::SeqCst), 2 + 1);
    answers.add_permits(3);
    let sessions =
        || server.starlings().filter(|_| true).into_iter().filter_map(|it| server.starlings().get(it.id()));
    until("both have ended", || sessions().all(|session| session.subscriptions().is_empty())).await;
}

#[tokio::test]
async fn calls_that_wait_for_the_endpoint_are_not_sent_after_a_logout() {
    static OPEN: OnceLock<()> = OnceLock::new();
    let (address, _) = application(|_| (200, json!({ "data": OPEN.wait() })));
    let server = server(address, |config| {
        (config.hooks.methods, config.hooks.timeout) = (vec!["chat:send".into()], DurationOption::secs(25));
        config.auth.bcrypt_cost = 4;
    });
    let mut ann = peer_of(&server, &text(&logged_in(&server, "ann").await["accessToken"])).await;
    let mut calls = Vec::new();
    // One more than the endpoint gets at a time.
    for _ in 0..129 {
        calls.push(ann.send_request("chat:send", Some(&json!({}))).await.unwrap());
    }
    let in_flight = || server.connection_metrics().in_flight.get();
    until("all wait", || in_flight() == 129).await;
    ann.request("auth:logout", &json!({})).await.unwrap();
    until("only those are left that have begun", || in_flight() == 128).await;
    OPEN.set(()).unwrap();
    let mut refusals = Vec::new();
    for call in calls {
        refusals.extend(ann.answer(&call).await.err().map(|error| error.to_string()));
    }
    assert!(matches!(&*refusals, [only] if only.contains("UNAUTHENTICATED")), "{refusals:?}");
}

/// More sessions than events are posted at a time.
const CROWD: usize = 150;

fn slow_application() -> (SocketAddr, Seen) {
    application(|_| {
        std::thread::park_timeout(Duration::from_secs(1));
        (200, json!({}))
    })
}

/// Stops a server whose clients have no tokens, and go when they are told to.
async fn stop_with_crowd(url: &str, stop: impl FnOnce()) {
    for _ in 0..CROWD {
        let mut peer = Client::connect(url, &ClientOptions::default()).await.unwrap();
        peer.receive().await.unwrap();
        tokio::spawn(async move { while peer.receive().await.is_ok() {} });
    }
    stop();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_stops_reports_the_end_of_each_session() {
    let (address, seen) = slow_application();
    let mut server = server(address, |config| config.hooks.closed = true);
    let url = server.ws_url().to_owned();
    stop_with_crowd(&url, || assert!(server.drain().recv().is_ok())).await;
    assert_eq!(seen.lock().len(), CROWD);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_hands_over_reports_the_end_of_each_session() {
    let (address, seen) = slow_application();
    let hooks = format!("hooks = {{ url = \"http://{address}\", closed = true }}");
    let mut cluster = Cluster::start("serve", &format!("cluster.election_timeout = \"2s\"\n{hooks}"));
    let leader = cluster.leader();
    cluster.serves(leader);
    stop_with_crowd(&cluster.url(leader), || cluster.stop(leader)).await;
    assert_eq!(seen.lock().len(), CROWD);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deposed_leader_does_not_post_the_calls_that_have_waited() {
    static OPEN: OnceLock<()> = OnceLock::new();
    static POSTED: AtomicUsize = AtomicUsize::new(0);
    let (address, _) = application(|_| {
        POSTED.fetch_add(1, Ordering::SeqCst);
        (200, json!({ "data": OPEN.wait() }))
    });
    let hooks = format!("hooks = {{ url = 'http://{address}', methods = ['chat:send'], timeout = '25s' }}");
    let cluster = Cluster::start("serve", &format!("cluster.election_timeout = '2s'\n{hooks}"));
    let leader = cluster.leader();
    cluster.serves(leader);
    // A deposed server refuses clients until it has ended.
    let (url, options) = (cluster.url(leader), ClientOptions::default());
    let connect = || found("it admits a client", async || Client::connect(&url, &options).await.ok());
    let mut peer = connect().await;
    for _ in 0..CROWD {
        peer.send_request("chat:send", Some(&json!({}))).await.unwrap();
    }
    until("the others wait", || POSTED.load(Ordering::SeqCst) == 128).await;
    cluster.signal(leader, "-STOP");
    cluster.login((leader + 1) % 3);
    OPEN.set(()).unwrap();
    cluster.signal(leader, "-CONT");
    until("it follows", || cluster.log(leader).contains("does not lead any more")).await;
    connect().await.request("chat:send", &json!({})).await.unwrap();
    assert_eq!(POSTED.load(Ordering::SeqCst), 128 + 1);
}
