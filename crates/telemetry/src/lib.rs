//! Telemetry: metrics, log lines and traces of the process, the request that they belong to, and
//! the resources that the process uses. [`system_tls`] has the trust store for outgoing HTTPS.
//!
//! Each crate defines its own metrics as a [`MetricGroup`]. Labels come from closed sets, never
//! from ids or from what a client has sent.

mod call_metrics;
mod custom_metric;
mod custom_metrics;
mod custom_series;
mod error_chain;
mod format;
mod log_file;
mod logging;
mod memory;
mod metrics;
mod open_metrics;
mod options;
mod per_thread;
mod process;
mod profile;
mod recent_lines;
pub mod register;
mod request_scope;
mod time_buckets;
mod trace;
mod trust_store;
mod writer;

pub use call_metrics::CallMetrics;
pub use custom_metric::{CustomMetric, CustomMetricError, CustomMetricKind};
pub use custom_metrics::CustomMetrics;
pub use error_chain::with_causes;
pub use format::LogFormat;
pub use logging::{LoggingError, TelemetryGuard, init, reconfigure};
pub use memory::{available_memory, limit_or_share};
pub use metrics::{MetricGroup, Metrics};
pub use options::TelemetryOptions;
pub use per_thread::{PerThread, PerThreadCounter, PerThreadCounterVec};
pub use process::{CpuTime, cpu_time, resident_memory};
pub use profile::{CpuProfile, ProfileError};
pub use recent_lines::{LoggedLine, recent_log_lines};
pub use request_scope::{
    RequestLabels, RequestScope, current_request, current_request_id, current_trace, current_user,
    enter_request, in_request,
};
pub use time_buckets::TimeBuckets;
pub use trace::{
    AttributeValue, EndedSpan, Span, SpanKind, TraceContext, TraceOptions, TraceProtocol, is_trace_state,
    remember_trace_state, trace_state_of,
};
pub use trust_store::system_tls;
pub use writer::log_lines_dropped;
