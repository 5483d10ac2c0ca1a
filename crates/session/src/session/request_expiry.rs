//! Pruning of the request log, also for a session whose client makes no more requests.

use parking_lot::MutexGuard;

use super::Session;
use super::request_log::RequestLogLimits;
use super::state::SessionState;

impl Session {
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
        let Some(log) = state.resume.as_mut().map(|resume| &mut resume.request_log) else { return };
        log.prune(at_ms, self.window());
        if !self.is_journaled() {
            log.take_dropped();
        } else if log.has_dropped() {
            drop(state);
            self.schedule_write();
        }
    }
}
