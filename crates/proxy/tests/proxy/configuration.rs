//! E016, E017, E020, E021: changes while requests run.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::UdpSocket;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base::DurationOption;
use parking_lot::Mutex;
use proxy::{Backend as Record, BackendState, ProxyOptions, Route};

use super::backend::Backend;
use super::setup::{Answer, block_on, config, eventually, options, start, start_with};

#[test]
fn the_next_request_sees_a_change_and_running_ones_finish() {
    let (old, new) = (Backend::start("old"), Backend::start("new"));
    let server = start(&[&old]);
    let mut running = server.connect();
    running.write_all(b"GET /slow/500 HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n").unwrap();
    eventually("it is running", || server.backend("b0").active_connections == 1);
    server.apply(config(&[&new], Route::default()));
    assert_eq!(server.get("/").body(), "new");
    assert_eq!(Answer::read(&mut running).body(), "old");
}

#[test]
fn an_invalid_configuration_changes_nothing() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    let mut wrong = server.proxy.config();
    wrong.backends.clear();
    let error = block_on(server.proxy.apply(wrong)).unwrap_err().to_string();
    assert_eq!(error, "routes.all.backend_pool: there is no backend \"b0\"");
    assert_eq!(server.get("/").body(), "one");
}

#[test]
fn a_draining_backend_finishes_what_runs() {
    let backends = ["one", "two"].map(Backend::start);
    let server = start(&[&backends[0], &backends[1]]);
    let mut draining = server.proxy.config();
    draining.backends.get_mut("b0").unwrap().draining = true;
    server.apply(draining);
    assert!((0..6).all(|_| server.get("/").body() == "two"));
    assert_eq!(server.backend("b0").state, BackendState::Draining);
}

#[test]
fn the_proxy_drains_before_it_ends() {
    let backend = Backend::start("one");
    let server = start(&[&backend]);
    let mut idle = server.connect();
    idle.write_all(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n").unwrap();
    assert!(idle.read(&mut [0; 1_024]).unwrap() > 0);
    eventually("it is over", || server.backend("b0").active_connections == 0);
    let mut running = server.connect();
    running.write_all(b"GET /slow/500 HTTP/1.1\r\nHost: a\r\n\r\n").unwrap();
    eventually("it is running", || server.backend("b0").active_connections == 1);
    let (address, started) = (server.address, Instant::now());
    let ending = std::thread::spawn(move || block_on(server.proxy.drain()));
    assert_eq!(Answer::read(&mut running).body(), "one");
    ending.join().unwrap();
    assert!(started.elapsed() < Duration::from_secs(5), "the idle connection is not waited for");
    assert!(std::net::TcpStream::connect(address).is_err());
}

#[test]
#[cfg(target_os = "linux")]
fn a_request_that_is_on_its_way_when_the_proxy_drains_is_answered() {
    let backend = Backend::start("one");
    let is_answered = || {
        let server = start(&[&backend]);
        let (address, mut client, mut answer) = (server.address, server.connect(), String::new());
        let ending = std::thread::spawn(move || block_on(server.proxy.drain()));
        eventually("it refuses connections", || std::net::TcpStream::connect(address).is_err());
        let sent = client.write_all(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n");
        drop(sent.and_then(|()| client.read_to_string(&mut answer)));
        ending.join().unwrap();
        answer.starts_with("HTTP/1.1 200") && answer.to_lowercase().contains("connection: close")
    };
    // On a busy machine, an attempt can take longer than the proxy waits.
    assert!((0..10).any(|_| is_answered()));
}

/// Answers every question for an A record with addresses of 127.0.0.x, and others with nothing.
/// `hosts` has their last bytes, and can be changed.
fn name_server(hosts: &[u8], ttl: u8) -> (String, Arc<Mutex<Vec<u8>>>) {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let (at, hosts) = (socket.local_addr().unwrap().to_string(), Arc::new(Mutex::new(hosts.to_vec())));
    let current = Arc::clone(&hosts);
    std::thread::spawn(move || {
        let mut question = [0; 512];
        while let Ok((length, from)) = socket.recv_from(&mut question) {
            let end = 12 + question[12..length].iter().position(|byte| *byte == 0).unwrap() + 5;
            let hosts = if question[end - 3] == 1 { current.lock().clone() } else { Vec::new() };
            let mut answer = question[..end].to_vec();
            answer[2..12].copy_from_slice(&[0x81, 0x80, 0, 1, 0, hosts.len() as u8, 0, 0, 0, 0]);
            for host in hosts {
                answer.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, ttl, 0, 4, 127, 0, 0, host]);
            }
            let _ = socket.send_to(&answer, from);
        }
    });
    (at, hosts)
}

#[test]
fn names_are_resolved_again_when_they_expire() {
    let first = Backend::at("127.0.0.1:0".parse().unwrap(), "first");
    let port = first.address.port();
    let second = Backend::at(format!("127.0.0.2:{port}").parse().unwrap(), "second");
    let (at, hosts) = name_server(&[1], 1);
    let server = start_with(&ProxyOptions { resolvers: vec![at], ..options() }, &[], Route::default());
    let mut named = config(&[&first], Route::default());
    named.backends.insert("b0".into(), Record::new(format!("app.test:{port}")));
    server.apply(named);
    assert_eq!(server.get("/").body(), "first");
    *hosts.lock() = vec![2];
    eventually("the new address is used", || server.get("/").body() == "second");
    drop(second);
}

#[test]
fn a_backend_keeps_its_addresses_if_it_is_changed_while_its_name_does_not_resolve() {
    let backend = Backend::at("127.0.0.1:0".parse().unwrap(), "found");
    let (at, hosts) = name_server(&[1], 0);
    let server = start_with(&ProxyOptions { resolvers: vec![at], ..options() }, &[], Route::default());
    let mut named = config(&[&backend], Route::default());
    let mut record = Record::new(format!("app.test:{}", backend.address.port()));
    for seconds in [1, 2] {
        record.health.interval = DurationOption::secs(seconds);
        named.backends.insert("b0".into(), record.clone());
        server.apply(named.clone());
        eventually("the backend answers", || server.get("/").body() == "found");
        hosts.lock().clear();
    }
}

#[test]
fn a_dead_machine_among_the_addresses_of_a_name_fails_no_check_and_no_request() {
    let alive = Backend::at("127.0.0.1:0".parse().unwrap(), "alive");
    let port = alive.address.port();
    // With a full backlog, it drops the packets of new connections.
    let dead = listener::bind(([127, 0, 0, 2], port).into(), 0).unwrap();
    let _backlog = std::net::TcpStream::connect(dead.local_addr().unwrap()).unwrap();
    let resolvers = vec![name_server(&[1, 2], 60).0];
    let server = start_with(&ProxyOptions { resolvers, ..options() }, &[], Route::default());
    let mut record = Record::new(format!("app.test:{port}"));
    (record.health.interval, record.health.timeout) = (DurationOption::millis(100), DurationOption::secs(3));
    let mut named = config(&[&alive], Route::default());
    named.backends.insert("b0".into(), record);
    server.apply(named);
    let mut checks = BTreeSet::new();
    eventually("each address was the first of a check", || {
        let status = server.backend("b0");
        assert_eq!(status.last_failure, None);
        checks.extend(status.last_checked);
        checks.len() > 4
    });
    assert_eq!(server.get("/").body(), "alive");
}
