//! Parallel decoding for recovery: threads read and verify the next segments of the log, while the
//! caller applies their records in order.

use std::io::{self, Read};
use std::mem;
use std::sync::mpsc::{Receiver, sync_channel};
use std::thread::{self, Scope, ScopedJoinHandle};

use super::scan::{SegmentScan, scan};
use crate::change::CommitRecord;

/// The most segments that are decoded at once. A single thread applies the records of all of them.
const THREADS_MAX: usize = 4;

/// Records are handed over in batches of about this many bytes.
const BATCH_BYTES: usize = 256 * 1024;

/// Records of one segment that may wait to be applied: all of them, with the default size of
/// segments.
const WAITING_BYTES_MAX: usize = 64 << 20;

/// How far recovery reads ahead.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReadAhead {
    /// The segments that are decoded at once.
    pub(crate) segments: usize,
    batches: usize,
}

/// A segment that is being decoded.
#[derive(Debug)]
pub(crate) struct DecodingSegment<'scope> {
    batches: Receiver<Vec<CommitRecord>>,
    thread: ScopedJoinHandle<'scope, io::Result<SegmentScan>>,
}

impl ReadAhead {
    /// Uses the processors of this machine, and at most a sixteenth of its memory.
    pub(crate) fn for_machine() -> Self {
        let segments = thread::available_parallelism().map_or(1, usize::from).min(THREADS_MAX);
        let memory = telemetry::available_memory().and_then(|bytes| usize::try_from(bytes / 16).ok());
        let bytes = memory.map_or(WAITING_BYTES_MAX, |bytes| WAITING_BYTES_MAX.min(bytes / segments));
        Self { segments, batches: bytes / BATCH_BYTES }
    }

    /// Starts to decode a segment on a thread of its own.
    ///
    /// # Errors
    /// If the thread cannot be started.
    pub(crate) fn decode<'scope>(
        self,
        scope: &'scope Scope<'scope, '_>,
        file: impl Read + Send + 'scope,
    ) -> io::Result<DecodingSegment<'scope>> {
        let (sender, batches) = sync_channel(self.batches);
        let work = move || {
            // A batch with a large record takes the places of as many batches as it would fill.
            let hand_over = |batch, bytes: usize| {
                let fillers = (1..bytes / BATCH_BYTES).map(|_| Vec::new());
                // Nobody receives once an earlier segment has failed.
                let _ = [batch].into_iter().chain(fillers).try_for_each(|batch| sender.send(batch));
            };
            let (mut batch, mut bytes) = (Vec::new(), 0);
            let scanned = scan(file, |record| {
                bytes += record.bytes();
                batch.push(record);
                if bytes >= BATCH_BYTES {
                    hand_over(mem::take(&mut batch), mem::take(&mut bytes));
                }
            });
            hand_over(batch, bytes);
            scanned
        };
        let thread = thread::Builder::new().name("atlas-recovery".into()).spawn_scoped(scope, work)?;
        Ok(DecodingSegment { batches, thread })
    }
}

impl DecodingSegment<'_> {
    /// Passes the records before the first damage to `each`, as [`scan`] does.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub(crate) fn finish(self, each: impl FnMut(CommitRecord)) -> io::Result<SegmentScan> {
        self.batches.into_iter().flatten().for_each(each);
        self.thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}
