//! What the writer does between operations: checkpoints, eviction of unused states, and expiry.

use std::collections::HashSet;
use std::time::Instant;

use super::checkpoint::Checkpoint;
use super::error::UniverseError;
use super::journal::{self, DELETIONS_MAX};
use super::writer::{TICK_INTERVAL, UniverseWriter};
use store::{AtomicCommit, Command, CommitOutcome, StoreWork, WorkResult};

/// The universes that eviction and expiry scan per tick, on average. A scan visits all universes,
/// so with more of them it runs less often, and its share of the writer's time stays the same.
const SCANNED_PER_TICK: usize = 10_000;

impl UniverseWriter {
    /// Maintenance: starts due checkpoints, evicts unused states and deletes expired universes.
    pub(super) fn maintain(&mut self) {
        if self.shared.archive.objects.usable().is_err() {
            return;
        }
        let overlay = self.shared.archive.overlay.read().bytes;
        let due = self.waiting_since.is_some_and(|since| {
            since.elapsed() >= self.shared.options.checkpoint_interval.get()
                || (overlay >= self.shared.options.overlay_bytes.0 && !self.failed)
        });
        if due && !self.checkpointing {
            self.begin_checkpoint();
        }
        if self.last_maintenance.elapsed() < TICK_INTERVAL {
            return;
        }
        self.last_maintenance = Instant::now();
        self.shared.events.update_gauges(&self.shared);
        self.unscanned_ticks += 1;
        if self.unscanned_ticks * SCANNED_PER_TICK < self.engine.table.len() {
            return;
        }
        self.unscanned_ticks = 0;
        self.shared.evict(&self.engine.table);
        if self.shared.options.ttl.as_ms() > 0 {
            self.expire();
        }
    }

    fn expire(&mut self) {
        self.engine.now_ms = self.shared.store.now_ms();
        let mut count = DELETIONS_MAX;
        while count == DELETIONS_MAX {
            let deleted = self.engine.expire();
            count = deleted.len();
            if count == 0 {
                return;
            }
            if let Err(error) = self.write() {
                return tracing::warn!(%error, "expired universes could not be deleted");
            }
            self.shared.events.expired(deleted);
        }
    }

    fn begin_checkpoint(&mut self) {
        let table = &self.engine.table;
        let checkpoint = match self.changed.replace(HashSet::new()) {
            Some(ids) => {
                Checkpoint::of(&self.shared, ids.iter().filter_map(|id| table.get(*id)), self.number)
            }
            None => Checkpoint::of(&self.shared, table.all(), self.number),
        };
        self.waiting_since = None;
        self.checkpointing = self.checkpointer.begin(checkpoint);
    }

    /// Handles the end of a checkpoint: deletes the journal entries that it covers.
    pub(super) fn checkpointed(&mut self, done: Result<u64, UniverseError>) {
        self.checkpointing = false;
        let truncated = done.and_then(|number| self.discard_up_to(number));
        self.failed = truncated.is_err();
        if self.failed {
            self.changed = None;
        }
        match truncated {
            Ok(()) => {}
            Err(error) if error.is_not_leader() => {}
            Err(error) => {
                self.shared.events.checkpoint_failed(&error);
                // The checkpoint is retried after the interval.
                self.waiting_since = Some(Instant::now());
            }
        }
    }

    fn discard_up_to(&mut self, number: u64) -> Result<(), UniverseError> {
        while self.truncated < number {
            let last = number.min(self.truncated + DELETIONS_MAX as u64);
            let unreadable = self.shared.archive.unreadable.lock();
            // An unreadable entry stays: a newer version may have written it.
            let keys =
                (self.truncated + 1..=last).map(journal::log_key).filter(|key| !unreadable.contains(key));
            let commands = keys.map(Command::delete).collect();
            drop(unreadable);
            let commit = AtomicCommit { commands, ..AtomicCommit::default() };
            match self.shared.store.run_all_blocking(vec![StoreWork::Commit(commit)])?.pop() {
                Some(WorkResult::Commit(CommitOutcome::Done { .. })) => self.truncated = last,
                Some(WorkResult::Commit(CommitOutcome::Refused { refusal, .. })) => {
                    return Err(refusal.into());
                }
                Some(WorkResult::Failed(error)) => return Err(error.into()),
                _ => return Err(UniverseError::Closed),
            }
        }
        self.shared.archive.overlay.write().discard_up_to(number);
        Ok(())
    }

    /// Runs a last checkpoint, so that the next start has little to recover.
    pub(super) fn close(mut self) {
        self.checkpointer.end();
        if let Some(error) = self.checkpoint_now().err().filter(|error| !error.is_not_leader()) {
            tracing::warn!(%error, "the last checkpoint failed: changes to universes stay in the log until the next start");
        }
    }

    /// Runs a checkpoint now, after the running one.
    pub(super) fn checkpoint_now(&mut self) -> Result<(), UniverseError> {
        let checkpoint = Checkpoint::of(&self.shared, self.engine.table.all(), self.number);
        let number = checkpoint.carry_out(&self.shared.archive)?;
        self.waiting_since = None;
        self.discard_up_to(number)
    }
}
