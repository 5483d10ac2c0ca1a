//! Test support: [`TestServer`] runs a server on a free port until it is dropped; [`MockStarling`]
//! is a client that can lose its connection and resume its session; [`MockWebSocket`] sends any
//! frame; [`TestProxy`] is a TCP proxy that cuts connections at any byte; [`MemoryDisk`] simulates
//! power loss and disk failures. See `docs/testing.md`.

#![expect(clippy::panic, reason = "a test ends where something is not as it must be")]

mod connect;
mod logs;
mod proxy;
mod server;
mod starling;
mod websocket;

pub use proxy::TestProxy;
pub use server::TestServer;
pub use starling::{MockStarling, Resumed};
pub use store::testing::MemoryDisk;
pub use websocket::{MockFrame, MockWebSocket};
