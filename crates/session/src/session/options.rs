//! The options of sessions.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use base::{ByteSize, DurationOption};

/// Sessions: the state that outlives a connection. Only a client that has asked for a token can
/// resume its session.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SessionOptions {
    /// How long a disconnected session waits for its client to resume it.
    pub disconnection_ttl: DurationOption,
    /// Maximum number of disconnected sessions. Further ones end when their connection is lost,
    /// unless that is because the server restarts or a node of the cluster is lost.
    pub disconnected_max: usize,
    /// Maximum memory of disconnected sessions, for what each keeps beyond 16 KiB: messages,
    /// responses, values, subscriptions and watches. Further sessions of that size end in the same
    /// way. 0B is a quarter of the memory of the machine or its container.
    pub disconnected_bytes_max: ByteSize,
    /// Replay buffer: maximum number of sent messages that a session keeps for a resume.
    pub buffer_messages_max: usize,
    /// Replay buffer: maximum size of these messages.
    pub buffer_bytes_max: ByteSize,
    /// Maximum size of the messages that wait for disconnected clients, of all sessions together.
    /// Above it, the sender of a message gets an error.
    pub waiting_bytes_max: ByteSize,
    /// Maximum size of the values that a session keeps by name.
    pub data_bytes_max: ByteSize,
    /// Request log: how many answered requests a session remembers, so that a repeat does not run
    /// again. While their responses are unacknowledged, it remembers up to 16 times as many.
    pub calls_max: usize,
    /// Request log: maximum size of their responses.
    pub calls_bytes_max: ByteSize,
    /// Request log: how long a response is kept, not counting the time that a client is
    /// disconnected.
    pub calls_window: DurationOption,
    /// Sessions survive a restart of the server: they are written to the store. A call of a method
    /// that is not idempotent is on the disk before it runs, and its response before it is sent.
    pub durable: bool,
    /// The stored sessions of one user may take at most half of the room that other data leaves in
    /// the store and on its disk, and those of all users three quarters. Anonymous clients count as
    /// one user.
    pub quota: bool,
    /// How long a message may wait for its acknowledgement before it is written to the store.
    pub write_delay: DurationOption,
    /// Time that a state provider has to save or restore its state.
    pub provider_timeout: DurationOption,
    /// Maximum number of state providers of a session that save at the same time.
    pub provider_concurrency: usize,
    /// Time to answer a ping for a connection that may be dead, when another client wants its
    /// session.
    pub takeover_timeout: DurationOption,
}

impl Default for SessionOptions {
    fn default() -> Self {
        Self {
            disconnection_ttl: DurationOption::secs(300),
            disconnected_max: 100_000,
            disconnected_bytes_max: ByteSize(0),
            buffer_messages_max: 1_000,
            buffer_bytes_max: ByteSize::mib(1),
            waiting_bytes_max: ByteSize::mib(128),
            data_bytes_max: ByteSize::kib(64),
            calls_max: 4_096,
            calls_bytes_max: ByteSize::kib(256),
            calls_window: DurationOption::secs(300),
            durable: true,
            quota: true,
            write_delay: DurationOption::millis(250),
            provider_timeout: DurationOption::secs(5),
            provider_concurrency: 4,
            takeover_timeout: DurationOption::secs(2),
        }
    }
}

impl SessionOptions {
    /// Checks the values. Returns each problem with the name of its option.
    pub fn problems(&self) -> Vec<(&'static str, String)> {
        let mut problems = Vec::new();
        let mut check = |key, fine: bool, text: &str| {
            if !fine {
                problems.push((key, text.to_owned()));
            }
        };
        check("buffer_messages_max", self.buffer_messages_max > 0, "must be at least 1");
        check("buffer_bytes_max", self.buffer_bytes_max >= ByteSize::kib(1), "must be at least 1KiB");
        check("buffer_bytes_max", self.buffer_bytes_max <= ByteSize::mib(1024), "must be at most 1GiB");
        check("calls_max", self.calls_max > 0, "must be at least 1");
        check("provider_timeout", !self.provider_timeout.is_zero(), "must be more than 0s");
        check("provider_concurrency", self.provider_concurrency > 0, "must be at least 1");
        check("takeover_timeout", self.takeover_timeout <= DurationOption::secs(60), "must be at most 60s");
        check(
            "disconnection_ttl",
            self.disconnection_ttl <= DurationOption::secs(30 * 86_400),
            "must be at most 720h",
        );
        problems
    }
}
