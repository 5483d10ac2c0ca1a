//! The exporter: a bounded queue of spans, and a thread that sends them in batches. A collector
//! that is slow or away holds nobody up: spans that do not fit are dropped and counted.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::mem;
use std::sync::LazyLock;
use std::sync::mpsc::{
    Receiver, RecvTimeoutError, Sender, SyncSender, TryRecvError, TrySendError, channel, sync_channel,
};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use parking_lot::RwLock;
use prometheus::IntCounter;

use super::options::{TraceOptions, TraceProtocol};
use super::otlp;
use super::span::{SpanRecord, set_sampling};

/// The most spans in the queue.
const QUEUE_MAX: usize = 8_192;

/// The most spans in a request, and how long a span waits for others.
const BATCH_MAX: usize = 512;
const BATCH_TIME: Duration = Duration::from_secs(1);

/// Time between two looks at the queue.
const INTERVAL: Duration = Duration::from_millis(50);

/// How long the collector may take.
const TIMEOUT: Duration = Duration::from_secs(5);

/// How long the end of the process waits for the spans in the queue.
const FLUSH: Duration = Duration::from_secs(2);

/// The most attempts for a batch, with exponential backoff.
const ATTEMPTS: u32 = 4;

static QUEUE: RwLock<Option<SyncSender<ExporterCommand>>> = RwLock::new(None);

static EXPORTED: LazyLock<IntCounter> =
    LazyLock::new(|| metric("helios_trace_spans_exported_total", "Spans that a collector has accepted"));

static DROPPED: LazyLock<IntCounter> =
    LazyLock::new(|| metric("helios_trace_spans_dropped_total", "Spans that were not exported"));

fn metric(name: &str, help: &str) -> IntCounter {
    IntCounter::new(name, help).expect("the names of the metrics are valid")
}

/// The counter of exported spans. All servers of the process share it, as they share the exporter.
pub(crate) fn exported_metric() -> IntCounter {
    EXPORTED.clone()
}

/// The counter of dropped spans.
pub(crate) fn dropped_metric() -> IntCounter {
    DROPPED.clone()
}

enum ExporterCommand {
    Span(Box<SpanRecord>),
    /// Answered once everything before it is sent.
    Flush(Sender<()>),
}

/// Queues a span.
pub(super) fn record(span: SpanRecord) {
    let queue = QUEUE.read();
    let sent =
        queue.as_ref().is_some_and(|queue| queue.try_send(ExporterCommand::Span(Box::new(span))).is_ok());
    if !sent {
        DROPPED.inc();
    }
}

/// Sends the spans that are still in the queue when it is dropped, for up to two seconds.
#[derive(Debug)]
pub(crate) struct TraceGuard {
    exporter: Thread,
}

impl TraceGuard {
    /// Starts the exporter, if there is an endpoint.
    pub(crate) fn start(options: &TraceOptions) -> io::Result<Option<Self>> {
        if options.endpoint.is_empty() {
            return Ok(None);
        }
        let target = Target::open(options)?;
        let (sender, receiver) = sync_channel(QUEUE_MAX);
        let exporter =
            thread::Builder::new().name("traces".into()).spawn(move || export(&receiver, target))?;
        *QUEUE.write() = Some(sender);
        set_sampling(Some(options.ratio));
        Ok(Some(Self { exporter: exporter.thread().clone() }))
    }
}

impl Drop for TraceGuard {
    fn drop(&mut self) {
        set_sampling(None);
        let Some(queue) = QUEUE.write().take() else { return };
        let (started, (done, flushed)) = (Instant::now(), channel());
        let mut command = ExporterCommand::Flush(done);
        while let Err(TrySendError::Full(back)) = queue.try_send(command) {
            if started.elapsed() >= FLUSH {
                return;
            }
            command = back;
            // Only the end of the process waits here.
            thread::park_timeout(Duration::from_millis(5));
        }
        self.exporter.unpark();
        let _: Result<(), RecvTimeoutError> = flushed.recv_timeout(FLUSH.saturating_sub(started.elapsed()));
    }
}

fn export(spans: &Receiver<ExporterCommand>, mut target: Target) {
    let (mut batch, mut started) = (Vec::new(), Instant::now());
    loop {
        match spans.try_recv() {
            Ok(ExporterCommand::Span(span)) => batch.push(*span),
            Ok(ExporterCommand::Flush(done)) => {
                target.export(mem::take(&mut batch), 1);
                // The end of the process may have stopped waiting.
                let _ = done.send(());
            }
            // If it waited for the channel, each span would wake it, which costs ten times as much
            // as the span.
            Err(TryRecvError::Empty) => thread::park_timeout(INTERVAL),
            Err(TryRecvError::Disconnected) => return target.export(batch, 1),
        }
        if batch.len() == BATCH_MAX || started.elapsed() >= BATCH_TIME {
            target.export(mem::take(&mut batch), ATTEMPTS);
            started = Instant::now();
        }
    }
}

/// Where spans go.
struct Target {
    options: TraceOptions,
    place: Place,
    /// Failures are logged once until spans arrive again.
    has_failed: bool,
}

enum Place {
    Collector(ureq::Agent),
    File(File),
}

impl Target {
    fn open(options: &TraceOptions) -> io::Result<Self> {
        let place = match options.file() {
            Some(path) => Place::File(OpenOptions::new().create(true).append(true).open(path)?),
            None => {
                let config = ureq::Agent::config_builder()
                    .tls_config(crate::system_tls())
                    .timeout_global(Some(TIMEOUT))
                    .build();
                Place::Collector(config.into())
            }
        };
        Ok(Self { options: options.clone(), place, has_failed: false })
    }

    /// Sends a batch, if it has any spans, and counts them.
    fn export(&mut self, spans: Vec<SpanRecord>, attempts: u32) {
        let count = spans.len() as u64;
        if count > 0 {
            if self.send(spans, attempts) { EXPORTED.inc_by(count) } else { DROPPED.inc_by(count) }
        }
    }

    /// Sends a batch, again if the collector fails. Returns whether it has arrived.
    fn send(&mut self, spans: Vec<SpanRecord>, attempts: u32) -> bool {
        let service = &self.options.service;
        let json = |spans| serde_json::to_vec(&otlp::request(service, spans)).unwrap_or_default();
        let sent = match &mut self.place {
            Place::File(file) => {
                let mut line = json(spans);
                line.push(b'\n');
                file.write_all(&line).map_err(|error| error.to_string())
            }
            Place::Collector(agent) => {
                let (body, kind) = match self.options.protocol {
                    TraceProtocol::Protobuf => (otlp::protobuf(service, spans), "application/x-protobuf"),
                    TraceProtocol::Json => (json(spans), "application/json"),
                };
                let mut sent = post(agent, &self.options, kind, &body);
                for attempt in 1..attempts {
                    if !sent.as_ref().is_err_and(is_retryable) {
                        break;
                    }
                    // This thread has nothing else to do.
                    thread::park_timeout(Duration::from_millis(250) * (1 << attempt));
                    sent = post(agent, &self.options, kind, &body);
                }
                sent.map_err(|error| error.to_string())
            }
        };
        match &sent {
            Ok(()) => self.has_failed = false,
            Err(error) if !self.has_failed => {
                self.has_failed = true;
                tracing::warn!(
                    error,
                    "spans cannot be exported: they are dropped until the collector accepts them"
                );
            }
            Err(_) => {}
        }
        sent.is_ok()
    }
}

fn post(agent: &ureq::Agent, options: &TraceOptions, kind: &str, body: &[u8]) -> Result<(), ureq::Error> {
    let request = agent.post(options.url()).header("content-type", kind);
    let request = match options.header_parts() {
        Some((name, value)) => request.header(name, value),
        None => request,
    };
    request.send(body).map(drop)
}

/// Whether OTLP allows to send a batch again after this error.
fn is_retryable(error: &ureq::Error) -> bool {
    match error {
        ureq::Error::StatusCode(status) => matches!(status, 429 | 502..=504),
        _ => true,
    }
}
