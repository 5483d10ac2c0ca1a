//! The persistence of a session's subscriptions: which ones to write, and their restoration.

use serde_json::Value;

use super::Session;
use super::subscribe_options::{SessionSubscription, StoredSubscription, SubscriptionAuthorization};
use crate::dispatch::Peer;
use crate::recovery::SessionChange;
use hub::{Access, Subscription};

impl Session {
    /// Restores a subscription of the previous process.
    pub(crate) fn restore_subscription(&self, topic: &str, written: Value) {
        // By its text: from a value, flattened fields cannot take integers of over 64 bits.
        let stored = serde_json::from_str(&written.to_string());
        let Ok(StoredSubscription { position, rule, unverified, options }) = stored else {
            return;
        };
        let Ok(position) = position.parse() else { return };
        if let Some(now @ Access::Method(_)) = self.subscribe_rule(topic)
            && (unverified || rule.is_some_and(|then| then != now))
        {
            return self.discard_subscription(topic);
        }
        let live =
            (!self.dialect().extensions).then(|| self.begin(topic, None, &options, None).ok()).flatten();
        let live = live.map(|subscribed| {
            subscribed.subscription.release();
            subscribed.subscription
        });
        let (principal, disconnected) = (self.principal(), self.state.lock().disconnect_time());
        let away_ms = disconnected.map_or(0, |time| self.shared.clock.now_ms().saturating_sub(time.at_ms));
        self.shared.hub.restore_presence(topic, self.id(), principal.name(), options.about.as_ref(), away_ms);
        let mut inner = self.subscriptions.0.lock();
        // No response of that process is awaited.
        let held =
            SessionSubscription { answered: true, ..SessionSubscription::new(0, &options, position, live) };
        inner.get_or_insert_default().all.insert(topic, held);
    }

    /// Notes how far a subscription is authorized. One that is suspended stays so until it is
    /// granted.
    pub fn set_authorization(&self, topic: &str, to: SubscriptionAuthorization) {
        use SubscriptionAuthorization::{Granted, Pending, Suspended};
        let mut guard = self.subscriptions.0.lock();
        let Some(held) = guard.as_mut().and_then(|inner| inner.all.get_mut(topic)) else { return };
        if held.authorization == to || (held.authorization, to) == (Suspended, Pending) {
            return;
        }
        held.authorization = to;
        match to {
            Granted => held.release(),
            Pending => {}
            Suspended => held.live.iter().for_each(Subscription::hold),
        }
        let joins = to == Granted && std::mem::take(&mut held.is_absent);
        drop(guard);
        if joins {
            self.join_presence(topic);
        }
        if self.is_journaled() {
            self.subscription_changed(topic);
            self.schedule_write();
        }
    }

    /// Deletes a stored subscription that the method of its rule has not admitted. That method may
    /// need the client, so it is asked when the client subscribes again.
    fn discard_subscription(&self, topic: &str) {
        self.subscriptions.0.lock().get_or_insert_default().changed.insert(topic.into());
        self.schedule_write();
        // A peer with extensions subscribes again, because `hello` does not list the topic.
        if !self.dialect().extensions {
            self.notify_subscription_ended(topic);
        }
    }

    fn subscribe_rule(&self, topic: &str) -> Option<Access> {
        self.shared.hub.namespace(topic).map(|namespace| namespace.options().subscribe.clone())
    }

    /// Marks all subscriptions for persistence, because the session has become resumable.
    pub(super) fn mark_subscriptions_changed(&self) {
        if let Some(inner) = &mut *self.subscriptions.0.lock() {
            inner.changed = inner.all.names().map(Into::into).collect();
        }
    }

    /// Takes the changes of subscriptions since the last call.
    pub(super) fn changed_subscriptions(&self) -> Vec<SessionChange> {
        let mut inner = self.subscriptions.0.lock();
        let Some(inner) = &mut *inner else { return Vec::new() };
        let changed = std::mem::take(&mut inner.changed);
        let change = |topic: Box<str>| {
            let options = inner.all.get(&topic).and_then(|it| it.written(self.subscribe_rule(&topic)));
            SessionChange::Subscription { topic: topic.into_string(), options }
        };
        changed.into_iter().map(change).collect()
    }

    /// Marks a subscription for another write.
    pub(super) fn subscription_changed(&self, topic: &str) {
        if let Some(inner) = &mut *self.subscriptions.0.lock() {
            inner.changed.insert(topic.into());
        }
    }
}
