//! Restores sessions after a restart. They wait for a resume like disconnected ones, and their
//! contents are loaded from the storage when they are needed.

use std::sync::Arc;

use super::Session;
use super::replay_buffer::ReplayBuffer;
use super::resume_state::ResumeState;
use super::state::SessionState;
use crate::dispatch::Peer;
use crate::recovery::{SessionRecord, StoredContents};
use crate::shared::ServerState;
use base::StarlingId;

/// What is known about a session of the previous process that was resumed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Restarted {
    /// The message counts of both sides are known, because the previous process was shut down.
    pub(crate) exact: bool,
    /// The states of its state providers were restored, or there were none.
    pub(crate) restored: bool,
    /// This is the first resume, so the states must be restored.
    pub(crate) first: bool,
    /// The number of received messages at that time.
    counted: u64,
}

/// Higher than any message number that a peer can reach.
pub(super) const POSITION_MAX: u64 = 1 << 53;

impl Restarted {
    /// Whether the message counts of both sides are known, after `counted` received messages.
    pub(super) fn is_exact_at(&self, counted: u64) -> bool {
        self.exact || counted != self.counted
    }
}

impl Session {
    /// Creates a session of the previous process from its record. Its contents stay in the storage.
    pub(crate) fn from_record(shared: &Arc<ServerState>, id: StarlingId, record: SessionRecord) -> Arc<Self> {
        let (dialect, principal) = (record.dialect(), record.principal.clone());
        let session = Self::with_id(id, shared, dialect, principal, record.created_at, record.key_epoch);
        session.tokens.issue();
        // The record does not say what its tokens have.
        session.mark_tokens_stateful();
        let SessionRecord { used, clients, lost, disconnected, .. } = record;
        let permissions_changed = record.permissions_changed.then_some(u64::MAX);
        let resume =
            ResumeState { used, clients, lost, disconnected, permissions_changed, ..ResumeState::default() };
        let mut state = session.state.lock();
        (state.resume, state.dormant) = (Some(Box::new(resume)), Some(Box::new(record)));
        drop(state);
        shared.account_sessions.enter(id, &session.principal());
        session
    }

    /// Loads the contents of a session of the previous process, for a peer that has every message
    /// up to `position`. `None` if the session is of this process, or if its peer was heard since
    /// the restart. Until then, a failed resume changes nothing for the next one.
    pub(crate) fn restore_stored(&self, position: Option<u64>) -> Option<Restarted> {
        self.load_data();
        let mut state = self.state.lock();
        let mut resume = state.resume.take()?;
        if let Some(record) = state.dormant.take() {
            let position = position.map(|number| number.min(POSITION_MAX));
            resume.restarted = Some(self.load_contents(&mut state, &mut resume, &record, position));
            (resume.unwritten, resume.refused) = (true, 0);
        } else if let Some(restarted) = &mut resume.restarted {
            restarted.first = false;
            if state.inbound.counted() != restarted.counted {
                resume.restarted = None;
            }
        }
        state.resume.insert(resume).restarted
    }

    fn load_contents(
        &self,
        state: &mut SessionState,
        resume: &mut ResumeState,
        record: &SessionRecord,
        position: Option<u64>,
    ) -> Restarted {
        let StoredContents { messages, calls, .. } = self.contents();
        let exact = record.rest.filter(|rest| position.is_none_or(|position| position <= rest.sent));
        let has = position.unwrap_or(POSITION_MAX);
        let lost = has < record.lost || exact.is_some_and(|rest| has + 1 < rest.first);
        let first = messages.first().map(|(number, _)| *number).filter(|number| *number <= POSITION_MAX);
        let start = position.unwrap_or_else(|| first.map_or(0, |number| number - 1));
        let mut replay_buffer = ReplayBuffer::restored(start, messages, state.replay_buffer.as_deref());
        if lost {
            replay_buffer.mark_gap();
        }
        state.replay_buffer = Some(Box::new(replay_buffer));
        state.count_waiting(&self.shared);
        if let Some(rest) = exact {
            state.inbound.resume_from(rest.received);
        }
        let now_ms = self.shared.clock.now_ms();
        for (id, sum, answer) in calls {
            resume.request_log.restore(&id, sum, answer.as_deref(), now_ms);
        }
        Restarted { exact: exact.is_some(), restored: true, first: true, counted: state.inbound.counted() }
    }

    fn contents(&self) -> StoredContents {
        let storage = self.shared.journal.storage();
        storage.map(|storage| storage.contents(self.id())).unwrap_or_default()
    }

    /// Loads the values that the session keeps by name, on the first access.
    pub(super) fn load_data(&self) {
        self.data_loading.call_once(|| self.data.restore(self.contents().data));
    }

    /// Records that the states of the session could not be restored after a restart.
    pub(crate) fn not_restored(&self) {
        if let Some(restarted) =
            self.state.lock().resume.as_mut().and_then(|resume| resume.restarted.as_mut())
        {
            restarted.restored = false;
        }
    }
}
