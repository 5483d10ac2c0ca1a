//! The writer, with group commit: it takes all queued requests, applies them, appends their
//! records in one write, flushes once, publishes the new version, and only then replies.

use std::mem;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::oneshot;

use super::change::CommitRecord;
use super::command::StoreWork;
use super::disk_reserve::DiskWarning;
use super::engine::CommandEngine;
use super::error::StoreError;
use super::events;
use super::health::Health;
use super::log;
use super::log_writer::{LogWriteError, LogWriter};
use super::options::{StoreOptions, SyncMode};
use super::outcome::WorkResult;
use super::publisher::Publisher;
use super::queue::WriterMessage;
use super::reply_batching::{self, ReplyTo};
use super::shared::StoreShared;
use super::snapshot;
use super::snapshot_scheduler::SnapshotScheduler;

/// A batch is written once it has this many bytes, even if more requests are queued.
pub(super) const BATCH_BYTES_MAX: usize = 8 << 20;

/// The most expired keys that one sweep deletes; more would delay writes.
pub(super) const SWEEP_KEYS_MAX: usize = 500;

/// Time between sweeps for expired keys, if any key has an expiry time.
pub(super) const SWEEP_INTERVAL: Duration = Duration::from_millis(100);

/// Time between maintenance runs.
pub(super) const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(1);

/// Returns how many sweeps a batch may have: enough to delete more keys than were given an expiry
/// time since the last call. With fewer, sustained writes would fill the store with expired keys.
pub(super) fn take_sweeps(engine: &mut CommandEngine) -> usize {
    1 + mem::take(&mut engine.expiries_set) / SWEEP_KEYS_MAX
}

type Answer = (ReplyTo, Vec<WorkResult>);
type CloseAnswer = oneshot::Sender<Result<(), StoreError>>;

/// The only owner of the log and the next version.
#[derive(Debug)]
pub(super) struct StoreWriter {
    pub(super) shared: Arc<StoreShared>,
    pub(super) engine: CommandEngine,
    pub(super) log_writer: LogWriter,
    pub(super) options: StoreOptions,
    pub(super) snapshots: SnapshotScheduler,
    /// Encoded records of the current batch.
    pub(super) buffer: Vec<u8>,
    pub(super) commits: Vec<CommitRecord>,
    answers: Vec<Answer>,
    publisher: Publisher,
    /// When the first record was written that may not be flushed yet.
    pub(super) unsynced_since: Option<Instant>,
    /// When starting a new log segment last failed.
    pub(super) rotation_failed: Option<Instant>,
    pub(super) disk_warning: DiskWarning,
    pub(super) last_maintenance: Instant,
    /// When the writer thread wakes up by itself.
    pub(super) wakes_at: Instant,
}

impl StoreWriter {
    pub(super) fn new(
        shared: Arc<StoreShared>,
        engine: CommandEngine,
        log_writer: LogWriter,
        options: StoreOptions,
    ) -> Self {
        let last = log_writer.last_snapshot();
        let last_bytes = last.and_then(|last| shared.disk.length(&snapshot::path(&options.data_dir, last)));
        let snapshots = SnapshotScheduler::after(last, last_bytes.unwrap_or(0), engine.state.revision);
        let publisher = Publisher::start(Arc::clone(&shared));
        Self {
            shared,
            engine,
            log_writer,
            options,
            snapshots,
            buffer: Vec::new(),
            commits: Vec::new(),
            answers: Vec::new(),
            publisher,
            unsynced_since: None,
            rotation_failed: None,
            disk_warning: DiskWarning::default(),
            last_maintenance: Instant::now(),
            wakes_at: Instant::now(),
        }
    }

    /// Processes messages as one batch. Returns the callers who want the store to be closed.
    pub(super) fn process(&mut self, messages: Vec<WriterMessage>) -> Vec<CloseAnswer> {
        self.follow_clock();
        self.engine.state.prefetch(messages.iter().flat_map(WriterMessage::keys));
        let mut closing = Vec::new();
        for message in messages {
            match message {
                WriterMessage::Work { work, answer, .. } => {
                    self.stall_for_snapshot();
                    self.work(work, answer);
                }
                WriterMessage::Sync { answer } => {
                    self.commit();
                    let health = self.shared.health.get().check();
                    let synced = health.and_then(|()| self.sync().map_err(|error| self.fail(error)));
                    // The caller may be gone; the data is flushed anyway.
                    let _ = answer.send(synced);
                }
                WriterMessage::Snapshot { answer } => self.snapshots.add_request(answer),
                WriterMessage::SnapshotDone { revision } => {
                    // A write stall may have finished it already.
                    if self.snapshots.running().is_some_and(|it| it.revision == revision) {
                        self.commit();
                        self.finish_snapshot();
                    }
                }
                WriterMessage::Reschedule(options) => self.reschedule(&options),
                WriterMessage::Close { answer } => closing.push(answer),
            }
        }
        self.sweep();
        self.commit();
        closing
    }

    /// Returns when the thread has something to do even if no request comes.
    pub(super) fn next_duty(&self) -> Instant {
        let (now, state) = (Instant::now(), &self.engine.state);
        let mut next = now + MAINTENANCE_INTERVAL;
        if state.has_deadlines() {
            let overdue = state.overdue(self.shared.clock.now_ms()).next().is_some();
            next =
                if overdue && self.shared.health.get().check().is_ok() { now } else { now + SWEEP_INTERVAL };
        }
        if let (SyncMode::Interval, Some(since)) = (self.options.sync_mode, self.unsynced_since) {
            next = since.checked_add(self.options.sync_interval.get()).map_or(next, |due| next.min(due));
        }
        next
    }

    fn work(&mut self, work: Vec<StoreWork>, answer: ReplyTo) {
        let health = self.shared.health.get().check();
        let at = self.shared.clock.now_ms();
        let (mut done, count, mut written) = (Vec::with_capacity(work.len()), work.len(), 0);
        for work in work {
            if let (Err(error), false) = (&health, work.is_read()) {
                done.push(WorkResult::Failed(error.clone()));
                continue;
            }
            let (result, committed) = self.engine.apply(work, at);
            events::refused(&self.shared.atlas, &result);
            done.push(result);
            if let Some(committed) = committed {
                self.add(committed);
            }
            // A request that is partly written is finished here, so that its answer can say so.
            if self.buffer.len() >= BATCH_BYTES_MAX || (written > 0 && done.len() == count) {
                if let Err(error) = self.flush() {
                    self.refuse(&error);
                    done.truncate(written);
                    done.resize_with(count, || WorkResult::Failed(error.clone()));
                    return answer.answer(if written == 0 { Err(error) } else { Ok(done) });
                }
                written = done.len();
                // Written requests succeed, whatever happens to later ones.
                self.answer();
            }
        }
        if self.buffer.is_empty() && self.commits.is_empty() {
            self.answer();
            answer.answer(Ok(done));
            return;
        }
        self.answers.push((answer, done));
    }

    fn sweep(&mut self) {
        for _ in 0..take_sweeps(&mut self.engine) {
            self.stall_for_snapshot();
            if self.shared.health.get().check().is_err() {
                return;
            }
            let Some(committed) = self.engine.sweep(self.shared.clock.now_ms(), SWEEP_KEYS_MAX) else {
                return;
            };
            self.add(committed);
            if self.buffer.len() >= BATCH_BYTES_MAX {
                self.commit();
            }
        }
    }

    /// Adds a commit to the batch.
    fn add(&mut self, committed: CommitRecord) {
        events::committed(&self.shared.atlas, &committed);
        let before = self.buffer.len();
        log::encode(&committed, &mut self.buffer);
        self.engine.limits.note_written(self.buffer.len() - before);
        self.commits.push(committed);
    }

    /// Writes the batch, publishes the new version, and replies.
    pub(super) fn commit(&mut self) {
        if let Err(error) = self.flush() {
            return self.refuse(&error);
        }
        self.answer();
    }

    /// Replies to all requests whose records are written.
    fn answer(&mut self) {
        reply_batching::send_replies(self.answers.drain(..).map(|(answer, done)| (answer, Ok(done))));
    }

    /// Fails all requests whose records could not be written.
    pub(super) fn refuse(&mut self, error: &StoreError) {
        reply_batching::send_replies(self.answers.drain(..).map(|(answer, _)| (answer, Err(error.clone()))));
    }

    /// Writes the records of the applied commits, and publishes the new version.
    pub(super) fn flush(&mut self) -> Result<(), StoreError> {
        self.write().map_err(|error| match self.fail(error) {
            // These records may be there at the next start, unlike those of later requests.
            StoreError::Broken(_) => StoreError::OutcomeUnknown,
            error => error,
        })?;
        if !self.commits.is_empty() {
            self.snapshots.count(self.commits.len());
            self.publish();
        }
        Ok(())
    }

    fn write(&mut self) -> Result<(), LogWriteError> {
        if self.buffer.is_empty() {
            return Ok(());
        }
        let atlas = &self.shared.atlas;
        atlas.pending_write.track(|| self.log_writer.append(&self.buffer))?;
        atlas.aof_bytes.inc_by(self.buffer.len() as u64);
        atlas.commits.inc_by(self.commits.len() as u64);
        self.shared.disk_space.lock().free = self.engine.limits.disk_free;
        self.buffer.clear();
        // Give back the memory of an unusually large batch.
        self.buffer.shrink_to(BATCH_BYTES_MAX);
        match self.options.sync_mode {
            SyncMode::Every => self.sync(),
            SyncMode::Interval | SyncMode::None => {
                self.unsynced_since.get_or_insert_with(Instant::now);
                Ok(())
            }
        }
    }

    pub(super) fn sync(&mut self) -> Result<(), LogWriteError> {
        let began = Instant::now();
        self.shared.atlas.pending_write.track(|| self.log_writer.sync())?;
        self.shared.atlas.fsync_duration.observe(began.elapsed().as_secs_f64());
        self.unsynced_since = None;
        Ok(())
    }

    /// Begins the next segment of the log.
    pub(super) fn rotate_log(&mut self) -> Result<(), LogWriteError> {
        self.shared.atlas.pending_write.track(|| self.log_writer.rotate(self.engine.state.revision + 1))
    }

    /// Publishes the new version. It is on disk as far as the sync mode promises.
    pub(super) fn publish(&mut self) {
        self.publisher.publish(self.engine.state.clone(), mem::take(&mut self.commits));
    }

    /// Rolls back to the published version, and returns the error for callers.
    pub(super) fn fail(&mut self, error: LogWriteError) -> StoreError {
        self.buffer.clear();
        self.commits.clear();
        self.engine.state = (**self.shared.published.load()).clone();
        let health = match error {
            LogWriteError::Full(error) => {
                events::disk_full(&self.shared.atlas, &error.to_string());
                Health::Full(error.to_string())
            }
            LogWriteError::Broken(error) => {
                self.unsynced_since = None;
                self.log_writer.discard_unsynced();
                events::disk_broken(&self.shared.atlas, &error.to_string());
                Health::Broken(error.to_string())
            }
        };
        let store_error = health.check().err().unwrap_or(StoreError::Closed);
        self.shared.health.set(health);
        store_error
    }
}
