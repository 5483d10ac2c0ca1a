//! Rolling restarts under the load of Redis clients, which send again what has no answer.

#![cfg(target_os = "linux")]

use std::io::{BufRead, BufReader, Write};
use std::net::{Shutdown, TcpStream};
use std::thread;
use std::time::{Duration, Instant};

use crate::cluster_nodes::{Cluster, LATE_ELECTIONS, wait_for};
use crate::cluster_rolling::roll;

/// Increments a counter until the connection ends or it is not to go on. Returns how many answers
/// it got.
type Load = fn(&TcpStream, &dyn Fn() -> bool) -> usize;

fn answers(tcp: &TcpStream) -> impl Iterator<Item = String> {
    BufReader::new(tcp).lines().map_while(Result::ok).inspect(|it| assert!(it.starts_with(':'), "{it}"))
}

/// Sends pipelines that take the server several reads, one after the other.
fn pipelines(mut tcp: &TcpStream, goes_on: &dyn Fn() -> bool) -> usize {
    const LENGTH: usize = 1_000;
    let (pipeline, mut total) = ("*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n".repeat(LENGTH), 0);
    while goes_on() && tcp.write_all(pipeline.as_bytes()).is_ok() {
        let (sent, count) = (Instant::now(), answers(tcp).take(LENGTH).count());
        total += count;
        if count < LENGTH {
            // A drain gives it a second, which a slow disk can use up.
            assert!(count == 0 || sent.elapsed().as_millis() > 900, "a pipeline was cut after {count}");
            break;
        }
    }
    total
}

/// Sends commands without waiting for their answers.
#[allow(clippy::disallowed_methods, reason = "the pace of a client on a thread of its own")]
fn stream(mut tcp: &TcpStream, goes_on: &dyn Fn() -> bool) -> usize {
    thread::scope(|scope| {
        let reader = scope.spawn(move || answers(tcp).count());
        while goes_on() && !reader.is_finished() && tcp.write_all(b"INCR n\r\n").is_ok() {
            thread::sleep(Duration::from_millis(2));
        }
        drop(tcp.shutdown(Shutdown::Write));
        reader.join().unwrap()
    })
}

fn only_what_is_answered_has_run(program: &'static str, load: Load) {
    let mut cluster = Cluster::start(program, LATE_ELECTIONS);
    cluster.ask(cluster.leader(), "SET n 0");
    let client = |addresses: &[String], goes_on: &dyn Fn() -> bool| {
        let mut answered = 0;
        while goes_on() {
            let tcp = addresses.iter().find_map(|it| TcpStream::connect(it).ok()).unwrap();
            tcp.set_nodelay(true).unwrap();
            answered += load(&tcp, goes_on);
        }
        answered
    };
    let answered: usize = roll(&mut cluster, |node| &node.clients, client).iter().sum();
    assert!(answered > 0);
    assert_eq!(cluster.ask(0, "INCRBY n 0"), format!(":{answered}"));
}

#[test]
fn a_server_runs_a_pipeline_whole_or_not_at_all() {
    only_what_is_answered_has_run("serve", pipelines);
}

#[test]
fn a_server_answers_each_streamed_command_that_it_runs() {
    only_what_is_answered_has_run("serve", stream);
}

#[test]
fn the_store_alone_runs_a_pipeline_whole_or_not_at_all() {
    only_what_is_answered_has_run("atlas", pipelines);
}

#[test]
fn the_store_alone_answers_each_streamed_command_that_it_runs() {
    only_what_is_answered_has_run("atlas", stream);
}

#[test]
fn the_port_of_the_store_keeps_its_config_when_it_leads_again() {
    let cluster = Cluster::start("atlas", LATE_ELECTIONS);
    let leader = cluster.leader();
    cluster.ask(leader, "CONFIG SET notify-keyspace-events KEA");
    for node in [(leader + 1) % 3, leader] {
        wait_for("it leads", || cluster.admin(0, &["transfer", &cluster.members[node].name]));
    }
    let config = wait_for("it answers", || {
        let mut tcp = TcpStream::connect(&cluster.members[leader].clients).ok()?;
        tcp.write_all(b"CONFIG GET notify-keyspace-events\r\nQUIT\r\n").ok()?;
        std::io::read_to_string(tcp).ok().filter(|it| it.ends_with("+OK\r\n"))
    });
    assert!(config.contains("AKE"), "{config}");
}
