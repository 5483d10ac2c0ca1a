//! Ports and options of a node hold whether it leads or follows.

use helios::client::{Client, ClientOptions};
use helios::redis::{AtlasOptions, AtlasPort, AtlasSocket};
use helios::store::{Keyspace, Store, StoreDeps, StoreOptions};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::cluster_nodes::{Cluster, LATE_ELECTIONS, addresses, http, wait_for};
use crate::http::agent;
use crate::wait::found;

const ADMINISTRATED: &str = "auth.anonymous = [\"admin:config\", \"admin:audit\"]\n";

fn call(cluster: &Cluster, number: usize, method: &str, payload: &Value) -> Value {
    cluster.serves(number);
    let (status, mut answer) =
        cluster.http(number, &format!("POST /api/v1/rpc/{method}"), "", payload).unwrap();
    assert_eq!(status, 200, "{answer}");
    answer["data"].take()
}

/// Starts the nodes, and returns the addresses of their consoles.
fn run_with_consoles(cluster: &mut Cluster) -> [String; 3] {
    let consoles = addresses();
    for (number, address) in consoles.iter().enumerate() {
        cluster.members[number].environment.push(("HELIOS__CONSOLE__LISTEN", address.clone()));
        cluster.run(number);
    }
    consoles
}

fn console_status(address: &str) -> u16 {
    agent().get(format!("http://{address}/console")).call().unwrap().status().as_u16()
}

#[test]
fn the_console_is_on_its_own_port_of_each_node_and_only_there() {
    let mut cluster = Cluster::planned("serve", LATE_ELECTIONS);
    let consoles = run_with_consoles(&mut cluster);
    for _ in 0..2 {
        let leader = cluster.leader();
        for (number, address) in consoles.iter().enumerate() {
            cluster.serves(number);
            assert_eq!((console_status(address), console_status(&cluster.members[number].web)), (200, 404));
        }
        cluster.admin(leader, &["transfer"]).unwrap();
    }
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn idle_connections_of_one_address_do_not_fill_the_console_port_of_a_follower() {
    use futures_util::{SinkExt, StreamExt};
    use tokio_tungstenite::{client_async, tungstenite::Message};
    let mut cluster = Cluster::planned("serve", LATE_ELECTIONS);
    cluster.descriptors_max = Some(1_024);
    let consoles = run_with_consoles(&mut cluster);
    let follower = (cluster.leader() + 1) % 3;
    cluster.serves(follower);
    let connect = async || {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.2:0".parse().unwrap()).unwrap();
        socket.connect(consoles[follower].parse().unwrap()).await.unwrap()
    };
    let (mut oldest, _) = client_async("ws://localhost/ws", connect().await).await.unwrap();
    let mut idle = Vec::new();
    for _ in 0..150 {
        let mut stream = connect().await;
        // It is answered or closed.
        let _ = stream.write_all(b"HEAD /console HTTP/1.1\r\nhost: localhost\r\n\r\n").await;
        let _ = stream.read_u8().await;
        idle.push(stream);
    }
    assert_eq!(console_status(&consoles[follower]), 200);
    oldest.send(Message::Ping(Default::default())).await.unwrap();
    while !oldest.next().await.unwrap().expect("a WebSocket is not idle").is_pong() {}
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_keep_their_certificate_through_a_change_of_the_leader_while_its_files_are_broken() {
    let (mut cluster, home) = (Cluster::planned("serve", ""), tempfile::tempdir().unwrap());
    let (host, _) = cluster.members[0].web.split_once(':').unwrap();
    let made = rcgen::generate_simple_self_signed([host.to_owned()]).unwrap();
    let (cert, key) = (home.path().join("cert.pem"), home.path().join("key.pem"));
    std::fs::write(&cert, made.cert.pem()).unwrap();
    std::fs::write(&key, made.signing_key.serialize_pem()).unwrap();
    let files = format!("{{ cert = {cert:?}, key = {key:?} }}");
    cluster.configure(&format!("{LATE_ELECTIONS}gateway.tls = {files}\natlas.tls = {files}"));
    (0..3).for_each(|number| cluster.run(number));
    let leader = cluster.leader();
    std::fs::remove_file(key).unwrap();
    cluster.admin(leader, &["transfer"]).unwrap();
    let options = ClientOptions { ca: Some(cert), ..ClientOptions::default() };
    for member in &cluster.members {
        found("each node serves", async || {
            Client::connect(&format!("wss://{}/ws", member.web), &options).await.ok()
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_takes_more_clients_when_the_limit_is_raised() {
    let cluster = Cluster::start(
        "serve",
        &format!(
            "{ADMINISTRATED}connections.max = 2\ngateway = {{ http_connections_max = 16, http_waiting_max = 1 }}"
        ),
    );
    let leader = cluster.leader();
    call(&cluster, leader, "config:apply", &json!({ "values": { "connections.max": 100 } }));
    let (url, mut clients) = (cluster.url((leader + 1) % 3), Vec::new());
    while clients.len() < 30 {
        clients.push(
            found("it is admitted", async || Client::connect(&url, &ClientOptions::default()).await.ok())
                .await,
        );
    }
}

pub(crate) fn transfer(cluster: &Cluster, to: usize) {
    let name = &cluster.members[to].name;
    wait_for("it leads", || {
        cluster.admin(to, &["transfer", name]);
        (cluster.leader() == to).then_some(())
    });
    cluster.serves(to);
}

#[test]
fn a_hangup_during_a_handover_is_not_lost() {
    let cluster = Cluster::start("serve", LATE_ELECTIONS);
    let leader = cluster.leader();
    cluster.serves(leader);
    cluster.configure(&format!("{LATE_ELECTIONS}connections.max = 77"));
    let has_logged = |text: &str| cluster.log(leader).contains(text).then_some(());
    std::thread::scope(|scope| {
        scope.spawn(|| transfer(&cluster, (leader + 1) % 3));
        wait_for("it drains", || has_logged("draining"));
        cluster.signal(leader, "-HUP");
    });
    wait_for("it has read the file", || has_logged("this node follows: its options"));
}

#[test]
fn a_change_of_the_configuration_reaches_a_node_that_is_starting() {
    let mut cluster = Cluster::start("serve", &format!("{LATE_ELECTIONS}{ADMINISTRATED}"));
    let leader = cluster.leader();
    let next = (leader + 1) % 3;
    cluster.serves(leader);
    cluster.stop(next);
    let (web, port) = (cluster.members[leader].web.clone(), cluster.members[next].address.clone());
    std::thread::scope(|scope| {
        scope.spawn(|| cluster.run(next));
        // It takes part two election timeouts later.
        wait_for("it has read its file", || std::net::TcpStream::connect(&port).ok());
        let change = json!({ "values": { "connections.max": 77 } });
        assert_eq!(http(&web, "POST /api/v1/rpc/config:apply", "", &change).unwrap().0, 200);
    });
    transfer(&cluster, next);
    assert_eq!(call(&cluster, next, "config:get", &json!({}))["connections"]["max"], 77);
}

#[test]
fn a_leader_that_lacks_a_policy_keeps_the_other_changes_without_recording_them_again() {
    let mut cluster = Cluster::start("serve", &format!("{LATE_ELECTIONS}{ADMINISTRATED}"));
    let other = cluster.leader();
    let (first, next) = ((other + 1) % 3, (other + 2) % 3);
    let policy = "limits.policies.mail = { methods = [\"mail:*\"], capacity = 9, refill = 1, per = \"1h\" }";
    cluster.configure(&format!("{LATE_ELECTIONS}{ADMINISTRATED}{policy}"));
    cluster.stop(first);
    cluster.run(first);
    transfer(&cluster, first);
    let values = json!({ "connections.max": 77, "limits.policies.mail.capacity": 4 });
    call(&cluster, first, "config:apply", &json!({ "values": values }));
    transfer(&cluster, next);
    assert_eq!(call(&cluster, next, "config:get", &json!({}))["connections"]["max"], 77);
    let newest = call(&cluster, next, "audit:list", &json!({ "action": "config.change", "limit": 1 }));
    assert!(newest["records"][0]["after"]["connections"].is_null(), "{newest}");
    transfer(&cluster, first);
    assert_eq!(call(&cluster, first, "config:get", &json!({}))["limits"]["policies"]["mail"]["capacity"], 4);
}

#[test]
fn a_new_leader_neither_looks_like_a_change_of_the_configuration_nor_undoes_one() {
    let mut cluster = Cluster::start("serve", ADMINISTRATED);
    let first = cluster.leader();
    let (second, third) = ((first + 1) % 3, (first + 2) % 3);
    cluster.serves(first);
    transfer(&cluster, second);
    let audited = call(&cluster, second, "audit:list", &json!({ "action": "config.change" }));
    assert_eq!(audited["records"].as_array().unwrap().len(), 1, "{audited}");

    call(&cluster, second, "config:apply", &json!({ "values": { "connections.max": 77 } }));
    cluster.configure(&format!("{ADMINISTRATED}connections.max = 77\ngateway.access_log = true"));
    cluster.stop(third);
    cluster.run(third);
    transfer(&cluster, third);
    transfer(&cluster, first);
    assert_eq!(call(&cluster, first, "config:get", &json!({}))["connections"]["max"], 77);

    // Nor does it bring back a change that a restart has replaced.
    cluster.configure(&format!("{ADMINISTRATED}connections.max = 88"));
    cluster.stop(third);
    cluster.run(third);
    transfer(&cluster, third);
    transfer(&cluster, second);
    assert_eq!(call(&cluster, second, "config:get", &json!({}))["connections"]["max"], 88);

    // A change takes no other option of its leader along.
    cluster.configure(&format!("{ADMINISTRATED}connections.max = 66"));
    cluster.stop(third);
    cluster.run(third);
    call(&cluster, second, "config:apply", &json!({ "values": { "gateway.access_log": true } }));
    transfer(&cluster, third);
    let config = call(&cluster, third, "config:get", &json!({}));
    assert_eq!(json!([config["connections"]["max"], config["gateway"]["access_log"]]), json!([66, true]));
}

#[tokio::test]
async fn a_leader_without_a_password_refuses_forwarded_redis_clients_of_other_machines() {
    let store =
        Store::open(&StoreOptions { in_memory: true, ..StoreOptions::default() }, StoreDeps::default())
            .unwrap();
    let options = AtlasOptions { listen: "127.0.0.1:0".into(), ..AtlasOptions::default() };
    let socket = AtlasSocket::bind(&options).unwrap().unwrap();
    let port = AtlasPort::open(socket, &store, &options, None, Keyspace::Application).unwrap();
    for (address, expected) in [("127.0.0.1:1", "+PONG"), ("192.0.2.1:1", "-DENIED")] {
        let ((mut client, forwarded), mut answer) = (tokio::io::duplex(1_024), String::new());
        client.write_all(b"PING\r\nQUIT\r\n").await.unwrap();
        port.serve(Box::new(forwarded), address.parse().unwrap());
        client.read_to_string(&mut answer).await.unwrap();
        assert!(answer.starts_with(expected), "{answer}");
    }
}
