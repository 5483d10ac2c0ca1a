//! Byte streams below HTTP: sockets with or without TLS, output queues, time limits, tunnels.

mod deadline;
mod rewind;
mod transport;
mod tunnel;
mod write_queue;

pub(crate) use deadline::Deadline;
pub(crate) use rewind::Rewind;
pub(crate) use transport::ProxyTransport;
pub(crate) use tunnel::{TunnelTimeouts, tunnel};
pub(crate) use write_queue::WriteQueue;
