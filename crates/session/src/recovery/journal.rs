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

use super::storage::{JournalEntry, SessionStorage, SessionStorageError};
use crate::dispatch::Peer;
use crate::session::Session;
use base::StarlingId;

/// The journal. Without a storage, nothing is written and no caller waits.
#[derive(Clone, Debug, Default)]
pub(crate) struct SessionJournal(Option<Arc<Inner>>);

#[derive(Debug)]
struct Inner {
    storage: Arc<dyn SessionStorage>,
    delay: Duration,
    queue: Mutex<JournalQueue>,
    /// There is something to write.
    has_work: Notify,
    /// A caller waits for a write.
    urgent: Notify,
    closed: AtomicBool,
}

#[derive(Debug, Default)]
struct JournalQueue {
    sessions: Vec<Arc<Session>>,
    entries: Vec<JournalEntry>,
    waiters: Vec<oneshot::Sender<Result<(), SessionStorageError>>>,
}

/// The pause after a failed write.
const PAUSE: Duration = Duration::from_secs(1);

/// The maximum number of records in one write. The rest follows at once.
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
        if inner.closed.load(Ordering::SeqCst) || !session.mark_dirty() {
            return;
        }
        queue.sessions.push(session);
        if queue.sessions.len() == 1 {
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
        drop(queue);
        inner.has_work.notify_one();
    }

    /// Writes a record with all earlier changes. Completes when they are durable.
    pub(crate) async fn write(
        &self,
        entry: impl Into<Option<JournalEntry>>,
    ) -> Result<(), SessionStorageError> {
        let Some(inner) = &self.0 else { return Ok(()) };
        let (sender, written) = oneshot::channel();
        {
            let mut queue = inner.queue.lock();
            if inner.closed.load(Ordering::SeqCst) {
                return Err(SessionStorageError::Unavailable);
            }
            queue.entries.extend(entry.into());
            queue.waiters.push(sender);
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
            if inner.write_batch().await == Err(SessionStorageError::Unavailable) {
                tokio::time::sleep(PAUSE).await;
                inner.has_work.notify_one();
            }
        }
    }

    /// Stops the journal. Call [`SessionJournal::write`] before, to write what is still waiting.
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
    }
}

impl Inner {
    fn has_waiters(&self) -> bool {
        !self.queue.lock().waiters.is_empty() || self.closed.load(Ordering::SeqCst)
    }

    /// Writes one batch. Failed changes are retried with a later one, and waiting callers get the
    /// error.
    async fn write_batch(&self) -> Result<(), SessionStorageError> {
        let JournalQueue { sessions, entries, waiters } = std::mem::take(&mut *self.queue.lock());
        // The changes of sessions go first, because the other records may depend on them.
        let mut all: Vec<JournalEntry> = sessions.iter().flat_map(|session| session.collect(false)).collect();
        all.extend(entries);
        // Of an ended session only the end is written, so that nothing of it is left.
        let over: HashSet<StarlingId> =
            all.iter().filter(|entry| entry.is_end()).map(|entry| entry.session).collect();
        all.retain(|entry| entry.is_end() || !over.contains(&entry.session));
        let mut written = Ok(());
        let mut rest = all.into_iter();
        while written != Err(SessionStorageError::Unavailable) {
            let batch: Arc<[JournalEntry]> = rest.by_ref().take(BATCH).collect();
            if batch.is_empty() {
                break;
            }
            if let Err(failed) = self.storage.write(Arc::clone(&batch)).await {
                written = Err(failed);
                match failed {
                    SessionStorageError::Unavailable => {
                        self.retry_write(&sessions, batch.iter().cloned().chain(rest.by_ref()));
                    }
                    // It is unknown which ones: the session records are written again later.
                    SessionStorageError::Refused => {
                        sessions.iter().for_each(|session| session.retry_record())
                    }
                }
            }
        }
        for waiter in waiters {
            // The caller may have stopped waiting.
            let _ = waiter.send(written);
        }
        written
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
            if session.mark_dirty() {
                queue.sessions.push(Arc::clone(session));
            }
        }
    }
}
