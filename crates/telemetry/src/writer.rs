//! The log writer: a bounded queue, and a thread that writes it to standard output.
//!
//! A log that cannot be written must not stop the server, be it because of a full disk, a closed
//! reader or a pipe that nobody reads. Lines that do not fit into the queue are dropped and
//! counted, and the next line that is written reports them.

use std::collections::HashMap;
use std::io::{self, Write};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, SyncSender, TrySendError, channel, sync_channel};
use std::sync::{Arc, LazyLock};
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use prometheus::IntCounter;
use tracing::callsite::Identifier;
use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

use base::TokenBucket;

/// The most lines in the queue.
const LINES_MAX: usize = 8_192;

/// Longer lines are truncated, so that the queue is bounded in bytes too.
const LINE_BYTES_MAX: usize = 64 * 1024;

/// How long the end of the process waits for the lines in the queue.
const FLUSH: Duration = Duration::from_secs(1);

/// One counter for all servers of the process, because they share the log.
static DROPPED: LazyLock<IntCounter> = LazyLock::new(|| {
    let made = IntCounter::new("helios_log_lines_dropped_total", "Log lines that were not written");
    made.expect("the name of the metric is valid")
});

/// The rate limit of warnings and errors for each call site: burst, and lines per second. Lines
/// that clients can cause repeatedly must not push all others out of the log.
const BURST: u64 = 200;
const PER_SECOND: u64 = 20;

/// Log lines of this process that were dropped: by the rate limit of their call site, because they
/// came faster than they could be written, or because they could not be written at all.
pub fn log_lines_dropped() -> u64 {
    DROPPED.get()
}

/// The counter of dropped lines, as a metric.
pub(super) fn dropped_metric() -> IntCounter {
    DROPPED.clone()
}

enum WriterCommand {
    Line(Vec<u8>),
    /// Answered once everything before it is written.
    Flush(Sender<()>),
}

/// The queue of log lines. Clones share it.
#[derive(Clone, Debug)]
pub(super) struct LogQueue {
    lines: SyncSender<WriterCommand>,
    /// The rate limit of each call site that logs warnings and errors.
    callsite_limits: Arc<Mutex<HashMap<Identifier, TokenBucket>>>,
    began: Instant,
}

impl LogQueue {
    /// Starts the thread that writes to `out`. `notice` formats the line that reports how many were
    /// dropped.
    pub(super) fn start(
        out: impl Write + Send + 'static,
        notice: impl Fn(u64) -> String + Send + 'static,
    ) -> io::Result<Self> {
        let (sender, receiver) = sync_channel(LINES_MAX);
        // Read here: lines may be dropped before the thread runs for the first time.
        let reported = log_lines_dropped();
        let writer = move || write(&receiver, out, notice, reported);
        thread::Builder::new().name("log".into()).spawn(writer)?;
        Ok(Self { lines: sender, callsite_limits: Arc::default(), began: Instant::now() })
    }

    /// Waits until all queued lines are written, for up to [`FLUSH`].
    pub(super) fn flush(&self) {
        let (begin, (done, flushed)) = (Instant::now(), channel());
        let mut order = WriterCommand::Flush(done);
        while let Err(TrySendError::Full(back)) = self.lines.try_send(order) {
            if begin.elapsed() >= FLUSH {
                return;
            }
            order = back;
            // Only the end of the process waits here; nothing else is blocked.
            thread::park_timeout(Duration::from_millis(1));
        }
        let _: Result<(), RecvTimeoutError> = flushed.recv_timeout(FLUSH.saturating_sub(begin.elapsed()));
    }
}

fn write(
    lines: &Receiver<WriterCommand>,
    mut out: impl Write,
    notice: impl Fn(u64) -> String,
    mut reported: u64,
) {
    while let Ok(order) = lines.recv() {
        match order {
            WriterCommand::Line(line) => {
                let dropped = log_lines_dropped();
                if dropped > reported && out.write_all(notice(dropped - reported).as_bytes()).is_ok() {
                    reported = dropped;
                }
                super::recent_lines::keep(&line);
                // A full disk or a closed reader: the next line may succeed.
                if out.write_all(&line).and_then(|()| out.flush()).is_err() {
                    DROPPED.inc();
                }
            }
            WriterCommand::Flush(done) => drop(done.send(())),
        }
    }
}

/// A log line that is being formatted; it is queued when it is dropped.
pub(super) struct PendingLine {
    /// `None` if the rate limit of its call site is reached.
    queue: Option<SyncSender<WriterCommand>>,
    line: Vec<u8>,
}

impl<'a> MakeWriter<'a> for LogQueue {
    type Writer = PendingLine;

    fn make_writer(&'a self) -> PendingLine {
        PendingLine { queue: Some(self.lines.clone()), line: Vec::new() }
    }

    fn make_writer_for(&'a self, about: &Metadata<'_>) -> PendingLine {
        let now_ms = self.began.elapsed().as_millis() as u64;
        let full = || TokenBucket::new(PER_SECOND, BURST, now_ms);
        let allowed = *about.level() > Level::WARN
            || self.callsite_limits.lock().entry(about.callsite()).or_insert_with(full).take(now_ms).is_ok();
        PendingLine { queue: allowed.then(|| self.lines.clone()), line: Vec::new() }
    }
}

impl Write for PendingLine {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let room = LINE_BYTES_MAX.saturating_sub(self.line.len());
        self.line.extend_from_slice(&bytes[..bytes.len().min(room)]);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for PendingLine {
    fn drop(&mut self) {
        let mut line = std::mem::take(&mut self.line);
        if line.is_empty() {
            return;
        }
        if line.len() == LINE_BYTES_MAX {
            line.extend_from_slice(b"...\n");
        }
        let sent = self.queue.as_ref().is_some_and(|queue| queue.try_send(WriterCommand::Line(line)).is_ok());
        if !sent {
            DROPPED.inc();
        }
    }
}

#[cfg(test)]
mod tests {
    use parking_lot::Condvar;

    use super::*;

    /// A pipe that nobody reads until it is opened.
    #[derive(Clone, Default)]
    struct Pipe(Arc<Inside>);

    #[derive(Default)]
    struct Inside {
        opened: Mutex<bool>,
        changed: Condvar,
        taken: Mutex<Vec<u8>>,
    }

    impl Pipe {
        fn open(&self) {
            *self.0.opened.lock() = true;
            self.0.changed.notify_all();
        }
    }

    impl Write for Pipe {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.changed.wait_while(&mut self.0.opened.lock(), |opened| !*opened);
            self.0.taken.lock().extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_caller_that_logs_is_never_held_up_and_what_is_dropped_is_told() {
        let pipe = Pipe::default();
        let queue = LogQueue::start(pipe.clone(), |lines| format!("{lines} lines were dropped\n")).unwrap();
        let before = log_lines_dropped();
        for number in 0..LINES_MAX * 2 {
            writeln!(queue.make_writer(), "line {number}").unwrap();
        }
        let dropped = log_lines_dropped() - before;
        assert!((LINES_MAX as u64 - 1..=LINES_MAX as u64).contains(&dropped), "{dropped}");
        pipe.open();
        queue.flush();
        writeln!(queue.make_writer(), "the last").unwrap();
        queue.flush();
        let text = String::from_utf8(pipe.0.taken.lock().clone()).unwrap();
        // The thread may begin when lines were dropped already, and report them in parts.
        let reports = text.lines().filter_map(|line| line.strip_suffix(" lines were dropped"));
        assert_eq!(reports.map(|lines| lines.parse::<u64>().unwrap()).sum::<u64>(), dropped);
        assert!(text.contains("line 0\n") && text.ends_with("the last\n"));
    }

    #[test]
    fn one_place_cannot_fill_the_log_with_warnings() {
        let pipe = Pipe::default();
        pipe.open();
        let queue = LogQueue::start(pipe.clone(), |lines| format!("{lines} dropped\n")).unwrap();
        let logging = tracing_subscriber::fmt().with_writer(queue.clone()).finish();
        tracing::subscriber::with_default(logging, || {
            for number in 0..1_000 {
                tracing::warn!(number, "noise");
                tracing::info!(number, "work");
            }
            tracing::warn!("something else");
        });
        queue.flush();
        let text = String::from_utf8(pipe.0.taken.lock().clone()).unwrap();
        assert!((200..300).contains(&text.matches("noise").count()) && text.contains("something else"));
        assert_eq!(text.matches("work").count(), 1_000);
    }
}
