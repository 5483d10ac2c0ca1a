//! Connections to backends, and requests over them.

mod connector;
mod exchange;
mod failure;
mod http2;
mod idle;
mod resolver;

pub(crate) use connector::Connector;
pub(crate) use exchange::{Exchange, Outgoing};
pub(crate) use failure::Failure;
pub(crate) use http2::{Http2Connection, is_stale, open_http2};
pub(crate) use idle::{Connection, IdleConnections};
pub(crate) use resolver::{Resolver, follow_name, resolver};
