//! A leader that was paused serves nobody before it has noticed that another node leads.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use helios::client::{Client, ClientError, ClientOptions};
use helios::testing::MockStarling;
use serde_json::json;

use crate::cluster_nodes::{Cluster, wait_for};
use crate::cluster_serve::OPEN;
use crate::http_hooks::application;
use crate::wait::{PATIENCE, until};

/// Clients of each kind. Each of them races with the end of the old server.
const CLIENTS: usize = 20;

/// Sends a request to a node that may be paused.
pub(crate) fn send(address: &str, path: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    write!(stream, "GET {path} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\r\n").unwrap();
    stream
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_wakes_from_a_pause_answers_nobody_from_its_old_state() {
    let cluster = Cluster::start("serve", &format!("cluster.election_timeout = \"1s\"{OPEN}"));
    let leader = cluster.leader();
    let set = |node, value: &str| {
        cluster.serves(node);
        let put = || cluster.http(node, "PUT /api/v1/kv/a", "", &json!({ "value": value }));
        wait_for("the key is set", || put().filter(|(status, _)| *status == 200));
    };
    set(leader, "stale");
    let mut sockets = Vec::new();
    for _ in 0..CLIENTS {
        sockets.push(Client::connect(&cluster.url(leader), &ClientOptions::default()).await.unwrap());
    }
    cluster.signal(leader, "-STOP");
    set((leader + 1) % 3, "new");

    let mut requests = Vec::new();
    for (number, socket) in sockets.iter_mut().enumerate() {
        if number % 2 == 1 {
            socket.notify("chat:typing", &json!(true)).await.unwrap();
        }
        requests.push(socket.send_request("kv:get", Some(&json!({ "key": "a" }))).await.unwrap());
    }
    let address = &cluster.members[leader].web;
    let streams = [(); CLIENTS].map(|()| send(address, "/api/v1/kv/a"));
    cluster.signal(leader, "-CONT");

    for (number, (socket, request)) in sockets.iter_mut().zip(requests).enumerate() {
        let error = socket.answer(&request).await.unwrap_err();
        let is_answer = matches!(error, ClientError::Failed { .. });
        assert!(number % 2 == 0 || !is_answer, "a notification was confirmed: {error}");
    }
    for mut stream in streams {
        let mut answer = String::new();
        // The connection may be reset, or be forwarded to the new leader.
        let _ = stream.read_to_string(&mut answer);
        assert!(!answer.contains("stale"), "{answer}");
    }
    cluster.serves(leader);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_end_of_a_session_is_reported_once_although_it_expires_on_a_paused_leader_too() {
    let (address, seen) = application(|_| (200, json!({})));
    let hooks = format!("hooks = {{ url = \"http://{address}\", closed = true }}");
    let config = format!("cluster.election_timeout = \"1s\"\nsessions.disconnection_ttl = \"3s\"\n{hooks}");
    let cluster = Cluster::start("serve", &config);
    let leader = cluster.leader();
    cluster.serves(leader);
    let mut ann = MockStarling::connect(&cluster.url(leader)).await;
    ann.cut();
    wait_for("it waits", || (cluster.metric(leader, "helios_sessions_disconnected") == 1).then_some(()));
    cluster.signal(leader, "-STOP");
    let ends = |id: &str| seen.lock().iter().filter(|(_, event)| event["caller"]["session"] == id).count();
    until("the next leader reports the end", || ends(ann.session()) == 1).await;
    cluster.signal(leader, "-CONT");
    cluster.serves(leader);
    // By the end of a later session, the former leader has had its chance.
    let mut bob = MockStarling::connect(&cluster.url(leader)).await;
    bob.cut();
    until("a later session ends", || ends(bob.session()) == 1).await;
    assert_eq!(ends(ann.session()), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_end_of_a_session_is_reported_once_although_it_expires_on_a_leader_without_a_majority() {
    let (address, seen) = application(|_| (200, json!({})));
    let hooks = format!("hooks = {{ url = \"http://{address}\", closed = true }}");
    let config =
        format!("cluster.election_timeout = \"1s\"\nsessions.disconnection_ttl = \"200ms\"\n{hooks}");
    let mut cluster = Cluster::start("serve", &config);
    let leader = cluster.leader();
    let followers = [(leader + 1) % 3, (leader + 2) % 3];
    cluster.serves(leader);
    let mut ann = MockStarling::connect(&cluster.url(leader)).await;
    followers.into_iter().for_each(|node| cluster.kill(node));
    ann.cut();
    until("the lease is over", || cluster.log(leader).contains("does not lead any more")).await;
    cluster.kill(leader);
    followers.into_iter().for_each(|node| cluster.run(node));
    cluster.serves(followers[0]);
    let mut bob = MockStarling::connect(&cluster.url(followers[0])).await;
    bob.cut();
    let ends = |id: &str| seen.lock().iter().filter(|(_, event)| event["caller"]["session"] == id).count();
    until("both sessions end", || ends(bob.session()) == 1 && ends(ann.session()) > 0).await;
    assert_eq!(ends(ann.session()), 1);
}

#[test]
fn a_restarted_follower_takes_no_part_while_a_lease_that_it_has_granted_may_last() {
    let mut cluster = Cluster::start("serve", "cluster.election_timeout = \"1s\"");
    let follower = (cluster.leader() + 1) % 3;
    cluster.serves(follower);
    cluster.kill(follower);
    let killed = Instant::now();
    cluster.run(follower);
    wait_for("it answers other nodes", || cluster.admin(follower, &["status"]));
    assert!(killed.elapsed() >= Duration::from_secs(2), "{:?}", killed.elapsed());
}
