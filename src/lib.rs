//! Helios: a realtime backend in one binary.
//!
//! Clients ("starlings") connect over WebSocket, call methods, answer calls of the server and
//! exchange notifications. Run the binary, or embed this crate:
//!
//! ```no_run
//! use helios::app::Helios;
//! use helios::dispatch::{Context, MethodError};
//!
//! async fn greet(_: Context, name: String) -> Result<String, MethodError> {
//!     Ok(format!("Hello, {name}!"))
//! }
//!
//! fn main() -> Result<(), helios::app::RunError> {
//!     Helios::builder().method("chat:greet", greet).run()
//! }
//! ```
//!
//! # Architecture
//!
//! Crates and modules in reading order. The manifest of a crate lists what it may use;
//! `tests/tidy.rs` checks which modules of this package may import each other.
//!
//! | crate | purpose | independent of |
//! |---|---|---|
//! | [`base`] | time, ids, sizes, durations, randomness | everything else |
//! | [`telemetry`] | metrics, logs and traces; the trust store for outgoing HTTPS | what the other crates do |
//! | [`protocol`] | messages, names, codes, JSON and MessagePack | sockets, sessions |
//! | [`hub`] | pub/sub topics: subscribers, fan-out, history, presence | sockets, sessions, keys |
//! | [`trie`] | the persistent, content-addressed map (a Merkle tree) that state is made of | disks, clocks, threads |
//! | [`store`] | ATLAS, the durable key-value store: engine, write-ahead log, snapshots, watches | WebSocket messages |
//! | [`identity`] | the caller of a request, its permissions, and the tokens that prove it | where they are stored |
//! | [`accounts`] | users, roles, API keys, token keys and the audit log, in the store | WebSocket messages |
//! | [`session`] | WebSocket connections, sessions, request dispatch ([`dispatch`]) | what a method does |
//! | [`jobs`] | the job queue: leases, retries, schedules, dead-letter queue | WebSocket messages |
//! | [`universes`] | universes (branchable state): commits, merges, history | WebSocket messages |
//! | [`listener`] | listening sockets, TLS certificates, the PROXY protocol | what is served |
//! | [`proxy`] | the reverse proxy: HTTP/1.1 and HTTP/2, load balancing, health checks | sessions, the store |
//! | [`redis`] | the TCP port of the store, which speaks the Redis protocol | sessions, HTTP |
//! | [`cluster`] | several nodes that are one store: Raft, transport, membership | the Redis protocol, HTTP |
//! | [`nats`] | topics between servers and clusters, through NATS (feature `nats`) | sessions, the store |
//! | [`plugins`] | plugins: compiled in or in WebAssembly, with permissions and limits | sockets, HTTP |
//! | [`research`] | the research workspace: hypotheses, measured algorithms, projects | sockets, HTTP routes |
//! | [`backup`] | backups in directories and buckets, on schedule | sessions, HTTP |
//! | [`socket_io`] | clients of Socket.IO: their packets for the same sessions | HTTP, the store |
//! | [`graphql`] | GraphQL over the methods, with the schema made from theirs | HTTP, the store |
//! | [`client`] | a WebSocket client in Rust, for the command line and tests | servers |
//!
//! | module of this package | purpose |
//! |---|---|
//! | `api` | the table of the built-in methods, with the types of their parameters and answers |
//! | `adapters` | what sessions, topics and rate limits keep in the store; on a cluster, the leader lease, shared rate limits and the standbys of topics |
//! | [`methods`] | the built-in methods |
//! | [`gateway`] | HTTP routes, pages, the WebSocket upgrade |
//! | [`config`] | all options, and where their values come from |
//! | [`app`] | builds, starts, drains and stops a server |
//! | [`cli`] | the command line, one file for each subcommand |
//! | `testing` | a server on a free port and fault injection, for tests (feature `testing`) |

#[cfg(feature = "nats")]
pub use nats;
pub use session::dispatch;
pub use {
    accounts, backup, base, client, cluster, graphql, hub, identity, jobs, listener, plugins, protocol,
    proxy, redis, research, session, socket_io, store, telemetry, trie, universes,
};

mod adapters;
mod api;
pub mod app;
pub mod cli;
pub mod config;
pub mod gateway;
pub mod methods;
#[cfg(feature = "testing")]
pub mod testing;

/// Compiles the Rust examples of the documentation as doc tests.
#[cfg(all(doctest, feature = "testing"))]
mod pages {
    #[doc = include_str!("../docs/embedding.md")]
    mod embedding {}
    #[doc = include_str!("../docs/jobs.md")]
    mod jobs {}
    #[doc = include_str!("../docs/sessions.md")]
    mod sessions {}
    #[doc = include_str!("../docs/testing.md")]
    mod testing {}
    #[doc = include_str!("../docs/topics.md")]
    mod topics {}
}
