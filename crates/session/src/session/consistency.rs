//! What a session reports for the consistency checks of tests and debug builds.

use super::Session;
use crate::dispatch::Peer;
use base::StarlingId;
use protocol::is_topic_name;

impl Session {
    /// Whether the session counts as disconnected.
    pub(crate) fn is_waiting(&self) -> bool {
        self.state.lock().lifecycle.is_waiting()
    }

    /// The first inconsistency in the replay buffer.
    pub(crate) fn difference(&self) -> Option<String> {
        let state = self.state.lock();
        let wrong = state.replay_buffer.as_ref().and_then(|replay_buffer| replay_buffer.difference())?;
        Some(format!("session {}: {wrong}", self.id))
    }

    /// The topics in which the session must be present, with its id and user name.
    pub(crate) fn expected_presence(&self) -> Vec<(String, StarlingId, Option<String>)> {
        if self.is_disconnected() || self.is_absent() {
            return Vec::new();
        }
        let (hub, name) = (&self.shared.hub, self.principal().name().map(str::to_owned));
        let shows = |topic: &String| {
            is_topic_name(topic) && hub.namespace(topic).is_some_and(|it| it.options().presence)
        };
        let is_absent = |topic: &String| {
            self.subscriptions
                .0
                .lock()
                .as_ref()
                .and_then(|inner| inner.all.get(topic))
                .is_some_and(|it| it.is_absent)
        };
        let topics = self.subscriptions().into_iter().filter(|topic| shows(topic) && !is_absent(topic));
        topics.map(|topic| (topic, self.id, name.clone())).collect()
    }
}
