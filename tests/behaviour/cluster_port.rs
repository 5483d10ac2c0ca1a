//! What the port of the store offers on a cluster: requests that run once, reads that see what they
//! must, and its nodes.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Duration;

use helios::client::{Client, ClientOptions, ConnectError};
use serde_json::{Value, json};

use crate::cluster_nodes::{Cluster, LATE_ELECTIONS, ask, wait_for};
use crate::wait::PATIENCE;

/// One JSON line, and its answer.
fn line(address: &str, request: &Value) -> std::io::Result<Value> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    stream.write_all(format!("{request}\n").as_bytes())?;
    let mut answer = String::new();
    BufReader::new(stream).read_line(&mut answer)?;
    serde_json::from_str(&answer).map_err(Into::into)
}

#[test]
fn a_write_with_an_id_runs_once_whichever_node_is_asked() {
    let mut cluster = Cluster::start("atlas", "");
    let leader = cluster.leader();
    let set = |value: &str, id: &str| json!({ "cmd": "SET", "key": "k", "value": value, "id": id });
    let first = line(&cluster.members[leader].clients, &set("1", "a")).unwrap();
    assert_eq!(first["ok"], true, "{first}");
    cluster.kill(leader);
    let other = (leader + 1) % 3;
    // The client did not see the answer, and asks again: meanwhile somebody else has written.
    assert_eq!(cluster.ask(other, "SET k 2"), "+OK");
    let again = line(&cluster.members[other].clients, &set("1", "a")).unwrap();
    assert_eq!(again, json!({ "ok": true, "extra": { "repeated": true } }));
    assert_eq!(cluster.ask(other, "GET k"), "$1 2");
    assert_eq!(line(&cluster.members[other].clients, &set("3", "b")).unwrap()["ok"], true);
    assert_eq!(cluster.ask(other, "GET k"), "$1 3");
}

#[test]
fn a_follower_answers_reads_from_what_it_has_if_it_is_asked_to() {
    let cluster = Cluster::start("atlas", "[cluster]\nwrites = \"refuse\"\n");
    let leader = cluster.leader();
    let clients = &cluster.members[(leader + 1) % 3].clients;
    let refused = ask(clients, "SET k 1").unwrap();
    let at = &cluster.members[leader].clients;
    assert!(refused.starts_with("-MOVED") && refused.contains(at.as_str()), "{refused}");
    let written =
        line(at, &json!({ "cmd": "MULTI", "ops": [{ "cmd": "SET", "key": "k", "value": "1" }] })).unwrap();
    let revision = written["extra"]["revision"].as_u64().unwrap();
    let read =
        line(clients, &json!({ "cmd": "GET", "key": "k", "enc": "utf8", "revision": revision })).unwrap();
    assert_eq!(read["value"], "1", "a client sees its own writes on any node: {read}");
    let read = line(clients, &json!({ "cmd": "GET", "key": "k", "enc": "utf8", "reads": "local" })).unwrap();
    assert_eq!(read["value"], "1", "{read}");
    let unknown = line(clients, &json!({ "cmd": "GET", "key": "k", "reads": "some" })).unwrap();
    assert!(unknown["error"].as_str().unwrap().contains("linearizable or local"), "{unknown}");
    assert_eq!(ask(clients, "READONLY\r\nGET k").unwrap(), "+OK $1 1");
}

#[test]
fn a_crowd_that_does_nothing_leaves_a_node_its_files() {
    let config = format!("{LATE_ELECTIONS}kv.everyone = true\ncluster.log_bytes_max = \"1MiB\"");
    let cluster = Cluster::start_limited("serve", &config, Some(256));
    let leader = cluster.leader();
    cluster.ask(leader, "SET k 0");
    let mut client = TcpStream::connect(&cluster.members[leader].clients).unwrap();
    client.set_read_timeout(Some(PATIENCE)).unwrap();
    for member in &cluster.members {
        let doors = [&member.clients, &member.web, &member.metrics, &member.address];
        let crowd: Vec<_> = doors
            .into_iter()
            .flat_map(|door| vec![door.parse().unwrap(); 300])
            .filter_map(|door| TcpStream::connect_timeout(&door, Duration::from_secs(1)).ok())
            .collect();
        assert!(crowd.len() > 300, "{} connected", crowd.len());
        // Enough for several new files of the log, and for snapshots.
        let mut answers = BufReader::new(client.try_clone().unwrap()).lines();
        for number in 0..40 {
            let value = "x".repeat(100_000);
            write!(client, "*3\r\n$3\r\nSET\r\n$3\r\nbig\r\n$100000\r\n{value}\r\n").unwrap();
            assert_eq!(answers.next().unwrap().unwrap(), "+OK", "write {number}");
        }
    }
    assert_eq!(cluster.leader(), leader);
    assert!((0..3).all(|number| cluster.ask(number, "GET k") == "$1 0"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_a_leader_tells_http_clients_websockets_and_the_doctor_why() {
    let mut cluster = Cluster::start("serve", "");
    let leader = cluster.leader();
    cluster.kill((leader + 1) % 3);
    cluster.kill(leader);
    let (alone, options) =
        ((leader + 2) % 3, ClientOptions { timeout: PATIENCE, ..ClientOptions::default() });
    let url = cluster.url(alone);
    let socket = tokio::spawn(async move { Client::connect(&url, &options).await.err() });
    let web = format!("http://{}", cluster.members[alone].web);
    let doctor = std::thread::spawn(move || crate::backups::run(&["doctor", "--url", &web], "").1);
    let (status, body) = cluster.http(alone, "POST /api/v1/auth/login", "", &json!({})).unwrap();
    assert_eq!((status, &body["status"]), (503, &json!("error")), "{body}");
    assert_eq!(body["error"]["code"], "STORE_UNAVAILABLE");
    let Some(ConnectError::Refused { text, .. }) = socket.await.unwrap() else { panic!("not refused") };
    assert!(!text.is_empty() && !text.starts_with('{'), "{text}");
    let findings = doctor.join().unwrap();
    assert!(findings.contains("refuses requests: "), "{findings}");
}

#[tokio::test(flavor = "multi_thread")]
async fn forwarded_clients_leave_a_full_leader_the_descriptors_for_other_nodes() {
    let cluster = Cluster::start_limited("serve", LATE_ELECTIONS, Some(256));
    let (leader, mut sockets) = (cluster.leader(), Vec::new());
    cluster.serves(leader);
    while let Ok(socket) = Client::connect(&cluster.url(leader), &ClientOptions::default()).await {
        sockets.push(socket);
    }
    let follower = &cluster.members[(leader + 1) % 3].clients;
    let forwarded = Vec::from_iter((0..40).map(|_| TcpStream::connect(follower).unwrap()));
    for mut client in &forwarded {
        client.set_read_timeout(Some(PATIENCE)).unwrap();
        client.write_all(b"PING\r\n").unwrap();
    }
    let answers = Vec::from_iter(forwarded.iter().filter_map(|it| BufReader::new(it).lines().next()?.ok()));
    assert!(answers.iter().any(|answer| answer.starts_with("-CLUSTERDOWN")), "{answers:?}");
    wait_for("the port for nodes answers", || cluster.admin(leader, &["status"]));
}

#[test]
fn peers_are_listed_added_and_removed() {
    let mut cluster = Cluster::start("atlas", "");
    let leader = cluster.leader();
    cluster.add_member();
    cluster.run_with(3, &[]);
    let (clients, new) = (cluster.members[leader].clients.clone(), &cluster.members[3]);
    let add = json!({ "cmd": "ADDPEER", "key": new.name, "value": new.address });
    let added = line(&clients, &add).unwrap();
    assert_eq!(added["ok"], true, "{added}");
    cluster.leader();
    let removed = line(&clients, &json!({ "cmd": "REMOVEPEER", "key": cluster.members[3].name })).unwrap();
    assert_eq!(removed["ok"], true, "{removed}");
    wait_for("three nodes are left", || {
        let peers = line(&clients, &json!({ "cmd": "LISTPEERS" })).ok()?;
        let peers = peers["extra"]["peers"].as_object()?.clone();
        let leaders = peers.values().filter(|peer| peer["state"] == "leader").count();
        (peers.len() == 3 && leaders == 1).then_some(())
    });
}

#[test]
fn a_leader_that_is_cut_off_disconnects_its_subscribers() {
    let cluster = Cluster::start("atlas", "");
    let leader = cluster.leader();
    assert_eq!(cluster.ask(leader, "SET k 1"), "+OK");
    let mut subscriber = TcpStream::connect(&cluster.members[leader].clients).unwrap();
    subscriber.set_read_timeout(Some(PATIENCE)).unwrap();
    subscriber.write_all(b"SUBSCRIBE news\r\n").unwrap();
    let mut lines = BufReader::new(subscriber).lines().map(Result::unwrap);
    assert!(lines.any(|line| line == ":1"));
    (1..3).for_each(|after| cluster.signal((leader + after) % 3, "-STOP"));
    assert_eq!(lines.next(), None);
    let answer = ask(&cluster.members[leader].clients, "PUBLISH news hello").unwrap();
    assert!(answer.starts_with("-CLUSTERDOWN"), "{answer}");
}

#[test]
fn a_scan_leaves_out_no_key_when_a_node_leads_that_has_restarted() {
    let mut cluster = Cluster::start("atlas", LATE_ELECTIONS);
    let (first, keys) = (cluster.leader(), Vec::from_iter((0..50).map(|number| format!("key:{number:02}"))));
    let next = (first + 1) % 3;
    for command in ["MSET", "DEL", "MSET"] {
        let value = if command == "MSET" { " 1 " } else { " " };
        cluster.ask(first, &format!("{command} {}{value}", keys.join(value)));
    }
    // It counts deleted keys from its snapshot on.
    let applied = |node| cluster.admin(node, &["status"]).unwrap()["indices"]["applied_index"].as_u64();
    let all = applied(first);
    wait_for("it has all", || (applied(next) >= all).then_some(()));
    cluster.admin(next, &["snapshot"]).unwrap();
    cluster.stop(next);
    cluster.run(next);
    let page = cluster.ask(first, "SCAN 0 COUNT 10");
    wait_for("it leads", || cluster.admin(first, &["transfer", &cluster.members[next].name]));
    let rest = cluster.ask(next, &format!("SCAN {} COUNT 100", page.split(' ').nth(2).unwrap()));
    assert!(keys.iter().all(|key| page.contains(key) || rest.contains(key)), "{page}, then {rest}");
}

#[test]
fn a_node_that_joins_later_obeys_the_plugins_that_the_store_enables() {
    let mut cluster = Cluster::start("atlas", &format!("{LATE_ELECTIONS}cluster.log_bytes_max = \"1MiB\""));
    let leader = cluster.leader();
    let record = json!({ "enabled": true, "settings": {}, "permissions": ["commands"] });
    let set = json!({ "cmd": "SET", "key": "plugins:guard", "value": record.to_string() });
    assert_eq!(line(&cluster.members[leader].clients, &set).unwrap()["ok"], true);
    crate::cluster_disks::write_megabytes(&cluster, leader, 6);
    cluster.admin(leader, &["snapshot"]).unwrap();
    cluster.add_member();
    let join = cluster.members[leader].address.clone();
    cluster.run_with(3, &["--join", &join]);
    wait_for("it misses the plugin", || {
        cluster.log(3).contains("an enabled plugin is missing").then_some(())
    });
}
