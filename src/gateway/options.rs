//! Options of the HTTP server.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use base::{AllowedOrigins, ByteSize, Cidr, DurationOption, SAME_ORIGIN};
use listener::{ListenError, ListeningSocket, ProxyProtocol, TlsOptions};

/// The HTTP server and the WebSocket handshake.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct GatewayOptions {
    /// The address and port to listen on. Port 0 picks a free port.
    pub listen: SocketAddr,
    /// Worker threads; 0 is one per CPU.
    pub workers: usize,
    /// Backlog of the listening socket: connections that the system queues before they are
    /// accepted.
    pub backlog: u32,
    /// Maximum number of connections in HTTP, WebSocket handshakes included. More wait for a free
    /// slot, and idle ones are closed to make room. A connection takes about 17 KiB, so this bounds
    /// the memory of a reconnect storm. Open WebSockets do not count.
    pub http_connections_max: usize,
    /// Maximum number of these connections from one address; 0 is half of them. Behind a trusted
    /// proxy, it limits the running requests of each client, and more are refused with 503.
    pub http_connections_per_address: usize,
    /// Maximum number of connections that wait for an event (long polling, server-sent events).
    /// They are counted separately, and one address may have half of them. As many connections of
    /// one address may wait for a slot if other nodes of a cluster forward them.
    pub http_waiting_max: usize,
    /// How long a client may leave a response unread before its connection is closed; 0s is no
    /// limit.
    pub write_timeout: DurationOption,
    /// Whether /, /live, /universes and /jobs lead to the console, on the port that has it. With
    /// public_dir, / is the application.
    pub playground: bool,
    /// Directory with the static files of an application, served at /; "" serves none. A page that
    /// does not exist there is answered with its index.html.
    pub public_dir: PathBuf,
    /// Maximum bytes of requests and responses in memory. One address may use half of them, also
    /// behind a trusted proxy. Further requests are refused with 503. At twice as much, a
    /// connection with another large response to a POST, or a large event, is closed.
    pub http_memory_max: ByteSize,
    /// CORS: origins whose pages may read HTTP responses and send requests that change something.
    /// "same-origin" allows pages of the server itself, "*" allows all; otherwise a comma-separated
    /// list of origins such as `https://example.com`.
    pub cors_origin: String,
    /// Host names under which the server may be addressed, besides IP addresses, loopback names and
    /// the hosts of allowed origins; "*" allows any. Without TLS, this protects against DNS
    /// rebinding, where a web page reaches the server under a host name of its own. A server that
    /// listens on more than loopback also accepts names without a dot.
    pub hosts: Vec<String>,
    /// Trusted reverse proxies, as addresses or blocks such as "10.0.0.0/8". Behind them, the
    /// client's address is taken from `Forwarded` or `X-Forwarded-For`, read from the right. It is
    /// used for limits, logs and the audit log.
    pub trusted_proxies: Vec<String>,
    /// TCP load balancers that name each client by the PROXY protocol (version 1 or 2), as
    /// addresses or blocks. Their connections to this port and to cluster.read_listen are refused
    /// without its header; others connect as usual.
    pub proxy_protocol: Vec<String>,
    /// Access log: write a line for every HTTP request, at level info, with method, path without
    /// query, status, duration, request id, address and user.
    pub access_log: bool,
    /// Rate limit of /api: requests that one address may send within api_window; 0 is no limit.
    pub api_requests_max: u64,
    /// The time window of api_requests_max.
    pub api_window: DurationOption,
    /// TLS encryption.
    pub tls: TlsOptions,
    /// Graceful shutdown: the longest time to finish running requests after SIGTERM.
    pub drain_timeout: DurationOption,
    /// Graceful shutdown: clients are told to reconnect at different times, one in each
    /// millisecond, but all within this window.
    pub drain_window: DurationOption,
}

impl Default for GatewayOptions {
    fn default() -> Self {
        Self {
            listen: SocketAddr::from(([127, 0, 0, 1], 8080)),
            workers: 0,
            backlog: 4_096,
            http_connections_max: 512,
            http_connections_per_address: 0,
            http_waiting_max: 4_096,
            write_timeout: DurationOption::secs(30),
            http_memory_max: ByteSize::mib(256),
            playground: false,
            public_dir: PathBuf::new(),
            cors_origin: SAME_ORIGIN.into(),
            hosts: Vec::new(),
            trusted_proxies: Vec::new(),
            proxy_protocol: Vec::new(),
            access_log: false,
            api_requests_max: 1_000,
            api_window: DurationOption::secs(900),
            tls: TlsOptions::default(),
            drain_timeout: DurationOption::secs(10),
            drain_window: DurationOption::secs(5),
        }
    }
}

/// The most threads that the HTTP server can have.
const WORKERS_MAX: usize = 512;

impl GatewayOptions {
    /// The number of threads that serve clients.
    pub fn worker_threads(&self) -> usize {
        match self.workers {
            0 => std::thread::available_parallelism().map_or(1, usize::from).min(WORKERS_MAX),
            workers => workers,
        }
    }

    /// Whether the static files of an application are served.
    pub fn serves_files(&self) -> bool {
        !self.public_dir.as_os_str().is_empty()
    }

    /// The trusted proxies.
    pub(super) fn proxies(&self) -> Vec<Cidr> {
        parse_blocks(&self.trusted_proxies)
    }

    /// The origins of `cors_origin`. Invalid ones were rejected when the options were validated.
    pub(crate) fn cors_origins(&self) -> AllowedOrigins {
        AllowedOrigins::parse(self.cors_origin.split(',')).unwrap_or_default()
    }

    /// Binds a port with the backlog, the TLS and the balancers of these options.
    pub(crate) fn bind(&self, address: SocketAddr) -> Result<ListeningSocket, ListenError> {
        let mut socket = ListeningSocket::bind(address, self.backlog, &self.tls)?;
        socket.proxy_protocol = ProxyProtocol::new(parse_blocks(&self.proxy_protocol));
        Ok(socket)
    }

    /// Validates the options. Returns each problem with the key of its option.
    pub fn problems(&self) -> Vec<(&'static str, String)> {
        let mut problems = Vec::new();
        problems.extend(self.tls.problem().map(|text| ("tls", text)));
        if self.serves_files() && !self.public_dir.is_dir() {
            problems.push((
                "public_dir",
                format!("there is no directory {}", absolute(&self.public_dir).display()),
            ));
        }
        if self.workers > WORKERS_MAX {
            problems.push(("workers", format!("must be at most {WORKERS_MAX}")));
        }
        if self.http_connections_max < 16 {
            problems.push(("http_connections_max", "must be at least 16".to_owned()));
        }
        if self.http_memory_max < ByteSize::mib(32) {
            // One address may use half of it, and a body has up to 10 MiB.
            problems.push(("http_memory_max", "must be at least 32MiB".to_owned()));
        }
        problems.extend(
            AllowedOrigins::parse(self.cors_origin.split(',')).err().map(|text| ("cors_origin", text)),
        );
        for (key, blocks) in
            [("trusted_proxies", &self.trusted_proxies), ("proxy_protocol", &self.proxy_protocol)]
        {
            problems.extend(blocks.iter().filter_map(|block| Some((key, block.parse::<Cidr>().err()?))));
        }
        let fits =
            |host: &str| host == "*" || (!host.is_empty() && !host.contains(['/', ',', ' ', ':', '*']));
        for host in self.hosts.iter().filter(|host| !fits(host)) {
            let text = format!("\"{host}\" is not a host name such as example.com, without scheme and port");
            problems.push(("hosts", text));
        }
        problems
    }
}

/// Invalid entries were rejected when the options were validated.
fn parse_blocks(blocks: &[String]) -> Vec<Cidr> {
    blocks.iter().filter_map(|block| block.parse().ok()).collect()
}

/// The whole path, so that an error says where something was looked for.
fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
}
