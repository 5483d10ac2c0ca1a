//! Metrics of the links between nodes.

use prometheus::{IntCounter, IntGauge, Registry};

use telemetry::MetricGroup;
use telemetry::register::{counter, gauge};

/// The metrics `helios_link*`.
#[derive(Debug)]
pub(crate) struct LinkMetrics {
    pub(super) links: IntGauge,
    pub(super) clients: IntGauge,
    pub(super) forwarded: IntCounter,
    pub(super) requests: IntCounter,
    pub(super) sent_bytes: IntCounter,
    pub(super) received_bytes: IntCounter,
    pub(super) retransmitted_bytes: IntCounter,
    pub(super) deduplicated_bytes: IntCounter,
    pub(super) evictions: IntCounter,
}

impl MetricGroup for LinkMetrics {
    fn register(of: &Registry) -> Self {
        Self {
            links: gauge(of, "helios_links", "Open links that carry clients between nodes"),
            clients: gauge(of, "helios_link_clients", "Connections of clients on these links"),
            forwarded: counter(
                of,
                "helios_link_clients_total",
                "Connections of clients that were opened on links",
            ),
            requests: counter(
                of,
                "helios_link_requests_total",
                "Requests that followers have forwarded to this node",
            ),
            sent_bytes: counter(of, "helios_link_sent_bytes_total", "Bytes written to links"),
            received_bytes: counter(of, "helios_link_received_bytes_total", "Bytes read from links"),
            retransmitted_bytes: counter(
                of,
                "helios_link_retransmitted_bytes_total",
                "Bytes written again after the connection of a link was cut",
            ),
            deduplicated_bytes: counter(
                of,
                "helios_link_deduplicated_bytes_total",
                "Bytes for clients that the other node had already",
            ),
            evictions: counter(
                of,
                "helios_link_evictions_total",
                "Slow subscribers that this follower has disconnected because of connections.memory_max",
            ),
        }
    }
}
