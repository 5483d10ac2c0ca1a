//! Expiry of the request log of a session whose client makes no more requests.

use super::Session;

impl Session {
    /// Whether the request log has answered requests.
    pub(crate) fn has_logged_requests(&self) -> bool {
        self.state.lock().resume.as_ref().is_some_and(|resume| resume.request_log.has_answered())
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
