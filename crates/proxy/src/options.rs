//! Options that are fixed while the proxy runs.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use base::{ByteSize, Cidr, DurationOption};
use listener::TlsOptions;

use crate::config::ProxyConfig;
use crate::health::FailureOptions;

/// The reverse proxy. Its backends and routes are not here: they change while it runs, by
/// `helios proxy`, `/admin/proxy`, or a file.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ProxyOptions {
    /// The address and port to listen on for HTTP, such as "0.0.0.0:80"; "" listens on none.
    pub listen: String,
    /// The address and port to listen on for HTTPS, such as "0.0.0.0:443"; "" listens on none.
    pub listen_tls: String,
    /// Certificates for listen_tls, chosen by the host name that the client asks for; the first is
    /// the default. Changed files are loaded within seconds.
    pub certificates: Vec<TlsOptions>,
    /// Servers that get all requests, such as "127.0.0.1:3000": the shortest configuration. With
    /// it, there are no other backends and routes.
    pub to: Vec<String>,
    /// Time between health checks of the servers in `to`. Other backends have their own.
    pub health_interval: DurationOption,
    /// TOML file with backends and routes. Changes are applied within a second. Without it, they
    /// are kept in the store.
    pub file: PathBuf,
    /// Worker threads; 0 is one per CPU.
    pub workers: usize,
    /// Maximum number of client connections; more are refused. Of the last eighth, an address gets
    /// a 64th, unless it is a trusted proxy. Parallel requests over HTTP/2 count as connections.
    pub connections_max: usize,
    /// Other proxies in front of this one, as addresses or blocks such as "10.0.0.0/8". What they
    /// say about the client is kept (X-Forwarded-For and others); from anyone else it is replaced.
    pub trusted_proxies: Vec<String>,
    /// The zone of this proxy. Backends in the same zone are preferred.
    pub zone: String,
    /// DNS servers that resolve the names of backends, such as "10.0.0.2" or "127.0.0.1:5353"; an
    /// empty list uses those of the system.
    pub resolvers: Vec<String>,
    /// How long a backend may take to accept a connection.
    pub connect_timeout: DurationOption,
    /// How long a backend may take until its response begins, after the request was sent.
    pub response_timeout: DurationOption,
    /// How long a response may pause, or a client may leave it unread; 0s is no limit.
    pub idle_timeout: DurationOption,
    /// How long an upgraded connection, such as a WebSocket, may be silent; 0s is no limit.
    pub tunnel_timeout: DurationOption,
    /// How long a client may take to send the headers of a request.
    pub head_timeout: DurationOption,
    /// How long an idle connection of a client is kept open.
    pub keep_alive_timeout: DurationOption,
    /// Maximum size of the headers of a request.
    pub head_bytes_max: ByteSize,
    /// Maximum size of a request body; 0B is no limit. Routes can set their own.
    pub body_bytes_max: ByteSize,
    /// Access log: "all" requests, "errors" (status 500 and above, or cut) or "off".
    pub access_log: AccessLog,
    /// Graceful shutdown: how long running requests may take to finish.
    pub drain_timeout: DurationOption,
    /// When a backend is taken out of rotation, and how it returns.
    pub failures: FailureOptions,
}

/// Which requests are written to the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum AccessLog {
    /// All requests.
    All,
    /// Server errors, and responses that were cut.
    Errors,
    /// None.
    Off,
}

impl Default for ProxyOptions {
    fn default() -> Self {
        Self {
            listen: String::new(),
            listen_tls: String::new(),
            certificates: Vec::new(),
            to: Vec::new(),
            health_interval: DurationOption::secs(5),
            file: PathBuf::new(),
            workers: 0,
            connections_max: 50_000,
            trusted_proxies: Vec::new(),
            zone: String::new(),
            resolvers: Vec::new(),
            connect_timeout: DurationOption::secs(2),
            response_timeout: DurationOption::secs(30),
            idle_timeout: DurationOption::secs(300),
            tunnel_timeout: DurationOption::secs(3_600),
            head_timeout: DurationOption::secs(10),
            keep_alive_timeout: DurationOption::secs(60),
            head_bytes_max: ByteSize::kib(64),
            body_bytes_max: ByteSize(0),
            access_log: AccessLog::All,
            drain_timeout: DurationOption::secs(10),
            failures: FailureOptions::default(),
        }
    }
}

impl ProxyOptions {
    /// Whether it listens on any address.
    pub fn enabled(&self) -> bool {
        !self.listen.is_empty() || !self.listen_tls.is_empty()
    }

    /// The trusted proxies. Invalid entries were rejected when the options were validated.
    pub(crate) fn trusted(&self) -> Vec<Cidr> {
        self.trusted_proxies.iter().filter_map(|block| block.parse().ok()).collect()
    }

    /// Validates the options. Returns each problem with the key of its option.
    pub fn problems(&self) -> Vec<(&'static str, String)> {
        let mut problems = Vec::new();
        for (key, address) in [("listen", &self.listen), ("listen_tls", &self.listen_tls)] {
            if !address.is_empty() && address.parse::<SocketAddr>().is_err() {
                problems
                    .push((key, format!("\"{address}\" is not an address and a port, such as 0.0.0.0:80")));
            }
        }
        if !self.listen_tls.is_empty() && self.certificates.is_empty() {
            problems.push(("certificates", "listen_tls needs at least one certificate".into()));
        }
        if let Err(error) = ProxyConfig::to(&self.to).validate() {
            problems.extend(error.0.into_iter().take(1).map(|problem| ("to", problem.text)));
        }
        if !self.to.is_empty() && !self.file.as_os_str().is_empty() {
            problems.push(("to", "cannot be combined with file".into()));
        }
        for tls in &self.certificates {
            let missing = (!tls.enabled()).then(|| "each needs cert and key".to_owned());
            problems.extend(tls.problem().or(missing).map(|text| ("certificates", text)));
        }
        for block in &self.trusted_proxies {
            problems.extend(block.parse::<Cidr>().err().map(|text| ("trusted_proxies", text)));
        }
        for server in &self.resolvers {
            if resolver_address(server).is_none() {
                problems
                    .push(("resolvers", format!("\"{server}\" is not an address, with or without a port")));
            }
        }
        if self.connections_max == 0 {
            problems.push(("connections_max", "must be at least 1".into()));
        }
        if self.head_bytes_max < ByteSize::kib(1) {
            problems.push(("head_bytes_max", "must be at least 1KiB".into()));
        }
        let timeouts = [
            ("connect_timeout", self.connect_timeout),
            ("response_timeout", self.response_timeout),
            ("head_timeout", self.head_timeout),
            ("health_interval", self.health_interval),
            ("keep_alive_timeout", self.keep_alive_timeout),
        ];
        problems.extend(
            timeouts
                .iter()
                .filter(|(_, time)| time.is_zero())
                .map(|(key, _)| (*key, "must be more than 0s".into())),
        );
        problems
    }
}

/// Parses the address of a DNS server.
pub(crate) fn resolver_address(text: &str) -> Option<SocketAddr> {
    text.parse().ok().or_else(|| text.parse::<IpAddr>().ok().map(|address| SocketAddr::new(address, 53)))
}
