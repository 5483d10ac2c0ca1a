//! The metrics `proxy_*`. Labels are ids of routes and backends, which only operators create.

use prometheus::core::Collector;
use prometheus::{
    Histogram, HistogramOpts, HistogramVec, IntCounter, IntCounterVec, IntGauge, IntGaugeVec, Opts, Registry,
};

use crate::health::CircuitState;

/// The metrics of a proxy.
#[derive(Clone, Debug)]
pub(crate) struct ProxyMetrics {
    /// Open connections of clients.
    pub(crate) clients: IntGauge,
    /// Connections that were refused because there were too many.
    pub(crate) refused: IntCounter,
    /// Requests that were sent again to another backend.
    pub(crate) retries: IntCounter,
    requests: IntCounterVec,
    healthy: IntGaugeVec,
    circuit: IntGaugeVec,
    running: IntGaugeVec,
    latency: HistogramVec,
    errors: IntCounterVec,
}

/// The metrics of one backend, with their labels resolved.
#[derive(Clone, Debug)]
pub(crate) struct BackendMetrics {
    pub(crate) healthy: IntGauge,
    circuit: IntGauge,
    pub(crate) running: IntGauge,
    pub(crate) latency: Histogram,
    pub(crate) errors: IntCounter,
}

/// The requests of one route to one backend, by class of status.
#[derive(Clone, Debug)]
pub(crate) struct RequestCounters([IntCounter; 5]);

/// From 250 µs to the default time limit of a response.
const BUCKETS: [f64; 13] =
    [0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.5, 1.0, 5.0, 30.0];

impl ProxyMetrics {
    /// Creates the metrics in a registry.
    ///
    /// # Errors
    /// If it has metrics of these names already: those of another proxy.
    pub(crate) fn new(registry: &Registry) -> prometheus::Result<Self> {
        let counters = |name: &str, help: &str, labels: &[&str]| {
            register(registry, IntCounterVec::new(Opts::new(name, help), labels)?)
        };
        let gauges = |name: &str, help: &str, labels: &[&str]| {
            register(registry, IntGaugeVec::new(Opts::new(name, help), labels)?)
        };
        let latency = HistogramOpts::new(
            "proxy_backend_latency_seconds",
            "Time from the end of a request to its response",
        );
        Ok(Self {
            clients: register(
                registry,
                IntGauge::new("proxy_client_connections", "Connections of clients")?,
            )?,
            refused: register(
                registry,
                IntCounter::new("proxy_client_connections_refused_total", "Connections beyond the limit")?,
            )?,
            retries: register(
                registry,
                IntCounter::new("proxy_retries_total", "Requests sent again to another backend")?,
            )?,
            requests: counters("proxy_requests_total", "Requests answered", &["route", "backend", "status"])?,
            healthy: gauges("proxy_backend_healthy", "Whether health checks pass", &["backend_id"])?,
            circuit: gauges("proxy_circuit_state", "0 is closed, 1 half-open, 2 open", &["backend"])?,
            running: gauges("proxy_active_connections", "Requests that are running", &["backend"])?,
            latency: register(
                registry,
                HistogramVec::new(latency.buckets(BUCKETS.to_vec()), &["backend_id"])?,
            )?,
            errors: counters(
                "proxy_backend_errors_total",
                "Requests without a usable response",
                &["backend_id"],
            )?,
        })
    }

    pub(crate) fn backend(&self, id: &str) -> BackendMetrics {
        BackendMetrics {
            healthy: self.healthy.with_label_values(&[id]),
            circuit: self.circuit.with_label_values(&[id]),
            running: self.running.with_label_values(&[id]),
            latency: self.latency.with_label_values(&[id]),
            errors: self.errors.with_label_values(&[id]),
        }
    }

    /// Removes the metrics of a backend that is no longer configured.
    pub(crate) fn remove_backend(&self, id: &str) {
        // Fails only for those that have no value yet.
        let _ = self.healthy.remove_label_values(&[id]);
        let _ = self.circuit.remove_label_values(&[id]);
        let _ = self.running.remove_label_values(&[id]);
        let _ = self.latency.remove_label_values(&[id]);
        let _ = self.errors.remove_label_values(&[id]);
    }

    /// The requests of a route to a backend; "" is none, because it was answered by the proxy.
    pub(crate) fn requests(&self, route: &str, backend: &str) -> RequestCounters {
        let class = |status| self.requests.with_label_values(&[route, backend, status]);
        RequestCounters(["1xx", "2xx", "3xx", "4xx", "5xx"].map(class))
    }
}

impl BackendMetrics {
    pub(crate) fn changed(&self, up: bool, circuit: CircuitState) {
        self.healthy.set(i64::from(up));
        self.circuit.set(match circuit {
            CircuitState::Closed => 0,
            CircuitState::HalfOpen => 1,
            CircuitState::Open => 2,
        });
    }
}

impl RequestCounters {
    pub(crate) fn count(&self, status: u16) {
        let class = usize::from(status / 100).clamp(1, 5) - 1;
        self.0[class].inc();
    }
}

fn register<C: Collector + Clone + 'static>(registry: &Registry, metric: C) -> prometheus::Result<C> {
    registry.register(Box::new(metric.clone()))?;
    Ok(metric)
}
