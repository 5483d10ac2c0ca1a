//! Log formats: one JSON object per line for machines, one short line for people.

use std::error::Error;
use std::fmt::{self, Write as _};

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields, FormattedFields};
use tracing_subscriber::registry::LookupSpan;

use super::request_scope::current_request;
use super::trace::TraceContext;
use base::escape_for_terminal;

/// The format of log lines.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Text on a terminal, JSON otherwise.
    Auto,
    /// One JSON object per line.
    Json,
    /// One short line for people.
    Text,
}

impl LogFormat {
    /// Replaces `Auto` with the format for the output.
    pub(super) fn resolve(self, terminal: bool) -> Self {
        match self {
            Self::Auto if terminal => Self::Text,
            Self::Auto => Self::Json,
            chosen => chosen,
        }
    }
}

/// `{timestamp, level, component, message, request_id?, user_id?, trace_id?, span_id?, extra{}}`.
pub(super) struct JsonLines;

#[derive(Serialize)]
struct LogRecord<'a> {
    timestamp: String,
    level: &'static str,
    component: &'a str,
    message: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    request_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    user_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    trace_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    span_id: Option<String>,
    extra: Map<String, Value>,
}

impl<S, N> FormatEvent<S, N> for JsonLines
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(&self, _: &FmtContext<'_, S, N>, mut out: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        let mut fields = Fields::default();
        event.record(&mut fields);
        let request = current_request();
        let trace = request.and_then(|request| request.trace);
        let line = LogRecord {
            timestamp: Timestamp::now().to_string(),
            level: level_name(event.metadata().level()),
            component: component(event.metadata().target()),
            message: fields.message,
            request_id: fields.request_id.or_else(|| request.map(|request| request.id())),
            user_id: request.and_then(|request| request.user).map(|user| user.to_string()),
            trace_id: trace.map(TraceContext::trace_id),
            span_id: trace.map(TraceContext::span_id),
            extra: fields.extra,
        };
        writeln!(out, "{}", serde_json::to_string(&line).map_err(|_| fmt::Error)?)
    }
}

/// Formats the line that reports how many lines were dropped.
pub(super) fn dropped(format: LogFormat, lines: u64) -> String {
    let message = format!("{lines} log lines were dropped here: they came too fast or could not be written");
    if format == LogFormat::Text {
        return format!("{} WARN  telemetry: {message}\n", Timestamp::now().strftime("%H:%M:%S"));
    }
    let (level, component) = (level_name(&Level::WARN), "telemetry");
    let extra = Map::from_iter([("dropped".to_owned(), Value::from(lines))]);
    let line = LogRecord {
        timestamp: Timestamp::now().to_string(),
        level,
        component,
        message,
        request_id: None,
        user_id: None,
        trace_id: None,
        span_id: None,
        extra,
    };
    // This line can always be serialized.
    serde_json::to_string(&line).unwrap_or_default() + "\n"
}

/// `12:30:45 INFO  app: listening address=127.0.0.1:8080`.
pub(super) struct TextLines {
    pub(super) colour: bool,
}

impl<S, N> FormatEvent<S, N> for TextLines
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        ctx: &FmtContext<'_, S, N>,
        mut out: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut fields = Fields::default();
        event.record(&mut fields);
        let level = event.metadata().level();
        let (on, off) = if self.colour { (colour(level), "\x1b[0m") } else { ("", "") };
        let time = Timestamp::now().strftime("%H:%M:%S");
        write!(out, "{time} {on}{:<5}{off} ", level_name(level))?;
        let mut line = format!("{}: {}", component(event.metadata().target()), fields.message);
        let request = current_request();
        let trace = request.and_then(|request| request.trace);
        let ids = [
            ("request_id", fields.request_id.or_else(|| request.map(|request| request.id()))),
            ("user_id", request.and_then(|request| request.user).map(|user| user.to_string())),
            ("trace_id", trace.map(TraceContext::trace_id)),
            ("span_id", trace.map(TraceContext::span_id)),
        ];
        for (name, id) in ids.into_iter().filter_map(|(name, id)| Some((name, id?))) {
            write!(line, " {name}={id}")?;
        }
        let named_above = request.is_some_and(|request| request.user.is_some());
        for (name, value) in fields.extra.iter().filter(|(name, _)| !named_above || *name != "user_id") {
            write!(line, " {name}={value}")?;
        }
        // Clients choose some of the text: it must not command a terminal, or pass for an entry.
        out.write_str(&escape_for_terminal(&line).replace('\n', "\n    "))?;
        for span in ctx.event_scope().into_iter().flatten() {
            if let Some(text) = span.extensions().get::<FormattedFields<N>>() {
                write!(out, " {}{{{text}}}", span.name())?;
            }
        }
        writeln!(out)
    }
}

#[derive(Default)]
struct Fields {
    message: String,
    request_id: Option<String>,
    extra: Map<String, Value>,
}

/// Longer texts are truncated. Clients choose some, and a line that is cut as a whole is no JSON.
const TEXT_BYTES_MAX: usize = 8 * 1024;

impl Fields {
    fn add(&mut self, field: &Field, mut value: Value) {
        if let Value::String(text) = &mut value
            && text.len() > TEXT_BYTES_MAX
        {
            text.replace_range(text.floor_char_boundary(TEXT_BYTES_MAX).., "...");
        }
        match (field.name(), value) {
            ("message", Value::String(text)) => self.message = text,
            ("request_id", Value::String(text)) => self.request_id = Some(text),
            (name, value) => drop(self.extra.insert(name.to_owned(), value)),
        }
    }
}

impl Visit for Fields {
    fn record_f64(&mut self, field: &Field, value: f64) {
        self.add(field, value.into());
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.add(field, value.into());
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.add(field, value.into());
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.add(field, value.into());
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.add(field, value.into());
    }

    fn record_error(&mut self, field: &Field, value: &(dyn Error + 'static)) {
        self.add(field, crate::with_causes(value).into());
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let mut text = String::new();
        let _ = write!(text, "{value:?}");
        self.add(field, text.into());
    }
}

/// The component that a line comes from: `helios_session::connection` is `session`,
/// `helios::gateway` is `gateway`.
fn component(target: &str) -> &str {
    let part = target.strip_prefix("helios_").or_else(|| target.strip_prefix("helios::"));
    part.map_or(target, |part| part.split("::").next().unwrap_or(part))
}

fn level_name(level: &Level) -> &'static str {
    match *level {
        Level::ERROR => "ERROR",
        Level::WARN => "WARN",
        Level::INFO => "INFO",
        Level::DEBUG => "DEBUG",
        Level::TRACE => "TRACE",
    }
}

fn colour(level: &Level) -> &'static str {
    match *level {
        Level::ERROR => "\x1b[31m",
        Level::WARN => "\x1b[33m",
        Level::INFO => "\x1b[32m",
        _ => "\x1b[2m",
    }
}

#[cfg(test)]
#[path = "format_tests.rs"]
mod tests;
