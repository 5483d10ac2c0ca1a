//! The writer thread, the only one that changes universes: applies queued operations, writes them
//! to the store in one commit (group commit), publishes the next version, and only then answers.

use std::collections::HashSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use super::checkpoint::{Checkpointer, pending_objects, referenced_ids};
use super::engine::UniverseEngine;
use super::error::UniverseError;
use super::journal;
use super::path::display_path;
use super::queue::UniverseMessage;
use super::shared::UniversesShared;
use super::universe::UniverseId;
use super::write_batch::WriteBatch;
use store::{AtomicCommit, Check, Command, CommitOutcome, ObjectTotals, StoreWork, WorkResult};

/// New objects above this size are written to the object store before the commit, not to the log.
const JOURNAL_BYTES_MAX: usize = 1 << 20;

pub(super) const TICK_INTERVAL: Duration = Duration::from_secs(1);

/// The state of the writer thread.
pub(super) struct UniverseWriter {
    pub(super) shared: Arc<UniversesShared>,
    pub(super) engine: UniverseEngine,
    pub(super) checkpointer: Checkpointer,
    /// The number of the last journal entry.
    pub(super) number: u64,
    /// The number of the last journal entry that was deleted after a checkpoint.
    pub(super) truncated: u64,
    /// Whether a checkpoint is running.
    pub(super) checkpointing: bool,
    /// Whether the last checkpoint failed: then the next one waits for the interval in any case.
    pub(super) failed: bool,
    /// When the oldest journal entry was written that no checkpoint covers.
    pub(super) waiting_since: Option<Instant>,
    /// The universes that were written since the last checkpoint began. `None` if the next one must
    /// look at all: after the start, and after a failure.
    pub(super) changed: Option<HashSet<UniverseId>>,
    pub(super) last_maintenance: Instant,
    /// The ticks of maintenance since it last looked at all universes.
    pub(super) unscanned_ticks: usize,
}

impl UniverseWriter {
    pub(super) fn run(mut self) {
        loop {
            match self.shared.queue.take(self.timeout()) {
                Some(UniverseMessage::Run { operation, exclusive, bytes, .. }) => {
                    self.work(operation, bytes, exclusive)
                }
                Some(UniverseMessage::Checkpointed(done)) => self.checkpointed(done),
                Some(UniverseMessage::Sweep { retention, answer }) => {
                    let swept = catch_unwind(AssertUnwindSafe(|| self.sweep(&retention)));
                    drop(answer.send(swept.unwrap_or(Err(UniverseError::Panicked))));
                }
                Some(UniverseMessage::Close) => return self.close(),
                None => {}
            }
            self.maintain();
        }
    }

    fn timeout(&self) -> Duration {
        let interval = self.shared.options.checkpoint_interval.get();
        match self.waiting_since {
            Some(since) if !self.checkpointing => interval.saturating_sub(since.elapsed()).min(TICK_INTERVAL),
            _ => TICK_INTERVAL,
        }
    }

    /// Writes the pending changes and publishes them. If the write fails, they are discarded.
    pub(super) fn write(&mut self) -> Result<(), UniverseError> {
        let started = Instant::now();
        let batch = self.engine.write_batch();
        self.shared.events.computed(&batch, started.elapsed());
        let (commands, checks) =
            (std::mem::take(&mut self.engine.commands), std::mem::take(&mut self.engine.checks));
        let written = self.write_to_store(&batch, commands, checks);
        match &written {
            Ok(()) => {
                if let Some(changed) = &mut self.changed {
                    changed.extend(batch.heads.iter().map(|universe| universe.head.id));
                    batch.deleted.iter().for_each(|id| _ = changed.remove(id));
                }
                self.shared.publish(self.engine.table.clone());
            }
            Err(_) => self.engine.table = (**self.shared.published()).clone(),
        }
        written
    }

    /// Checks that new objects and names fit. Those in the journal need keys of their own too, at
    /// the next checkpoint.
    pub(super) fn check_room(&self, keys: usize, bytes: usize) -> Result<(), UniverseError> {
        let archive = &self.shared.archive;
        let objects = {
            let overlay = archive.overlay.read();
            (keys + overlay.objects.len() + overlay.names.len()) as u64
        };
        Ok(archive.objects.check_room(ObjectTotals { objects, bytes: bytes as u64 })?)
    }

    fn write_to_store(
        &mut self,
        batch: &WriteBatch,
        more: Vec<Command>,
        checks: Vec<Check>,
    ) -> Result<(), UniverseError> {
        let number = self.number + 1;
        // An entry is one value of the store, with a length of four bytes before each object.
        let entry_bytes = batch.bytes + 4 * batch.objects.len() + 1;
        let limit = self.shared.store.options().value_bytes_max.0.min(JOURNAL_BYTES_MAX);
        let journaled = entry_bytes <= limit;
        if !batch.objects.is_empty() {
            self.check_room(batch.objects.len() + batch.names.len(), batch.bytes)?;
        }
        if !journaled {
            // A large batch goes to the object store only, with everything that it refers to.
            let below = batch.objects.iter().flat_map(|(_, object)| referenced_ids(object)).collect();
            let below = pending_objects(&self.shared.archive, below);
            let objects = batch.objects.iter().chain(&below).map(|(id, object)| (*id, &**object));
            let names = batch.names.iter().map(|(name, id)| (name.clone(), id.as_bytes().to_vec()));
            self.shared.archive.objects.put(objects, names)?;
        }
        let mut commands = journal::commands(batch, number, journaled);
        commands.extend(more);
        if commands.is_empty() {
            return Ok(());
        }
        let checked: Vec<_> = checks.iter().map(|check| check.key.clone()).collect();
        let commit = AtomicCommit { checks, commands, keep_going: false };
        let mut done = self.shared.store.run_all_blocking(vec![StoreWork::Commit(commit)])?;
        match done.pop() {
            Some(WorkResult::Commit(CommitOutcome::Done { .. })) => {}
            Some(WorkResult::Commit(CommitOutcome::Conflict { check, version })) => {
                let key = checked.get(check).map(|key| display_path(key)).unwrap_or_default();
                return Err(UniverseError::VersionMismatch { check, key, version });
            }
            Some(
                WorkResult::Commit(CommitOutcome::Refused { refusal, .. }) | WorkResult::One(Err(refusal)),
            ) => {
                return Err(refusal.into());
            }
            Some(WorkResult::Failed(error)) => return Err(error.into()),
            Some(WorkResult::One(Ok(_))) | None => return Err(UniverseError::Closed),
        }
        if journaled && !batch.objects.is_empty() {
            self.number = number;
            self.waiting_since.get_or_insert_with(Instant::now);
            let mut overlay = self.shared.archive.overlay.write();
            for (id, object) in &batch.objects {
                overlay.insert(number, *id, Arc::clone(object));
            }
            overlay.names.extend(batch.names.iter().map(|(name, id)| (name.clone(), (number, *id))));
        }
        Ok(())
    }
}

/// The stack of the writer thread: trees may be deep, and are walked recursively.
const STACK_BYTES: usize = 8 << 20;

/// Starts the writer thread. When it ends, for whatever reason, every queued caller gets an error.
pub(super) fn start(writer: UniverseWriter) -> std::io::Result<thread::JoinHandle<()>> {
    struct Guard(Arc<UniversesShared>);
    impl Drop for Guard {
        fn drop(&mut self) {
            if thread::panicking() {
                tracing::error!("the writer thread of universes panicked");
            }
            self.0.ended.cancel();
            self.0.queue.close();
        }
    }
    let guard = Guard(Arc::clone(&writer.shared));
    let work = move || {
        let _guard = guard;
        writer.run();
    };
    thread::Builder::new().name("universes".into()).stack_size(STACK_BYTES).spawn(work)
}
