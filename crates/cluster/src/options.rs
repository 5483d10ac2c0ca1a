//! Options of a cluster node.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use base::{ByteSize, DurationOption};

/// A cluster of three or five nodes that are one durable store. The option raft makes this process
/// one of its nodes.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ClusterOptions {
    /// Whether this process is a node of a cluster.
    pub raft: bool,
    /// The name of this node, such as "node-1"; each has its own.
    pub node: String,
    /// The address and port for other nodes, such as "10.0.0.1:7001". Addresses other than loopback
    /// need TLS.
    pub listen: String,
    /// The address and port at which others reach it; "" is that in peers, or listen.
    pub advertise: String,
    /// The URL by which clients know this node, such as `wss://node-1.example.com/ws`. Set it on
    /// all nodes, and one that stops tells its clients which others are up; "" keeps that private.
    pub client_url: String,
    /// An address and port, such as "127.0.0.1:8090", where this node of `helios serve` answers
    /// HTTP reads of universes from its own copy (a read replica); "" is none.
    pub read_listen: String,
    /// All nodes that a new cluster begins with, as "name:host:port". It begins once all of them
    /// run. Later starts need no peers.
    pub peers: Vec<String>,
    /// Addresses of nodes of an existing cluster that this node joins, unless it belongs to it.
    pub join: Vec<String>,
    /// Which writes a read sees: "linearizable" all that were answered before it; "lease" the same
    /// without asking the other nodes, if clocks run at the same speed; "local" those that this
    /// node has applied, on any node.
    pub reads: ReadConsistency,
    /// What a node does with clients if another one leads: "forward" their connections to the
    /// leader, or "refuse" their writes with its address.
    pub writes: FollowerWrites,
    /// Time between heartbeats of the leader.
    pub heartbeat: DurationOption,
    /// Time without a heartbeat of the leader before a node starts an election, extended at random
    /// up to twice as long.
    pub election_timeout: DurationOption,
    /// How long a write may wait for a majority; then its outcome is unknown.
    pub commit_timeout: DurationOption,
    /// Size of the replicated log in memory at which a snapshot replaces it; a sixteenth of the
    /// store if that is more. For followers that catch up, the leader keeps four times as much.
    pub log_bytes_max: ByteSize,
    /// Maximum number of connections from other nodes. Clients that they forward count where they
    /// arrive.
    pub connections_max: usize,
    /// Certificates of the nodes: `helios cluster certs` makes them.
    pub tls: ClusterTls,
}

/// TLS between nodes: each proves that it belongs to the cluster.
#[derive(Clone, Default, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ClusterTls {
    /// PEM file with the certificate of the authority that signs those of all nodes; "" disables
    /// TLS.
    pub ca: PathBuf,
    /// PEM file with the certificate of this node.
    pub cert: PathBuf,
    /// PEM file with its private key.
    pub key: PathBuf,
}

/// Which writes a read sees.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ReadConsistency {
    /// All that were answered before it.
    Linearizable,
    /// The same, if clocks run at the same speed.
    Lease,
    /// Those that the node has applied.
    Local,
}

/// What a node does with clients if another one leads.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum FollowerWrites {
    /// Forwards their connections to the leader.
    Forward,
    /// Refuses their writes.
    Refuse,
}

impl Default for ClusterOptions {
    fn default() -> Self {
        Self {
            raft: false,
            node: "node-1".to_owned(),
            listen: "127.0.0.1:7001".to_owned(),
            advertise: String::new(),
            client_url: String::new(),
            read_listen: String::new(),
            peers: Vec::new(),
            join: Vec::new(),
            reads: ReadConsistency::Linearizable,
            writes: FollowerWrites::Forward,
            heartbeat: DurationOption::millis(100),
            election_timeout: DurationOption::millis(500),
            commit_timeout: DurationOption::secs(10),
            log_bytes_max: ByteSize::mib(64),
            connections_max: 10_000,
            tls: ClusterTls::default(),
        }
    }
}

impl ClusterTls {
    /// Whether TLS is on.
    pub fn enabled(&self) -> bool {
        !self.ca.as_os_str().is_empty()
    }
}

impl ClusterOptions {
    /// The address at which others reach this node.
    pub fn address(&self) -> &str {
        let own =
            self.peers.iter().filter_map(|peer| peer.split_once(':')).find(|(name, _)| *name == self.node);
        match (self.advertise.as_str(), own) {
            ("", Some((_, address))) => address,
            ("", None) => &self.listen,
            (advertise, _) => advertise,
        }
    }

    /// The address of the read port, if this node has one.
    pub fn read_address(&self) -> Option<SocketAddr> {
        self.read_listen.parse().ok()
    }

    /// The names and addresses of the nodes that a new cluster begins with.
    pub(crate) fn peers(&self) -> Vec<(String, String)> {
        self.peers.iter().filter_map(|peer| peer.split_once(':')).map(|(a, b)| (a.into(), b.into())).collect()
    }

    /// Validates the options. Returns each problem with the key of its option.
    pub fn problems(&self) -> Vec<(&'static str, String)> {
        let mut problems = Vec::new();
        if !self.raft {
            let unused = [
                (
                    "peers",
                    !self.peers.is_empty(),
                    "other nodes are named, but this one belongs to no cluster",
                ),
                ("join", !self.join.is_empty(), "only a node can join a cluster"),
                ("read_listen", !self.read_listen.is_empty(), "only a node of a cluster has a read port"),
            ];
            let set = unused.into_iter().filter(|(_, is_set, _)| *is_set);
            return set.map(|(key, _, text)| (key, format!("{text}: add --raft"))).collect();
        }
        let mut check = |key, fine: bool, text: String| {
            if !fine {
                problems.push((key, text));
            }
        };
        let is_in_range = (1..=1_000_000).contains(&self.connections_max);
        check("connections_max", is_in_range, "must be from 1 to 1000000".to_owned());
        check(
            "node",
            is_name(&self.node),
            format!("\"{}\" is not a name of letters, digits, - _ and .", self.node),
        );
        let listen = self.listen.parse::<SocketAddr>();
        let open = listen.as_ref().is_ok_and(|address| !address.ip().to_canonical().is_loopback());
        check("listen", listen.is_ok(), format!("\"{}\" is not an address and a port", self.listen));
        check(
            "listen",
            !open || self.tls.enabled(),
            format!("{} can be reached by others: set cluster.tls", self.listen),
        );
        for peer in &self.peers {
            let fine =
                peer.split_once(':').is_some_and(|(node, address)| is_name(node) && is_address(address));
            check("peers", fine, format!("\"{peer}\" is not like node-2:10.0.0.2:7001"));
        }
        let among = self.peers.is_empty()
            || !self.join.is_empty()
            || self.peers().iter().any(|(node, _)| *node == self.node);
        check(
            "peers",
            among,
            format!(
                "{} is not among them: name all nodes, this one included, or set cluster.join",
                self.node
            ),
        );
        let (names, addresses): (BTreeSet<_>, BTreeSet<_>) = self.peers().into_iter().unzip();
        let each = names.len() == self.peers.len() && addresses.len() == self.peers.len();
        check("peers", each, "each node needs its own name and address".to_owned());
        let port = |address: &str| address.rsplit_once(':').map(|(_, port)| port.to_owned());
        let reached = !self.advertise.is_empty() || port(self.address()) == port(&self.listen);
        check(
            "peers",
            reached,
            format!("{} is at {} there, but listens on {}", self.node, self.address(), self.listen),
        );
        let is_unspecified =
            self.address().parse::<SocketAddr>().is_ok_and(|address| address.ip().is_unspecified());
        check(
            "advertise",
            !is_unspecified,
            format!("others cannot reach {}: set the address for them", self.address()),
        );
        check(
            "client_url",
            self.client_url.is_empty() || is_public_socket_url(&self.client_url),
            "must be like wss://node-1.example.com/ws, without credentials or a query".to_owned(),
        );
        check(
            "read_listen",
            self.read_listen.is_empty() || self.read_address().is_some(),
            format!("\"{}\" is not an address and a port", self.read_listen),
        );
        for address in &self.join {
            check("join", is_address(address), format!("\"{address}\" is not a host and a port"));
        }
        let three =
            self.heartbeat.as_ms() >= 10 && self.election_timeout.as_ms() >= 3 * self.heartbeat.as_ms();
        check(
            "election_timeout",
            three,
            "must be at least three times the heartbeat of at least 10ms".to_owned(),
        );
        let tls = [&self.tls.ca, &self.tls.cert, &self.tls.key].map(|file| file.as_os_str().is_empty());
        check(
            "tls",
            tls[0] == tls[1] && tls[1] == tls[2],
            "ca, cert and key belong together: set all or none".to_owned(),
        );
        problems
    }
}

/// Whether a text can name a node.
pub(crate) fn is_name(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}

/// Whether a text is a WebSocket URL that every client may see.
fn is_public_socket_url(text: &str) -> bool {
    let is_socket = |url: http::Uri| matches!(url.scheme_str(), Some("ws" | "wss"));
    text.parse().is_ok_and(is_socket) && !text.contains(['@', '?', '#'])
}

fn is_address(text: &str) -> bool {
    text.rsplit_once(':').is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
}
