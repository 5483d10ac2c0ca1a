//! The handle of a subscription.

use std::fmt;
use std::sync::Arc;

use super::Hub;
use super::filter::Filter;
use super::member_description::MemberDescription;
use super::position::Position;
use super::presence::PresenceChanged;
use super::shard::Shard;
use super::topic::Topic;
use base::StarlingId;

/// A subscription to a topic or a pattern; it ends when dropped.
pub struct Subscription {
    pub(super) hub: Hub,
    pub(super) topic: Arc<Topic>,
    pub(super) shard: Arc<Shard>,
    pub(super) slot: usize,
    pub(super) session: Option<StarlingId>,
    /// What the session says about itself to other members.
    pub(super) about: Option<Arc<MemberDescription>>,
}

impl Subscription {
    /// Returns the name of the topic, or the pattern.
    pub fn topic(&self) -> &str {
        &self.topic.name
    }

    /// Sends the backlog, and from now on every publication. Call it once the client has the
    /// confirmation.
    pub fn release(&self) {
        self.shard.release(self.topic.id, self.slot);
    }

    /// Holds publications back again, until [`Subscription::release`].
    pub fn hold(&self) {
        let mut topics = self.shard.topics.lock();
        let local = topics.all.get_mut(&self.topic.id);
        if let Some(subscriber) = local.and_then(|local| local.outside_groups(self.slot)) {
            subscriber.ensure_backlog().held = true;
        }
    }

    /// Changes the options in place, so publications that are on their way still arrive.
    pub fn change(&mut self, filter: Filter, presence: bool, about: Option<Arc<MemberDescription>>) {
        let mut state = self.topic.state.lock();
        if let Some((here, session)) = state.presence.as_mut().zip(self.session) {
            let changed = here.set_about(session, about.as_ref());
            self.hub.schedule_presence_diff(&self.topic, &mut state, changed);
        }
        self.about = about;
        let mut topics = self.shard.topics.lock();
        let local = topics.all.get_mut(&self.topic.id);
        if let Some(subscriber) = local.and_then(|local| local.outside_groups(self.slot)) {
            subscriber.filter = (!filter.is_empty()).then(|| Arc::new(filter));
            subscriber.presence = presence;
        }
    }

    /// Ends the subscription at the request of the client, which leaves the topic at once, without
    /// a grace period.
    pub fn leave(self) {
        self.leave_presence();
    }

    /// Takes the session out of the presence of the topic at once. The subscription goes on.
    pub fn leave_presence(&self) {
        let mut state = self.topic.state.lock();
        let here = state.presence.as_mut().zip(self.session);
        let changed = here.map(|(here, session)| here.leave(session));
        self.hub.schedule_presence_diff(&self.topic, &mut state, changed.unwrap_or(PresenceChanged::No));
    }

    /// Marks the session as disconnected. It still counts as present for the grace period.
    pub fn mark_away(&self) {
        if let Some(session) = self.session {
            self.hub.mark_away(&self.topic, session);
        }
    }

    /// Marks the session as present under this user name. If it has left meanwhile, it joins again.
    pub fn mark_present(&self, user: Option<&str>) {
        let present = self.topic.pattern.is_none() && self.topic.namespace.options().presence;
        let mut state = self.topic.state.lock();
        if let Some(session) = self.session.filter(|_| present) {
            let now_ms = self.hub.0.deps.clock.now_ms();
            let changed =
                state.presence.get_or_insert_default().join(session, user, self.about.as_ref(), now_ms);
            self.hub.schedule_presence_diff(&self.topic, &mut state, changed);
        }
    }

    /// Returns the current position of the topic.
    pub fn position(&self) -> Position {
        self.topic.position(self.topic.state.lock().history.offset())
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        let mut state = self.topic.state.lock();
        self.shard.remove(self.topic.id, self.slot);
        state.leave(&self.shard);
        self.hub.0.deps.metrics.subscribers.dec();
        let unused = state.shards.is_empty();
        self.hub.schedule_idle_check(&self.topic, &mut state);
        drop(state);
        if unused && self.topic.pattern.is_some() {
            self.topic.namespace.patterns.forget(&self.topic);
        }
    }
}

impl fmt::Debug for Subscription {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Subscription").field("topic", &self.topic.name).finish_non_exhaustive()
    }
}
