//! The metrics of requests and connections, and the groups of other crates.

use std::any::{Any, TypeId};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use prometheus::core::Collector;
use prometheus::proto::MetricFamily;
use prometheus::{Gauge, Histogram, IntCounter, IntCounterVec, IntGauge, Opts, Registry, TextEncoder};

use super::call_metrics::{CallMetrics, RequestMetrics};
use super::custom_metrics::CustomMetrics;
use super::open_metrics::{self, OPEN_METRICS, REQUEST_DURATION};
use super::per_thread::{PerThreadCounter, PerThreadCounterVec};
use super::process::ProcessMetrics;
use super::register::{counter, counters, gauge, gauge_f64, histograms, registered, sizes};
use super::time_buckets::TimeBuckets;
use super::trace::TraceContext;

/// The metrics of one server. Labels are resolved once, so that an update is one atomic addition.
#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    started: Instant,
    uptime: Gauge,
    requests: Arc<RequestMetrics>,
    /// Errors sent to clients, by error code.
    pub errors: IntCounterVec,
    /// Messages that violated the protocol.
    pub violations: IntCounter,
    /// Open sockets.
    pub connections: IntGauge,
    /// Sockets accepted since the start.
    pub connections_opened: IntCounter,
    /// Sockets closed, by close code.
    pub connections_closed: IntCounterVec,
    /// Sockets refused before the handshake, by reason.
    pub connections_refused: IntCounterVec,
    /// Bytes read from sockets.
    pub received_bytes: PerThreadCounter,
    /// Bytes written to sockets.
    pub sent_bytes: PerThreadCounter,
    /// Whole messages read, by kind: request, response, notification, error, ack, text, json, binary, refused.
    pub messages_received: PerThreadCounterVec,
    /// Whole messages written.
    pub messages_sent: PerThreadCounter,
    /// Bytes in the bodies of HTTP requests, and of answers that are sent as a whole.
    http_request_size: Histogram,
    http_response_size: Histogram,
    /// Bytes queued for slow sockets (backpressure).
    pub outbox_bytes: IntGauge,
    /// Slow consumers: clients that were disconnected because their outbox overflowed.
    pub slow_consumers: IntCounter,
    /// Requests accepted and not yet answered.
    pub in_flight: IntGauge,
    /// Method handlers that panicked.
    pub handler_panics: IntCounter,
    /// Answers that came after the caller had already received one.
    pub late_answers: IntCounter,
    /// Messages from client to client, by outcome: forwarded, refused, timeout, undeliverable.
    pub proxied: IntCounterVec,
    /// Calls refused by a rate limit, by policy.
    pub rate_limited: IntCounterVec,
    /// Requests from the server to clients, by outcome: sent, answered, timeout, cancelled.
    pub callbacks: IntCounterVec,
    /// The groups of metrics that other crates have registered, by type.
    groups: Mutex<HashMap<TypeId, Arc<dyn Any + Send + Sync>>>,
    custom: CustomMetrics,
}

/// The metrics of one crate. [`Metrics::group`] creates them once for each server.
pub trait MetricGroup: Any + Send + Sync {
    /// Creates the metrics, with zero values.
    fn register(registry: &Registry) -> Self
    where
        Self: Sized;
}

impl Metrics {
    /// Creates the metrics, with zero values.
    pub fn new() -> Self {
        let registry = Registry::new();
        let of = &registry;
        registered(of, Ok(super::writer::dropped_metric()));
        registered(of, ProcessMetrics::new());
        registered(of, Ok(super::trace::exported_metric()));
        registered(of, Ok(super::trace::dropped_metric()));
        let per_thread = |name, help| registered(of, PerThreadCounter::new(name, help));
        let received = Opts::new("helios_messages_received_total", "Whole messages read");
        Self {
            started: Instant::now(),
            uptime: gauge_f64(of, "helios_uptime_seconds", "Seconds since the start"),
            requests: Arc::new(RequestMetrics::new(
                counters(of, "helios_requests_total", "Requests answered", &["method", "endpoint", "status"]),
                histograms(of, REQUEST_DURATION, "Time to the answer", &["method", "endpoint"]),
            )),
            errors: counters(of, "helios_errors_total", "Errors sent to clients", &["code"]),
            violations: counter(of, "helios_protocol_violations_total", "Protocol violations"),
            connections: gauge(of, "helios_connections", "Open sockets"),
            connections_opened: counter(of, "helios_connections_opened_total", "Sockets accepted"),
            connections_closed: counters(of, "helios_connections_closed_total", "Sockets closed", &["code"]),
            connections_refused: counters(
                of,
                "helios_connections_refused_total",
                "Sockets refused",
                &["reason"],
            ),
            received_bytes: per_thread("helios_received_bytes_total", "Bytes read from sockets"),
            sent_bytes: per_thread("helios_sent_bytes_total", "Bytes written to sockets"),
            messages_received: registered(of, PerThreadCounterVec::new(received, &["kind"])),
            messages_sent: per_thread("helios_messages_sent_total", "Whole messages written"),
            http_request_size: sizes(of, "helios_http_request_size_bytes", "Bodies of HTTP requests"),
            http_response_size: sizes(of, "helios_http_response_size_bytes", "Bodies of HTTP answers"),
            outbox_bytes: gauge(of, "helios_outbox_bytes", "Bytes queued for slow sockets"),
            slow_consumers: counter(of, "helios_slow_consumers_total", "Slow consumers disconnected"),
            in_flight: gauge(of, "helios_requests_in_flight", "Requests not yet answered"),
            handler_panics: counter(of, "helios_handler_panics_total", "Method handlers that panicked"),
            late_answers: counter(of, "helios_late_answers_total", "Answers after the first one"),
            proxied: counters(of, "helios_peer_messages_total", "Messages between clients", &["outcome"]),
            rate_limited: counters(
                of,
                "rate_limiter_denied_total",
                "Calls refused by a rate limit",
                &["policy"],
            ),
            callbacks: counters(of, "helios_callbacks_total", "Requests sent to clients", &["outcome"]),
            groups: Mutex::default(),
            custom: CustomMetrics::new(&registry),
            registry,
        }
    }

    /// The metrics of one method that is called over sockets.
    pub fn call(&self, endpoint: &str) -> CallMetrics {
        CallMetrics::new(endpoint, &self.requests)
    }

    /// The number of requests answered since the start, including refused ones, and their total
    /// duration in seconds.
    pub fn request_totals(&self) -> (u64, f64) {
        let requests = self.requests.merged();
        let (counted, timed) = (requests.counts.collect(), requests.times.collect());
        let counted = counted.iter().flat_map(MetricFamily::get_metric);
        let timed = timed.iter().flat_map(MetricFamily::get_metric);
        let requests: f64 = counted.map(|metric| metric.get_counter().get_value()).sum();
        (requests as u64, timed.map(|metric| metric.get_histogram().get_sample_sum()).sum())
    }

    /// Returns how many requests took at most how many seconds since the start, for each bound of the histogram.
    pub fn request_times(&self) -> TimeBuckets {
        let timed = self.requests.merged().times.collect();
        let timed = timed.iter().flat_map(MetricFamily::get_metric);
        timed.fold(TimeBuckets::default(), |all, metric| all.and(metric.get_histogram()))
    }

    /// Counts an HTTP request and records the time to its answer. A long poll has none, because it
    /// waits for an event. `trace` is that of the request.
    pub fn observe_http(
        &self,
        (method, endpoint): (&str, &str),
        status: u16,
        took: Option<Duration>,
        trace: Option<TraceContext>,
    ) {
        self.requests.counts.with_label_values(&[method, endpoint, &status.to_string()]).inc();
        if let Some(took) = took {
            self.requests.times.with_label_values(&[method, endpoint]).observe(took.as_secs_f64());
            self.requests.exemplars.record(method, endpoint, took, trace);
        }
    }

    /// Records the bytes in the bodies of an HTTP request and of its answer. A stream has no size.
    pub fn observe_http_sizes(&self, request: Option<u64>, response: Option<u64>) {
        for (sizes, bytes) in [(&self.http_request_size, request), (&self.http_response_size, response)] {
            if let Some(bytes) = bytes {
                sizes.observe(bytes as f64);
            }
        }
    }

    /// Counts a failed call over a socket.
    pub fn observe_failure(&self, endpoint: &str, code: &str) {
        self.requests.counts.with_label_values(&["WS", endpoint, code]).inc();
        self.observe_error(code);
    }

    /// Counts an error of a call whose request is counted elsewhere, such as an HTTP request with
    /// its route.
    pub fn observe_error(&self, code: &str) {
        self.errors.with_label_values(&[code]).inc();
    }

    /// Returns a group of metrics, which is registered the first time.
    pub fn group<T: MetricGroup>(&self) -> Arc<T> {
        let mut groups = self.groups.lock();
        let group = groups.entry(TypeId::of::<T>()).or_insert_with(|| Arc::new(T::register(&self.registry)));
        let group = Arc::clone(group).downcast();
        group.expect("a group is stored under its own type")
    }

    /// The metrics that the application defines while the server runs.
    pub fn custom(&self) -> &CustomMetrics {
        &self.custom
    }

    /// The registry, for crates that register metrics of their own.
    pub fn registry(&self) -> &Registry {
        &self.registry
    }

    /// Time since the metrics were created.
    pub fn uptime(&self) -> Duration {
        self.started.elapsed()
    }

    /// Renders all metrics in the Prometheus text format.
    pub fn render(&self) -> String {
        // Writing to memory cannot fail, and an empty page is better than a panic in a scrape.
        TextEncoder::new().encode_to_string(&self.gather()).unwrap_or_default()
    }

    /// Renders all metrics for those who accept these content types: as OpenMetrics, where requests have exemplars
    /// with the ids of their traces, or in the Prometheus text format. Returns the content type too.
    pub fn page(&self, accept: &str) -> (&'static str, String) {
        match accept.contains("application/openmetrics-text") {
            true => (OPEN_METRICS, open_metrics::encode(&self.gather(), &self.requests.exemplars)),
            false => ("text/plain; version=0.0.4; charset=utf-8", self.render()),
        }
    }

    fn gather(&self) -> Vec<MetricFamily> {
        self.uptime.set(self.uptime().as_secs_f64());
        self.requests.merged();
        self.registry.gather()
    }
}

impl Default for Metrics {
    fn default() -> Self {
        Self::new()
    }
}
