//! The presence of a session in the topics of its subscriptions.

use serde_json::{Value, json};

use super::Session;
use super::subscribe_options::{SessionSubscription, SubscriptionAuthorization};
use crate::dispatch::Peer;
use hub::{PresenceGrouping, PresencePage, Subscription};
use protocol::TOPIC_PRESENCE;

impl Session {
    /// The counts of a topic for a peer that resumes, as in the response to a subscribe.
    pub(super) fn presence_counts(&self, topic: &str) -> Value {
        let page = self.shared.hub.presence(topic, PresenceGrouping::Session, None, 0).ok().flatten();
        page.map_or(Value::Null, |PresencePage { sessions, users, anonymous, version, .. }| {
            json!({ "sessions": sessions, "users": users, "anonymous": anonymous, "version": version })
        })
    }

    /// Tells a peer without `hello` to list the members again after a restart: no diff names those
    /// who were not restored.
    pub(super) fn report_presence_reset(&self) {
        let inner = self.subscriptions.0.lock();
        let all = inner.iter().flat_map(|inner| inner.all.names().zip(inner.all.values()));
        let is_allowed = |it: &SessionSubscription| it.authorization != SubscriptionAuthorization::Suspended;
        let watched = all.filter(|(_, it)| it.options().presence && is_allowed(it));
        let topics: Vec<String> = watched.map(|(topic, _)| topic.to_owned()).collect();
        drop(inner);
        for topic in topics {
            if let (Value::Object(mut diff), Some(me)) = (self.presence_counts(&topic), self.me()) {
                diff.extend([("topic".into(), topic.into()), ("truncated".into(), true.into())]);
                // A connection that has ended meanwhile gets it from the replay buffer.
                let _ = me.starling().notify(TOPIC_PRESENCE, &diff);
            }
        }
    }

    /// Pauses all subscriptions of a disconnected peer. A peer with positions needs none meanwhile.
    pub(super) fn pause_subscriptions(&self) {
        let extensions = self.dialect().extensions;
        if let Some(inner) = &mut *self.subscriptions.0.lock() {
            for (_, entry) in inner.all.iter_mut() {
                if let Some(live) = &entry.live {
                    live.mark_away();
                }
                if extensions {
                    entry.live = None;
                }
            }
        }
    }

    /// Begins the grace period in all topics. The subscriptions go on.
    pub(super) fn mark_away(&self) {
        if let Some(inner) = &*self.subscriptions.0.lock() {
            inner.all.values().filter_map(|entry| entry.live.as_ref()).for_each(Subscription::mark_away);
        }
    }

    /// Resumes all subscriptions of a peer that has reconnected.
    pub(super) fn resume_subscriptions(&self) {
        if let Some(inner) = &*self.subscriptions.0.lock() {
            // Under the lock, so that after two concurrent log-ins the name of the last one is set.
            let principal = self.principal();
            let live = inner.all.values().filter(|entry| !entry.is_absent).filter_map(|it| it.live.as_ref());
            for live in live {
                live.mark_present(principal.name());
                // Only its owner has changed.
                if self.is_absent() {
                    live.mark_away();
                }
            }
        }
    }

    /// Shows the session under the name of its new owner, and takes it out of the topics whose
    /// access rule has yet to admit that owner.
    pub(super) fn show_new_owner(&self) {
        if let Some(inner) = &mut *self.subscriptions.0.lock() {
            for (_, entry) in inner.all.iter_mut() {
                entry.is_absent = entry.authorization == SubscriptionAuthorization::Suspended;
                entry.leave_if_absent();
            }
        }
        self.resume_subscriptions();
        let state = self.state.lock();
        // A disconnected session stays so under its new owner.
        if state.lifecycle.link().is_none() {
            self.pause_and_unlock(state);
        }
    }

    /// Shows the session in a topic whose access rule has admitted its new owner.
    pub(super) fn join_presence(&self, topic: &str) {
        loop {
            let is_away = self.is_disconnected();
            let inner = self.subscriptions.0.lock();
            let entry = inner.as_ref().and_then(|inner| inner.all.get(topic)).filter(|it| !it.is_absent);
            let Some(live) = entry.and_then(|entry| entry.live.as_ref()) else { return };
            live.mark_present(self.principal().name());
            if is_away || self.is_absent() {
                live.mark_away();
            }
            drop(inner);
            // If the peer has connected or disconnected meanwhile, its presence is set again.
            if is_away == self.is_disconnected() {
                return;
            }
        }
    }
}

impl SessionSubscription {
    pub(super) fn leave_if_absent(&self) {
        self.live.iter().filter(|_| self.is_absent).for_each(Subscription::leave_presence);
    }
}
