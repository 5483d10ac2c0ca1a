//! The answers of `system:status`, `metrics:history` and `logs:list`.

use std::collections::BTreeMap;

use serde::Deserialize;

answers! {
    /// Whether all is well, and what the server holds.
    #[derive(Deserialize)]
    ServerStatus {
        version: String,
        /// Seconds since the start.
        uptime: f64,
        /// Whether the store accepts writes.
        writable: bool,
        /// Why it does not.
        problem: Option<String>,
        connections: u64,
        /// Sessions that wait for their client.
        disconnected_sessions: u64,
        /// Requests that are not answered yet.
        in_flight: u64,
        /// Clients that were disconnected because they read too slowly.
        slow_consumers: u64,
        /// Bytes that wait for connected clients.
        waiting_bytes: u64,
        /// Errors sent to clients since the start, by code.
        errors: BTreeMap<String, u64>,
        keys: u64,
        /// Bytes of keys and values.
        store_bytes: u64,
        /// The number of the last commit.
        revision: u64,
        /// Free bytes on the disk of the data directory.
        disk_free: u64,
        /// Milliseconds that 99 of 100 flushes to the disk did not exceed.
        flush_p99: f64,
        /// Bytes of memory that the process occupies; null where the system does not tell it.
        memory: Option<u64>,
        /// When the last snapshot was written, or the store was opened.
        last_snapshot: u64,
        /// When the last scheduled backup was made; null if there is no schedule, or none was made
        /// yet.
        last_backup: Option<u64>,
    }
    /// What happened within one step; rates are per second.
    #[derive(Clone, Debug, Deserialize)]
    ActivitySample {
        /// The end of the step.
        at: u64,
        connections: u64,
        requests: f64,
        errors: f64,
        publications: f64,
        deliveries: f64,
        /// Messages that came from clients over sockets.
        messages_in: f64,
        /// Messages that went to them.
        messages_out: f64,
        commits: f64,
        /// Milliseconds that 99 of 100 requests did not exceed.
        response_p99: f64,
        /// Bytes of memory that the process occupies.
        memory: u64,
    }
    /// The activity of the server, the oldest step first.
    #[derive(Deserialize)]
    ActivityHistory {
        /// The length of a step in milliseconds.
        step: u64,
        samples: Vec<ActivitySample>,
    }
    #[derive(Deserialize)]
    LogLine {
        /// Counted from the start of the process.
        number: u64,
        /// The line: JSON or text, as telemetry.log_format says.
        text: String,
    }
    #[derive(Deserialize)]
    LogLines {
        lines: Vec<LogLine>,
    }
}
