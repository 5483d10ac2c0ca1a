//! Starts the log and the traces of the whole process.

use std::ffi::OsString;
use std::io::IsTerminal;
use std::path::PathBuf;
use std::sync::OnceLock;

use thiserror::Error;
use tracing_subscriber::filter::ParseError;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Registry, reload};

use super::format::{JsonLines, LogFormat, TextLines};
use super::log_file::LogFile;
use super::options::TelemetryOptions;
use super::trace::{TraceGuard, set_sampling};
use super::writer::LogQueue;

/// Why logging did not start.
#[derive(Debug, Error)]
pub enum LoggingError {
    /// `telemetry.log_level` is not a level or a filter.
    #[error("telemetry.log_level = \"{level}\" is not a level or a filter")]
    Level {
        /// The configured value.
        level: String,
        /// The error of the parser.
        #[source]
        source: ParseError,
    },
    /// The log file cannot be opened.
    #[error("telemetry.log_file: cannot open {}", .0.display())]
    File(PathBuf, #[source] std::io::Error),
    /// The file for spans, or the thread that sends them, cannot be opened.
    #[error("telemetry.traces cannot be started")]
    Traces(#[source] std::io::Error),
    /// The thread that writes the lines cannot be started.
    #[error("the thread that writes the log cannot be started")]
    Thread(#[source] std::io::Error),
    /// Logging was already started in this process.
    #[error("logging was already started")]
    Started,
}

/// Flushes the log and the spans when it is dropped, for up to two seconds.
#[derive(Debug)]
pub struct TelemetryGuard {
    // Before the log, which says why spans could not be sent.
    _traces: Option<TraceGuard>,
    log: LogQueue,
}

impl Drop for TelemetryGuard {
    fn drop(&mut self) {
        self._traces = None;
        self.log.flush();
    }
}

/// Changes the level of the running log.
static FILTER: OnceLock<reload::Handle<EnvFilter, Registry>> = OnceLock::new();

/// Starts the log and the traces of this process, until the guard is dropped. Can be called once
/// per process. Neither ever blocks the caller, and a log that cannot be written stops nothing.
///
/// # Errors
/// If an option is invalid, a file cannot be opened, or the log was already started.
pub fn init(options: &TelemetryOptions) -> Result<TelemetryGuard, LoggingError> {
    let terminal = options.log_file.as_os_str().is_empty() && std::io::stdout().is_terminal();
    let format = options.log_format.resolve(terminal);
    let notice = move |lines| super::format::dropped(format, lines);
    let log = if options.log_file.as_os_str().is_empty() {
        LogQueue::start(std::io::stdout(), notice)
    } else {
        let (path, bytes_max) = (&options.log_file, options.log_file_bytes_max.0 as u64);
        let file = LogFile::open(path, bytes_max, options.log_files_max);
        LogQueue::start(file.map_err(|source| LoggingError::File(path.clone(), source))?, notice)
    };
    let log = log.map_err(LoggingError::Thread)?;
    let (filter, handle) = reload::Layer::new(filter(&options.log_level)?);
    let registry = tracing_subscriber::registry().with(filter);
    let lines = tracing_subscriber::fmt::layer().with_writer(log.clone()).log_internal_errors(false);
    let started = match format {
        LogFormat::Text => {
            let colour = terminal && wants_colour(|name| std::env::var_os(name));
            registry.with(lines.event_format(TextLines { colour })).try_init()
        }
        _ => registry.with(lines.event_format(JsonLines)).try_init(),
    };
    started.map_err(|_| LoggingError::Started)?;
    // The log starts once.
    let _ = FILTER.set(handle);
    let traces = TraceGuard::start(&options.traces).map_err(LoggingError::Traces)?;
    Ok(TelemetryGuard { _traces: traces, log })
}

/// Applies the options that may change while the process runs: the log level, and the part of the
/// traces that is recorded.
///
/// # Errors
/// If the level is invalid.
pub fn reconfigure(options: &TelemetryOptions) -> Result<(), LoggingError> {
    let filter = filter(&options.log_level)?;
    // A program that embeds the server may have a log of its own.
    if let Some(handle) = FILTER.get() {
        // Fails only when the log has ended.
        let _ = handle.reload(filter);
    }
    if !options.traces.endpoint.is_empty() {
        set_sampling(Some(options.traces.ratio));
    }
    Ok(())
}

fn filter(level: &str) -> Result<EnvFilter, LoggingError> {
    let filter = EnvFilter::try_new(level)
        .map_err(|source| LoggingError::Level { level: level.to_owned(), source })?;
    // What these libraries log about workers repeats our own lines, and any client can cause their
    // lines about connections.
    let quiet = [
        "actix_server=warn",
        "actix_http=off",
        "async_nats=off",
        "h2=off",
        "openraft=off",
        "rustls=off",
        "ureq=off",
        "ureq_proto=off",
    ];
    let quiet = quiet.iter().filter(|it| !level.contains(it.split('=').next().unwrap_or_default()));
    Ok(quiet.filter_map(|it| it.parse().ok()).fold(filter, EnvFilter::add_directive))
}

/// Whether a terminal should get colours: not if `NO_COLOR` is set, and not one that knows none.
fn wants_colour(variable: impl Fn(&str) -> Option<OsString>) -> bool {
    variable("NO_COLOR").is_none_or(|value| value.is_empty())
        && variable("TERM").is_none_or(|term| term != "dumb")
}

/// What is wrong with a log filter. The parser takes an unknown word for the name of a module, and
/// turns everything else off.
pub(super) fn level_problem(filter: &str) -> Option<String> {
    const LEVELS: [&str; 6] = ["off", "error", "warn", "info", "debug", "trace"];
    let wrong = filter.split(',').map(str::trim).find(|part| {
        let level = part.rsplit_once('=').map_or(*part, |(_, level)| level);
        !LEVELS.iter().any(|known| known.eq_ignore_ascii_case(level))
    });
    wrong.map(|part| {
        format!("\"{part}\" is neither a level (off, error, warn, info, debug, trace) nor a module with its level, such as helios_session=debug")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistyped_level_is_reported() {
        for fine in ["info", "WARN", "info,helios_session=debug", "off", "helios[span{x=1}]=trace"] {
            assert_eq!(level_problem(fine), None, "{fine}");
        }
        for wrong in ["inof", "", "info,helios_session", "info,helios=verbose", "info,,debug"] {
            assert!(level_problem(wrong).is_some(), "{wrong}");
        }
    }

    #[test]
    fn colours_are_for_terminals_that_want_them() {
        let with = |name: &'static str, value: &'static str| {
            wants_colour(move |asked| (asked == name).then(|| value.into()))
        };
        assert!(with("TERM", "xterm") && with("NO_COLOR", ""));
        assert!(!with("TERM", "dumb") && !with("NO_COLOR", "1"));
    }
}
