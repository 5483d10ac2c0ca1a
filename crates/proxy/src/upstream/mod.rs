//! Connections to backends, and requests over them.

mod connector;
mod exchange;
mod failure;
mod http2;
mod idle;
mod resolver;

pub(crate) use connector::Connector;
pub(crate) use exchange::{Exchange, OutgoingRequest};
pub(crate) use failure::UpstreamFailure;
pub(crate) use http2::{Http2Connection, is_stale, open_http2};
pub(crate) use idle::{BackendConnection, IdleConnections};
pub(crate) use resolver::{Resolver, follow_name, resolver};
