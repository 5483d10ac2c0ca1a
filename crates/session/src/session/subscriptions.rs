//! The topic subscriptions of a session.
//!
//! A peer that knows our extensions reports its position in each topic when it resumes, and gets
//! what it has missed from the history of the topic: nothing is buffered or sent for it while it is
//! disconnected. Other peers have no positions, so publications are buffered and replayed for them
//! like all messages.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::{Map, Value, json};

use super::Session;
use super::publication_listener::NullListener;
use super::small_map::SmallMap;
use super::subscribe_options::{
    SessionSubscribeError, SessionSubscription, SubscribeOptions, SubscribeResult, SubscriptionAuthorization,
    boxed, describe_replay,
};
use crate::dispatch::Peer;
use crate::link::Link;
use hub::{
    Listener, Position, PositionLost, StartedSubscription, SubscribeError, SubscribeRequest, Subscription,
};
use protocol::{TOPIC_ENDED, is_topic_name};

/// All subscriptions of a session, by topic or pattern. Empty, it takes two words.
#[derive(Debug, Default)]
pub(super) struct Subscriptions(pub(super) Mutex<Option<Box<SubscriptionTable>>>);

#[derive(Debug, Default)]
pub(super) struct SubscriptionTable {
    pub(super) all: SmallMap<SessionSubscription>,
    /// The number of the last subscription that was started.
    last_number: u32,
    /// Topics whose subscriptions have changes to persist.
    pub(super) changed: BTreeSet<Box<str>>,
}

/// The positions that a peer reports when it resumes, by topic.
#[derive(Clone, Debug, Default)]
pub(crate) struct ResumePositions {
    /// The positions, if it reports any.
    pub(crate) at: Option<BTreeMap<String, String>>,
    /// Whether all other subscriptions end.
    pub(crate) only: bool,
}

impl Session {
    /// Subscribes to a topic or a pattern, or changes the existing subscription. Publications are
    /// held back until [`Session::confirm`]. For a peer with positions it begins anew, at `since`
    /// or now; for others it goes on unless `since` is given.
    ///
    /// # Errors
    /// If the hub refuses the subscription, or the session has too many.
    pub fn subscribe(
        &self,
        topic: &str,
        since: Option<Position>,
        options: &SubscribeOptions,
    ) -> Result<SubscribeResult, SessionSubscribeError> {
        if since.is_none()
            && !self.dialect().extensions
            && let Some(changed) = self.change_subscription(topic, options)
        {
            return Ok(changed);
        }
        let max = self.shared.hub.options().subscriptions_max;
        loop {
            let link = self.link();
            let subscribed = self.subscribe_on(link.as_ref(), max, (topic, since, options))?;
            self.schedule_write();
            if self.has_ended() {
                self.unsubscribe_all();
            } else if !is_same_link(link.as_ref(), self.link().as_ref()) {
                // Another connection has taken over, and must get the publications.
                continue;
            }
            return Ok(subscribed);
        }
    }

    /// The memory of the options of all subscriptions, except those to the `replaced` topics.
    pub fn subscription_option_bytes(&self, replaced: impl Fn(&str) -> bool) -> usize {
        let mut inner = self.subscriptions.0.lock();
        let all = inner.iter_mut().flat_map(|inner| inner.all.iter_mut());
        all.filter(|(topic, _)| !replaced(topic))
            .filter_map(|(_, held)| Some(held.options.as_ref()?.bytes))
            .sum()
    }

    /// Subscribes without options, for methods that take no position: an existing subscription goes
    /// on without a gap.
    ///
    /// # Errors
    /// As for [`Session::subscribe`].
    pub fn ensure_subscribed(&self, topic: &str) -> Result<SubscribeResult, SessionSubscribeError> {
        let options = SubscribeOptions::default();
        self.change_subscription(topic, &options).map_or_else(|| self.subscribe(topic, None, &options), Ok)
    }

    /// Changes a running subscription in place. Replacing it would lose the publications that are
    /// on their way to it.
    fn change_subscription(&self, topic: &str, options: &SubscribeOptions) -> Option<SubscribeResult> {
        let mut guard = self.subscriptions.0.lock();
        let table = guard.as_mut()?;
        let entry = table.all.get_mut(topic)?;
        let live = entry.live.as_mut()?;
        live.change(options.filter.clone(), options.presence, options.about.clone());
        let changed = SubscribeResult { number: entry.number, position: live.position(), replay: None };
        entry.options = boxed(options);
        if self.is_journaled() {
            table.changed.insert(topic.into());
        }
        drop(guard);
        self.schedule_write();
        Some(changed)
    }

    fn subscribe_on(
        &self,
        link: Option<&Arc<Link>>,
        max: usize,
        (topic, since, options): (&str, Option<Position>, &SubscribeOptions),
    ) -> Result<SubscribeResult, SessionSubscribeError> {
        let mut inner = self.subscriptions.0.lock();
        let inner = inner.get_or_insert_default();
        if inner.all.get(topic).is_none() && inner.all.len() >= max {
            return Err(SessionSubscribeError::TooMany(max));
        }
        // The previous subscription ends first, so that no publication is delivered twice.
        if let Some(entry) = inner.all.get_mut(topic) {
            entry.live = None;
        }
        let StartedSubscription { subscription, position, replay } =
            self.begin(topic, since, options, link)?;
        if link.is_none() || self.is_absent() {
            subscription.mark_away();
        }
        // For a disconnected peer with positions, the history keeps the publications.
        let live = (link.is_some() || !self.dialect().extensions).then_some(subscription);
        inner.last_number = inner.last_number.wrapping_add(1);
        let number = inner.last_number;
        inner.all.insert(topic, SessionSubscription::new(number, options, position, live));
        if self.is_journaled() {
            inner.changed.insert(topic.into());
        }
        Ok(SubscribeResult { number, position, replay })
    }

    pub(super) fn begin(
        &self,
        topic: &str,
        since: Option<Position>,
        options: &SubscribeOptions,
        link: Option<&Arc<Link>>,
    ) -> Result<StartedSubscription, SubscribeError> {
        let principal = self.principal();
        let listener: Arc<dyn Listener> = match (self.dialect().extensions, link, self.me()) {
            (true, Some(link), _) => Arc::clone(link) as _,
            (false, _, Some(me)) => me,
            _ => Arc::new(NullListener),
        };
        self.shared.hub.subscribe(SubscribeRequest {
            topic,
            session: Some(self.id()),
            user: principal.name(),
            dialect: self.dialect(),
            listener,
            since,
            filter: Some(options.filter.clone()),
            presence: options.presence,
            about: options.about.clone(),
        })
    }

    /// Releases the publications of a subscription after its response was sent. `number` excludes a
    /// newer subscription to the same topic, which waits for its own response.
    pub fn confirm(&self, topic: &str, number: u32) {
        if let Some(inner) = &mut *self.subscriptions.0.lock()
            && let Some(held) = inner.all.get_mut(topic).filter(|held| held.number == number)
        {
            held.answered = true;
            held.release();
        }
    }

    /// Ends a subscription. Returns whether there was one.
    pub fn unsubscribe(&self, topic: &str) -> bool {
        let mut inner = self.subscriptions.0.lock();
        let Some(inner) = &mut *inner else { return false };
        let Some(entry) = inner.all.remove(topic) else { return false };
        if self.is_journaled() {
            inner.changed.insert(topic.into());
        }
        if let Some(live) = entry.live {
            live.leave();
        }
        self.schedule_write();
        true
    }

    /// Notifies the peer that it may no longer have a subscription.
    pub fn notify_subscription_ended(&self, topic: &str) {
        if let Some(me) = self.me() {
            // A disconnected peer learns it when it resumes the session.
            let _ = me.starling().notify(TOPIC_ENDED, &json!({ "topic": topic, "reason": "permission" }));
        }
    }

    /// The topics and patterns of all subscriptions.
    pub fn subscriptions(&self) -> Vec<String> {
        let inner = self.subscriptions.0.lock();
        inner.iter().flat_map(|inner| inner.all.names()).map(ToOwned::to_owned).collect()
    }

    /// Whether it has a subscription to exactly this topic or pattern.
    pub fn is_subscribed(&self, topic: &str) -> bool {
        self.subscriptions.0.lock().as_ref().is_some_and(|inner| inner.all.get(topic).is_some())
    }

    /// Subscribes again for a new connection, from the positions that the peer has reported.
    /// Returns the result for each topic, as it is sent to the peer.
    pub(super) fn resubscribe(&self, link: &Arc<Link>, positions: &ResumePositions) -> Map<String, Value> {
        let mut results = Map::new();
        let mut inner = self.subscriptions.0.lock();
        let Some(inner) = &mut *inner else { return results };
        if let (Some(wanted), true) = (&positions.at, positions.only) {
            for (topic, entry) in inner.all.take_unless(|topic| wanted.contains_key(topic)) {
                if self.is_journaled() {
                    inner.changed.insert(topic);
                }
                // A reloaded page subscribes again within the grace period.
                entry.live.iter().for_each(Subscription::mark_away);
            }
        }
        for (topic, entry) in inner.all.iter_mut() {
            // The previous subscription ends first, so that no publication is delivered twice.
            if let Some(live) = entry.live.take() {
                live.mark_away();
            }
            let reported = positions.at.as_ref().map(|positions| positions.get(topic));
            let since = match reported {
                Some(Some(position)) => position.parse().ok(),
                // The peer does not know the subscription yet, so it has received nothing of it.
                Some(None) => Some(entry.position),
                None => None,
            };
            let options = entry.options();
            let Ok(subscribed) = self.begin(topic, since, &options, Some(link)) else { continue };
            let replay = subscribed.replay.unwrap_or(match subscribed.position == entry.position {
                _ if !is_topic_name(topic) => Err(PositionLost::Pattern),
                true => Ok(0),
                false => Err(PositionLost::NoPosition),
            });
            // A peer without a position learns of a gap from `hello`, which may be lost too.
            if reported != Some(None) {
                entry.position = subscribed.position;
            }
            (entry.live, entry.greeted) = (Some(subscribed.subscription), false);
            entry.leave_if_absent();
            let mut result = describe_replay(subscribed.position, replay);
            if options.presence && entry.authorization != SubscriptionAuthorization::Suspended {
                result["presence"] = self.presence_counts(topic);
            }
            results.insert(topic.to_string(), result);
        }
        results
    }

    /// Releases the publications of all subscriptions, once the replayed messages were sent.
    pub(super) fn confirm_all(&self) {
        if let Some(inner) = &mut *self.subscriptions.0.lock() {
            for (_, held) in inner.all.iter_mut() {
                held.greeted = true;
                held.release();
            }
        }
    }

    /// Ends all subscriptions. Presence keeps its grace period, for a page that is reloaded.
    pub(super) fn unsubscribe_all(&self) {
        let inner = self.subscriptions.0.lock().take();
        let entries = inner.iter().flat_map(|inner| inner.all.values());
        entries.filter_map(|entry| entry.live.as_ref()).for_each(Subscription::mark_away);
    }
}

fn is_same_link(one: Option<&Arc<Link>>, other: Option<&Arc<Link>>) -> bool {
    match (one, other) {
        (Some(one), Some(other)) => Arc::ptr_eq(one, other),
        (one, other) => one.is_none() && other.is_none(),
    }
}
