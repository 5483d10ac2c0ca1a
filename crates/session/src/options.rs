//! The options of WebSocket connections.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::memory::limit_or_quarter;
use base::{AllowedOrigins, ByteSize, DurationOption, SAME_ORIGIN};

/// WebSocket connections.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ConnectionOptions {
    /// Maximum number of connections. Further ones are refused with 503. The last sixteenth is
    /// reserved for loopback and for addresses with less than a thousandth; others get a 429.
    pub max: usize,
    /// Maximum number of connections from one address; 0 means no limit. Further ones get a 429.
    pub max_per_address: usize,
    /// Rate limit for new connections, per second, with a burst of the same size; 0 means no limit.
    /// Further ones are refused with 429.
    pub per_second: u64,
    /// Origins whose pages may connect: "same-origin" for pages of the server itself, "*" for all,
    /// or one such as `https://example.com`. Clients that send no Origin are no browsers and may
    /// always connect.
    pub origins: Vec<String>,
    /// Time to receive the whole head of an HTTP request, to finish a TLS handshake, and to receive
    /// a `starling:resume` that the client has announced.
    pub handshake_timeout: DurationOption,
    /// Time without a message after which a connection is closed with 4010; "0s" means never.
    pub idle_timeout: DurationOption,
    /// Silence after which a peer is pinged (heartbeat); "0s" means never.
    pub ping_interval: DurationOption,
    /// Silence after a ping after which the connection is closed with 4009.
    pub ping_timeout: DurationOption,
    /// Time that a peer has to answer a close frame.
    pub close_timeout: DurationOption,
    /// Maximum size of a message. Larger ones are answered with an error.
    pub message_bytes_max: ByteSize,
    /// Maximum size of a message that is read to its end and answered with an error. For larger
    /// ones the connection is closed with 1009.
    pub frame_bytes_max: ByteSize,
    /// Maximum number of bytes that wait to be sent to one peer. Above it, the connection is closed
    /// with 4008 (slow consumer). One message of more than half of it does not count, and a burst
    /// of answers may take 16 times as much.
    pub outbox_bytes_max: ByteSize,
    /// Backpressure: nothing is read from a peer while more bytes than this wait to be sent to it.
    pub read_pause_bytes: ByteSize,
    /// Maximum number of in-flight requests of one connection. Further ones are answered with
    /// REQUEST_LIMIT_EXCEEDED.
    pub requests_max: usize,
    /// Maximum size of the payloads of all in-flight requests of one connection.
    pub requests_bytes_max: ByteSize,
    /// Maximum memory of all connections and their sessions, for what each holds beyond 16 KiB.
    /// Above it, the largest ones of the address with the most lose what is kept for a resume, or
    /// are closed with 1013. 0B is a quarter of the memory of the machine or its container.
    pub memory_max: ByteSize,
    /// Time that another peer has to answer a forwarded request.
    pub proxy_timeout: DurationOption,
    /// What happens to messages with a `peer` field: "off" refuses them, "by_id" forwards them to
    /// the session that `{"starling": "<id>"}` names. A hook in code can replace both.
    pub proxy: ProxyMode,
}

/// What happens to messages from peer to peer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ProxyMode {
    /// They are refused.
    Off,
    /// They are forwarded to the session that `{"starling": "<id>"}` names.
    ById,
}

impl Default for ConnectionOptions {
    fn default() -> Self {
        Self {
            max: 100_000,
            max_per_address: 0,
            per_second: 0,
            origins: vec![SAME_ORIGIN.into()],
            handshake_timeout: DurationOption::secs(10),
            idle_timeout: DurationOption::secs(0),
            ping_interval: DurationOption::secs(25),
            ping_timeout: DurationOption::secs(10),
            close_timeout: DurationOption::secs(5),
            message_bytes_max: ByteSize::mib(1),
            frame_bytes_max: ByteSize::mib(16),
            outbox_bytes_max: ByteSize::mib(1),
            read_pause_bytes: ByteSize::kib(64),
            requests_max: 2_000,
            requests_bytes_max: ByteSize::mib(16),
            memory_max: ByteSize(0),
            proxy_timeout: DurationOption::secs(30),
            proxy: ProxyMode::Off,
        }
    }
}

impl ConnectionOptions {
    /// The bytes of `memory_max` on this machine.
    pub fn memory_limit(&self) -> usize {
        limit_or_quarter(self.memory_max)
    }

    /// Checks the values. Returns each problem with the name of its option.
    pub fn problems(&self) -> Vec<(&'static str, String)> {
        let mut problems = Vec::new();
        let mut unless = |holds: bool, key, text: &str| {
            if !holds {
                problems.push((key, text.to_owned()));
            }
        };
        unless(self.max > 0, "max", "must be at least 1");
        unless(!self.ping_timeout.is_zero(), "ping_timeout", "must be more than 0s");
        unless(self.message_bytes_max.0 >= 1_024, "message_bytes_max", "must be at least 1KiB");
        unless(
            self.frame_bytes_max >= self.message_bytes_max,
            "frame_bytes_max",
            "must be at least message_bytes_max",
        );
        unless(self.outbox_bytes_max.0 >= 4_096, "outbox_bytes_max", "must be at least 4KiB");
        unless(
            self.read_pause_bytes <= self.outbox_bytes_max,
            "read_pause_bytes",
            "must not be more than outbox_bytes_max",
        );
        unless(self.requests_max > 0, "requests_max", "must be at least 1");
        for (key, span) in [
            ("handshake_timeout", self.handshake_timeout),
            ("idle_timeout", self.idle_timeout),
            ("ping_interval", self.ping_interval),
            ("ping_timeout", self.ping_timeout),
            ("close_timeout", self.close_timeout),
            ("proxy_timeout", self.proxy_timeout),
        ] {
            unless(span <= DurationOption::secs(86_400), key, "must be at most 24h");
        }
        let origins = AllowedOrigins::parse(self.origins.iter().map(String::as_str));
        problems.extend(origins.err().map(|text| ("origins", text)));
        problems
    }
}
