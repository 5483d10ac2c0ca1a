//! `atlas.connections_memory_max`: the memory of all Redis clients together.

use std::io::{BufReader, Write};
use std::net::TcpStream;

use helios::base::ByteSize;
use helios::testing::TestServer;

use crate::atlas_bombs::{LARGE, response, send};
use crate::cluster_nodes::{ask, wait_for};

fn start(limit: ByteSize) -> (TestServer, String) {
    let configure = move |config: &mut helios::config::Config| {
        (config.atlas.listen, config.atlas.connections_memory_max) = ("127.0.0.1:0".into(), limit);
    };
    let server = TestServer::start_with(configure, |builder| builder);
    let address = server.atlas_address().unwrap().to_string();
    (server, address)
}

/// A number of INFO.
fn info(address: &str, name: &str) -> usize {
    let all = ask(address, "INFO").unwrap();
    all.split(' ').find_map(|line| line.strip_prefix(name)?.strip_prefix(':')?.parse().ok()).unwrap()
}

fn wait_for_evictions(address: &str, count: usize) {
    wait_for("they are evicted", || (info(address, "evicted_clients") >= count).then_some(()));
}

/// Sends requests for which the client may be evicted before all have arrived.
fn send_anyway(address: &str, requests: &str) -> TcpStream {
    let mut client = TcpStream::connect(address).unwrap();
    drop(client.write_all(requests.as_bytes()));
    client
}

fn subscriber(address: &str, channel: &str) -> BufReader<TcpStream> {
    let mut subscriber = send(address, &format!("SUBSCRIBE {channel}\r\n"));
    while response(&mut subscriber) != ":1" {}
    subscriber
}

/// Publishes 20 MB in 400 messages.
fn publish(address: &str, channel: &str) {
    ask(address, format!("PUBLISH {channel} {}\r\n", "x".repeat(50_000)).repeat(400).trim_end()).unwrap();
}

#[test]
fn clients_that_do_not_read_make_room_for_one_that_does() {
    let (_server, address) = start(ByteSize::mib(80));
    let mut reader = send(&address, LARGE);
    response(&mut reader);
    let stalled = Vec::from_iter((0..10).map(|_| send(&address, "GET large\r\n")));
    stalled.iter().for_each(|it| drop(it.get_ref().peek(&mut [0])));
    wait_for_evictions(&address, 6);
    for _ in 0..3 {
        reader.get_mut().write_all(b"GET large\r\n").unwrap();
        assert_eq!(response(&mut reader), "$16777216");
    }
    reader.get_mut().write_all(b"PING\r\n").unwrap();
    assert_eq!(response(&mut reader), "+PONG");
    drop(stalled);
    wait_for("nothing counts any more", || (info(&address, "mem_clients_normal") == 0).then_some(()));
}

#[test]
fn incomplete_requests_and_open_transactions_count() {
    let argument = "x".repeat(50_000);
    for requests in [
        format!("*100\r\n$4\r\nMGET\r\n{}", format!("$50000\r\n{argument}\r\n").repeat(20)),
        format!("MULTI\r\n{}", format!("SET a {argument}\r\n").repeat(20)),
    ] {
        let (_server, address) = start(ByteSize::mib(4));
        let _clients = Vec::from_iter((0..10).map(|_| send_anyway(&address, &requests)));
        wait_for_evictions(&address, 6);
    }
}

#[test]
fn a_pipeline_counts_while_it_is_read_ahead() {
    let (_server, address) = start(ByteSize::mib(48));
    ask(&address, LARGE.trim_end()).unwrap();
    let mut client = send(&address, "GET large\r\n");
    assert!(client.get_mut().write_all("PING\r\n".repeat(10_000_000).as_bytes()).is_err());
    assert_eq!(info(&address, "evicted_clients"), 1);
}

#[test]
fn a_message_counts_once_for_all_its_subscribers() {
    let (_server, address) = start(ByteSize::mib(48));
    let subscribers = Vec::from_iter((0..10).map(|_| subscriber(&address, "news")));
    publish(&address, "news");
    for mut subscriber in subscribers {
        for _ in 0..400 {
            while response(&mut subscriber) != "$50000" {}
        }
    }
    let _stalled = ["a", "b", "c", "d", "e", "f"].map(|channel| {
        let stalled = subscriber(&address, channel);
        publish(&address, channel);
        stalled
    });
    wait_for_evictions(&address, 1);
    wait_for("the rest fits", || (info(&address, "mem_clients_normal") <= 49 << 20).then_some(()));
}

#[test]
fn paused_requests_count() {
    let (_server, address) = start(ByteSize::kib(500));
    ask(&address, "CLIENT PAUSE 600000 WRITE").unwrap();
    let value = "x".repeat(50_000);
    for request in
        [format!("SET a {value}\r\n"), format!("{{\"cmd\":\"SET\",\"key\":\"a\",\"value\":\"{value}\"}}\n")]
    {
        let evicted = info(&address, "evicted_clients");
        let _paused = Vec::from_iter((0..30).map(|_| send_anyway(&address, &request)));
        wait_for_evictions(&address, evicted + 20);
    }
}

#[test]
#[cfg(target_os = "linux")]
fn reads_that_wait_for_a_majority_together_do_not_take_their_memory_together() {
    use crate::cluster_nodes::{Cluster, LATE_ELECTIONS};
    let config = format!("atlas = {{ connections_memory_max = \"80MiB\", workers = 2 }}\n{LATE_ELECTIONS}");
    let cluster = Cluster::start("atlas", &config);
    let leader = cluster.leader();
    cluster.ask(leader, LARGE.trim_end());
    let address = &cluster.members[leader].clients;
    for requests in
        ["GET large\r\n", "SET a 1\r\nGET large\r\n", "MULTI\r\nSET a 1\r\nMGET large\r\nEXEC\r\n"]
    {
        let mut clients = Vec::from_iter((0..60).map(|_| send(address, "PING\r\n")));
        clients.iter_mut().for_each(|client| drop(response(client)));
        let evicted = info(address, "evicted_clients");
        cluster.signal(leader, "-STOP");
        clients.iter_mut().for_each(|client| client.get_mut().write_all(requests.as_bytes()).unwrap());
        cluster.signal(leader, "-CONT");
        wait_for_evictions(address, evicted + 56);
        let peak = peak_mib(cluster.members[leader].child.as_ref().unwrap().id());
        assert!(peak < 550, "{peak} MiB for 960 MiB of responses to {requests:?}");
    }
}

/// The most memory that a process has had.
#[cfg(target_os = "linux")]
fn peak_mib(process: u32) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).unwrap();
    let kib = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.split_whitespace().next());
    kib.unwrap().parse::<u64>().unwrap() >> 10
}
