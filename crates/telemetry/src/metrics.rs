//! The metrics of requests, and the groups of other crates.

use std::any::{Any, TypeId};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use prometheus::core::Collector;
use prometheus::proto::MetricFamily;
use prometheus::{Gauge, Histogram, IntCounterVec, Registry, TextEncoder};

use super::call_metrics::{CallMetrics, RequestMetrics};
use super::custom_metrics::CustomMetrics;
use super::open_metrics::{self, OPEN_METRICS, REQUEST_DURATION};
use super::process::ProcessMetrics;
use super::register::{counters, gauge_f64, histograms, registered, sizes};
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
    /// Bytes in the bodies of HTTP requests, and of answers that are sent as a whole.
    http_request_size: Histogram,
    http_response_size: Histogram,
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
        Self {
            started: Instant::now(),
            uptime: gauge_f64(of, "helios_uptime_seconds", "Seconds since the start"),
            requests: Arc::new(RequestMetrics::new(
                counters(of, "helios_requests_total", "Requests answered", &["method", "endpoint", "status"]),
                histograms(of, REQUEST_DURATION, "Time to the answer", &["method", "endpoint"]),
            )),
            errors: counters(of, "helios_errors_total", "Errors sent to clients", &["code"]),
            http_request_size: sizes(of, "helios_http_request_size_bytes", "Bodies of HTTP requests"),
            http_response_size: sizes(of, "helios_http_response_size_bytes", "Bodies of HTTP answers"),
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

    /// Returns how many requests took at most how many seconds since the start, for each bound of
    /// the histogram.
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

    /// The metrics that the application defines with `metrics:define`. A server may remove
    /// those that are not in its store: for metrics in Rust, use [`Metrics::registry`].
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

    /// Renders all metrics for those who accept these content types: as OpenMetrics, where requests
    /// have exemplars with the ids of their traces, or in the Prometheus text format. Returns the
    /// content type too.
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
