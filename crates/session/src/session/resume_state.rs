//! The resume state of a session: what it remembers once its peer has a token, and which changes of
//! the session are persisted for the next process.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use super::replay_buffer::ReplayBuffer;
use super::request_log::{RequestLog, RequestStatus};
use super::restore::{POSITION_MAX, Restarted};
use super::state::SessionState;
use super::{ClientHistory, Session};
use crate::dispatch::Peer;
use crate::recovery::{
    DisconnectTime, JournalEntry, MessageCounts, SessionChange, SessionRecord, SessionStorageError,
};
use crate::request_sequencer::RequestBacklog;
use protocol::{Codec, Outgoing, RequestId};

/// The state that only a session with a token has.
#[derive(Debug, Default)]
pub(super) struct ResumeState {
    pub(super) request_log: RequestLog,
    /// The issue time of the newest token that was used.
    pub(super) used: u64,
    /// The client that has the session, by the name that it has chosen.
    pub(super) instance: Option<Box<str>>,
    /// That client and those before it, whose view of the session is outdated.
    pub(super) clients: ClientHistory,
    /// The session has passed to another client, which has not connected yet.
    pub(super) has_new_client: bool,
    /// What former clients had sent, and was not processed yet when they lost the session.
    pub(super) former_backlog: Option<Arc<RequestBacklog>>,
    /// The number of the last attempt of the client to resume the session.
    pub(super) attempt: u64,
    /// When the session was reserved for a client that has not resumed it yet.
    pub(super) reserved_at: Option<Instant>,
    /// The number of the last message that is lost to the peer, as it was persisted.
    pub(super) lost: u64,
    /// The number of the last message that the storage has refused.
    pub(super) refused: u64,
    /// The current disconnect, once a checkpoint has it.
    pub(super) disconnected: Option<DisconnectTime>,
    /// How often the peer has resumed without some of its messages.
    pub(super) gaps: u32,
    /// The permissions have changed. A peer has heard of it if it has a message after this number.
    pub(super) permissions_changed: Option<u64>,
    /// A task waits for the socket to take the persisted messages.
    pub(super) is_socket_watched: bool,
    /// The record itself must be written.
    pub(super) unwritten: bool,
    /// The session is of the previous process, and nothing was received from its peer since.
    pub(super) restarted: Option<Restarted>,
}

/// Larger responses are not persisted: a repeat after a restart gets an error.
const ANSWER_BYTES_MAX: usize = 32 * 1024;

impl SessionState {
    /// The time of the current disconnect, if it is persisted.
    pub(super) fn disconnect_time(&self) -> Option<DisconnectTime> {
        self.resume.as_ref()?.disconnected
    }
}

impl Session {
    /// Starts to buffer messages for a peer that has no connection yet.
    pub(crate) fn start_buffering(&self) {
        self.state.lock().replay_buffer.get_or_insert_with(|| Box::new(ReplayBuffer::after(0)));
    }

    /// Stops buffering if nothing was sent.
    pub(crate) fn stop_buffering_if_empty(&self) {
        let mut state = self.state.lock();
        state.replay_buffer.take_if(|replay_buffer| replay_buffer.sent() == 0);
    }

    /// Makes the session resumable, because its peer gets a token.
    pub(crate) fn make_resumable(&self) {
        let mut state = self.state.lock();
        if state.replay_buffer.is_none() {
            state.replay_buffer = Some(Box::new(ReplayBuffer::after(state.sent)));
            state.marked_from = state.sent;
            if let (false, Some(link)) = (self.dialect().extensions, state.lifecycle.link()) {
                link.mark_from_now();
            }
        }
        state
            .resume
            .get_or_insert_with(|| Box::new(ResumeState { unwritten: true, ..ResumeState::default() }));
        drop(state);
        if self.tokens.issue() {
            self.mark_subscriptions_changed();
        }
        self.schedule_write();
    }

    /// Whether changes of the session are persisted.
    pub(crate) fn is_persisted(&self) -> bool {
        self.shared.journal.is_persisted() && self.is_resumable()
    }

    /// Whether the journal takes the changes of the session. Otherwise none may be noted for it.
    pub(super) fn is_journaled(&self) -> bool {
        self.is_persisted() && !self.is_revoked()
    }

    /// Reports to the journal that the session has changes to persist.
    pub(crate) fn schedule_write(&self) {
        if self.is_persisted()
            && let Some(me) = self.me()
        {
            self.shared.journal.changed(me);
        }
    }

    /// Marks the session as changed. `false` if it already was.
    pub(crate) fn mark_dirty(&self) -> bool {
        !self.changed.swap(true, Ordering::AcqRel)
    }

    /// Takes the changes since the last call. `all` adds what is only persisted at the process end.
    pub(crate) fn collect(&self, all: bool) -> Vec<JournalEntry> {
        self.changed.store(false, Ordering::Release);
        let mut state = self.state.lock();
        if state.lifecycle.has_ended() || self.is_revoked() || !self.is_resumable() {
            return Vec::new();
        }
        state.drop_written(self.dialect());
        if let Some(storage) = self.shared.journal.storage().filter(|_| state.dormant.is_some()) {
            // Until the peer has resumed, new messages get numbers that it cannot have reached.
            let unreachable = storage.last_message(self.id()).max(POSITION_MAX);
            let replay_buffer = state.replay_buffer.get_or_insert_with(|| Box::new(ReplayBuffer::after(0)));
            replay_buffer.start_numbering_after(unreachable);
        }
        let received = state.inbound.counted();
        let Some(replay_buffer) = &mut state.replay_buffer else { return Vec::new() };
        let rest = MessageCounts { sent: replay_buffer.sent(), first: replay_buffer.first(), received };
        let (collected, lost) = (replay_buffer.collect(all), replay_buffer.lost());
        let resume = self.collect_resume_state(&mut state, all, rest, lost);
        self.watch_socket(&mut state);
        drop(state);
        // Lost messages are recorded before they are deleted, and the final counts at the end.
        let (mut changes, last) = if all { (Vec::new(), resume) } else { (resume, Vec::new()) };
        changes.extend(collected.done.into_iter().map(|number| SessionChange::Delivered { number }));
        let withheld = |payload: Arc<[u8]>| if payload.is_empty() { self.withheld() } else { payload };
        let new = collected.new.into_iter().map(|(number, payload)| (number, withheld(payload)));
        changes.extend(new.map(|(number, payload)| SessionChange::Message { number, payload }));
        if self.data_loading.state().done() {
            let changed = self.data.take_changed().into_iter();
            changes.extend(changed.map(|(name, value)| SessionChange::Data { name, value }));
        }
        changes.extend(self.changed_subscriptions());
        changes.into_iter().chain(last).map(|change| self.journal_entry(change)).collect()
    }

    /// The record, if it must be written, and the requests that were removed from the log.
    fn collect_resume_state(
        &self,
        state: &mut SessionState,
        all: bool,
        rest: MessageCounts,
        lost: u64,
    ) -> Vec<SessionChange> {
        let is_idle = all && self.is_idle(state);
        let Some(resume) = &mut state.resume else { return Vec::new() };
        let mut changes = Vec::new();
        let before = state.dormant.as_ref().map(|record| (record.lost, record.rest));
        if all {
            resume.refused = 0;
        }
        let lost =
            if resume.refused >= rest.first { lost.max(self.lost_without(resume.refused)) } else { lost };
        let lost = before.map_or(lost, |(before, _)| before.max(lost));
        resume.unwritten |= std::mem::replace(&mut resume.lost, lost) != lost;
        if std::mem::take(&mut resume.unwritten) || (all && before.is_none()) {
            // Running requests end with the process, so the peer must send them again. And counts
            // that became unknown by a crash stay unknown until the peer is heard.
            let unknown = resume.restarted.is_some_and(|restarted| !restarted.is_exact_at(rest.received));
            let rest = match before {
                Some((_, before)) => before,
                None => Some(rest).filter(|_| is_idle && !unknown),
            };
            changes.push(SessionChange::Session(self.record(resume, rest)));
        }
        changes.extend(
            resume.request_log.take_dropped().into_iter().map(|id| SessionChange::CallForgotten { id }),
        );
        changes
    }

    /// The placeholder for a message that must not be replayed.
    pub(super) fn withheld(&self) -> Arc<[u8]> {
        let (topic, data) = ("starling:withheld", None);
        let message = Outgoing::Notification { request_id: None, topic, progress: false, data, peer: None };
        self.written(&message).unwrap_or_default().into()
    }

    /// Persists the time of the disconnect with this number. Returns whether that still lasts.
    pub(crate) fn record_disconnect(&self, number: u32, time: DisconnectTime) -> bool {
        let mut state = self.state.lock();
        let lasts = state.lifecycle.is_waiting_after(number);
        let Some(resume) = state.resume.as_mut().filter(|_| lasts) else { return false };
        (resume.disconnected, resume.unwritten) = (Some(time), true);
        drop(state);
        self.schedule_write();
        true
    }

    pub(super) fn record(&self, resume: &ResumeState, rest: Option<MessageCounts>) -> SessionRecord {
        let dialect = self.dialect();
        SessionRecord {
            principal: (*self.principal()).clone(),
            created_at: self.created_at,
            msgpack: dialect.codec == Codec::MsgPack,
            extensions: dialect.extensions,
            used: resume.used,
            clients: resume.clients,
            rest,
            lost: resume.lost,
            disconnected: resume.disconnected,
            history: self.shared.journal.storage().map(|storage| storage.history()),
            key_epoch: self.key_epoch,
            permissions_changed: resume.permissions_changed.is_some(),
        }
    }

    pub(crate) fn journal_entry(&self, change: SessionChange) -> JournalEntry {
        JournalEntry { session: self.id(), change }
    }

    /// When a request that is persisted now may be deleted: a window after the last token.
    fn call_expiry_ms(&self) -> u64 {
        let shared = &self.shared;
        shared.clock.now_ms() + shared.tokens.lifetime_ms() + shared.session_options.calls_window.as_ms()
    }

    /// Looks up a request in the log, and adds a new one. Without a token, no request is repeated.
    pub(crate) fn begin_call(&self, id: RequestId, sum: u32) -> RequestStatus {
        let now_ms = self.shared.clock.now_ms();
        let mut state = self.state.lock();
        let limits = self.request_limits(&state);
        let Some(resume) = &mut state.resume else { return RequestStatus::New };
        let known = resume.request_log.begin((id, sum), now_ms, limits);
        drop(state);
        let outcome = match known {
            RequestStatus::New => return known,
            RequestStatus::Running => "joined",
            RequestStatus::Answered(_) => "replayed",
            RequestStatus::Forgotten => "forgotten",
            RequestStatus::IdConflict => "refused",
        };
        self.shared.session_metrics.repeats.with_label_values(&[outcome]).inc();
        known
    }

    /// Removes a request from the log that did not run after all.
    pub(crate) fn undo_call(&self, id: &RequestId) {
        if let Some(resume) = &mut self.state.lock().resume {
            resume.request_log.remove_unstarted(id);
        }
    }

    /// Stores the response of a request in the log.
    pub(crate) fn end_call(&self, id: &RequestId, answer: &[u8]) {
        let now_ms = self.shared.clock.now_ms();
        let mut state = self.state.lock();
        let mut window = self.request_limits(&state);
        if state.lifecycle.link().is_none() {
            // A peer that resumes the session may repeat all of them.
            window.span_ms = u64::MAX;
        }
        let Some(resume) = &mut state.resume else { return };
        resume.request_log.answered(id, Some(answer), now_ms);
        self.prune_and_unlock(state, now_ms, window);
    }

    /// Persists that the responses of these requests are not available any more.
    pub(super) fn persist_forgotten(&self, calls: Vec<(RequestId, u32)>) {
        let until_ms = self.call_expiry_ms();
        for (id, sum) in calls {
            self.shared.journal.append(self.journal_entry(SessionChange::Call {
                id,
                sum,
                answer: None,
                until_ms,
            }));
        }
    }

    /// Persists that a request is about to run, or its response, together with all earlier changes.
    /// A response over the size limit is left out.
    pub(crate) async fn persist_call(
        &self,
        (id, sum): (RequestId, u32),
        answer: Option<Arc<[u8]>>,
    ) -> Result<(), SessionStorageError> {
        let (until_ms, bytes_max) = (self.call_expiry_ms(), self.shared.session_options.calls_bytes_max.0);
        let orphaned =
            self.state.lock().resume.as_ref().is_some_and(|resume| resume.request_log.is_orphaned(&id));
        let fits = |answer: &Arc<[u8]>| answer.len() <= ANSWER_BYTES_MAX.min(bytes_max);
        let answer = answer.filter(|answer| !orphaned && fits(answer));
        self.schedule_write();
        self.shared.journal.write(self.journal_entry(SessionChange::Call { id, sum, answer, until_ms })).await
    }
}
