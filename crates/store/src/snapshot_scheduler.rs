//! Snapshot scheduling: starts snapshots when they are due or requested, and records the results.
//! A verified snapshot makes older log segments obsolete (compaction).

use std::panic::{self, AssertUnwindSafe};
use std::path::Path;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use tokio::sync::oneshot;

use super::Store;
use super::disk::Disk;
use super::error::StoreError;
use super::events;
use super::health::Health;
use super::log_writer::LogWriteError;
use super::options::StoreOptions;
use super::queue::WriterMessage;
use super::snapshot;
use super::state::View;
use super::writer::StoreWriter;

/// The pause between automatic snapshots, as a multiple of the time that the last one took: writing
/// snapshots must not become the main work.
const PAUSE_FACTOR: u32 = 10;

const PANICKED: &str = "the snapshot thread panicked";

/// The schedule of snapshots, owned by the writer.
#[derive(Debug)]
pub(super) struct SnapshotScheduler {
    running: Option<RunningSnapshot>,
    /// Callers who wait for the running snapshot.
    answers: Vec<oneshot::Sender<Result<u64, StoreError>>>,
    /// Callers of later requests; their writes may not be in the running snapshot.
    requested: Vec<oneshot::Sender<Result<u64, StoreError>>>,
    /// The revision of the last verified snapshot.
    last: Option<u64>,
    /// About its bytes.
    pub(super) last_bytes: u64,
    began: Instant,
    took: Duration,
    /// Commits since the last snapshot started.
    commits: u64,
    /// The bytes of the log and of the free space together, when the disk was last measured.
    pub(super) log_room: Option<u64>,
}

/// A snapshot that is being written.
#[derive(Debug)]
pub(super) struct RunningSnapshot {
    pub(super) revision: u64,
    /// About the bytes that it will have.
    pub(super) bytes: u64,
    /// Returns the length of the file or the reason for a failure, and the time it took.
    thread: JoinHandle<(Result<u64, String>, Duration)>,
}

impl SnapshotScheduler {
    /// Creates the schedule of a store at a revision. Commits since its last snapshot count, even
    /// those of earlier processes.
    pub(super) fn after(last: Option<u64>, last_bytes: u64, revision: u64) -> Self {
        Self {
            running: None,
            answers: Vec::new(),
            requested: Vec::new(),
            last,
            last_bytes,
            began: Instant::now(),
            took: Duration::ZERO,
            commits: revision.saturating_sub(last.unwrap_or(0)),
            log_room: None,
        }
    }

    pub(super) fn add_request(&mut self, answer: oneshot::Sender<Result<u64, StoreError>>) {
        self.requested.push(answer);
    }

    pub(super) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    pub(super) fn running(&self) -> Option<&RunningSnapshot> {
        self.running.as_ref()
    }

    /// The time since the last one began.
    pub(super) fn age(&self) -> Duration {
        self.began.elapsed()
    }

    /// Whether snapshots have taken at most their share of the time.
    pub(super) fn has_paused(&self) -> bool {
        self.began.elapsed() >= self.took * PAUSE_FACTOR
    }

    pub(super) fn count(&mut self, commits: usize) {
        self.commits += commits as u64;
    }

    /// Waits for the running snapshot: half a snapshot is useless, and its thread must not outlive
    /// the lock.
    pub(super) fn wait(&mut self) {
        if let Some(running) = self.running.take() {
            // If the thread died, the next start deletes its temporary file.
            let _ = running.thread.join();
        }
    }
}

impl Store {
    /// Uses the schedule of snapshots in these options from now on; the others do not change.
    pub fn reschedule_snapshots(&self, options: &StoreOptions) {
        // A closed store writes no snapshots.
        let _ = self.0.shared.queue.push(WriterMessage::Reschedule(Box::new(options.clone())));
    }
}

impl StoreWriter {
    pub(super) fn reschedule(&mut self, options: &StoreOptions) {
        self.options = StoreOptions {
            snapshot_interval_time: options.snapshot_interval_time,
            snapshot_interval_cmds: options.snapshot_interval_cmds,
            snapshot_log_bytes: options.snapshot_log_bytes,
            snapshot_pause: options.snapshot_pause,
            ..self.options.clone()
        };
    }

    /// Starts a snapshot if one is requested or due, and none is running.
    pub(super) fn snapshot_if_due(&mut self, health: &Health) {
        if self.snapshots.running.is_some() {
            return;
        }
        let requested = !self.snapshots.requested.is_empty();
        if requested && self.snapshots.last == Some(self.engine.state.revision) {
            let revision = self.engine.state.revision;
            self.snapshots.requested.drain(..).for_each(|answer| drop(answer.send(Ok(revision))));
        } else if requested || (*health == Health::Writable && self.snapshot_is_due()) {
            self.begin_snapshot();
        }
    }

    /// Whether the schedule asks for a snapshot, and none is running.
    pub(super) fn snapshot_is_due(&self) -> bool {
        let (options, snapshots) = (&self.options, &self.snapshots);
        if snapshots.running.is_some() || options.in_memory {
            return false;
        }
        if self.compaction_is_due() {
            return true;
        }
        let since = snapshots.began.elapsed();
        if snapshots.commits == 0 || since < options.snapshot_pause.get().max(snapshots.took * PAUSE_FACTOR) {
            return false;
        }
        let time = options.snapshot_interval_time;
        let by_time = !time.is_zero() && since >= time.get();
        let cmds = options.snapshot_interval_cmds;
        let by_commands = cmds > 0 && snapshots.commits >= cmds;
        let bytes = options.snapshot_log_bytes.0 as u64;
        let by_size = bytes > 0 && self.log_writer.bytes_since_snapshot() >= bytes;
        by_time || by_commands || by_size
    }

    fn begin_snapshot(&mut self) {
        let answers = std::mem::take(&mut self.snapshots.requested);
        self.snapshots.began = Instant::now();
        if let Err(error) = self.shared.health.get().check() {
            return answers.into_iter().for_each(|answer| drop(answer.send(Err(error.clone()))));
        }
        let refuse = |answers: Vec<oneshot::Sender<_>>, reason: &str| {
            for answer in answers {
                let _ = answer.send(Err(StoreError::Snapshot(reason.to_owned())));
            }
        };
        // Start a new segment, so that older ones can be deleted once the snapshot is verified.
        match self.rotate_log() {
            Ok(()) => {}
            Err(LogWriteError::Full(error)) => {
                self.rotation_failed = Some(Instant::now());
                self.shared.snapshot_failed();
                events::snapshot_failed(&self.shared.atlas, &error.to_string());
                return refuse(answers, &error.to_string());
            }
            Err(broken) => return refuse(answers, &self.fail(broken).to_string()),
        }
        self.log_writer.snapshot_started();
        // Taken at the time of the last commit: no later record refers to keys that had expired by
        // then.
        let view = View::new(self.engine.state.clone(), self.engine.state.at);
        let disk = Arc::clone(&self.shared.disk);
        let (shared, directory) = (Arc::clone(&self.shared), self.options.data_dir.clone());
        let (revision, bytes) = (view.revision(), snapshot::size_of(&self.engine.state));
        let work = move || {
            let began = Instant::now();
            let written =
                panic::catch_unwind(AssertUnwindSafe(|| write_and_verify(&*disk, &directory, &view)));
            let written = match written {
                Ok(written) => written.map_err(|error| error.to_string()),
                Err(_) => Err(PANICKED.to_owned()),
            };
            let took = began.elapsed();
            drop(view);
            // The store may be closed by now; the next start finds a snapshot that the manifest
            // does not list.
            let _ = shared.queue.push(WriterMessage::SnapshotDone { revision });
            (written, took)
        };
        match thread::Builder::new().name("atlas-snapshot".into()).spawn(work) {
            Ok(thread) => {
                self.snapshots.running = Some(RunningSnapshot { revision, bytes, thread });
                self.snapshots.answers = answers;
                self.snapshots.commits = 0;
            }
            Err(error) => refuse(answers, &error.to_string()),
        }
    }

    /// Waits for the running snapshot and adds it to the manifest, or reports why it failed.
    pub(super) fn finish_snapshot(&mut self) {
        let Some(RunningSnapshot { revision, bytes, thread }) = self.snapshots.running.take() else { return };
        let (written, took) = thread.join().unwrap_or_else(|_| (Err(PANICKED.to_owned()), Duration::ZERO));
        self.snapshots.took = took;
        let counted = written.and_then(|bytes| {
            let noted = self.shared.atlas.pending_write.track(|| self.log_writer.snapshot_done(revision));
            noted.map_err(|error| error.to_string())?;
            Ok(bytes)
        });
        match &counted {
            Ok(length) => {
                (self.snapshots.last, self.snapshots.last_bytes) = (Some(revision), bytes);
                self.shared.saved(revision);
                events::snapshot_written(&self.shared.atlas, revision, *length, took);
            }
            Err(reason) => {
                self.shared.snapshot_failed();
                events::snapshot_failed(&self.shared.atlas, reason);
            }
        }
        for answer in self.snapshots.answers.drain(..) {
            let result = counted.as_ref().map(|_| revision).map_err(|why| StoreError::Snapshot(why.clone()));
            let _ = answer.send(result);
        }
        self.measure();
        self.make_room();
    }
}

/// Writes a snapshot and verifies it by reading every byte of the file.
fn write_and_verify(disk: &dyn Disk, directory: &Path, view: &View) -> std::io::Result<u64> {
    let bytes = snapshot::write(disk, directory, view)?;
    let file = std::io::BufReader::new(disk.open(&snapshot::path(directory, view.revision()))?);
    snapshot::read(file, |_, _| {})?;
    Ok(bytes)
}
