//! Consistency checks of topics, for tests and debug builds: counts must agree with the tables that
//! they describe. The first inconsistency is reported.
//!
//! Locks are taken one after the other, so a concurrent change may show as an inconsistency. Only
//! one that persists is real.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use super::Hub;
use super::shard::Shard;
use super::topic::Topic;
use base::StarlingId;

impl Hub {
    /// Returns the first inconsistency between topics, the tables of the shards, and the metrics.
    pub fn difference(&self) -> Option<String> {
        let mut topics = self.0.table.select(|_| true);
        topics.extend(self.0.namespaces.all().flat_map(|namespace| namespace.patterns.list()));
        let shards = self.0.shards.read().clone();
        let known: HashSet<u64> = topics.iter().map(|topic| topic.id).collect();
        let in_tables = topics.iter().find_map(counted_wrongly);
        let in_shards = || shards.iter().find_map(|shard| shard.difference(&known));
        in_tables.or_else(in_shards).or_else(|| self.measured_wrongly(&topics))
    }

    fn measured_wrongly(&self, topics: &[Arc<Topic>]) -> Option<String> {
        let (mut subscribers, mut bytes) = (0, 0);
        for topic in topics {
            let state = topic.state.lock();
            subscribers += state.subscribers() as i64;
            bytes += state.history.bytes() as i64;
        }
        let metrics = &self.0.deps.metrics;
        let reported = (metrics.subscribers.get(), metrics.history_bytes.get());
        let there = (subscribers, bytes);
        (there != reported).then(|| {
            format!("topics have (subscribers, history bytes) {there:?}, the metrics say {reported:?}")
        })
    }

    /// Lists sessions that are present and connected: topic, session, and user name.
    pub fn present(&self) -> BTreeSet<(String, StarlingId, Option<String>)> {
        let mut all = BTreeSet::new();
        for topic in self.0.table.select(|topic| topic.namespace.options().presence) {
            let state = topic.state.lock();
            let here = state.presence.iter().flat_map(|presence| presence.here());
            all.extend(here.map(|(id, user)| (topic.name.to_string(), id, user.map(str::to_owned))));
        }
        all
    }
}

/// Compares the subscriber count of a topic with the entries in its shards. Both change under the
/// topic's lock.
fn counted_wrongly(topic: &Arc<Topic>) -> Option<String> {
    let state = topic.state.lock();
    state.shards.iter().find_map(|(shard, counted)| {
        let there = shard.topics.lock().all.get(&topic.id).map_or(0, |local| local.subscribers.len());
        (there != *counted)
            .then(|| format!("{}: {counted} subscribers are counted, {there} exist", topic.name))
    })
}

impl Shard {
    /// Finds subscribers of evicted topics, and backlogs that no task drains.
    fn difference(&self, known: &HashSet<u64>) -> Option<String> {
        let topics = self.topics.lock();
        let looked_at: HashSet<(u64, usize)> = topics.lagging.places().collect();
        topics.all.iter().find_map(|(topic, local)| {
            if !known.contains(topic) {
                return Some(format!(
                    "{} subscribers belong to the evicted topic {topic}",
                    local.subscribers.len()
                ));
            }
            let forgotten = local.subscribers.iter().find(|(slot, sub)| {
                sub.backlog.as_ref().is_some_and(|backlog| !backlog.held)
                    && !looked_at.contains(&(*topic, *slot))
            });
            forgotten
                .map(|(slot, _)| format!("no task drains the backlog of subscriber {slot} of topic {topic}"))
        })
    }
}
