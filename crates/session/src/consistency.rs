//! Consistency checks for tests and debug builds: compares sessions, presence and metrics.
//!
//! A change in progress may show as a difference. Only a difference that stays is an error.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::session::Session;
use super::shared::ServerState;

impl ServerState {
    /// The first difference, if there is one now.
    pub(super) fn difference(&self) -> Option<String> {
        // During shutdown, the parts are cleared in any order.
        if self.hub.is_closed() {
            return None;
        }
        let sessions = self.sessions();
        let in_sessions = || sessions.iter().find_map(|session| session.difference());
        let difference = self.hub.difference().or_else(in_sessions);
        difference.or_else(|| self.check_metrics(&sessions)).or_else(|| self.check_presence(&sessions))
    }

    fn check_metrics(&self, sessions: &[Arc<Session>]) -> Option<String> {
        let there = sessions.iter().filter(|session| session.is_waiting()).count() as i64;
        let reported = self.session_metrics.disconnected.get();
        (there != reported)
            .then(|| format!("{there} sessions are disconnected, but the metric says {reported}"))
    }

    /// Checks presence: every connected session is present in the topics that it subscribes to by
    /// name, under its own user name, and no other session is.
    fn check_presence(&self, sessions: &[Arc<Session>]) -> Option<String> {
        let present = self.hub.present();
        let subscribed: BTreeSet<_> =
            sessions.iter().flat_map(|session| session.expected_presence()).collect();
        let odd = present.symmetric_difference(&subscribed).next()?;
        let (topic, session, user) = odd;
        let (user, present) = (user.as_deref().unwrap_or("nobody"), present.contains(odd));
        Some(match present {
            true => format!("{session} is present in {topic} as {user}, but not subscribed as that user"),
            false => format!("{session} is subscribed to {topic} as {user}, but not present as that user"),
        })
    }
}

/// Checks every second and logs a difference that stays.
#[cfg(debug_assertions)]
pub(super) async fn watch(shared: std::sync::Weak<ServerState>) {
    const STAYS: usize = 5;
    let (mut last, mut times) = (None, 0);
    while let Some(shared) = shared.upgrade() {
        let difference = shared.difference();
        drop(shared);
        times = if difference == last { times + 1 } else { 0 };
        if times == STAYS
            && let Some(difference) = &difference
        {
            tracing::error!(difference, "an invariant does not hold");
        }
        last = difference;
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    }
}
