//! The metrics of NATS.

use prometheus::{IntCounter, IntGauge, IntGaugeVec, Registry};

use telemetry::MetricGroup;
use telemetry::register::{counter, gauge, gauges};

#[derive(Debug)]
pub(crate) struct NatsMetrics {
    pub(crate) connected: IntGauge,
    pub(crate) mirror_owners: IntGaugeVec,
    pub(crate) exported: IntCounter,
    pub(crate) imported: IntCounter,
    pub(crate) fetches: IntCounter,
    pub(crate) gaps: IntCounter,
}

impl MetricGroup for NatsMetrics {
    fn register(of: &Registry) -> Self {
        Self {
            connected: gauge(of, "helios_nats_connected", "1 while this server is connected to NATS"),
            mirror_owners: gauges(
                of,
                "helios_nats_mirror_owners",
                "Servers that export a mirrored namespace and can be reached; must be 1",
                &["namespace"],
            ),
            exported: counter(of, "helios_nats_exported_total", "Publications sent to other servers"),
            imported: counter(of, "helios_nats_imported_total", "Publications received from other servers"),
            fetches: counter(
                of,
                "helios_nats_fetches_total",
                "Requests to other servers for missed publications and histories",
            ),
            gaps: counter(
                of,
                "helios_nats_gaps_total",
                "Gaps reported to the subscribers of a namespace or a topic",
            ),
        }
    }
}
