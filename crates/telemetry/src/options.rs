//! Options of logs, metrics and traces.

use std::net::SocketAddr;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::LogFormat;
use super::logging::level_problem;
use super::trace::TraceOptions;
use base::ByteSize;

/// Logs, metrics and traces.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TelemetryOptions {
    /// Log level: error, warn, info, debug or trace, or a filter such as
    /// "info,helios_session=debug".
    pub log_level: String,
    /// Log format: "json" for machines, "text" for people, "auto" for text on a terminal and JSON
    /// otherwise.
    pub log_format: LogFormat,
    /// A file for the log, instead of standard output; "" is none.
    pub log_file: PathBuf,
    /// Size at which the log file is rotated.
    pub log_file_bytes_max: ByteSize,
    /// How many rotated log files are kept.
    pub log_files_max: usize,
    /// Serve /metrics in the Prometheus text format on the gateway's port, without a login. The
    /// port of `listen` always has it.
    pub metrics: bool,
    /// A port of its own for /metrics, /health and /ready of this process alone, such as
    /// "127.0.0.1:9100"; "" disables it. Nodes of a cluster need it, because their other ports lead
    /// to the leader, and so does `helios atlas`. Everybody who can reach the port can read them.
    pub listen: String,
    /// Traces: spans of requests for OpenTelemetry.
    pub traces: TraceOptions,
}

impl Default for TelemetryOptions {
    fn default() -> Self {
        Self {
            log_level: "info".into(),
            log_format: LogFormat::Auto,
            log_file: PathBuf::new(),
            log_file_bytes_max: ByteSize::mib(100),
            log_files_max: 7,
            metrics: true,
            listen: String::new(),
            traces: TraceOptions::default(),
        }
    }
}

impl TelemetryOptions {
    /// The address of the port for metrics, if it has one.
    pub fn address(&self) -> Option<SocketAddr> {
        self.listen.parse().ok()
    }

    /// The invalid options: the key of each and what is wrong with its value.
    pub fn problems(&self) -> Vec<(&'static str, String)> {
        let listen = (!self.listen.is_empty() && self.address().is_none())
            .then(|| format!("\"{}\" is not an address and a port, such as 127.0.0.1:9100", self.listen));
        let level = level_problem(&self.log_level).map(|text| ("log_level", text));
        let listen = listen.map(|text| ("listen", text));
        level.into_iter().chain(listen).chain(self.traces.problems()).collect()
    }
}
