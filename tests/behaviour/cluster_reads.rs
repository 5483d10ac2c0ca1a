//! Follower reads: each node answers reads of universes on its read port.

use std::thread;
use std::time::{Duration, Instant};

use helios::client::{Client, ClientOptions};
use serde_json::{Value, json};

use crate::accounts::{PASSWORD, text};
use crate::cluster_nodes::{Cluster, addresses, http, wait_for};
use crate::http::agent;

/// A cluster with read ports and one universe.
struct Replicas {
    cluster: Cluster,
    ports: [String; 3],
    leader: usize,
    admin: String,
    universe: Value,
}

impl Replicas {
    fn start(config: &str) -> Self {
        let config = format!("cluster.election_timeout = \"2s\"\n{config}");
        let (mut cluster, ports) = (Cluster::planned("serve", &config), addresses());
        for (node, port) in ports.iter().enumerate() {
            cluster.members[node].environment.push(("HELIOS__CLUSTER__READ_LISTEN", port.clone()));
            cluster.run(node);
        }
        let leader = cluster.leader();
        let mut all = Self { admin: cluster.login(leader), cluster, ports, leader, universe: Value::Null };
        all.universe =
            all.call("universe:create", &json!({ "state": { "n": 0 } }))["universes"][0]["id"].take();
        all
    }

    fn follower(&self, number: usize) -> usize {
        (self.leader + number) % 3
    }

    /// Calls a method on the leader, as the administrator.
    fn call(&self, method: &str, params: &Value) -> Value {
        let request = format!("POST /api/v1/rpc/{method}");
        let (status, mut answer) = self.cluster.http(self.leader, &request, &self.admin, params).unwrap();
        assert_eq!(status, 200, "{method}: {answer}");
        answer["data"].take()
    }

    fn set(&self, n: u64) {
        self.call("universe:update", &json!({ "universe": self.universe, "updates": { "n": n } }));
    }

    /// Calls a method on a read port.
    fn read(&self, node: usize, token: &str, method: &str, params: &Value) -> (u16, Value) {
        http(&self.ports[node], &format!("POST /api/v1/rpc/{method}"), token, params).unwrap()
    }

    /// The number in the universe, or the status of the refusal.
    fn get(&self, node: usize, token: &str) -> Result<u64, u16> {
        let (status, answer) = self.read(node, token, "universe:get", &json!({ "universe": self.universe }));
        answer["data"]["state"]["n"].as_u64().ok_or(status)
    }
}

#[test]
fn each_node_answers_as_the_leader_would_and_sees_every_answered_write() {
    let all = Replicas::start("limits.enabled = false\nuniverses.checkpoint_interval = \"50ms\"");
    let universe = &all.universe;
    all.call("universe:tag", &json!({ "universe": universe, "name": "first" }));
    for n in 1..=30 {
        all.set(n);
        assert_eq!(all.get(n as usize % 3, &all.admin), Ok(n));
    }
    all.call("universe:write", &json!({ "universe": universe, "files": [{ "path": "a", "text": "A" }] }));
    all.call("universe:commit", &json!({ "universe": universe }));
    for (method, params) in [
        ("universe:get", json!({ "universe": universe, "at": "first" })),
        ("universe:list", json!({})),
        ("universe:files", json!({ "universe": universe })),
        ("universe:read", json!({ "universe": universe, "path": "a" })),
        ("universe:log", json!({ "universe": universe })),
        ("universe:diff", json!({ "from": "first", "to": universe, "values": true })),
        ("universe:tags", json!({})),
    ] {
        let expected = all.call(method, &params);
        (0..3).for_each(|node| assert_eq!(all.read(node, &all.admin, method, &params).1["data"], expected));
    }
    let request = format!("GET /api/universes/{}", text(universe));
    let (_, found) = http(&all.ports[all.follower(1)], &request, &all.admin, &Value::Null).unwrap();
    assert_eq!(found["data"]["state"], json!({ "n": 30 }));
    assert_eq!(all.cluster.metric(all.leader, "helios_link_requests_total"), 0, "nothing was forwarded");
    all.call("universe:delete", &json!({ "universe": universe }));
    assert_eq!(all.get(all.follower(1), &all.admin), Err(404));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_read_port_admits_whom_the_leader_would_and_serves_nothing_else() {
    let all = Replicas::start("");
    let (node, port) = (all.follower(1), &all.ports[all.follower(1)]);
    assert_eq!([all.get(node, ""), all.get(node, "hk_guessed")], [Err(401); 2]);
    all.call("token:rotate", &json!({}));
    all.call("users:create", &json!({ "username": "ann", "password": PASSWORD, "roles": ["admin"] }));
    let ann = json!({ "username": "ann", "password": PASSWORD });
    let ann = text(&all.cluster.http(all.leader, "POST /api/v1/auth/login", "", &ann).unwrap().1["token"]);
    assert_eq!(all.get(node, &ann), Ok(0), "a new user, with a token of a new key");
    all.call("users:disable", &json!({ "user": "ann" }));
    assert_eq!(all.get(node, &ann), Err(401));
    let key = all.call("auth:createKey", &json!({ "name": "keys", "scopes": ["kv:get"] }));
    assert_eq!(all.get(node, &text(&key["key"])), Err(403));

    for request in ["POST /api/v1/rpc/universe:create", "GET /api/v1/kv", "GET /admin/users", "GET /metrics"]
    {
        let (status, answer) = http(&all.ports[all.leader], request, &all.admin, &Value::Null).unwrap();
        assert!(status == 404 && answer.to_string().contains("use gateway.listen"), "{request}: {answer}");
    }
    assert!(Client::connect(&format!("ws://{port}/ws"), &ClientOptions::default()).await.is_err());

    let with = |name: &str, value: &str| {
        let request = agent().post(format!("http://{port}/api/v1/rpc/universe:list"));
        request.header(name, value).send_empty().unwrap().status().as_u16()
    };
    assert_eq!([with("host", "evil.example"), with("origin", "https://app.example")], [421, 403]);
    all.call("config:apply", &json!({ "values": { "gateway.cors_origin": "https://app.example" } }));
    wait_for("the page is asked to log in", || (with("origin", "https://app.example") == 401).then_some(()));
}

#[test]
fn the_read_ports_heed_the_connect_hook() {
    let all = Replicas::start(
        "universes.everyone = true\nhooks = { url = \"http://127.0.0.1:1\", connect = true }",
    );
    (0..3).for_each(|node| assert_eq!([all.get(node, ""), all.get(node, &all.admin)], [Err(401), Ok(0)]));
}

#[test]
fn all_ports_of_all_nodes_share_one_rate_limit() {
    let all = Replicas::start(
        "universes.everyone = true\n[limits.policies]\napi.capacity = 0\n\
         user = { methods = [\"universe:list\"], face = \"rest\", capacity = 30, per = \"1h\" }\n\
         page = { by = \"address\", face = \"demo\", capacity = 20, per = \"1h\" }",
    );
    let ports = Vec::from_iter(all.ports.iter().chain(all.cluster.members.iter().map(|it| &it.web)));
    let allowed = |ports: &[&String], request: &str, token: &str| {
        let status = |port: &str| http(port, request, token, &json!({})).unwrap().0;
        let statuses = thread::scope(|scope| {
            let burst = ports.iter().cycle().take(60).map(|port| scope.spawn(|| status(port)));
            Vec::from_iter(Vec::from_iter(burst).into_iter().map(|it| it.join().unwrap()))
        });
        assert!(statuses.iter().all(|status| [200, 429].contains(status)), "{statuses:?}");
        statuses.into_iter().filter(|status| *status == 200).count()
    };
    let (list, follower) = ("POST /api/v1/rpc/universe:list", ports[all.follower(1)]);
    assert_eq!(allowed(&ports, list, &all.admin), 30);
    assert_eq!(allowed(&[follower], list, ""), 30, "another caller has all of its own on one node");
    assert_eq!(allowed(&ports, &format!("GET /api/universes/{}", text(&all.universe)), ""), 20);
    let refused = agent().post(format!("http://{follower}/api/v1/rpc/universe:list")).send_empty().unwrap();
    assert_eq!(["ratelimit-limit", "ratelimit-remaining"].map(|name| &refused.headers()[name]), ["30", "0"]);
    assert!(refused.headers().contains_key("retry-after"));
}

#[test]
fn a_read_port_admits_a_client_when_its_next_window_has_begun_on_the_leader() {
    let all = Replicas::start(
        "universes.everyone = true\n\
         limits.policies.demo = { by = \"address\", face = \"demo\", capacity = 3, per = \"1h\", window = true }",
    );
    let status = || http(&all.ports[all.follower(1)], "GET /api/universes", "", &Value::Null).unwrap().0;
    assert_eq!([(); 3].map(|()| status()), [200; 3]);
    all.call("limits:reset", &json!({ "policy": "demo", "client": "address:127.0.0.1" }));
    assert_eq!([(); 4].map(|()| status()), [200, 200, 200, 429]);
}

#[test]
fn the_rate_limit_of_a_read_port_goes_on_under_the_next_leader() {
    let mut all =
        Replicas::start("limits.policies.get = { methods = [\"universe:get\"], capacity = 3, per = \"1h\" }");
    let [one, other] = [1, 2].map(|number| all.follower(number));
    assert_eq!([all.get(one, &all.admin), all.get(other, &all.admin)], [Ok(0); 2]);
    all.cluster.stop(all.leader);
    all.cluster.serves(one);
    assert_eq!([all.get(one, &all.admin), all.get(other, &all.admin)], [Ok(0), Err(429)]);
}

#[test]
fn a_node_that_may_be_behind_answers_no_read_from_its_old_state() {
    let mut all = Replicas::start("limits.enabled = false");
    let former = all.leader;
    assert_eq!(all.get(former, &all.admin), Ok(0));
    all.cluster.signal(former, "-STOP");
    // It forwards the write, unless it leads.
    all.leader = all.follower(1);
    all.cluster.serves(all.leader);
    all.set(1);
    let request = format!("/api/universes/{}?token={}", text(&all.universe), all.admin);
    let waiting = crate::cluster_lease::send(&all.ports[former], &request);
    all.cluster.signal(former, "-CONT");
    let answer = std::io::read_to_string(waiting).unwrap();
    assert!(answer.contains(r#""state":{"n":1}"#) || answer.starts_with("HTTP/1.1 503"), "{answer}");
    assert_eq!(wait_for("it follows", || all.get(former, &all.admin).ok()), 1);

    [1, 2].into_iter().for_each(|after| all.cluster.kill((former + after) % 3));
    thread::scope(|scope| {
        let ready = || http(&all.ports[former], "GET /ready", "", &Value::Null);
        scope.spawn(move || wait_for("it is not ready", || ready().filter(|(status, _)| *status == 503)));
        assert_eq!(all.get(former, &all.admin), Err(503));
    });
}

#[test]
fn a_busy_reader_does_not_delay_the_stop_of_a_leader_and_the_others_go_on() {
    let mut all =
        Replicas::start("limits.enabled = false\nuniverses.everyone = true\ngateway.drain_timeout = \"30s\"");
    let (url, keep_alive) = (format!("http://{}/api/universes", all.ports[all.leader]), agent());
    let read = move || keep_alive.get(&url).call().and_then(|mut answer| answer.body_mut().read_to_vec());
    read().unwrap();
    let reader = thread::spawn(move || while read().is_ok() {});
    let began = Instant::now();
    all.cluster.stop(all.leader);
    reader.join().unwrap();
    assert!(began.elapsed() < Duration::from_secs(25), "it took {:?}", began.elapsed());
    assert_eq!([1, 2].map(|number| all.get(all.follower(number), "")), [Ok(0); 2]);
}
