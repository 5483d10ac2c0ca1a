//! Clients of Socket.IO 4: their packets in, the same sessions, methods and topics behind.
//!
//! `engine_packet`, `transport` and `engine` are the layer below (Engine.IO 4): long polling and
//! WebSockets, the change from one to the other, and the heartbeat. `packet` and `binary` are the
//! packets of Socket.IO, `events` what they mean for a session; `connect` finds or opens it, and
//! `client` is one client in one namespace, with the packets that it may have missed.
//! `polling_client` is one of our own clients where WebSockets are blocked, `event_client` one
//! without the layers of Socket.IO. Sessions, limits and rights are those of [`session`]: a client
//! is a [`VirtualConnection`], and `memory` reports what it holds beside that.
//!
//! [`VirtualConnection`]: session::VirtualConnection

mod asked_calls;
mod binary;
mod client;
mod connect;
mod draining;
mod ending;
mod engine;
mod engine_packet;
mod engine_socket;
mod event_client;
mod events;
mod heartbeat;
mod memory;
mod missed;
mod namespaces;
mod options;
mod outgoing;
mod packet;
mod polling_client;
mod repeated_poll;
mod server;
mod transport;
mod upgrade;

pub use engine::Engine;
pub use engine_packet::EnginePacket;
pub use engine_socket::EngineSocket;
pub use event_client::SUBPROTOCOL_EVENTS;
pub use options::{EventAction, EventRule, SocketIoOptions};
pub use server::{SocketIo, SocketIoHandshake};
pub use transport::PollError;
