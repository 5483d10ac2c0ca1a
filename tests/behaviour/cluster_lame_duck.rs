//! A leader that is to hand over serves everybody until its slow requests are done.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use helios::client::Received;
use serde_json::{Value, json};

use crate::cluster_clients::{connect, start};
use crate::cluster_nodes::{Cluster, wait_for};
use crate::drain_waiting::occupy;
use crate::jobs::{ask, refused};

/// Longer than any of these tests.
const PATIENT: &str = "gateway.drain_timeout = \"10m\"\nmethods.timeout = \"10m\"\njobs.wait_max = \"5m\"\n";

fn logs(cluster: &Cluster, node: usize, text: &str) {
    wait_for(text, || cluster.log(node).contains(text).then_some(()));
}

/// Waits for a handover, and returns for how long its leader has answered nobody.
fn drain_ms(cluster: &Cluster, leader: usize) -> u64 {
    logs(cluster, leader, "drained");
    let log = cluster.log(leader);
    let drained: Value =
        serde_json::from_str(log.lines().find(|line| line.contains("drained")).unwrap()).unwrap();
    drained["extra"]["took_ms"].as_u64().unwrap()
}

async fn serves_all_until_the_slow_request_is_done(hand_over: impl FnOnce(&Cluster, usize, &str)) {
    let (cluster, token) = start(PATIENT);
    let leader = cluster.leader();
    let (mut slow, mut poller) =
        (connect(&cluster, leader, &token).await, connect(&cluster, leader, &token).await);
    let poll = json!({ "worker": "idle", "types": ["none"], "waitMs": 300_000 });
    let poll = poller.send_request("jobs:lease", Some(&poll)).await.unwrap();
    ask(&mut poller, "system:ping", json!({})).await;
    let mut provider = connect(&cluster, leader, &token).await;
    let call = occupy(&mut provider, &mut slow).await;
    hand_over(&cluster, leader, &token);
    logs(&cluster, leader, "preparing to hand over");
    assert_eq!(poller.answer(&poll).await.unwrap()["jobs"], json!([]), "a long poll does not count");

    // Longer than a drain goes on answering.
    let begun = Instant::now();
    for node in (0..3).cycle().take_while(|_| begun.elapsed() < Duration::from_secs(2)) {
        ask(&mut connect(&cluster, node, &token).await, "kv:set", json!({ "key": "a", "value": node })).await;
    }
    assert!(!cluster.log(leader).contains("draining"));
    provider.respond(&call, &json!(7)).await.unwrap();
    let answer = slow.expect(|it| matches!(it, Received::Response { .. })).await.unwrap();
    assert!(matches!(&answer, Received::Response { result: Ok(data), .. } if *data == 7), "{answer:?}");
    logs(&cluster, leader, "drained");
    assert!(!cluster.log(leader).contains("drain timeout"));
    cluster.serves((leader + 1) % 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_request_delays_a_stop_and_no_other_client() {
    serves_all_until_the_slow_request_is_done(|cluster, leader, _| cluster.signal(leader, "-TERM")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_request_delays_a_transfer_and_no_other_client() {
    serves_all_until_the_slow_request_is_done(|cluster, leader, token| {
        assert_eq!(cluster.http(leader, "POST /admin/cluster/transfer", token, &Value::Null).unwrap().0, 200);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_never_ends_has_its_drain_timeout_only_once() {
    let (mut cluster, token) = start("gateway.drain_timeout = \"8s\"");
    let leader = cluster.leader();
    let (mut provider, mut caller) =
        (connect(&cluster, leader, &token).await, connect(&cluster, leader, &token).await);
    occupy(&mut provider, &mut caller).await;
    cluster.signal(leader, "-TERM");
    let (took_ms, log) = (drain_ms(&cluster, leader), cluster.log(leader));
    assert!(log.contains("drain timeout") && took_ms < 8_000, "{log}");
    drop((provider, caller));
    cluster.wait_for_exit(leader);
}

#[tokio::test(flavor = "multi_thread")]
async fn blocking_work_of_a_former_leader_does_not_keep_it_from_leading_again() {
    let bucket = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let s3 = format!(
        "endpoint = \"http://{}\", access_key = \"a\", secret_key = \"b\"",
        bucket.local_addr().unwrap()
    );
    let backups = format!("backup = {{ to = \"s3://silent/helios\", s3 = {{ {s3} }} }}");
    let (cluster, token) = start(&format!("gateway.drain_timeout = \"100ms\"\n{backups}"));
    let first = cluster.leader();
    let second = (first + 1) % 3;
    let mut admin = connect(&cluster, second, &token).await;
    admin.send_request("backups:create", None).await.unwrap();
    let _unanswered = bucket.accept().await.unwrap();
    drop(admin);
    for node in [second, first] {
        cluster.admin(cluster.leader(), &["transfer", &cluster.members[node].name]).unwrap();
        cluster.serves(node);
    }
    let mut admin = connect(&cluster, first, &token).await;
    assert_eq!(
        refused(&mut admin, "backups:create", json!({})).await.0,
        "CONFLICT",
        "the first one still runs"
    );
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a slow reader on a thread of its own")]
fn redis_clients_that_read_slowly_or_nothing_delay_neither_the_handover_nor_the_exit() {
    let (mut cluster, _) = start("");
    let leader = cluster.leader();
    cluster.ask(leader, &format!("SET a {}", "x".repeat(50_000)));
    let [_deaf, mut slow] = [(); 2].map(|()| {
        let mut stream = TcpStream::connect(&cluster.members[leader].clients).unwrap();
        stream.write_all("MGET a a a a a a a a\r\n".repeat(300).as_bytes()).unwrap();
        stream.read_exact(&mut [0; 100]).unwrap();
        stream
    });
    // It would take a minute for all responses, and much less than two seconds for each.
    let reader = std::thread::spawn(move || {
        let read = || slow.read_exact(&mut [0; 100_000]).ok();
        std::iter::from_fn(read).inspect(|()| std::thread::sleep(Duration::from_millis(50))).count()
    });
    cluster.signal(leader, "-TERM");
    assert!(drain_ms(&cluster, leader) < 2_000, "{}", cluster.log(leader));
    cluster.wait_for_exit(leader);
    assert!(reader.join().unwrap() < 1_000, "the whole pipeline was executed");
}

#[test]
fn a_handover_does_not_wait_for_a_pipeline_of_snapshots() {
    let (cluster, _) = start("");
    let leader = cluster.leader();
    let mut stream = TcpStream::connect(&cluster.members[leader].clients).unwrap();
    stream.write_all("INCR a\r\nSAVE\r\n".repeat(2_000).as_bytes()).unwrap();
    wait_for("it has begun", || cluster.ask(leader, "EXISTS a").contains('1').then_some(()));
    cluster.signal(leader, "-TERM");
    let answered = std::io::read_to_string(stream).unwrap().matches(':').count();
    assert!(answered < 500, "all that one read takes was executed");
    let next = (leader + 1) % 3;
    cluster.serves(next);
    assert_eq!(
        cluster.ask(next, "INCRBY a 0"),
        format!(":{answered}"),
        "each write that was executed is answered"
    );
}
