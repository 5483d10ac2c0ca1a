//! The records in the store: how they are written, found and encrypted. Each change is one commit
//! with its line in the audit log.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use accounts::{AuditCaller, AuditEntry, AuditLog};
use jobs::{Enqueued, PendingTransaction};
use store::{
    AtomicCommit, Command, CommandError, CommitOutcome, Expiry, Store, StoreError, Transaction, Value, View,
};
use tokio::sync::oneshot;

use crate::actor::Actor;
use crate::cipher::Cipher;
use crate::error::ResearchError;
use crate::id::{Record, RecordId};
pub(crate) use crate::record_keys::*;

#[cfg(test)]
#[path = "records_tests.rs"]
mod tests;

#[cfg(test)]
thread_local! {
    /// How often this thread has read a version of the store.
    static VERSIONS_READ: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

/// The most stored bytes of a page of records.
const PAGE_BYTES_MAX: usize = 16 << 20;

/// The most records of a kind that one commit deletes.
pub(crate) const DELETIONS_MAX: usize = 1_000;

/// Reads and writes records. Clones share the store.
#[derive(Clone, Debug)]
pub(crate) struct RecordStore {
    pub(crate) store: Store,
    pub(crate) audit: AuditLog,
    pub(crate) cipher: Option<Cipher>,
    /// Records of a kind that one user may create.
    pub(crate) per_user: usize,
}

/// A change that is to be committed.
pub(crate) struct RecordChange<T> {
    pub(crate) entry: AuditEntry,
    pub(crate) commands: Vec<Command>,
    /// What the caller receives after the commit.
    pub(crate) result: T,
}

/// Completes a job that was part of a commit. If the job has aborted it, its reason is the error.
pub(crate) async fn enqueued<T>(
    commit: Result<T, ResearchError>,
    job: PendingTransaction<Enqueued>,
) -> Result<(T, Enqueued), ResearchError> {
    match commit {
        Ok(result) => Ok((result, job.committed().await?)),
        Err(error @ ResearchError::Full(_)) => Err(job.abort_reason().map_or(error, ResearchError::Queue)),
        Err(error) => Err(error),
    }
}

impl RecordStore {
    /// The command that counts a new record of a user.
    ///
    /// # Errors
    /// If the user has as many as one may have.
    pub(crate) fn counted<T: Record>(
        &self,
        view: &View,
        actor: &Actor,
        id: RecordId<T>,
    ) -> Result<Command, ResearchError> {
        self.check_quota::<T>(view, actor, 1)?;
        Ok(indexed(&created_by::<T>(actor.subject.as_deref()), id))
    }

    /// Checks that a user may have so many `more` records of a kind.
    pub(crate) fn check_quota<T: Record>(
        &self,
        view: &View,
        actor: &Actor,
        more: usize,
    ) -> Result<(), ResearchError> {
        let index = created_by::<T>(actor.subject.as_deref());
        match view.count(index.as_bytes()) + more > self.per_user && !actor.is_admin {
            true => Err(ResearchError::Full(format!(
                "a user may have {} records of the kind {} (research.records_per_user): delete some first",
                self.per_user,
                T::KIND
            ))),
            false => Ok(()),
        }
    }

    pub(crate) fn view(&self) -> View {
        #[cfg(test)]
        VERSIONS_READ.set(VERSIONS_READ.get() + 1);
        self.store.view()
    }

    /// Reads a record.
    pub(crate) fn get<T: Record>(&self, view: &View, id: RecordId<T>) -> Result<T, ResearchError> {
        let missing = || ResearchError::NotFound(T::KIND, id.to_string());
        self.read(key(id).as_bytes(), view)?.ok_or_else(missing)
    }

    /// Reads the record at a key, if there is one.
    pub(crate) fn read<T: Record>(&self, key: &[u8], view: &View) -> Result<Option<T>, ResearchError> {
        let Some(value) = view.value(key) else { return Ok(None) };
        let damaged = || {
            let id = String::from_utf8_lossy(key).rsplit(':').next().unwrap_or_default().to_owned();
            ResearchError::Damaged(T::KIND, id)
        };
        self.decoded(value.as_bytes()).map(Some).ok_or_else(damaged)
    }

    /// Reads what was stored for a record: JSON, or a token that hides it.
    pub(crate) fn decoded<T: Record>(&self, stored: &[u8]) -> Option<T> {
        // JSON objects begin with a brace, tokens do not.
        if stored.first() == Some(&b'{') {
            return serde_json::from_slice(stored).ok();
        }
        serde_json::from_slice(&self.cipher.as_ref()?.open(stored)?).ok()
    }

    /// Reads several records. Those that are gone meanwhile are left out, damaged ones are logged.
    pub(crate) fn get_all<T: Record>(&self, view: &View, ids: &[RecordId<T>]) -> Vec<(RecordId<T>, T)> {
        self.each(view, ids).collect()
    }

    /// The same for a page that a caller gets.
    ///
    /// # Errors
    /// If its records are too large together. They are not read then.
    pub(crate) fn get_page<T: Record>(
        &self,
        view: &View,
        ids: &[RecordId<T>],
    ) -> Result<Vec<T>, ResearchError> {
        check_page(view, ids.iter().map(|id| key(*id)))?;
        Ok(self.each(view, ids).map(|(_, record)| record).collect())
    }

    /// The same with one record in memory at a time.
    pub(crate) fn each<T: Record>(
        &self,
        view: &View,
        ids: &[RecordId<T>],
    ) -> impl Iterator<Item = (RecordId<T>, T)> {
        let read = |id: &RecordId<T>| match self.get(view, *id) {
            Ok(record) => Some((*id, record)),
            Err(error) => {
                tracing::warn!(%error, "a research record is left out");
                None
            }
        };
        ids.iter().filter_map(read)
    }

    /// The command that writes a record.
    pub(crate) fn put<T: Record>(&self, id: RecordId<T>, record: &T) -> Command {
        self.put_at(key(id), record)
    }

    /// The command that writes a record at a key of its own.
    pub(crate) fn put_at<T: Record>(&self, key: String, record: &T) -> Command {
        let text = serde_json::to_vec(record).unwrap_or_default();
        let value = match self.cipher.as_ref().filter(|_| T::SEALED) {
            Some(cipher) => Value::bytes(cipher.seal(&text, self.store.now_ms()).into_bytes()),
            None => Value::json(text),
        };
        Command::set(key.into_bytes(), value)
    }

    /// The command that writes a record which expires at a time in milliseconds since the Unix
    /// epoch.
    pub(crate) fn put_until<T: Record>(&self, key: String, record: &T, at: u64) -> Command {
        match self.put_at(key, record) {
            Command::Set { key, value, condition, .. } => {
                Command::Set { key, value, condition, expiry: Expiry::At(at) }
            }
            other => other,
        }
    }

    /// The command that changes a record as it is then. Nothing happens if it is gone.
    pub(crate) fn amend<T: Record>(
        &self,
        id: RecordId<T>,
        edit: impl FnOnce(&mut T) + Send + 'static,
    ) -> Command {
        let me = self.clone();
        Command::Transact(Transaction::new(move |view| {
            let Ok(mut record) = me.get::<T>(view, id) else { return Some(Vec::new()) };
            edit(&mut record);
            Some(vec![me.put(id, &record)])
        }))
    }

    /// Commits commands if there still is a record that fits. Returns whether there was. The caller
    /// holds the lock of the audit log, so this passes the backlog of a busy store.
    pub(crate) async fn write_if<T: Record>(
        &self,
        id: RecordId<T>,
        commands: Vec<Command>,
        fits: impl FnOnce(&T) -> bool + Send + 'static,
    ) -> Result<bool, ResearchError> {
        let (me, written) = (self.clone(), Arc::new(AtomicBool::new(false)));
        let done = Arc::clone(&written);
        let write = Command::Transact(Transaction::new(move |view| {
            let is_there = me.get::<T>(view, id).is_ok_and(|before| fits(&before));
            done.store(is_there, Ordering::Release);
            Some(if is_there { commands } else { Vec::new() })
        }));
        let commit = AtomicCommit { commands: vec![write], ..AtomicCommit::default() };
        check_accepted(self.store.commit_with_priority(commit).await?)?;
        Ok(written.load(Ordering::Acquire))
    }

    /// Commits a change together with its audit record. `plan` sees the current version of the
    /// store, and no other audited change comes between, so permissions are checked there.
    /// [`Self::write`] can come between.
    pub(crate) async fn change<T: Send + 'static>(
        &self,
        caller: &AuditCaller,
        plan: impl FnOnce(&Self, &View) -> Result<RecordChange<T>, ResearchError> + Send + 'static,
    ) -> Result<T, ResearchError> {
        let (me, (sender, given)) = (self.clone(), oneshot::channel());
        let author = caller.clone();
        let plan = move |view: &View| {
            if author.is_deactivated(view) {
                return Err(ResearchError::Denied("your account was disabled or deleted".to_owned()));
            }
            let RecordChange { entry, commands, result } = plan(&me, view)?;
            // The caller may have stopped waiting; the change is committed all the same.
            let _ = sender.send(result);
            Ok::<_, ResearchError>((entry, AtomicCommit { commands, ..AtomicCommit::default() }))
        };
        match self.audit.commit(caller, plan).await? {
            CommitOutcome::Done { .. } => {
                given.await.map_err(|_| ResearchError::Conflict("the change was interrupted".to_owned()))
            }
            CommitOutcome::Conflict { .. } => {
                Err(ResearchError::Conflict("another process writes to the audit log".to_owned()))
            }
            CommitOutcome::Refused { refusal, .. } => Err(refused(refusal)),
        }
    }

    /// Deletes the entries of an index up to a record, or all, in as many commits as that takes.
    /// Returns how many.
    pub(crate) async fn delete_entries<T>(
        &self,
        index: &str,
        up_to: Option<RecordId<T>>,
    ) -> Result<usize, ResearchError> {
        let (last, mut count) = (up_to.map(|id| format!("{index}{}", id.digits())), 0);
        let next_batch = || -> Vec<Command> {
            let view = self.view();
            let keys = view.prefix(index.as_bytes()).map(|(key, _)| key);
            let wanted = keys.take_while(|key| last.as_ref().is_none_or(|last| *key <= last.as_bytes()));
            wanted.take(DELETIONS_MAX).map(Command::delete).collect()
        };
        loop {
            let batch = next_batch();
            if batch.is_empty() {
                return Ok(count);
            }
            count += batch.len();
            self.write(batch).await?;
        }
    }

    /// Commits changes that are not worth a line in the audit log.
    pub(crate) async fn write(&self, commands: Vec<Command>) -> Result<(), ResearchError> {
        check_accepted(self.store.commit(AtomicCommit { commands, ..AtomicCommit::default() }).await?)
    }
}

fn refused(refusal: CommandError) -> ResearchError {
    match refusal {
        CommandError::DiskNearlyFull => ResearchError::Store(StoreError::Refused(refusal)),
        _ => ResearchError::Full(refusal.to_string()),
    }
}

fn check_accepted(outcome: CommitOutcome) -> Result<(), ResearchError> {
    match outcome {
        CommitOutcome::Refused { refusal, .. } => Err(refused(refusal)),
        _ => Ok(()),
    }
}

/// Checks that the records at these keys are not too large for one page.
pub(crate) fn check_page(view: &View, keys: impl Iterator<Item = String>) -> Result<(), ResearchError> {
    match keys.filter_map(|key| view.value(key.as_bytes())).map(Value::len).sum() {
        ..=PAGE_BYTES_MAX => Ok(()),
        _ => Err(ResearchError::invalid("limit", "these records have more than 16 MiB: ask for fewer")),
    }
}
