//! Redis clients that go on sending before they read.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream, ToSocketAddrs};
use std::thread;
use std::time::Duration;

use helios::base::DurationOption;
use helios::testing::TestServer;

use crate::cluster_nodes::{Cluster, ask, wait_for};
use crate::wait::PATIENCE;

/// A bulk string that no socket takes at once.
fn large() -> String {
    format!("$10000000\r\n{}\r\n", "x".repeat(10_000_000))
}

fn large_echoes(count: usize) -> Vec<u8> {
    format!("*2\r\n$4\r\nECHO\r\n{}", large()).repeat(count).into_bytes()
}

fn server(idle_secs: u64) -> (TestServer, String) {
    let configure = move |config: &mut helios::config::Config| {
        config.atlas.listen = "127.0.0.1:0".into();
        config.atlas.idle_timeout = DurationOption::secs(idle_secs);
    };
    let server = TestServer::start_with(configure, |builder| builder);
    let address = server.atlas_address().unwrap().to_string();
    (server, address)
}

/// Connects, sends requests with a large answer, and waits until the server has begun to write that.
fn blocked(address: impl ToSocketAddrs, requests: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).and(stream.set_write_timeout(Some(PATIENCE))).unwrap();
    stream.write_all(requests).unwrap();
    wait_for("the large answer begins", || (stream.peek(&mut [0; 1_000]).unwrap() == 1_000).then_some(()));
    stream
}

fn answers(mut stream: TcpStream) -> String {
    let mut all = String::new();
    stream.shutdown(Shutdown::Write).and_then(|()| stream.read_to_string(&mut all)).unwrap();
    all
}

#[test]
fn a_long_pipeline_is_no_deadlock() {
    let (_server, address) = server(0);
    let mut stream = blocked(address, &large_echoes(1));
    stream.write_all(&large_echoes(5)).unwrap();
    assert!(answers(stream) == large().repeat(6));
}

#[test]
fn short_responses_behind_a_write_are_made_as_the_client_reads_them() {
    let (server, address) = server(0);
    let megabyte = format!("ECHO {}\r\n", "x".repeat(1_000)).repeat(1_000);
    let mut stream = blocked(address, &large_echoes(1));
    // Otherwise the kernel may grow it to tens of megabytes.
    socket2::SockRef::from(&stream).set_recv_buffer_size(1 << 20).unwrap();
    stream.write_all(format!("INCR megabytes\r\n{megabyte}").repeat(60).as_bytes()).unwrap();
    stream.read_exact(&mut vec![0; large().len() + 1]).unwrap();
    let executed = String::from_utf8(server.store().view().value(b"megabytes").unwrap().as_bytes().into());
    assert!(executed.as_ref().unwrap().parse::<u8>().unwrap() < 30, "{executed:?}");
}

#[test]
fn a_subscriber_gets_its_messages_within_its_pipeline() {
    let (_server, address) = server(0);
    let mut stream = blocked(&address, &[b"HELLO 3\r\nSUBSCRIBE news\r\n", &*large_echoes(1)].concat());
    stream.write_all(&[&*large_echoes(3), b"QUIT\r\n"].concat()).unwrap();
    assert_eq!(ask(&address, "PUBLISH news today").unwrap(), ":1");
    assert!(answers(stream).contains("today"));
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the slow client is the subject")]
fn a_client_that_sends_is_not_idle() {
    let (_server, address) = server(2);
    let mut stream = blocked(address, &large_echoes(1));
    for _ in 0..30 {
        thread::sleep(Duration::from_millis(100));
        stream.write_all(b"PING\r\n").unwrap();
    }
    assert!(answers(stream) == large() + &"+PONG\r\n".repeat(30));
}

#[test]
fn a_server_that_stops_answers_what_it_has_executed() {
    let (mut server, address) = server(0);
    let mut stream = blocked(&address, &large_echoes(1));
    let (rest, drained) = (large_echoes(3), server.drain());
    wait_for("the port is closed", || TcpStream::connect(&address).err());
    stream.write_all(&rest).unwrap();
    assert!(answers(stream) == large());
    drained.recv().unwrap();
}

#[test]
fn a_read_that_is_sent_after_a_change_of_the_leader_is_not_stale() {
    let cluster = Cluster::start("atlas", "");
    let leader = cluster.leader();
    let (address, other) = (&cluster.members[leader].clients, &cluster.members[(leader + 1) % 3].clients);
    cluster.ask(leader, "SET key old");
    cluster.ask(leader, "SETRANGE large 10000000 x");
    let mut stream = blocked(address, b"GET large\r\n");
    cluster.signal(leader, "-STOP");
    wait_for("another node leads", || {
        cluster.admin((leader + 1) % 3, &["status"]).filter(|it| {
            it["leader"]["name"].as_str().is_some_and(|name| name != cluster.members[leader].name)
        })
    });
    wait_for("it writes", || ask(other, "SET key new").ok().filter(|it| it == "+OK"));
    stream.write_all(b"GET key\r\n").and_then(|()| stream.shutdown(Shutdown::Write)).unwrap();
    cluster.signal(leader, "-CONT");
    let mut answers = Vec::new();
    // It may also reset the connection.
    let _ = stream.read_to_end(&mut answers);
    assert!(!answers.ends_with(b"$3\r\nold\r\n"));
}
