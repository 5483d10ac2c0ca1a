//! Behind a TCP balancer with the PROXY protocol, each client has the limits of its own address.

use std::io::Write;
use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::time::Instant;

use crate::cluster_nodes::{Cluster, addresses, wait_for};
use crate::outside::is_there;
use crate::tls::files;

/// On Linux, connections to any loopback address come from 127.0.0.1 unless they choose another.
const CONFIG: &str = r#"
cluster.election_timeout = "2s"
gateway.proxy_protocol = ["127.0.0.1"]
universes.everyone = true
limits.policies.page = { by = "address", face = "demo", capacity = 6, per = "1h" }
"#;

fn can_run() -> bool {
    cfg!(target_os = "linux") && is_there("curl", &["--version"]) && is_there("haproxy", &["-v"])
}

/// The status of a request from 127.0.0.`client`; 0 without a response.
fn status(url: &str, client: u8, flags: &[&str]) -> u16 {
    let mut curl = Command::new("curl");
    curl.args(["--noproxy", "*", "--insecure", "--output", "/dev/null", "--write-out", "%{http_code}", url]);
    let output = curl.args(["--interface", &format!("127.0.0.{client}")]).args(flags).output().unwrap();
    String::from_utf8_lossy(&output.stdout).parse().unwrap()
}

/// The example configuration, with the addresses of this cluster.
fn haproxy_config(cluster: &Cluster, front: &str) -> tempfile::NamedTempFile {
    let mut text = include_str!("../../deploy/haproxy.cfg").replace("bind :8080", &format!("bind {front}"));
    for (member, number) in cluster.members.iter().zip(1..) {
        let server = format!("{} port {}", member.web, member.metrics.rsplit(':').next().unwrap());
        text = text.replace(&format!("10.0.0.{number}:8080 port 9100"), &server);
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    file
}

/// HAProxy, until it is dropped.
struct Balancer(std::process::Child);

impl Balancer {
    /// Returns it with its address, once it and all nodes are ready.
    fn start(cluster: &Cluster, scheme: &str) -> (Self, String) {
        let is_ready = |url: String| wait_for(&url, || (status(&url, 2, &[]) == 200).then_some(()));
        cluster.members.iter().for_each(|member| is_ready(format!("http://{}/ready", member.metrics)));
        let [front] = addresses();
        let config = haproxy_config(cluster, &front);
        let haproxy = Command::new("haproxy").arg("-f").arg(config.path()).stdin(Stdio::null()).spawn();
        let balancer = Self(haproxy.unwrap());
        is_ready(format!("{scheme}://{front}/ready"));
        (balancer, front)
    }
}

impl Drop for Balancer {
    fn drop(&mut self) {
        drop(self.0.kill().and_then(|()| self.0.wait()));
    }
}

#[test]
fn clients_of_haproxy_have_their_own_limits_on_all_nodes_with_and_without_tls() {
    if !can_run() {
        return;
    }
    let (cert, key) = files("balancer");
    for (scheme, tls) in
        [("http", ""), ("https", &format!("gateway.tls = {{ cert = {cert:?}, key = {key:?} }}"))]
    {
        let cluster = Cluster::start("serve", &format!("{CONFIG}{tls}"));
        let (_balancer, front) = Balancer::start(&cluster, scheme);
        let url = format!("{scheme}://{front}/api/universes");
        for client in [3, 4] {
            let statuses = [(); 9].map(|()| status(&url, client, &[]));
            assert_eq!(statuses[..], [&[200; 6][..], &[429; 3]].concat(), "{scheme}, client {client}");
        }
        assert_eq!(status(&url, 3, &["--header", "x-forwarded-for: 192.0.2.1"]), 429);
        assert_eq!(status(&format!("{scheme}://{}/api/universes", cluster.members[0].web), 3, &[]), 429);
    }
}

#[test]
fn the_header_is_required_from_balancers_and_taken_from_nobody_else() {
    if !can_run() {
        return;
    }
    let (mut cluster, [read_port]) = (Cluster::planned("serve", CONFIG), addresses());
    cluster.members[0].environment.push(("HELIOS__CLUSTER__READ_LISTEN", read_port.clone()));
    (0..3).for_each(|node| cluster.run(node));
    for port in cluster.members.iter().map(|member| &member.web).chain([&read_port]) {
        let (url, header) = (format!("http://{port}/ready"), ["--haproxy-protocol"]);
        wait_for("it serves", || (status(&url, 1, &header) == 200).then_some(()));
        assert_eq!([status(&url, 1, &[]), status(&url, 2, &header), status(&url, 2, &[])], [0, 400, 200]);
    }
    wait_for("the log says why", || cluster.log(0).contains("must send a PROXY header").then_some(()));
}

#[test]
fn a_follower_that_stops_does_not_wait_for_a_tls_handshake() {
    if !can_run() {
        return;
    }
    let (cert, key) = files("silent");
    let mut cluster =
        Cluster::start("serve", &format!("{CONFIG}gateway.tls = {{ cert = {cert:?}, key = {key:?} }}"));
    let follower = (cluster.leader() + 1) % 3;
    let port = cluster.members[follower].web.clone();
    let serves =
        || wait_for("it serves", || (status(&format!("https://{port}/ready"), 2, &[]) == 200).then_some(()));
    serves();
    let mut silent = TcpStream::connect(&port).unwrap();
    silent.write_all(b"PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\n").unwrap();
    // Connections are accepted in order.
    serves();
    let asked = Instant::now();
    cluster.stop(follower);
    // A handshake may take ten seconds.
    assert!(asked.elapsed().as_secs() < 7, "{:?}", asked.elapsed());
}

#[test]
fn haproxy_passes_over_a_node_that_starts_before_it_is_marked_as_down() {
    if !can_run() {
        return;
    }
    let mut cluster = Cluster::start("serve", CONFIG);
    let (_balancer, front) = Balancer::start(&cluster, "http");
    let follower = (cluster.leader() + 1) % 3;
    let probe = format!("http://{}/livez", cluster.members[follower].metrics);
    cluster.stop(follower);
    std::thread::scope(|scope| {
        scope.spawn(|| cluster.run(follower));
        wait_for("it is alive", || (status(&probe, 2, &[]) == 200).then_some(()));
        // Round robin, so each node has its turn twice. The start takes two election timeouts.
        for _ in 0..6 {
            assert_eq!(status(&format!("http://{front}/ready"), 2, &[]), 200);
        }
    });
}
