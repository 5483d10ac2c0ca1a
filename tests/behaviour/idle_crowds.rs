//! One address opens connections and leaves them idle: each port still serves other addresses.

use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::Command;

use helios::client::{Client, ClientOptions};
use socket2::{Domain, Socket, Type};

use crate::cluster_handover::{MOVES, with_token};
use crate::cluster_nodes::{Cluster, LATE_ELECTIONS, wait_for};
use crate::outside::is_there;
use crate::restarts::Server;
use crate::tls::files;

/// A request that keeps its HTTP slot.
const LOGIN_WITHOUT_BODY: &str = "POST /api/v1/auth/login HTTP/1.1\r\nhost: localhost\r\n\
                                  content-type: application/json\r\ncontent-length: 9\r\n\r\n";

/// A connection of the crowd, which has another address than everybody else, and small buffers.
fn stranger(address: &str, request: &str) -> TcpStream {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    socket.set_recv_buffer_size(4_096).unwrap();
    socket.bind(&SocketAddr::from(([127, 0, 0, 2], 0)).into()).unwrap();
    socket.connect(&address.parse::<SocketAddr>().unwrap().into()).unwrap();
    let mut stream = TcpStream::from(socket);
    // The server may have closed it already.
    let _ = stream.write_all(request.as_bytes());
    stream
}

fn crowd(address: &str, count: usize, request: &str) -> Vec<TcpStream> {
    (0..count).map(|_| stranger(address, request)).collect()
}

/// Whether the first attempt is answered with 200, long before idle connections time out.
fn answers(url: &str) -> bool {
    let curl = ["--noproxy", "*", "--insecure", "--fail", "--silent", "--show-error", "--max-time", "5", url];
    let output = Command::new("curl").args(curl).output().unwrap();
    print!("{}", String::from_utf8_lossy(&output.stderr));
    output.status.success()
}

fn can_run() -> bool {
    // The first call raises the limit.
    cfg!(target_os = "linux")
        && helios::listener::client_descriptors() > 2_000
        && is_there("curl", &["--version"])
}

#[test]
fn https_goes_on_beside_600_idle_connections() {
    if !can_run() {
        return;
    }
    let (directory, (cert, key)) = (tempfile::tempdir().unwrap(), files("idle"));
    let options = [
        ("HELIOS__GATEWAY__TLS__CERT", cert.to_str().unwrap()),
        ("HELIOS__GATEWAY__TLS__KEY", key.to_str().unwrap()),
        ("HELIOS__GATEWAY__WORKERS", "1"),
    ];
    let server = Server::start_with(directory.path(), &options);
    let address = server.url.split('/').nth(2).unwrap();
    let _idle = crowd(address, 600, "");
    assert!(answers(&format!("https://{address}/health")));
}

#[test]
fn https_goes_on_at_nodes_with_few_descriptors() {
    if !can_run() {
        return;
    }
    let (cert, key) = files("follower");
    let config = format!("gateway.tls = {{ cert = {cert:?}, key = {key:?} }}");
    let cluster = Cluster::start_limited("serve", &config, Some(256));
    let leader = cluster.leader();
    for node in [leader, (leader + 1) % 3] {
        let address = &cluster.members[node].web;
        let url = format!("https://{address}/health");
        wait_for("it serves", || answers(&url).then_some(()));
        let idle = crowd(address, 300, "");
        // They take all descriptors until the server has looked at them, and closed the last one.
        idle[299].set_read_timeout(Some(std::time::Duration::from_secs(3))).unwrap();
        drop(idle[299].peek(&mut [0]));
        assert!(answers(&url), "node {node}, of which {leader} leads");
    }
}

#[test]
fn probes_are_answered_beside_requests_whose_bodies_never_end() {
    if !can_run() {
        return;
    }
    let cluster = Cluster::start_limited("atlas", "", Some(256));
    let address = &cluster.members[cluster.leader()].metrics;
    let endless = "GET /livez HTTP/1.1\r\nhost: localhost\r\ntransfer-encoding: chunked\r\n\r\n";
    let _idle = crowd(address, 300, endless);
    assert!(answers(&format!("http://{address}/livez")));
}

#[test]
fn strangers_take_no_places_on_the_port_for_nodes() {
    if !can_run() {
        return;
    }
    let mut cluster = Cluster::planned("atlas", "cluster.connections_max = 32");
    cluster.use_tls();
    (0..3).for_each(|number| cluster.run(number));
    let leader = cluster.leader();
    let _idle = crowd(&cluster.members[leader].address, 100, "");
    assert!(cluster.admin(leader, &["status"]).is_some());
}

#[test]
fn redis_clients_of_a_follower_leave_descriptors_to_its_web_clients() {
    if !can_run() {
        return;
    }
    let cluster = Cluster::start_limited("serve", "", Some(256));
    let number = (cluster.leader() + 1) % 3;
    cluster.serves(number);
    let follower = &cluster.members[number];
    let pinged = |_| {
        let (stream, mut answer) = (stranger(&follower.clients, "PING\r\n"), String::new());
        BufReader::new(&stream).read_line(&mut answer).unwrap();
        (stream, answer)
    };
    let idle: Vec<_> = (0..100).map(pinged).collect();
    assert!(answers(&format!("http://{}/health", follower.web)));
    assert_eq!([&idle[0].1, &idle[99].1], ["+PONG\r\n", "-ERR max number of clients reached\r\n"]);
}

#[test]
fn a_redis_client_of_a_follower_is_told_that_the_leader_is_full() {
    let cluster = Cluster::start("serve", "atlas.connections_max = 2");
    let leader = cluster.leader();
    cluster.serves(leader);
    let ping = |node: usize| {
        let (mut stream, mut answer) =
            (TcpStream::connect(&cluster.members[node].clients).unwrap(), String::new());
        stream.write_all(b"PING\r\n").unwrap();
        BufReader::new(&stream).read_line(&mut answer).unwrap();
        (stream, answer)
    };
    let _admitted = [ping(leader), ping(leader)];
    assert_eq!(ping((leader + 1) % 3).1, "-ERR max number of clients reached\r\n");
}

#[test]
fn clients_that_read_nothing_do_not_pile_up_at_a_follower_once_the_leader_has_closed_them() {
    if !can_run() {
        return;
    }
    let cluster = Cluster::start_limited("serve", "gateway.write_timeout = \"1s\"", Some(256));
    let follower = (cluster.leader() + 1) % 3;
    cluster.serves(follower);
    let downloads = "GET /docs/swagger-ui-bundle.js HTTP/1.1\r\nhost: localhost\r\n\r\n".repeat(8);
    let mut deaf = Vec::new();
    for _ in 0..3 {
        let forwarded = cluster.metric(follower, "helios_link_clients_total");
        deaf.extend(crowd(&cluster.members[follower].web, 20, &downloads));
        wait_for("they are forwarded", || {
            (cluster.metric(follower, "helios_link_clients_total") >= forwarded + 20).then_some(())
        });
        // An eighth of 192 descriptors.
        wait_for("24 are left", || (cluster.metric(follower, "helios_link_clients") <= 24).then_some(()));
    }
}

#[test]
fn clients_that_wait_for_a_slot_fill_neither_their_follower_nor_the_memory_of_the_leader() {
    if !can_run() {
        return;
    }
    let limits = "connections = { max = 100, handshake_timeout = \"1h\" }\n\
                  gateway = { http_connections_max = 16, http_memory_max = \"32MiB\" }";
    let cluster = Cluster::start("serve", &format!("{LATE_ELECTIONS}{limits}"));
    let follower = (cluster.leader() + 1) % 3;
    cluster.serves(follower);
    let address = &cluster.members[follower].web;
    let _slots = [crowd(address, 8, LOGIN_WITHOUT_BODY), crowd(address, 150, "GET /")];
    assert!(answers(&format!("http://{address}/health")));
    // Half the share of an address is enough for about 165 of these.
    let waiting = crowd(address, 300, &format!("GET /{}", "x".repeat(50_000)));
    let is_refused = |stream: &&TcpStream| {
        stream.set_nonblocking(true).and_then(|()| stream.peek(&mut [0])).is_ok_and(|bytes| bytes > 0)
    };
    wait_for("the rest is refused", || (waiting.iter().filter(is_refused).count() > 100).then_some(()));
}

/// Logs in on the port of the store, and returns the connection and its answer.
fn log_in(mut stream: TcpStream) -> (TcpStream, String) {
    let mut answer = String::new();
    // A connection that was closed has no answer.
    let _ = stream.write_all(b"AUTH secret\r\n");
    let _ = BufReader::new(&stream).read_line(&mut answer);
    (stream, answer)
}

#[test]
fn strangers_without_the_password_make_room_on_the_port_of_the_store() {
    if !can_run() {
        return;
    }
    let config = "atlas = { password = \"secret\", connections_max = 20, login_timeout = \"1h\" }";
    for (program, steps) in [("serve", 0), ("serve", 1), ("atlas", 1)] {
        let cluster = Cluster::start(program, config);
        let leader = cluster.leader();
        let address = &cluster.members[(leader + steps) % 3].clients;
        let (known, _) = wait_for("it serves", || {
            Some(log_in(stranger(address, ""))).filter(|(_, answer)| answer == "+OK\r\n")
        });
        let _idle = crowd(address, 50, "");
        // A follower is full until the leader has closed some.
        let other = || Some(log_in(TcpStream::connect(address).unwrap())).filter(|it| it.1 == "+OK\r\n");
        let _others = Vec::from_iter((0..5).map(|_| wait_for("another address logs in", other)));
        assert_eq!(log_in(known).1, "+OK\r\n", "who has logged in stays, also at that address");
    }
}

#[test]
fn clients_that_the_leader_has_closed_do_not_fill_a_follower() {
    if !can_run() {
        return;
    }
    for program in ["serve", "atlas"] {
        let config = format!("{LATE_ELECTIONS}atlas = {{ password = \"secret\", connections_max = 16 }}");
        let cluster = Cluster::start(program, &config);
        let address = &cluster.members[(cluster.leader() + 1) % 3].clients;
        wait_for("it serves", || (log_in(stranger(address, "")).1 == "+OK\r\n").then_some(()));
        let quit = |number| {
            let stream = stranger(address, "QUIT\r\n");
            assert_eq!(std::io::read_to_string(&stream).unwrap(), "+OK\r\n", "{program}, client {number}");
            stream
        };
        let _half_open = Vec::from_iter((0..50).map(quit));
    }
}

#[test]
fn one_address_that_waits_for_slots_leaves_a_follower_its_descriptors() {
    if !can_run() {
        return;
    }
    let config = format!("{LATE_ELECTIONS}connections.handshake_timeout = \"1h\"");
    // 256 descriptors would leave only 16 for connections that the leader is about to close.
    let cluster = Cluster::start_limited("serve", &config, Some(512));
    let follower = (cluster.leader() + 1) % 3;
    cluster.serves(follower);
    let address = &cluster.members[follower].web;
    let mut waiting = Vec::new();
    for _ in 0..60 {
        waiting.extend(crowd(address, 10, LOGIN_WITHOUT_BODY));
        assert!(answers(&format!("http://{address}/health")), "beside {} connections", waiting.len());
    }
}

/// Connects clients to a node until it has no descriptor for another one.
async fn fill(cluster: &Cluster, node: usize) -> Vec<Client> {
    cluster.serves(node);
    let mut clients = Vec::new();
    while let Ok(client) = Client::connect(&cluster.url(node), &ClientOptions::default()).await {
        clients.push(client);
    }
    clients
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_is_full_of_clients_has_descriptors_to_lead() {
    if !can_run() {
        return;
    }
    let config = format!("{LATE_ELECTIONS}gateway.workers = 16\natlas.workers = 4");
    let cluster = Cluster::start_limited("serve", &config, Some(512));
    let leader = cluster.leader();
    let followers = [1, 2].map(|step| (leader + step) % 3);
    let mut clients = Vec::new();
    for node in followers {
        let room = fill(&cluster, node).await.len();
        wait_for("they have left", || (cluster.metric(node, "helios_link_clients") == 0).then_some(()));
        // These keep their sockets in a handover. The node may have opened a few files meanwhile.
        for _ in 10..room {
            clients.push(with_token(&cluster.url(node), MOVES).await);
        }
    }
    cluster.admin(leader, &["transfer"]).unwrap();
    let next = cluster.leader();
    wait_for("it leads", || cluster.log(next).contains("serves all clients").then_some(()));
    assert!(!cluster.log(next).contains("did not start"));
    drop(clients);
    cluster.serves(next);
}

#[tokio::test(flavor = "multi_thread")]
async fn strangers_do_not_take_what_a_full_node_reserves_for_nodes_and_probes() {
    if !can_run() {
        return;
    }
    let mut cluster =
        Cluster::planned("serve", &format!("{LATE_ELECTIONS}gateway.workers = 2\natlas.workers = 1"));
    cluster.descriptors_max = Some(256);
    cluster.use_tls();
    (0..3).for_each(|number| cluster.run(number));
    let leader = cluster.leader();
    let (_clients, node) = (fill(&cluster, leader).await, &cluster.members[leader]);
    let endless = "GET /livez HTTP/1.1\r\nhost: localhost\r\ntransfer-encoding: chunked\r\n\r\n";
    let mut idle = Vec::new();
    for _ in 0..8 {
        idle.extend([crowd(&node.address, 3, ""), crowd(&node.metrics, 3, endless)]);
        assert!(cluster.admin(leader, &["status"]).is_some());
        assert!(answers(&format!("http://{}/livez", node.metrics)));
    }
}
