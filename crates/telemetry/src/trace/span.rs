//! Spans, from their begin to their record.

use std::borrow::Cow;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use jiff::Timestamp;

use super::context::TraceContext;
use super::exporter;

/// The sampling threshold: a new trace is sampled if a random number is below it. [`OFF`] if spans
/// are not recorded.
static SAMPLING: AtomicU64 = AtomicU64::new(OFF);

const OFF: u64 = u64::MAX;

/// Turns the recording of spans on, with the part of the traces that is sampled, or off.
pub(crate) fn set_sampling(ratio: Option<f64>) {
    // The highest thresholds are the same part.
    let threshold = ratio.map_or(OFF, |ratio| ((ratio * OFF as f64) as u64).min(OFF - 1));
    SAMPLING.store(threshold, Ordering::Relaxed);
}

/// The side of a request that a span is about.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SpanKind {
    /// Work inside the process.
    Internal,
    /// The answer to a request.
    Server,
    /// A request to another process.
    Client,
    /// Work that was requested earlier, such as a job.
    Consumer,
}

/// The limit for the text of an attribute. Clients choose some, such as paths, and spans wait in a
/// queue.
const TEXT_BYTES_MAX: usize = 1_024;

/// The value of an attribute of a span.
#[derive(Clone, PartialEq, Debug)]
pub enum AttributeValue {
    /// A text.
    Text(Cow<'static, str>),
    /// A number.
    Number(i64),
}

impl From<&'static str> for AttributeValue {
    fn from(text: &'static str) -> Self {
        Self::Text(text.into())
    }
}

impl From<String> for AttributeValue {
    fn from(text: String) -> Self {
        Self::Text(text.into())
    }
}

impl From<i64> for AttributeValue {
    fn from(number: i64) -> Self {
        Self::Number(number)
    }
}

/// An operation in a trace. It is recorded when it ends.
#[derive(Clone, Copy, Debug)]
pub struct Span {
    context: Option<TraceContext>,
    parent: Option<TraceContext>,
    on: bool,
}

/// An operation that has ended.
#[derive(Clone, PartialEq, Debug)]
pub struct EndedSpan {
    pub(super) kind: SpanKind,
    pub(super) name: Cow<'static, str>,
    pub(super) took: Duration,
    pub(super) attributes: Vec<(&'static str, AttributeValue)>,
    pub(super) links: Vec<TraceContext>,
}

/// A span as it is exported.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct SpanRecord {
    pub(super) context: TraceContext,
    pub(super) parent: Option<TraceContext>,
    pub(super) span: EndedSpan,
    /// Nanoseconds since the Unix epoch.
    pub(super) ended: u64,
    pub(super) error: Option<String>,
}

impl EndedSpan {
    /// An operation that ends now.
    pub fn new(kind: SpanKind, name: impl Into<Cow<'static, str>>, took: Duration) -> Self {
        Self { kind, name: name.into(), took, attributes: Vec::new(), links: Vec::new() }
    }

    /// Adds an attribute. Names are those of OpenTelemetry's semantic conventions where it has
    /// them. A text is truncated to 1 KiB.
    pub fn with(mut self, name: &'static str, value: impl Into<AttributeValue>) -> Self {
        let mut value = value.into();
        if let AttributeValue::Text(text) = &mut value
            && text.len() > TEXT_BYTES_MAX
        {
            *text = text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned().into();
        }
        self.attributes.push((name, value));
        self
    }

    /// Adds links to other spans that have to do with it.
    pub fn linked_to(mut self, links: impl IntoIterator<Item = TraceContext>) -> Self {
        self.links.extend(links);
        self
    }
}

impl Span {
    /// Begins a span that was caused by `parent`, or a new trace.
    #[inline]
    pub fn begin(parent: Option<TraceContext>) -> Self {
        let threshold = SAMPLING.load(Ordering::Relaxed);
        if threshold == OFF {
            // The trace of a caller still goes on behind this process, and its id is in the log.
            return Self { context: parent, parent, on: false };
        }
        // Whether a trace is sampled is decided once, where it begins.
        let context = parent.map_or_else(|| TraceContext::root_by_chance(threshold), TraceContext::child);
        Self { context: Some(context), parent, on: true }
    }

    /// A span whose own position in the trace is known already.
    pub fn resume(context: TraceContext, parent: TraceContext) -> Self {
        let on = SAMPLING.load(Ordering::Relaxed) != OFF;
        Self { context: Some(context), parent: Some(parent), on }
    }

    /// The position in the trace, for what the operation causes. `None` if it has no trace.
    pub fn context(&self) -> Option<TraceContext> {
        self.context
    }

    /// Ends the span. It is recorded if its trace is sampled, or if it has failed with an `error`;
    /// only then `describe` is called.
    #[inline]
    pub fn end(self, error: Option<&str>, describe: impl FnOnce() -> EndedSpan) {
        if self.on && (self.context.is_some_and(TraceContext::is_sampled) || error.is_some()) {
            self.record(error, describe);
        }
    }

    #[cold]
    fn record(self, error: Option<&str>, describe: impl FnOnce() -> EndedSpan) {
        exporter::record(SpanRecord {
            context: self.context.map_or_else(|| TraceContext::root(true), TraceContext::sampled),
            parent: self.parent,
            span: describe(),
            ended: Timestamp::now().as_nanosecond() as u64,
            error: error.map(str::to_owned),
        });
    }
}
