//! GraphQL over the methods of a server, for clients that have it already.
//!
//! The schema is made from the JSON Schemas that methods have anyway (`types`, `schema`): those
//! that only read are queries, all others mutations, and topics and keys are subscriptions
//! (`subscriptions`). Each field calls its method through a [`Caller`](session::Caller), so that
//! permissions, limits and metrics are the same as everywhere. Who answers it is up to the
//! transport: an HTTP request, or a session for WebSockets (`socket`) and event streams.
//! `request`, `query_shape`, `expansion`, `cost_limits`, `request_memory` and `memory_budget` bound
//! what happens before any permission is checked.

mod cost_limits;
mod expansion;
mod memory_budget;
mod operations;
mod options;
mod pacing;
mod persisted;
mod query_shape;
mod request;
mod request_memory;
mod schema;
mod socket;
mod subscriptions;
mod types;
mod values;

pub use async_graphql::dynamic::Schema;
pub use async_graphql::{BatchRequest, Request, Response};
pub use cost_limits::is_executed;
pub use operations::has_lost_session;
pub use options::GraphQlOptions;
pub use request::{may_mutate, prepare, prepare_batch};
pub use request_memory::{RequestMemory, RequestMemoryError};
pub use schema::build;
pub use socket::{SUBPROTOCOL, serve_socket};
