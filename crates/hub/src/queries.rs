//! Queries about topics: counters, history, presence and names.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::MutexGuard;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Hub;
use super::filter::Tags;
use super::history::HistoryBuffer;
use super::position::Position;
use super::presence_page::{PresenceGrouping, PresencePage};
use super::publication::Publication;
use super::publish_request::Sender;
use super::subscribe::{PositionLost, SubscribeError};
use super::topic::{Topic, TopicState};
use base::StarlingId;
use protocol::Payload;

/// Counters of one topic.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "TopicCounts")]
pub struct TopicSummary {
    /// Current subscribers, including those of matching patterns.
    pub subscribers: usize,
    /// The current position.
    #[schemars(with = "String")]
    pub position: Position,
    /// Publications in the history.
    pub history: usize,
    /// The approximate size of the history in bytes.
    #[serde(rename = "historyBytes")]
    pub history_bytes: usize,
    /// Present sessions, if the namespace has presence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sessions: Option<usize>,
    /// Present users, if the namespace has presence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub users: Option<usize>,
}

/// Counters of all topics.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "AllTopicCounts")]
pub struct TopicTotals {
    /// Topics in memory.
    pub topics: usize,
    /// Subscriptions.
    pub subscribers: i64,
    /// Publications since the start.
    pub publications: u64,
    /// Deliveries since the start.
    pub deliveries: u64,
    /// The approximate size of all histories in bytes.
    pub history_bytes: i64,
}

/// A topic in a list.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ListedTopic")]
pub struct TopicListEntry {
    /// The name.
    pub topic: String,
    /// The counters.
    #[serde(flatten)]
    pub stats: TopicSummary,
}

/// A publication in a history.
#[derive(Clone, Debug)]
pub struct HistoryEntry {
    /// The position.
    pub position: Position,
    /// The data.
    pub data: Payload,
    /// The tags.
    pub tags: Option<Tags>,
    /// The publisher, if it is disclosed.
    pub from: Option<Sender>,
    /// The time of publication, in milliseconds since the Unix epoch.
    pub at_ms: u64,
}

impl Hub {
    /// Reads the history of a topic, oldest first: at most `limit` publications after `since`, or
    /// else the last `limit`. Also returns the current position.
    ///
    /// # Errors
    /// If the topic is not available.
    #[allow(clippy::type_complexity, reason = "two results that mean different things")]
    pub fn history(
        &self,
        topic: &str,
        since: Option<Position>,
        limit: usize,
    ) -> Result<(Position, Result<Vec<HistoryEntry>, PositionLost>), SubscribeError> {
        let Some(topic) = self.find_topic(topic)? else {
            let (position, history) = self.unused_topic(topic)?;
            let past = since.map_or(Ok(Vec::new()), |since| history.since(position.epoch, since));
            return Ok((position, past.map(|_| Vec::new())));
        };
        let state = self.lock_for_query(&topic);
        let position = topic.position(state.history.offset());
        let after = since.map_or(position.offset.saturating_sub(limit as u64), |since| since.offset);
        let is_known = since.is_none_or(|since| topic.has_reached(&state, since));
        let stored = is_known.then(|| self.read_through(&topic, &state, after, limit.max(1))).flatten();
        let history = stored.as_ref().unwrap_or(&state.history);
        let chosen = match since {
            Some(since) => history.since(topic.position(since.offset).epoch, since).map(|mut all| {
                all.truncate(limit);
                all
            }),
            None => Ok(history.entries().skip(history.len().saturating_sub(limit)).cloned().collect()),
        };
        let past = chosen.map(|all| {
            let past = |it: &Arc<Publication>| HistoryEntry {
                position: it.position,
                data: it.data.clone(),
                tags: it.about.tags.as_deref().cloned(),
                from: it.about.from.as_deref().cloned(),
                at_ms: it.at_ms,
            };
            all.iter().map(past).collect()
        });
        Ok((position, past))
    }

    /// Locks a topic for a query, with its history loaded. A topic that is only queried may be
    /// evicted afterwards.
    fn lock_for_query<'a>(&self, topic: &'a Arc<Topic>) -> MutexGuard<'a, TopicState> {
        let mut state = topic.state.lock();
        self.load(topic, &mut state);
        self.schedule_idle_check(topic, &mut state);
        state
    }

    /// Lists the members of a topic, by pages. `None` if the namespace has no presence.
    ///
    /// # Errors
    /// If the topic is not available.
    pub fn presence(
        &self,
        topic: &str,
        by: PresenceGrouping,
        cursor: Option<StarlingId>,
        limit: usize,
    ) -> Result<Option<PresencePage>, SubscribeError> {
        if !self.require_namespace(topic)?.options().presence {
            return Ok(None);
        }
        let Some(topic) = self.find_topic(topic)? else { return Ok(Some(PresencePage::default())) };
        let mut state = self.lock_for_query(&topic);
        Ok(Some(
            state.presence.as_mut().map_or_else(PresencePage::default, |here| here.page(by, cursor, limit)),
        ))
    }

    /// Returns the counters of a topic.
    ///
    /// # Errors
    /// If the topic is not available.
    pub fn stats(&self, topic: &str) -> Result<TopicSummary, SubscribeError> {
        if let Some(topic) = self.find_topic(topic)? {
            return Ok(self.stats_of(&topic));
        }
        let present = self.require_namespace(topic)?.options().presence.then_some(0);
        let (position, _) = self.unused_topic(topic)?;
        Ok(TopicSummary {
            subscribers: 0,
            position,
            history: 0,
            history_bytes: 0,
            sessions: present,
            users: present,
        })
    }

    /// Returns the start position and the empty history of a topic that is not in memory.
    fn unused_topic(&self, topic: &str) -> Result<(Position, HistoryBuffer), SubscribeError> {
        let namespace = self.require_namespace(topic)?;
        let offset = namespace.floor.load(Ordering::Relaxed);
        Ok((Position { epoch: namespace.epoch(), offset }, HistoryBuffer::after(offset)))
    }

    /// Counts the subscribers of a topic by its name, without those of patterns.
    pub fn subscribers(&self, topic: &str) -> usize {
        self.0.table.get(topic).map_or(0, |topic| topic.state.lock().subscribers())
    }

    /// Whether other servers get the publications of a topic. Their subscribers are unknown here.
    pub fn is_exported(&self, topic: &str) -> bool {
        self.options().nats.export.iter().any(|name| topic.split(':').next() == Some(name))
    }

    /// Whether a publication on a topic may still be needed: by a subscriber by name, or by one
    /// that resumes. That ends when those have missed more than the history, and get a gap anyway.
    /// If the topic was evicted, this call causes that gap.
    pub fn has_audience(&self, topic: &str) -> bool {
        let Some(topic) = self.0.table.get(topic) else {
            if let Some(namespace) = self.namespace(topic)
                && namespace.floor_is_known.swap(false, Ordering::Acquire)
            {
                namespace.floor.fetch_add(1, Ordering::Relaxed);
            }
            return false;
        };
        let state = topic.state.lock();
        let missed = state.history.offset().saturating_sub(state.left_at);
        state.subscribers() > 0 || missed <= topic.namespace.options().history_size as u64
    }

    fn stats_of(&self, topic: &Arc<Topic>) -> TopicSummary {
        let state = self.lock_for_query(topic);
        let patterns = topic.namespace.patterns.matching(&topic.name);
        let by_pattern: usize = patterns.iter().map(|pattern| pattern.state.lock().subscribers()).sum();
        let present = topic.namespace.options().presence;
        let counts = state.presence.as_ref().map_or((0, 0, 0), |here| here.counts());
        TopicSummary {
            subscribers: state.subscribers() + by_pattern,
            position: topic.position(state.history.offset()),
            history: state.history.len(),
            history_bytes: state.history.bytes(),
            sessions: present.then_some(counts.0),
            users: present.then_some(counts.1),
        }
    }

    /// Lists names of topics in a namespace, sorted: those that start with `prefix` and sort after
    /// `after`.
    pub fn names(&self, namespace: &str, prefix: &str, after: &str, limit: usize) -> Vec<String> {
        let found = self.0.table.select(|topic| {
            topic.namespace.name() == namespace && topic.name.starts_with(prefix) && &*topic.name > after
        });
        let mut names: Vec<String> = found.iter().map(|topic| topic.name.to_string()).collect();
        names.sort_unstable();
        names.truncate(limit);
        names
    }

    /// Returns the counters of these topics, skipping topics that were evicted meanwhile.
    pub fn list(&self, names: &[String]) -> Vec<TopicListEntry> {
        let known = names.iter().filter_map(|name| self.0.table.get(name));
        known.map(|it| TopicListEntry { topic: it.name.to_string(), stats: self.stats_of(&it) }).collect()
    }

    /// Returns the counters of all topics.
    pub fn totals(&self) -> TopicTotals {
        let metrics = &self.0.deps.metrics;
        TopicTotals {
            topics: self.0.table.count(),
            subscribers: metrics.subscribers.get(),
            publications: metrics.publications.get(),
            deliveries: metrics.deliveries.get(),
            history_bytes: metrics.history_bytes.get(),
        }
    }
}
