//! Metrics of sessions.

use prometheus::{IntCounter, IntCounterVec, IntGauge, Registry};

use super::active_users::ActiveUsers;
use telemetry::MetricGroup;
use telemetry::register::{counter, counters, gauge, registered};

/// The metrics `helios_session*`.
#[derive(Debug)]
pub struct SessionMetrics {
    /// Disconnected sessions that wait for their client.
    pub disconnected: IntGauge,
    /// Bytes of messages buffered for disconnected clients.
    pub waiting_bytes: IntGauge,
    /// Events of sessions, by event.
    pub events: IntCounterVec,
    /// Ended sessions, by reason.
    pub ended: IntCounterVec,
    /// Attempts to resume a session with a state token, by outcome: recovered, or the reason why
    /// not.
    pub recoveries: IntCounterVec,
    /// Messages that were replayed after a reconnect.
    pub replayed: IntCounter,
    /// Messages that did not fit into the buffer of a disconnected client; their senders were
    /// notified.
    pub turned_away: IntCounter,
    /// Repeated requests, by outcome: joined, replayed, forgotten.
    pub repeats: IntCounterVec,
    /// State tokens issued.
    pub tokens: IntCounter,
    /// Tokens, requests and changes of sessions that were refused because of `sessions.quota`.
    pub quota_refusals: IntCounter,
    /// Users who have called a method lately.
    pub active_users: ActiveUsers,
}

impl MetricGroup for SessionMetrics {
    fn register(of: &Registry) -> Self {
        let gone = "Messages that did not fit into the buffer of a disconnected client";
        Self {
            disconnected: gauge(of, "helios_sessions_disconnected", "Disconnected sessions"),
            waiting_bytes: gauge(
                of,
                "helios_session_waiting_bytes",
                "Bytes buffered for disconnected clients",
            ),
            events: counters(of, "helios_session_events_total", "Events of sessions", &["event"]),
            ended: counters(of, "helios_sessions_ended_total", "Ended sessions", &["reason"]),
            recoveries: counters(
                of,
                "helios_session_recoveries_total",
                "Attempts to resume a session",
                &["outcome"],
            ),
            replayed: counter(of, "helios_session_replayed_total", "Messages replayed after a reconnect"),
            turned_away: counter(of, "helios_session_turned_away_total", gone),
            repeats: counters(of, "helios_session_repeats_total", "Repeated requests", &["outcome"]),
            tokens: counter(of, "helios_session_tokens_total", "State tokens issued"),
            quota_refusals: counter(
                of,
                "helios_session_quota_refusals_total",
                "Refusals by the storage quota of sessions",
            ),
            active_users: registered(of, ActiveUsers::new()),
        }
    }
}

impl SessionMetrics {
    /// Forgets the sessions of a server that has ended although the process continues. They are not
    /// counted down one by one.
    pub fn server_ended(&self) {
        self.disconnected.set(0);
        self.waiting_bytes.set(0);
    }
}
