//! The next batch of the journal: what is to be written, and who waits for that.

use std::sync::Arc;

use tokio::sync::oneshot;

use super::events::{LastEvent, SessionEndReason};
use super::storage::{JournalEntry, SessionStorageError};
use crate::session::Session;
use base::StarlingId;
use protocol::RequestId;

#[derive(Debug, Default)]
pub(super) struct JournalQueue {
    pub(super) sessions: Vec<Arc<Session>>,
    pub(super) entries: Vec<JournalEntry>,
    pub(super) waiters: Vec<(Awaited, oneshot::Sender<Result<(), SessionStorageError>>)>,
    /// Sessions whose end is reported once it is written.
    pub(super) ended: Vec<(LastEvent, SessionEndReason)>,
    /// The process ends, so the sessions report all that the next one needs.
    pub(super) is_final: bool,
}

impl JournalQueue {
    /// Adds a changed session. `false` if it waits already.
    pub(super) fn add(&mut self, session: Arc<Session>) -> bool {
        session.mark_dirty().then(|| self.sessions.push(session)).is_some()
    }
}

/// The records whose refusal a caller is told of.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Awaited {
    Request(StarlingId, RequestId),
    /// All changes of the session's state, and its end.
    Changes(StarlingId),
    /// Only the session record, even if it says that changes are missing.
    Existence(StarlingId),
    All,
}

impl Awaited {
    pub(super) fn of(entry: &JournalEntry) -> Self {
        entry.request().map_or(Self::Changes(entry.session), |id| Self::Request(entry.session, id))
    }
}
