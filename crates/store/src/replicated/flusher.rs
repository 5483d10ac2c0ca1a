//! Writes the replicated log to the disk: writes that wait at the same time share one flush.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::Instant;

use parking_lot::Mutex;

use super::lock::SharedLock;
use super::segments::{LogWrite, SegmentWriter};
use crate::error::OpenError;
use crate::metrics::AtlasMetrics;

/// Called once a write is flushed to disk, or has failed.
pub type Flushed = Box<dyn FnOnce(io::Result<()>) + Send>;

/// Which thread writes to the disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FlushMode {
    /// A thread of its own. Writes that wait at the same time share one flush.
    Thread,
    /// The caller: for simulations in a single thread.
    Caller,
}

#[derive(Debug)]
pub(super) enum Flusher {
    Thread(Sender<FlushJob>),
    Caller(Mutex<SegmentWriter>, Arc<AtlasMetrics>),
}

pub(super) struct FlushJob {
    pub(super) writes: Vec<LogWrite>,
    /// Who waits for the flush. Without anyone, the writes are flushed with the next ones.
    pub(super) flushed: Option<Flushed>,
}

impl Flusher {
    pub(super) fn new(
        mut writer: SegmentWriter,
        mode: FlushMode,
        atlas: Arc<AtlasMetrics>,
        lock: Arc<SharedLock>,
    ) -> Result<Self, OpenError> {
        if mode == FlushMode::Caller {
            return Ok(Self::Caller(Mutex::new(writer), atlas));
        }
        let (jobs, waiting) = channel();
        let work = move || {
            run(&mut writer, &waiting, &atlas);
            // Only now: a node that opens the log earlier would share its files with this thread.
            drop((writer, lock));
        };
        thread::Builder::new().name("atlas-log".into()).spawn(work).map_err(OpenError::Thread)?;
        Ok(Self::Thread(jobs))
    }

    pub(super) fn write(&self, job: FlushJob) {
        match self {
            Self::Caller(writer, atlas) => perform(&mut writer.lock(), vec![job], atlas),
            Self::Thread(jobs) => {
                if let Err(failed) = jobs.send(job)
                    && let Some(flushed) = failed.0.flushed
                {
                    flushed(Err(io::Error::other("the thread that writes the log has died")));
                }
            }
        }
    }
}

/// Writes whatever waits, with one flush, until the log is dropped.
fn run(writer: &mut SegmentWriter, waiting: &Receiver<FlushJob>, atlas: &AtlasMetrics) {
    while let Ok(job) = waiting.recv() {
        let mut jobs = vec![job];
        jobs.extend(waiting.try_iter());
        perform(writer, jobs, atlas);
    }
}

fn perform(writer: &mut SegmentWriter, jobs: Vec<FlushJob>, atlas: &AtlasMetrics) {
    let (mut writes, mut flushed) = (Vec::new(), Vec::new());
    for job in jobs {
        writes.extend(job.writes);
        flushed.extend(job.flushed);
    }
    let began = Instant::now();
    let written = atlas.pending_write.track(|| writer.write(&writes, !flushed.is_empty()));
    atlas.fsync_duration.observe(began.elapsed().as_secs_f64());
    let bytes = writes.iter().map(|write| match write {
        LogWrite::Append(lines) | LogWrite::Rotate { lines, .. } => lines.len() as u64,
        LogWrite::Delete { .. } => 0,
    });
    atlas.aof_bytes.inc_by(bytes.sum());
    for flushed in flushed {
        // An `io::Error` cannot be cloned.
        let result = written.as_ref().map_err(|error| io::Error::new(error.kind(), error.to_string()));
        flushed(result.map(drop));
    }
}
