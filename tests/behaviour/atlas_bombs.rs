//! Short requests to the port of the store that ask for much time or memory.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::time::Instant;

use helios::testing::TestServer;

use crate::cluster_nodes::{Cluster, LATE_ELECTIONS, ask, wait_for};
use crate::wait::PATIENCE;

/// Creates a value of 16 MiB.
pub(crate) const LARGE: &str = "SETRANGE large 16777215 x\r\n";

fn start() -> (TestServer, String) {
    let server = TestServer::start_with(
        |config| (config.atlas.listen, config.atlas.workers) = ("127.0.0.1:0".into(), 1),
        |builder| builder,
    );
    let address = server.atlas_address().unwrap().to_string();
    (server, address)
}

pub(crate) fn send(address: &str, requests: &str) -> BufReader<TcpStream> {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    stream.write_all(requests.as_bytes()).unwrap();
    BufReader::new(stream)
}

/// The first line of the next response. The content of a bulk string is skipped.
pub(crate) fn response(stream: &mut BufReader<TcpStream>) -> String {
    let mut line = String::new();
    assert!(stream.read_line(&mut line).unwrap() > 0, "the connection has ended");
    if let Some(Ok(bytes)) = line.trim_end().strip_prefix('$').map(str::parse::<u64>) {
        std::io::copy(&mut stream.take(bytes + 2), &mut std::io::sink()).unwrap();
    }
    line.trim_end().to_owned()
}

#[test]
fn a_pipeline_of_slow_reads_leaves_time_for_other_clients() {
    let (server, address) = start();
    ask(&address, "SETRANGE large 4000000 x").unwrap();
    // HELLO commits what came before it.
    let reads = "BITCOUNT large\r\n".repeat(450);
    let _greedy = send(&address, &format!("SET begun 1\r\nHELLO\r\n{reads}CLIENT SETNAME finished\r\n"));
    wait_for("it has begun", || server.store().view().get(b"begun").map(drop));
    for _ in 0..2 {
        assert!(!ask(&address, "CLIENT LIST").unwrap().contains("finished"));
    }
}

#[test]
fn blank_lines_before_the_first_command_are_read_once() {
    let ((_server, address), began) = (start(), Instant::now());
    // The long line makes the buffer grow.
    let blank = format!("{}\r\n{}x\r\n", "x".repeat(60_000), "\n".repeat(130_000)).repeat(16);
    let mut stream = send(&address, &format!("{blank}PING\r\n"));
    while response(&mut stream) != "+PONG" {}
    assert!(began.elapsed() < PATIENCE);
}

#[test]
fn previous_values_are_sent_in_turn_and_a_transaction_has_a_limit_for_them() {
    let (_server, address) = start();
    let reads = "GETEX large PERSIST\r\n".repeat(20);
    let mut stream = send(&address, &format!("{LARGE}{reads}MULTI\r\n{reads}EXEC\r\n"));
    let responses: Vec<String> = (0..63).map(|_| response(&mut stream)).collect();
    assert_eq!(responses[1..21], ["$16777216"; 20]);
    assert_eq!(responses[42..44], ["*20", "$16777216"]);
    assert!(responses[62].starts_with("-ERR the command was executed"), "{}", responses[62]);
}

#[test]
fn transactions_with_large_answers_are_executed_as_the_client_reads_them() {
    let (server, address) = start();
    ask(&address, LARGE.trim_end()).unwrap();
    for large in ["GET large", "GETEX large PERSIST"] {
        let transactions = format!("MULTI\r\nINCR done\r\n{large}\r\nEXEC\r\n").repeat(20);
        let mut stream = send(&address, &format!("SET done 0\r\n{transactions}"));
        while response(&mut stream) != ":1" {}
        let view = server.store().view();
        assert_eq!(view.value(b"done").unwrap().as_bytes(), b"1", "{large}");
        while response(&mut stream) != ":20" {}
    }
}

#[test]
fn a_json_line_of_tiny_objects_is_refused_before_it_is_parsed() {
    let (_server, address) = start();
    let line = |op: &str, count| format!("{{\"cmd\":\"LOAD\",\"ops\":[{}]}}\n", vec![op; count].join(","));
    let longest = line(r#"{"cmd":"SET","key":"a","value":"b","enc":"utf8","ttl":60}"#, 100_000);
    let mut stream = send(&address, &(line("{}", 1_000_000) + &longest));
    assert!(response(&mut stream).contains("too many objects"));
    assert!(response(&mut stream).contains(r#""ok":true"#));
}

#[test]
fn a_transaction_flushes_once() {
    let (_server, address) = start();
    let answers = ask(&address, "MULTI\r\nFLUSHALL\r\nSET a 1\r\nFLUSHDB\r\nEXEC").unwrap();
    assert!(answers.contains("only once") && answers.contains("EXECABORT"), "{answers}");
}

#[test]
fn appends_to_a_new_large_value_do_not_become_one_entry_of_a_cluster() {
    let cluster = Cluster::start("atlas", LATE_ELECTIONS);
    let leader = cluster.leader();
    let entries =
        || cluster.admin(leader, &["status"]).unwrap()["indices"]["applied_index"].as_u64().unwrap();
    let (before, appends) = (entries(), "APPEND new x\r\n".repeat(12));
    let mut stream = send(&cluster.members[leader].clients, &format!("SETRANGE new 3999999 x\r\n{appends}"));
    for length in 4_000_000..=4_000_012 {
        assert_eq!(response(&mut stream), format!(":{length}"));
    }
    assert!(entries() >= before + 3, "52 MB in {} entries", entries() - before);
}

#[test]
fn a_long_pipeline_of_writes_loses_no_keyspace_notification() {
    let (_server, address) = start();
    let mut subscriber =
        send(&address, "CONFIG SET notify-keyspace-events EA\r\nSUBSCRIBE __keyevent@0__:set\r\n");
    while response(&mut subscriber) != ":1" {}
    let _writer = send(&address, &format!("{}SET the-last 1\r\n", "SET a 1\r\n".repeat(5_000)));
    let responses = std::iter::repeat_with(|| response(&mut subscriber));
    assert_eq!(responses.take_while(|it| it != "$8").filter(|it| it == "$1").count(), 5_000);
}
