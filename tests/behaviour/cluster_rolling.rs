//! Rolling restarts under load, for clients that cannot resume: HTTP, GraphQL and `helios pub`.

// Elsewhere, a leader that stops cannot close its port early.
#![cfg(target_os = "linux")]

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use serde_json::json;
use tokio_tungstenite::tungstenite::{self, ClientRequestBuilder, Message};

use crate::cli::helios;
use crate::cluster_clients::start;
use crate::cluster_nodes::{Cluster, Member, addresses, http, wait_for};
use crate::drain::operation;
use crate::outside::{is_there, nginx};

const UNLIMITED: &str = "limits.enabled = false\n";

/// An HTTP connection that never repeats a request.
struct Connection(BufReader<TcpStream>);

impl Connection {
    fn open(address: &str) -> io::Result<Self> {
        let tcp = TcpStream::connect(address)?;
        tcp.set_read_timeout(Some(Duration::from_secs(30)))?;
        Ok(Self(BufReader::new(tcp)))
    }

    /// Increments a counter, which must succeed. Returns the connection if it is kept alive.
    fn increment(mut self, token: &str) -> Option<Self> {
        let request = format!(
            "POST /api/v1/rpc/kv:increment HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {token}\r\n\
             content-type: application/json\r\ncontent-length: 11\r\n\r\n{{\"key\":\"n\"}}"
        );
        self.0.get_mut().write_all(request.as_bytes()).unwrap();
        let head: Vec<_> = self
            .0
            .by_ref()
            .lines()
            .map(|it| it.unwrap().to_lowercase())
            .take_while(|it| !it.is_empty())
            .collect();
        let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")).expect("a response");
        let body = io::read_to_string(self.0.by_ref().take(length.parse().unwrap())).unwrap();
        assert_eq!(head[0], "http/1.1 200 ok", "{body}");
        head.iter().all(|line| line != "connection: close").then_some(self)
    }
}

/// Transfers the leadership, then restarts each node, while a thread runs `client` for each. It
/// gets the addresses of all nodes, its own first, and whether to go on.
pub(crate) fn roll<T: Send>(
    cluster: &mut Cluster,
    address: fn(&Member) -> &String,
    client: impl Fn(&[String], &dyn Fn() -> bool) -> T + Sync,
) -> Vec<T> {
    let addresses: Vec<_> = (0..5).map(|node| address(&cluster.members[node % 3]).clone()).collect();
    let (client, runs) = (&client, &AtomicBool::new(true));
    thread::scope(|scope| {
        let spawn = |addresses| scope.spawn(move || client(addresses, &|| runs.load(Ordering::Relaxed)));
        let clients: Vec<_> = addresses.windows(3).map(spawn).collect();
        let rolled = scope.spawn(|| {
            let leader = (cluster.leader() + 1) % 3;
            wait_for("it leads", || cluster.admin(0, &["transfer", &cluster.members[leader].name]));
            for node in [leader + 2, leader + 1, leader].map(|node| node % 3) {
                cluster.stop(node);
                cluster.run(node);
                wait_for("it is ready", || {
                    http(&cluster.members[node].metrics, "GET /ready", "", &json!(null))
                        .filter(|it| it.0 == 200)
                });
            }
        });
        let rolled = rolled.join();
        runs.store(false, Ordering::Relaxed);
        rolled.unwrap();
        clients.into_iter().map(|client| client.join().unwrap()).collect()
    })
}

/// Counts through a rolling restart, on connections that `connect` opens from the nodes' addresses.
fn count(cluster: &mut Cluster, token: &str, connect: impl Fn(&[String]) -> Option<Connection> + Sync) {
    let answered = roll(
        cluster,
        |node| &node.web,
        |addresses, goes_on| {
            let (mut kept, mut answered) = (None, 0);
            while goes_on() {
                kept = kept.or_else(|| connect(addresses)).unwrap().increment(token);
                answered += 1;
            }
            answered
        },
    );
    assert_counted(cluster, token, &answered);
}

fn assert_counted(cluster: &Cluster, token: &str, answered: &[u64]) {
    let (_, stored) = cluster.http(0, "POST /api/v1/rpc/kv:get", token, &json!({ "key": "n" })).unwrap();
    assert_eq!(stored["data"]["value"], answered.iter().sum::<u64>(), "{stored}");
}

#[test]
fn no_http_request_fails_or_runs_twice() {
    let (mut cluster, token) = start(UNLIMITED);
    // Like a balancer, it tries the next node only if one refuses the connection.
    count(&mut cluster, &token, |nodes| nodes.iter().find_map(|it| Connection::open(it).ok()));
}

#[test]
fn no_request_fails_behind_nginx_with_the_example_configuration() {
    if !is_there("nginx", &["-v"]) {
        return;
    }
    let ((mut cluster, token), [front]) = (start(UNLIMITED), addresses());
    let mut text = include_str!("../../deploy/nginx.conf").replace("listen 8080", &format!("listen {front}"));
    for (member, number) in cluster.members.iter().zip(1..) {
        text = text.replace(&format!("10.0.0.{number}:8080"), &member.web);
    }
    let _nginx = nginx(&text, &front);
    count(&mut cluster, &token, |_| Connection::open(&front).ok());
    assert!(
        helios(&["call", "system:ping", "--url", &format!("ws://{front}/ws")]).status().unwrap().success()
    );
}

#[test]
fn a_leader_that_stops_waits_for_the_request_of_a_new_connection() {
    let (mut cluster, token) = start(UNLIMITED);
    let leader = cluster.leader();
    let new = [leader, (leader + 1) % 3].map(|node| Connection::open(&cluster.members[node].web).unwrap());
    cluster.signal(leader, "-TERM");
    wait_for("it drains", || cluster.log(leader).contains("draining").then_some(()));
    // At once: the leader waits only a second, which a slow commit of the first could use up.
    thread::scope(|scope| drop(new.map(|connection| scope.spawn(|| connection.increment(&token)))));
    cluster.wait_for_exit(leader);
}

#[test]
fn a_leader_that_stops_makes_room_for_a_request_behind_silent_connections() {
    let (cluster, token) = start(&format!("{UNLIMITED}gateway.http_connections_max = 16"));
    let leader = cluster.leader();
    let open = || Connection::open(&cluster.members[leader].web).unwrap();
    let (_silent, waiting) = ([(); 16].map(|()| open()), open());
    cluster.signal(leader, "-TERM");
    waiting.increment(&token);
}

#[test]
fn a_follower_that_stops_gives_notice_to_a_client_that_was_still_in_its_handshake() {
    let (cluster, _) = start("");
    let follower = (cluster.leader() + 1) % 3;
    let Connection(mut socket) = Connection::open(&cluster.members[follower].web).unwrap();
    let head = "GET /ws HTTP/1.1\r\nhost: localhost\r\nconnection: upgrade\r\nupgrade: websocket\r\n\
                sec-websocket-version: 13\r\nsec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\
                sec-websocket-protocol: helios-starling.v1\r\n";
    socket.get_mut().write_all(head.as_bytes()).unwrap();
    cluster.signal(follower, "-TERM");
    wait_for("it drains", || cluster.log(follower).contains("asked to move").then_some(()));
    socket.get_mut().write_all(b"\r\n").unwrap();
    let mut received = Vec::new();
    socket.read_to_end(&mut received).unwrap();
    assert_eq!(String::from_utf8_lossy(&received).matches("system:draining").count(), 1);
}

#[test]
fn a_follower_that_stops_ends_its_own_long_polls_and_no_others() {
    let (cluster, token) = start(UNLIMITED);
    let leader = cluster.leader();
    let call = |node: usize, method: &str, params| {
        let answer = cluster.http(node % 3, &format!("POST /api/v1/rpc/{method}"), &token, &params);
        answer.expect("a response").1["data"].take()
    };
    let poll = |node: usize| {
        call(node, "jobs:lease", json!({ "worker": format!("w{node}"), "types": ["mail"], "waitMs": 60_000 }))
    };
    thread::scope(|scope| {
        let [stopping, other] = [1, 2].map(|number| scope.spawn(move || poll(leader + number)));
        wait_for("both wait", || (cluster.metric(leader, "helios_requests_in_flight") == 2).then_some(()));
        cluster.signal((leader + 1) % 3, "-TERM");
        assert_eq!(stopping.join().unwrap()["jobs"], json!([]));
        call(leader, "jobs:enqueue", json!({ "type": "mail" }));
        assert_eq!(other.join().unwrap()["jobs"][0]["type"], "mail");
    });
}

#[test]
fn a_busy_pipe_into_helios_pub_has_each_line_published_once() {
    let log = "[topics.namespaces.log]\npublish = 'users'\nsubscribe = 'users'\ndurable = true\n\
               history_size = 100_000\nhistory_bytes = '64MiB'";
    let (mut cluster, token) = start(&format!("{UNLIMITED}{log}"));
    let published = roll(
        &mut cluster,
        |node| &node.web,
        |addresses, goes_on| {
            let urls: Vec<_> = addresses.iter().map(|address| format!("ws://{address}/ws")).collect();
            let mut command = helios(&["pub", "log:a", "--url", &urls.join(","), "--credential", &token]);
            let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
            let (mut answers, mut published) = (BufReader::new(child.stdout.take().unwrap()).lines(), 0);
            while goes_on() {
                writeln!(child.stdin.as_ref().unwrap(), "1").unwrap();
                answers.next().expect("it runs").unwrap();
                published += 1;
            }
            assert!(child.wait().unwrap().success());
            published
        },
    );
    let (_, stats) =
        cluster.http(0, "POST /api/v1/rpc/topic:stats", &token, &json!({ "topic": "log:a" })).unwrap();
    assert_eq!(stats["data"]["history"], published.iter().sum::<u64>(), "{stats}");
}

/// Sends mutations of three fields until the socket ends. Returns how many fields have a result.
fn mutate(address: &str, token: &str, goes_on: &dyn Fn() -> bool) -> Option<u64> {
    let request = ClientRequestBuilder::new(format!("ws://{address}/graphql").parse().unwrap())
        .with_sub_protocol("graphql-transport-ws")
        .with_header("authorization", format!("Bearer {token}"));
    let (mut socket, _) = tungstenite::client(request, TcpStream::connect(address).ok()?).ok()?;
    socket.send(r#"{"type":"connection_init"}"#.into()).ok()?;
    let fields =
        ["a", "b", "c"].map(|it| format!(r#"{it}: call(method: "kv:increment", payload: {{key: "n"}})"#));
    let (mutation, mut answered) = (operation(1, &format!("mutation {{ {} }}", fields.join(" "))), 0);
    while let Ok(message) = socket.read() {
        let Message::Text(text) = message else { continue };
        assert!(!text.contains("errors"), "{text}");
        if text.contains("next") {
            answered += 3;
        } else if !goes_on() || socket.send(mutation.clone().into()).is_err() {
            break;
        }
    }
    Some(answered)
}

#[test]
fn a_graphql_mutation_runs_whole_and_has_a_result_or_does_not_run() {
    let (mut cluster, token) = start(UNLIMITED);
    let client = |addresses: &[String], goes_on: &dyn Fn() -> bool| {
        let mut answered = 0;
        while goes_on() {
            answered += addresses.iter().find_map(|it| mutate(it, &token, goes_on)).unwrap_or(0);
        }
        answered
    };
    let answered = roll(&mut cluster, |node| &node.web, client);
    assert_counted(&cluster, &token, &answered);
}
