//! Pruning of the request log, also for a session whose client makes no more requests.

use parking_lot::MutexGuard;

use super::Session;
use super::request_log::RequestLogLimits;
use super::resume_state::ResumeState;
use super::state::SessionState;

/// While responses are unacknowledged, a log may have this many times `calls_max` requests.
const UNACKNOWLEDGED_FACTOR: usize = 16;

impl Session {
    /// The limits of the request log. A peer may repeat every request whose response it has not
    /// acknowledged, so the log has room for one more request for each unacknowledged message.
    pub(super) fn request_limits(&self, state: &SessionState) -> RequestLogLimits {
        let options = &self.shared.session_options;
        let unacknowledged = match state.replay_buffer.as_ref().filter(|_| self.dialect.extensions) {
            Some(buffer) if state.is_connected() => buffer.unacknowledged(),
            // The full buffer of a disconnected peer refuses responses without counting them.
            Some(_) => usize::MAX,
            None => 0,
        };
        RequestLogLimits {
            count: options.calls_max.saturating_add(unacknowledged).min(self.logged_requests_max()),
            bytes: options.calls_bytes_max.0,
            span_ms: options.calls_window.as_ms(),
        }
    }

    fn logged_requests_max(&self) -> usize {
        self.shared.session_options.calls_max.saturating_mul(UNACKNOWLEDGED_FACTOR)
    }

    /// Records that the peer resumes without some messages. It then repeats its pending requests.
    pub(super) fn note_gap(&self, resume: &mut ResumeState) {
        resume.gaps = resume.gaps.saturating_add(1);
        resume.request_log.exempt_newest(self.logged_requests_max());
    }

    /// Whether the request log has answered requests.
    pub(crate) fn has_logged_requests(&self) -> bool {
        self.state.lock().resume.as_ref().is_some_and(|resume| resume.request_log.has_answered())
    }

    /// Applies limits to the request log, and removes the dropped responses from the storage.
    pub(super) fn prune_and_unlock(
        &self,
        mut state: MutexGuard<'_, SessionState>,
        now_ms: u64,
        limits: RequestLogLimits,
    ) {
        let Some(resume) = &mut state.resume else { return };
        resume.request_log.prune(now_ms, limits);
        let shortened = resume.request_log.take_shortened();
        if !self.is_journaled() {
            // Otherwise only the journal takes the ids of pruned requests.
            resume.request_log.take_dropped();
        } else if !shortened.is_empty() {
            drop(state);
            self.persist_forgotten(shortened);
        }
    }

    /// Removes the requests that had left their window at a time when the client was connected.
    pub(crate) fn prune_requests(&self, at_ms: u64) {
        let mut state = self.state.lock();
        let limits = self.request_limits(&state);
        let Some(log) = state.resume.as_mut().map(|resume| &mut resume.request_log) else { return };
        log.prune(at_ms, limits);
        if !self.is_journaled() {
            log.take_dropped();
        } else if log.has_dropped() {
            drop(state);
            self.schedule_write();
        }
    }
}
