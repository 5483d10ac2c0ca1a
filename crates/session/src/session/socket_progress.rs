//! A peer without extensions acknowledges nothing, so its persisted messages are deleted once its
//! socket has taken them. Otherwise the next process would replay them, however much later.

use std::sync::Weak;
use std::time::Duration;

use super::Session;
use super::state::SessionState;

/// Time between looks at the socket.
const INTERVAL: Duration = Duration::from_millis(250);

impl Session {
    /// Watches the socket of such a peer for as long as it has persisted messages.
    pub(super) fn watch_socket(&self, state: &mut SessionState) {
        if !self.dialect.extensions
            && state.sends_persisted()
            && let Some(resume) = state.resume.as_mut().filter(|resume| !resume.is_socket_watched)
        {
            resume.is_socket_watched = true;
            tokio::spawn(watch(self.me.clone()));
        }
    }

    /// Deletes the messages that the socket has taken. Returns whether others are left.
    fn delete_written(&self) -> bool {
        let mut state = self.state.lock();
        state.drop_written(self.dialect);
        let has_deletes = state.replay_buffer.as_ref().is_some_and(|buffer| buffer.has_pending_deletes());
        let goes_on = state.sends_persisted();
        state.resume.iter_mut().for_each(|resume| resume.is_socket_watched = goes_on);
        drop(state);
        if has_deletes {
            self.schedule_write();
        }
        goes_on
    }
}

impl SessionState {
    fn sends_persisted(&self) -> bool {
        self.lifecycle.link().is_some() && self.replay_buffer.as_ref().is_some_and(|it| it.has_persisted())
    }
}

async fn watch(session: Weak<Session>) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        if !session.upgrade().is_some_and(|session| session.delete_written()) {
            return;
        }
    }
}
