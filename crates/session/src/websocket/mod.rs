//! WebSocket framing (RFC 6455) for a server: a decoder and an encoder, without I/O of their own.
//!
//! It is our own because existing libraries take ten times the memory of an idle connection or omit
//! close codes (`docs/decisions/0001-raw-socket-connection-actor.md`). actix-http reads the
//! handshake.

mod decoder;
mod encoder;
mod head;
mod mask;
mod message;
mod text;

pub use decoder::{Decoder, Event, FrameLimits, Step, Violation};
pub use encoder::{Opcode, close_payload, frame_head, write_frame};
