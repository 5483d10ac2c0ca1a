//! What all threads of a proxy share.

use std::sync::Arc;

use arc_swap::ArcSwap;
use tokio_util::sync::CancellationToken;

use base::Cidr;

use crate::admission::OpenConnections;
use crate::endpoint::Generation;
use crate::metrics::{ProxyMetrics, RequestCounters};
pub(crate) use crate::options::AccessLog;
use crate::options::ProxyOptions;
use crate::table::RoutingTable;

#[derive(Debug)]
pub(crate) struct ProxyShared {
    pub(crate) options: ProxyOptions,
    pub(crate) trusted: Vec<Cidr>,
    pub(crate) table: ArcSwap<RoutingTable>,
    pub(crate) generation: Generation,
    pub(crate) metrics: ProxyMetrics,
    /// Requests that no route matches, or that cannot be read.
    pub(crate) unrouted: RequestCounters,
    pub(crate) clients: OpenConnections,
    /// Cancelled when the first configuration was applied. Until then, connections wait.
    pub(crate) configured: CancellationToken,
    /// Cancelled when new connections are refused, and each response ends its connection.
    pub(crate) draining: CancellationToken,
    /// Cancelled when no new requests are accepted.
    pub(crate) closing: CancellationToken,
    /// Cancelled when all connections must end.
    pub(crate) ended: CancellationToken,
}

impl ProxyShared {
    pub(crate) fn new(options: &ProxyOptions, metrics: ProxyMetrics) -> Arc<Self> {
        let closing = CancellationToken::new();
        Arc::new(Self {
            trusted: options.trusted(),
            options: options.clone(),
            table: ArcSwap::default(),
            generation: Generation::default(),
            unrouted: metrics.requests("", ""),
            metrics,
            clients: OpenConnections::default(),
            configured: CancellationToken::new(),
            draining: closing.child_token(),
            closing,
            ended: CancellationToken::new(),
        })
    }
}
