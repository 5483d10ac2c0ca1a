//! Executes commands: turns them into changes. Pure and deterministic: the same state, command and
//! time give the same changes on every machine and in every test.

use super::change::{Change, ChangeList, CommitRecord};
use super::command::{AtomicCommit, Check, Command, Condition, Expiry, StoreWork};
use super::limits::StoreLimits;
use super::lookup::KeyLookup;
use super::outcome::{CommandError, CommandOutcome, CommitOutcome, WorkResult};
use super::state::{StoreState, View};
use super::transaction::TransactionDecision;
use super::undo_log::UndoLog;
use super::value::{Key, StoreEntry, Value};

/// The most commands in one commit.
pub(super) const COMMIT_COMMANDS_MAX: usize = 100_000;

/// The next version of the state while commits are applied to it.
#[derive(Debug)]
pub(super) struct CommandEngine {
    pub(super) state: StoreState,
    pub(super) limits: StoreLimits,
    /// Changes of the commit in progress.
    pending: Vec<Change>,
    /// Their approximate size in bytes.
    pending_bytes: usize,
    /// The part of that which deletes keys.
    deletion_bytes: usize,
    /// The entries before these changes, while the commit can still be rolled back.
    undo: Option<UndoLog>,
    /// How many expiry times were set since the last sweeps.
    pub(super) expiries_set: usize,
}

impl CommandEngine {
    pub(super) fn new(state: StoreState, limits: StoreLimits) -> Self {
        Self {
            state,
            limits,
            pending: Vec::new(),
            pending_bytes: 0,
            deletion_bytes: 0,
            undo: None,
            expiries_set: 0,
        }
    }

    /// Executes a request at a given time. Returns its result, and the commit if anything changed.
    pub(super) fn apply(&mut self, work: StoreWork, at: u64) -> (WorkResult, Option<CommitRecord>) {
        // Time goes back only in a commit of its own (`correct_clock`): expired keys stay expired.
        let at = at.max(self.state.at);
        match work {
            // A transaction may run several commands, which succeed or fail together.
            StoreWork::One(command @ Command::Transact(_)) => {
                let outcome = self.with_savepoint(command, at);
                (WorkResult::One(outcome), self.finish_commit(at))
            }
            StoreWork::One(command) => {
                let outcome = self.command(command, at);
                (WorkResult::One(outcome), self.finish_commit(at))
            }
            StoreWork::Commit(commit) => {
                let (outcome, committed) = self.commit(commit, at);
                (WorkResult::Commit(outcome), committed)
            }
            StoreWork::Independent(commands) => {
                let outcomes = commands.into_iter().map(|command| self.with_savepoint(command, at)).collect();
                let committed = self.finish_commit(at);
                let revision = self.state.revision;
                (WorkResult::Commit(CommitOutcome::Done { revision, outcomes }), committed)
            }
        }
    }

    /// Deletes expired keys, at most `limit`.
    pub(super) fn sweep(&mut self, now_ms: u64, limit: usize) -> Option<CommitRecord> {
        let at = now_ms.max(self.state.at);
        let keys: Vec<Key> = self.state.overdue(at).take(limit).collect();
        for key in keys {
            self.change(Change::Delete { key, expired: true });
        }
        self.finish_commit(at)
    }

    /// Creates an empty commit at an earlier time than the last one. From then on, time follows a
    /// clock that was set back.
    pub(super) fn correct_clock(&mut self, now_ms: u64) -> CommitRecord {
        let revision = self.next();
        self.state.finish(revision, now_ms);
        CommitRecord { revision, at: now_ms, changes: Vec::new().into() }
    }

    /// Creates a commit of the pending changes, if any.
    fn finish_commit(&mut self, at: u64) -> Option<CommitRecord> {
        (self.pending_bytes, self.deletion_bytes) = (0, 0);
        if self.pending.is_empty() {
            return None;
        }
        let revision = self.next();
        self.state.finish(revision, at);
        let changes = match self.pending.len() {
            1 => self.pending.pop().map(ChangeList::One)?,
            _ => ChangeList::Many(self.pending.drain(..).collect()),
        };
        Some(CommitRecord { revision, at, changes })
    }

    fn next(&self) -> u64 {
        self.state.revision + 1
    }

    fn commit(&mut self, commit: AtomicCommit, at: u64) -> (CommitOutcome, Option<CommitRecord>) {
        let commands = commit.commands.len();
        if commands > COMMIT_COMMANDS_MAX {
            let refusal = CommandError::CommitLength { commands, limit: COMMIT_COMMANDS_MAX };
            return (CommitOutcome::Refused { command: 0, refusal }, None);
        }
        let holds = |check: &Check| check.condition.holds(self.version(&check.key, at));
        let failed = commit.checks.iter().position(|check| !holds(check));
        if let Some(check) = failed {
            let version = self.version(&commit.checks[check].key, at);
            return (CommitOutcome::Conflict { check, version }, None);
        }
        self.undo = Some(UndoLog::default());
        let mut outcomes = Vec::with_capacity(commands);
        for (index, command) in commit.commands.into_iter().enumerate() {
            let outcome = self.command(command, at);
            let refusal = match (outcome, self.limits.check_commit(self.pending_bytes)) {
                (_, Err(refusal)) => refusal,
                (Err(refusal), Ok(())) if !commit.keep_going || refusal.undoes_all() => refusal,
                (outcome, Ok(())) => {
                    outcomes.push(outcome);
                    continue;
                }
            };
            self.roll_back_to(0, 0);
            return (CommitOutcome::Refused { command: index, refusal }, None);
        }
        self.undo = None;
        let committed = self.finish_commit(at);
        (CommitOutcome::Done { revision: self.state.revision, outcomes }, committed)
    }

    /// Executes a command. If it is refused, its changes are undone, and earlier ones of the commit
    /// stay.
    fn with_savepoint(&mut self, command: Command, at: u64) -> Result<CommandOutcome, CommandError> {
        let (changes, bytes) = (self.pending.len(), self.pending_bytes);
        self.undo = Some(UndoLog::default());
        let outcome = self.command(command, at);
        let outcome = self.limits.check_commit(self.pending_bytes).and(outcome);
        match outcome {
            Ok(_) => self.undo = None,
            Err(_) => self.roll_back_to(changes, bytes),
        }
        outcome
    }

    /// Applies the undo log, which began when so many changes and bytes were pending.
    fn roll_back_to(&mut self, changes: usize, bytes: usize) {
        if let Some(undo) = self.undo.take() {
            undo.roll_back(&mut self.state);
        }
        self.pending.truncate(changes);
        (self.pending_bytes, self.deletion_bytes) = (bytes, self.deletion_bytes.min(bytes));
    }

    fn version(&self, key: &[u8], at: u64) -> u64 {
        self.state.get(key, at).map_or(0, |entry| entry.version)
    }

    fn command(&mut self, command: Command, at: u64) -> Result<CommandOutcome, CommandError> {
        // Every command needs at most this one lookup.
        let existing = command.key().and_then(|key| self.state.raw(key)).cloned();
        self.limits.check(&self.state, &command, existing.as_ref(), self.pending_bytes)?;
        let found = KeyLookup { alive: existing.as_ref().is_some_and(|entry| !entry.expired(at)), existing };
        match command {
            Command::Set { key, value, condition, expiry } => {
                Ok(self.set(key, value, condition, expiry, found, at))
            }
            Command::Delete { key, condition } => {
                self.limits.check_deletion(&self.state, self.deletion_bytes)?;
                Ok(self.delete(key, condition, found))
            }
            Command::Expire { key, expiry } => Ok(self.expire(key, expiry, found, at)),
            Command::Increment { key, by, json } => self.increment(key, by, json, found),
            Command::Append { key, tail } => Ok(self.append(key, tail, found)),
            Command::SetRange { key, offset, bytes } => Ok(self.set_range(key, offset, &bytes, found)),
            Command::AppendToList { counter, prefix, value, keep, expiry } => {
                self.append_to_list(counter, &prefix, value, keep, expiry, found, at)
            }
            Command::Clear { keep } => {
                let before = View::new(self.state.clone(), at).len();
                if self.state.would_clear(&keep) {
                    self.change(Change::Clear { keep });
                }
                let after = View::new(self.state.clone(), at).len();
                Ok(CommandOutcome::Number((before - after) as i64))
            }
            Command::Emit { channel, data } => {
                self.change(Change::Emit { channel, data });
                Ok(CommandOutcome::Written { done: true, version: 0, previous: None })
            }
            Command::Read(read_op) => {
                let answer = read_op.read(&View::new(self.state.clone(), at));
                Ok(self.answer(answer))
            }
            Command::Transact(transaction) => {
                let TransactionDecision { commands, answer } =
                    transaction.decide(&View::new(self.state.clone(), at))?;
                let count = commands.len() as i64;
                for command in commands {
                    self.command(command, at)?;
                }
                Ok(answer.map_or(CommandOutcome::Number(count), |answer| self.answer(answer)))
            }
        }
    }

    /// Returns bytes to the caller. They stay in memory until the whole commit is answered.
    fn answer(&mut self, bytes: Vec<u8>) -> CommandOutcome {
        self.pending_bytes += bytes.len();
        CommandOutcome::Read(bytes)
    }

    pub(super) fn change(&mut self, change: Change) {
        let version = self.next();
        if let Some(undo) = &mut self.undo {
            undo.note(&change, &self.state);
        }
        self.state.change(&change, version);
        self.push(change);
    }

    /// Stores a value in place of the entry that was looked up.
    pub(super) fn put(&mut self, key: Key, value: Value, expires_at: u64, found: &KeyLookup) {
        let entry = StoreEntry { value: value.clone(), version: self.next(), expires_at };
        if let Some(undo) = &mut self.undo {
            undo.note_key(&key, found.existing.clone());
        }
        self.state.replace(&key, entry, found.existing.as_ref());
        if found.existing.is_some() && !found.alive {
            // No sweep will find it any more, and watches wait for its expiry.
            self.push(Change::Delete { key: key.clone(), expired: true });
        }
        self.expiries_set += usize::from(expires_at != 0);
        self.push(Change::Put { key, value, expires_at });
    }

    fn push(&mut self, change: Change) {
        self.pending_bytes += change.bytes();
        self.pending.push(change);
    }

    pub(super) fn set(
        &mut self,
        key: Key,
        value: Value,
        condition: Condition,
        expiry: Expiry,
        found: KeyLookup,
        at: u64,
    ) -> CommandOutcome {
        if !condition.holds(found.version()) {
            return CommandOutcome::Written {
                done: false,
                version: found.version(),
                previous: found.entry(),
            };
        }
        let Some(expires_at) = found.expires_at_with(expiry, at) else {
            if found.alive {
                self.change(Change::Delete { key, expired: true });
            }
            return CommandOutcome::Written { done: true, version: 0, previous: found.entry() };
        };
        self.put(key, value, expires_at, &found);
        CommandOutcome::Written { done: true, version: self.next(), previous: found.entry() }
    }

    fn delete(&mut self, key: Key, condition: Condition, found: KeyLookup) -> CommandOutcome {
        let holds = condition.holds(found.version());
        let done = holds && found.alive;
        let version = if holds { 0 } else { found.version() };
        if let (true, Some(existing)) = (done, &found.existing) {
            if let Some(undo) = &mut self.undo {
                undo.note_key(&key, Some(existing.clone()));
            }
            self.state.remove(&key, existing);
            let deletion = Change::Delete { key, expired: false };
            self.deletion_bytes += deletion.bytes();
            self.push(deletion);
        }
        CommandOutcome::Written { done, version, previous: found.entry() }
    }

    fn expire(&mut self, key: Key, expiry: Expiry, found: KeyLookup, at: u64) -> CommandOutcome {
        if !found.alive {
            return CommandOutcome::Written { done: false, version: 0, previous: None };
        }
        let Some(expires_at) = found.expires_at_with(expiry, at) else {
            return self.delete(key, Condition::Always, found);
        };
        let mut version = found.version();
        if expires_at != found.expires_at() {
            version = self.next();
            self.expiries_set += usize::from(expires_at != 0);
            self.change(Change::Expire { key, expires_at });
        }
        CommandOutcome::Written { done: true, version, previous: found.entry() }
    }
}

#[cfg(test)]
#[path = "engine_tests.rs"]
mod tests;
