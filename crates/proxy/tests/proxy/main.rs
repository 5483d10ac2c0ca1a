//! The proxy with real sockets: clients that send whatever they like, backends that misbehave on
//! command.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test ends where something is not as it must be")]
#![allow(clippy::disallowed_methods, reason = "clients and backends have threads of their own")]

extern crate helios_proxy as proxy;

mod admission;
mod backend;
mod backend_tls;
mod balancing;
mod chaos;
mod configuration;
mod forwarding;
mod health;
mod http2;
mod nginx;
mod setup;
mod slow_handshake;
mod slow_upload;
mod smuggling;
mod streaming;
mod timeouts;
mod upgrades;
