//! Distributed tracing: spans of requests, in the format of OpenTelemetry (OTLP).
//!
//! A span is recorded when it ends: if its trace is sampled, or if it has failed. Until then it is
//! three copied words, and without an endpoint for spans only one load of an atomic. So this does
//! not use spans of the crate `tracing`, one of which costs more than a fast request.
//!
//! The position in a trace travels as `traceparent` (W3C Trace Context): in HTTP headers, in
//! messages over sockets, and in jobs.

mod context;
mod exporter;
mod options;
mod otlp;
mod span;
mod state;

pub use context::TraceContext;
pub use options::{TraceOptions, TraceProtocol};
pub use span::{AttributeValue, EndedSpan, Span, SpanKind};
pub use state::{is_trace_state, remember_trace_state, trace_state_of};

pub(super) use exporter::{TraceGuard, dropped_metric, exported_metric};
pub(super) use span::set_sampling;
