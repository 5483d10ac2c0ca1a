//! Metrics of connections, and of the messages and calls that pass through them.

use prometheus::{IntCounter, IntCounterVec, IntGauge, Opts, Registry};

use crate::{InFlightGauge, UnmeasuredConnections};
use telemetry::register::{counter, counters, gauge, registered};
use telemetry::{MetricGroup, PerThreadCounter, PerThreadCounterVec};

/// The metrics of connections, messages and calls.
#[derive(Debug)]
pub struct ConnectionMetrics {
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
    /// Whole messages read, by kind: request, response, notification, error, ack, text, json,
    /// binary, refused.
    pub messages_received: PerThreadCounterVec,
    /// Whole messages written.
    pub messages_sent: PerThreadCounter,
    /// Bytes queued for slow sockets (backpressure).
    pub outbox_bytes: IntGauge,
    /// Slow consumers: clients that were disconnected because their outbox overflowed.
    pub slow_consumers: IntCounter,
    /// The memory that counts for `connections.memory_max`, at its last measurement.
    pub memory_bytes: IntGauge,
    /// The connections to include in the next measurement.
    pub unmeasured: UnmeasuredConnections,
    /// Evictions for `connections.memory_max`, by action: trim, close.
    pub evictions: IntCounterVec,
    /// Requests accepted and not yet answered.
    pub in_flight: InFlightGauge,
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
}

impl MetricGroup for ConnectionMetrics {
    fn register(of: &Registry) -> Self {
        let per_thread = |name, help| registered(of, PerThreadCounter::new(name, help));
        let received = Opts::new("helios_messages_received_total", "Whole messages read");
        Self {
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
            outbox_bytes: gauge(of, "helios_outbox_bytes", "Bytes queued for slow sockets"),
            slow_consumers: counter(of, "helios_slow_consumers_total", "Slow consumers disconnected"),
            memory_bytes: gauge(of, "helios_connection_memory_bytes", "Memory of connections"),
            unmeasured: UnmeasuredConnections::default(),
            evictions: counters(of, "helios_connection_evictions_total", "Evictions for memory", &["action"]),
            in_flight: registered(of, InFlightGauge::new()),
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
        }
    }
}

impl Default for ConnectionMetrics {
    /// Metrics that nobody scrapes.
    fn default() -> Self {
        Self::register(&Registry::new())
    }
}
