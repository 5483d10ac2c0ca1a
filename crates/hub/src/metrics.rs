//! Metrics of topics.

use prometheus::{Histogram, IntCounter, IntCounterVec, IntGauge, Registry};

use telemetry::MetricGroup;
use telemetry::register::{counter, counters, gauge, histogram};

/// The metrics `helios_topic*`.
#[derive(Debug)]
pub struct TopicMetrics {
    /// Topics in memory.
    pub topics: IntGauge,
    /// Current subscriptions.
    pub subscribers: IntGauge,
    /// Publications.
    pub publications: IntCounter,
    /// Publications that were queued for a subscriber (fan-out).
    pub deliveries: IntCounter,
    /// Publications that were not delivered to a subscriber, by reason: closed, slow_consumer,
    /// buffer_full, drop_oldest, latest, unwritable.
    pub drops: IntCounterVec,
    /// Subscriptions that asked to continue from a position, by outcome.
    pub recoveries: IntCounterVec,
    /// Approximate size of all histories, in bytes.
    pub history_bytes: IntGauge,
    /// On the leader of a cluster, the standbys that have its volatile topics.
    pub standbys: IntGauge,
    /// Time from a publication until it is queued for every subscriber (fan-out).
    pub fanout_duration: Histogram,
}

impl MetricGroup for TopicMetrics {
    fn register(of: &Registry) -> Self {
        let positions = "Subscriptions that asked to continue from a position";
        Self {
            topics: gauge(of, "helios_topics", "Topics in memory"),
            subscribers: gauge(of, "helios_topic_subscribers", "Subscriptions"),
            publications: counter(of, "helios_topic_publications_total", "Publications"),
            deliveries: counter(of, "helios_topic_deliveries_total", "Publications queued for a subscriber"),
            drops: counters(
                of,
                "helios_topic_drops_total",
                "Publications not delivered to a subscriber",
                &["reason"],
            ),
            recoveries: counters(of, "helios_topic_recoveries_total", positions, &["outcome"]),
            history_bytes: gauge(of, "helios_topic_history_bytes", "Bytes of histories"),
            standbys: gauge(of, "helios_topic_standbys", "Nodes with a current copy of the volatile topics"),
            fanout_duration: histogram(
                of,
                "helios_topic_fanout_seconds",
                "Time to queue a publication for all subscribers",
            ),
        }
    }
}

impl TopicMetrics {
    /// Forgets the topics of a server that has ended although the process continues. They are not
    /// counted down one by one.
    pub fn server_ended(&self) {
        self.topics.set(0);
        self.standbys.set(0);
        self.history_bytes.set(0);
    }
}

/// Dropped publications by reason, so that the metric is looked up once for many.
#[derive(Debug, Default)]
pub(super) struct DropCounts(Vec<(&'static str, usize)>);

impl DropCounts {
    pub(super) fn add(&mut self, reason: &'static str, count: usize) {
        match self.0.iter_mut().find(|(known, _)| *known == reason) {
            Some((_, all)) => *all += count,
            None => self.0.push((reason, count)),
        }
    }

    pub(super) fn record(self, metrics: &TopicMetrics) {
        for (reason, count) in self.0 {
            metrics.drops.with_label_values(&[reason]).inc_by(count as u64);
        }
    }
}
