//! The TCP port of the store: the Redis protocol (RESP2, RESP3, inline commands) and JSON lines,
//! told apart by the first byte of a connection.
//!
//! Pipelined requests are processed together: their writes go to the store as one batch and share a
//! flush (group commit), reads between them see earlier writes, and the responses are sent in order
//! in one piece. Reads without a write before them never leave the thread.

mod answer;
mod authentication;
mod batch;
mod channels;
mod client;
mod client_list;
mod commands;
mod connection;
mod cursors;
mod draining;
mod eviction;
mod glob;
mod http;
mod info;
mod json_reads;
mod line_connection;
mod line_needs;
mod lines;
mod listen;
mod login;
mod notifications;
mod options;
mod outcome_format;
mod pending_logins;
mod plugins;
mod port;
mod prefetch;
mod publish;
mod read_ahead;
mod relay;
mod request;
mod scan;
mod session;
mod shutdown;
mod subscriptions;
mod transaction;
mod worker;

pub use channels::Channels;
pub use listen::{AtlasPort, AtlasSocket};
pub use options::AtlasOptions;
pub use publish::{ChannelPublication, ChannelTopics};
pub use relay::{ClientRelay, ClientStream, Forwarding, PeerRequest};
pub use worker::TOO_MANY_CLIENTS;
