//! Creates metrics and registers them. A name that is invalid or taken is a mistake in the program,
//! and these functions panic.

use prometheus::core::Collector;
use prometheus::{
    Gauge, Histogram, HistogramOpts, HistogramVec, IntCounter, IntCounterVec, IntGauge, IntGaugeVec, Opts,
    Registry,
};

const UNIQUE: &str = "metric names are valid and unique";

/// Registers a new metric.
pub fn registered<C: Collector + Clone + 'static>(registry: &Registry, made: prometheus::Result<C>) -> C {
    let metric = made.expect(UNIQUE);
    registry.register(Box::new(metric.clone())).expect(UNIQUE);
    metric
}

/// Creates a counter.
pub fn counter(registry: &Registry, name: &str, help: &str) -> IntCounter {
    registered(registry, IntCounter::new(name, help))
}

/// Creates counters with labels.
pub fn counters(registry: &Registry, name: &str, help: &str, labels: &[&str]) -> IntCounterVec {
    registered(registry, IntCounterVec::new(Opts::new(name, help), labels))
}

/// Creates a gauge.
pub fn gauge(registry: &Registry, name: &str, help: &str) -> IntGauge {
    registered(registry, IntGauge::new(name, help))
}

/// Creates gauges with labels.
pub fn gauges(registry: &Registry, name: &str, help: &str, labels: &[&str]) -> IntGaugeVec {
    registered(registry, IntGaugeVec::new(Opts::new(name, help), labels))
}

/// Creates a gauge of fractions.
pub fn gauge_f64(registry: &Registry, name: &str, help: &str) -> Gauge {
    registered(registry, Gauge::new(name, help))
}

/// From 2 µs, the time of a fast method in memory, to the default timeout.
pub(super) const BUCKETS: [f64; 19] = [
    0.000_002, 0.000_005, 0.000_01, 0.000_025, 0.000_05, 0.000_1, 0.000_25, 0.000_5, 0.001, 0.002_5, 0.005,
    0.01, 0.025, 0.05, 0.1, 0.5, 1.0, 5.0, 30.0,
];

/// Creates histograms of durations with labels, from 2 µs to 30 s.
pub fn histograms(registry: &Registry, name: &str, help: &str, labels: &[&str]) -> HistogramVec {
    let options = HistogramOpts::new(name, help).buckets(BUCKETS.to_vec());
    registered(registry, HistogramVec::new(options, labels))
}

/// Creates a histogram of sizes in bytes, from 100 B to 100 MB.
pub fn sizes(registry: &Registry, name: &str, help: &str) -> Histogram {
    let buckets = vec![100.0, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8];
    registered(registry, Histogram::with_opts(HistogramOpts::new(name, help).buckets(buckets)))
}

/// From 1 ms to 1 h, for operations that may take long.
const LONG_BUCKETS: [f64; 14] =
    [0.001, 0.002_5, 0.005, 0.01, 0.05, 0.1, 0.5, 1.0, 5.0, 15.0, 60.0, 300.0, 900.0, 3_600.0];

/// Creates histograms with labels for operations that may take long, from 1 ms to 1 h.
pub fn long_histograms(registry: &Registry, name: &str, help: &str, labels: &[&str]) -> HistogramVec {
    let options = HistogramOpts::new(name, help).buckets(LONG_BUCKETS.to_vec());
    registered(registry, HistogramVec::new(options, labels))
}

/// Creates a histogram for operations that may take long, from 1 ms to 1 h.
pub fn long_histogram(registry: &Registry, name: &str, help: &str) -> Histogram {
    let options = HistogramOpts::new(name, help).buckets(LONG_BUCKETS.to_vec());
    registered(registry, Histogram::with_opts(options))
}

/// Creates a histogram of durations, from 2 µs to 30 s.
pub fn histogram(registry: &Registry, name: &str, help: &str) -> Histogram {
    registered(registry, Histogram::with_opts(HistogramOpts::new(name, help).buckets(BUCKETS.to_vec())))
}
