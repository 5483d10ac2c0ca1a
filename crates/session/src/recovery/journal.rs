//! The journal of sessions, with group commit: the changes of all sessions are written to the
//! storage together, so a message costs no flush of its own.
//!
//! A changed session is marked, and asked for its changes when the next batch is written. What its
//! peer has acknowledged by then is never written. A caller that must know that its change is on
//! the disk waits for the batch, which is then written without delay, with all earlier changes.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use super::events::{LastEvent, SessionEndReason};
use super::journal_progress::JournalProgress;
use super::journal_queue::{Awaited, JournalQueue};
use super::storage::{JournalEntry, SessionChange, SessionStorage, SessionStorageError};
use crate::dispatch::Peer;
use crate::session::Session;
use base::StarlingId;

/// The journal. Without a storage, nothing is written and no caller waits.
#[derive(Clone, Debug, Default)]
pub(crate) struct SessionJournal(pub(super) Option<Arc<Inner>>);

#[derive(Debug)]
pub(super) struct Inner {
    storage: Arc<dyn SessionStorage>,
    delay: Duration,
    queue: Mutex<JournalQueue>,
    /// There is something to write.
    pub(super) has_work: Notify,
    /// A caller waits for a write.
    pub(super) urgent: Notify,
    pub(super) progress: JournalProgress,
    closed: AtomicBool,
}

/// The pause after a failed write.
const PAUSE: Duration = Duration::from_secs(1);

/// Records in one write. Only the changes of its last session may exceed this.
const BATCH: usize = 4_000;

impl SessionJournal {
    /// Creates a journal that writes to `storage`, at most `delay` after a change.
    pub(crate) fn new(storage: Option<Arc<dyn SessionStorage>>, delay: Duration) -> Self {
        let inner = |storage| Inner {
            storage,
            delay,
            queue: Mutex::default(),
            has_work: Notify::new(),
            urgent: Notify::new(),
            progress: JournalProgress::default(),
            closed: AtomicBool::new(false),
        };
        Self(storage.map(|storage| Arc::new(inner(storage))))
    }

    /// The storage, if there is one.
    pub(crate) fn storage(&self) -> Option<&Arc<dyn SessionStorage>> {
        self.0.as_ref().map(|inner| &inner.storage)
    }

    /// Whether sessions are persisted.
    pub(crate) fn is_persisted(&self) -> bool {
        self.0.is_some()
    }

    /// Marks a session as changed, unless it is marked already.
    pub(crate) fn changed(&self, session: Arc<Session>) {
        let Some(inner) = &self.0 else { return };
        // Under the lock, so that a write that is requested after this includes the change.
        let mut queue = inner.queue.lock();
        inner.progress.count_change();
        if !inner.closed.load(Ordering::SeqCst) && queue.add(session) && queue.sessions.len() == 1 {
            inner.has_work.notify_one();
        }
    }

    /// Adds a record to the next batch.
    pub(crate) fn append(&self, entry: JournalEntry) {
        let Some(inner) = &self.0 else { return };
        let mut queue = inner.queue.lock();
        // The sessions of a closed journal may go on elsewhere.
        if inner.closed.load(Ordering::SeqCst) {
            return;
        }
        queue.entries.push(entry);
        inner.progress.count_change();
        drop(queue);
        inner.has_work.notify_one();
    }

    /// Writes the end of a session, and then reports it (output commit). Until then, the next
    /// process would go on with the session.
    pub(crate) fn end(&self, last: LastEvent, reason: SessionEndReason) {
        let Some(inner) = &self.0 else { return };
        let mut queue = inner.queue.lock();
        if !inner.closed.load(Ordering::SeqCst) {
            queue.entries.push(last.session.end_entry());
            queue.ended.push((last, reason));
            inner.progress.count_change();
            inner.has_work.notify_one();
            inner.urgent.notify_one();
        }
    }

    /// Writes a record with all earlier changes. Completes when they are durable.
    pub(crate) async fn write(&self, entry: JournalEntry) -> Result<(), SessionStorageError> {
        self.wait_for(Awaited::of(&entry), |queue| queue.entries.push(entry)).await
    }

    /// Writes all changes so far. What was refused of this session before is tried again, apart
    /// from messages.
    pub(crate) async fn flush(
        &self,
        session: &Arc<Session>,
        awaited: Awaited,
    ) -> Result<(), SessionStorageError> {
        let add = |queue: &mut JournalQueue| {
            // Also if it is dirty: it may be in the batch being written, and miss this one.
            session.mark_dirty();
            queue.sessions.push(Arc::clone(session));
            queue.entries.extend(session.is_revoked().then(|| session.end_entry()));
        };
        self.wait_for(awaited, add).await
    }

    /// Writes all that the next process needs of these sessions.
    pub(crate) async fn write_final(&self, sessions: Vec<Arc<Session>>) -> Result<(), SessionStorageError> {
        let add = |queue: &mut JournalQueue| {
            for session in &sessions {
                session.mark_dirty();
            }
            // Any other that waits has ended.
            (queue.sessions, queue.is_final) = (sessions, true);
        };
        self.wait_for(Awaited::All, add).await
    }

    async fn wait_for(
        &self,
        awaited: Awaited,
        add: impl FnOnce(&mut JournalQueue),
    ) -> Result<(), SessionStorageError> {
        let Some(inner) = &self.0 else { return Ok(()) };
        let (sender, written) = oneshot::channel();
        {
            let mut queue = inner.queue.lock();
            if inner.closed.load(Ordering::SeqCst) {
                return Err(SessionStorageError::Unavailable);
            }
            add(&mut queue);
            queue.waiters.push((awaited, sender));
        }
        inner.has_work.notify_one();
        inner.urgent.notify_one();
        written.await.unwrap_or(Err(SessionStorageError::Unavailable))
    }

    /// Writes batches until [`SessionJournal::close`].
    pub(crate) async fn run(self) {
        let Some(inner) = self.0 else { return };
        let running = RunningJournal(inner);
        let inner = &running.0;
        while !inner.closed.load(Ordering::SeqCst) {
            inner.has_work.notified().await;
            if !inner.has_waiters() {
                tokio::select! {
                    () = tokio::time::sleep(inner.delay) => {}
                    () = inner.urgent.notified() => {}
                }
            }
            if inner.write_batch().await.is_err() {
                tokio::time::sleep(PAUSE).await;
                inner.has_work.notify_one();
            }
        }
    }

    /// Stops the journal. Call [`SessionJournal::write_final`] before, or changes may be lost.
    pub(crate) fn close(&self) {
        if let Some(inner) = &self.0 {
            inner.closed.store(true, Ordering::SeqCst);
            inner.has_work.notify_one();
            inner.urgent.notify_one();
        }
    }
}

/// The running journal. However it ends, no caller is left waiting, and no session stays in its
/// queue: that would be a reference cycle with the server.
struct RunningJournal(Arc<Inner>);

impl Drop for RunningJournal {
    fn drop(&mut self) {
        let mut queue = self.0.queue.lock();
        self.0.closed.store(true, Ordering::SeqCst);
        let unwritten = std::mem::take(&mut *queue);
        drop((queue, unwritten));
        self.0.progress.set_written(u64::MAX);
    }
}

impl Inner {
    fn has_waiters(&self) -> bool {
        !self.queue.lock().waiters.is_empty() || self.closed.load(Ordering::SeqCst)
    }

    /// Writes one batch. Failed changes are retried with a later one, and waiting callers get the
    /// error.
    async fn write_batch(&self) -> Result<(), SessionStorageError> {
        let last_change = self.progress.last_change();
        let JournalQueue { sessions, entries, waiters, ended, is_final } =
            std::mem::take(&mut *self.queue.lock());
        // The changes of sessions go first, because the other records may depend on them.
        let mut all: Vec<JournalEntry> =
            sessions.iter().flat_map(|session| session.collect(is_final)).collect();
        all.extend(entries);
        // Of an ended session only the end is written, so that nothing of it is left.
        let over: HashSet<StarlingId> =
            all.iter().filter(|entry| entry.is_end()).map(|entry| entry.session).collect();
        all.retain(|entry| entry.is_end() || !over.contains(&entry.session));
        let written = self.store_or_mark_incomplete(&sessions, all).await;
        self.progress.set_written(last_change);
        for (last, reason) in ended {
            // A server by itself goes on in memory while its disk fails. A leader is replaced.
            if written.is_ok() || last.session.shared.leadership.is_none() {
                last.closed(reason);
            } else {
                self.queue.lock().ended.push((last, reason));
            }
        }
        for (awaited, waiter) in waiters {
            // The caller may have stopped waiting.
            let _ = waiter.send(match &written {
                Ok(refused) if refused.contains(&awaited) => Err(SessionStorageError::Refused),
                Ok(_) => Ok(()),
                Err(error) => Err(*error),
            });
        }
        written.map(drop)
    }

    /// Writes records, and then marks the stored sessions that lack some. Returns what was refused.
    async fn store_or_mark_incomplete(
        &self,
        sessions: &[Arc<Session>],
        entries: Vec<JournalEntry>,
    ) -> Result<HashSet<Awaited>, SessionStorageError> {
        let refused = self.store(sessions, entries).await?;
        if refused.is_empty() {
            return Ok(HashSet::new());
        }
        let mut awaited: HashSet<_> = refused.iter().map(Awaited::of).chain([Awaited::All]).collect();
        let mut changes: HashMap<StarlingId, Vec<SessionChange>> = HashMap::new();
        for entry in refused.into_iter().filter(JournalEntry::is_state) {
            changes.entry(entry.session).or_default().push(entry.change);
        }
        let mark = |session: &Arc<Session>| Some(session.mark_incomplete(changes.remove(&session.id())?));
        let unstored = self.store(sessions, sessions.iter().filter_map(mark).flatten().collect()).await?;
        awaited.extend(unstored.iter().map(|entry| Awaited::Existence(entry.session)));
        Ok(awaited)
    }

    /// Writes records, and returns those that were refused.
    async fn store(
        &self,
        sessions: &[Arc<Session>],
        entries: Vec<JournalEntry>,
    ) -> Result<Vec<JournalEntry>, SessionStorageError> {
        let (mut rest, mut refused) = (entries.into_iter(), Vec::new());
        while let all @ [_, ..] = rest.as_slice() {
            let end = (BATCH..all.len()).find(|at| !all[at - 1].is_atomic_with(&all[*at]));
            let length = end.unwrap_or(all.len());
            let batch: Arc<[JournalEntry]> = rest.by_ref().take(length).collect();
            match self.storage.write(Arc::clone(&batch)).await {
                Ok(indices) => refused.extend(indices.into_iter().filter_map(|at| batch.get(at).cloned())),
                Err(error) => {
                    self.retry_write(sessions, refused.into_iter().chain(batch.iter().cloned()).chain(rest));
                    return Err(error);
                }
            }
        }
        Ok(refused)
    }

    /// Returns failed changes to their sessions, which report them again in their current state.
    /// Only the ends of sessions are kept here, so the queue stays short. A request that could not
    /// be persisted is refused.
    fn retry_write(&self, sessions: &[Arc<Session>], entries: impl Iterator<Item = JournalEntry>) {
        let by_id: HashMap<StarlingId, &Arc<Session>> =
            sessions.iter().map(|session| (session.id(), session)).collect();
        let mut ends = Vec::new();
        for entry in entries {
            match by_id.get(&entry.session) {
                _ if entry.is_end() => ends.push(entry),
                Some(session) => session.retry_write(&entry.change),
                None => {}
            }
        }
        let mut queue = self.queue.lock();
        queue.entries.splice(0..0, ends);
        for session in sessions {
            queue.add(Arc::clone(session));
        }
    }
}
