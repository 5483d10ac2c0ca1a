//! Metrics of messages by kind, and of connections by close code.

use std::borrow::Cow;

use super::ConnectionMetrics;
use telemetry::PerThreadCounter;

/// Counters of received messages by kind, looked up once for each server.
#[derive(Debug)]
pub(super) struct MessageCounters {
    pub(super) request: PerThreadCounter,
    pub(super) response: PerThreadCounter,
    pub(super) notification: PerThreadCounter,
    pub(super) error: PerThreadCounter,
    pub(super) ack: PerThreadCounter,
    pub(super) text: PerThreadCounter,
    pub(super) json: PerThreadCounter,
    pub(super) binary: PerThreadCounter,
    pub(super) refused: PerThreadCounter,
}

impl MessageCounters {
    pub(super) fn of(metrics: &ConnectionMetrics) -> Self {
        let kind = |name: &str| metrics.messages_received.with_label_values(&[name]);
        Self {
            request: kind("request"),
            response: kind("response"),
            notification: kind("notification"),
            error: kind("error"),
            ack: kind("ack"),
            text: kind("text"),
            json: kind("json"),
            binary: kind("binary"),
            refused: kind("refused"),
        }
    }
}

/// The metric label of a close code. Codes that peers choose freely share one label.
pub(super) fn close_code_label(code: u16) -> Cow<'static, str> {
    match code {
        1000..=1015 | 4008..=4011 => code.to_string().into(),
        _ => "other".into(),
    }
}
