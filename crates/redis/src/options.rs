//! Options of the TCP port of the store.

use std::net::SocketAddr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::notifications::KeyspaceEvents;
use base::{ByteSize, DurationOption, Secret};
use listener::{ListenError, ListeningSocket, TlsOptions};

/// The TCP port of the store, for Redis clients and JSON lines.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct AtlasOptions {
    /// The address and port to listen on, such as "127.0.0.1:6379"; "" disables the port. Addresses
    /// other than loopback need a password, accounts or TLS.
    pub listen: String,
    /// Password that clients must send with AUTH; "" requires none. Preferably set by
    /// HELIOS__ATLAS__PASSWORD.
    pub password: Secret,
    /// Whether clients may authenticate with an account: AUTH with the user name and an API key.
    /// The account needs the permission atlas:access, which gives access to all keys, those of the
    /// server included. Clients that do not authenticate have no access then.
    pub accounts: bool,
    /// Topics that are channels too, such as "chat:*": PUBLISH publishes there, and SUBSCRIBE hears
    /// them, whatever the rules of their namespaces say. Other channels exist only on this port.
    pub topics: Vec<String>,
    /// Keyspace notifications, in the letters of Redis, such as "KEA": changes of keys are messages
    /// on channels. CONFIG SET changes it on this node until the next start.
    pub notify_keyspace_events: String,
    /// Threads that serve the port; 0 is one for every two CPUs.
    pub workers: usize,
    /// Maximum number of connections. More are refused, unless one that has not logged in makes
    /// room.
    pub connections_max: usize,
    /// Maximum memory of all connections that hold over 32 KiB, like maxmemory-clients of Redis.
    /// Above it, the largest ones are closed, after those that have not logged in. 0B is an eighth
    /// of the memory of the machine or its container.
    pub connections_memory_max: ByteSize,
    /// Idle timeout of a connection; 0s is no limit.
    pub idle_timeout: DurationOption,
    /// How long a connection may take to authenticate; 0s is no limit.
    pub login_timeout: DurationOption,
    /// TLS encryption.
    pub tls: TlsOptions,
}

impl Default for AtlasOptions {
    fn default() -> Self {
        Self {
            listen: String::new(),
            password: Secret::default(),
            accounts: false,
            topics: Vec::new(),
            notify_keyspace_events: String::new(),
            workers: 0,
            connections_max: 10_000,
            connections_memory_max: ByteSize(0),
            idle_timeout: DurationOption::secs(0),
            login_timeout: DurationOption::secs(10),
            tls: TlsOptions::default(),
        }
    }
}

impl AtlasOptions {
    /// The address to listen on, if any.
    pub fn address(&self) -> Option<SocketAddr> {
        self.listen.parse().ok()
    }

    /// The number of worker threads.
    pub fn worker_threads(&self) -> usize {
        match self.workers {
            // The writer and the thread that frees old versions need processors too.
            0 => std::thread::available_parallelism().map_or(1, |processors| processors.get().div_ceil(2)),
            workers => workers,
        }
    }

    /// Whether clients must authenticate.
    pub(super) fn requires_auth(&self) -> bool {
        self.accounts || !self.password.is_empty()
    }

    /// Binds the address, if there is one.
    ///
    /// # Errors
    /// If the address is in use or TLS cannot be set up.
    pub fn bind(&self) -> Result<Option<ListeningSocket>, ListenError> {
        self.address().map(|address| ListeningSocket::bind(address, 1_024, &self.tls)).transpose()
    }

    /// Protected mode: a port on loopback without a password or accounts is for this machine alone.
    pub(crate) fn is_safe_for(&self, client: SocketAddr) -> bool {
        self.requires_auth() || is_loopback(client) || !self.address().is_some_and(is_loopback)
    }

    /// Validates the options. Returns each problem with the key of its option.
    pub fn problems(&self) -> Vec<(&'static str, String)> {
        let mut problems = Vec::new();
        let guarded = self.requires_auth() || self.tls.enabled();
        match (self.listen.is_empty(), self.address()) {
            (true, _) => {}
            (false, None) => {
                let text =
                    format!("\"{}\" is not an address and a port, such as 127.0.0.1:6379", self.listen);
                problems.push(("listen", text));
            }
            (false, Some(address)) if !guarded && !is_loopback(address) => {
                let text = format!("{address} can be reached by others: set a password, accounts or TLS");
                problems.push(("listen", text));
            }
            _ => {}
        }
        if KeyspaceEvents::parse(self.notify_keyspace_events.as_bytes()).is_none() {
            let text = format!("\"{}\" has other letters than Ag$xKE", self.notify_keyspace_events);
            problems.push(("notify_keyspace_events", text));
        }
        if self.connections_max == 0 {
            problems.push(("connections_max", "must be at least 1".to_owned()));
        }
        problems.extend(self.tls.problem().map(|text| ("tls", text)));
        problems
    }
}

fn is_loopback(address: SocketAddr) -> bool {
    address.ip().to_canonical().is_loopback()
}
