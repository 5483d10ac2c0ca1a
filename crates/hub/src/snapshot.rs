//! Snapshots of volatile topics: with one, the next leader of a cluster continues them at the same
//! positions.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::Hub;
use super::durable_history::PublicationRecord;
use super::namespace::TopicNamespace;
use super::publication::Publication;
use super::topic::Topic;

/// What a topic takes in a snapshot beside its name, at most.
const TOPIC_BYTES: usize = 64;

/// The positions and the newest publications of volatile topics. Restore it once at most: two hubs
/// that continue from it would give the same positions to different publications.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct TopicsSnapshot {
    namespaces: BTreeMap<String, NamespaceRecord>,
    topics: Vec<TopicRecord>,
}

#[derive(Debug, Serialize, Deserialize)]
struct NamespaceRecord {
    epoch: u32,
    /// No topic that is left out has a higher offset.
    floor: u64,
}

#[derive(Debug, Serialize, Deserialize)]
struct TopicRecord {
    name: String,
    /// The offset of the last publication.
    offset: u64,
    /// The end of its history, the newest first.
    publications: Vec<Box<RawValue>>,
}

impl Hub {
    /// Closes the hub, and takes a snapshot of these volatile namespaces that has about `bytes_max`
    /// of JSON at most. What does not fit is treated as expired: first the oldest publications,
    /// then topics.
    pub fn close_with_snapshot(&self, namespaces: &[String], bytes_max: usize) -> TopicsSnapshot {
        self.close();
        let (mut snapshot, mut room, mut histories) = (TopicsSnapshot::default(), bytes_max, Vec::new());
        for topic in self.0.table.select(|topic| is_among(&topic.namespace, namespaces)) {
            let (state, bytes) = (topic.state.lock(), topic.name.len() + TOPIC_BYTES);
            let offset = state.history.offset();
            // Half of the room is for publications.
            if room < bytes_max / 2 + bytes {
                topic.namespace.floor.fetch_max(offset, Ordering::Relaxed);
                continue;
            }
            room -= bytes;
            histories.extend(state.history.entries().map(|it| (snapshot.topics.len(), Arc::clone(it))));
            snapshot.topics.push(TopicRecord {
                name: topic.name.to_string(),
                offset,
                publications: Vec::new(),
            });
        }
        snapshot.add_newest(histories, room);
        for namespace in self.0.namespaces.all().filter(|namespace| is_among(namespace, namespaces)) {
            let (epoch, floor) = (namespace.epoch(), namespace.floor.load(Ordering::Relaxed));
            snapshot.namespaces.insert(namespace.name().to_owned(), NamespaceRecord { epoch, floor });
        }
        snapshot
    }

    /// Continues these volatile namespaces from a snapshot. The hub must not have been used yet.
    pub fn restore(&self, snapshot: &TopicsSnapshot, namespaces: &[String]) {
        let find = |name: &str| self.namespace(name).filter(|namespace| is_among(namespace, namespaces));
        for (name, record) in &snapshot.namespaces {
            let Some(namespace) = find(name) else { continue };
            namespace.start_epoch(record.epoch);
            namespace.floor.store(record.floor, Ordering::Relaxed);
        }
        for record in &snapshot.topics {
            let Some(namespace) = find(&record.name) else { continue };
            match self.topic(&record.name) {
                Ok(topic) => self.restore_topic(&topic, record),
                // The limits of this hub are lower.
                Err(_) => drop(namespace.floor.fetch_max(record.offset, Ordering::Relaxed)),
            }
        }
    }

    fn restore_topic(&self, topic: &Arc<Topic>, record: &TopicRecord) {
        let read = |(offset, line): (u64, &RawValue)| {
            Some(PublicationRecord::read(line.get().as_bytes())?.into_publication(topic, offset))
        };
        let newest_first = (1..=record.offset).rev().zip(record.publications.iter().map(Box::as_ref));
        let mut publications: Vec<_> = newest_first.map_while(read).collect();
        publications.reverse();
        let mut state = topic.state.lock();
        self.fill_history(topic, &mut state, publications, record.offset);
        self.schedule_idle_check(topic, &mut state);
    }
}

impl TopicsSnapshot {
    /// Adds the newest publications of all topics that fit. Each comes with the index of its topic.
    fn add_newest(&mut self, mut histories: Vec<(usize, Arc<Publication>)>, mut room: usize) {
        histories.sort_unstable_by_key(|(_, it)| Reverse((it.sequence, it.position.offset)));
        for (index, publication) in histories {
            let topic = &mut self.topics[index];
            // A history has no holes: it ends at a publication that JSON cannot represent.
            if publication.position.offset + topic.publications.len() as u64 != topic.offset {
                continue;
            }
            let line = PublicationRecord::of(&publication).write().ok();
            let Some(line) = line.and_then(|line| serde_json::from_slice::<Box<RawValue>>(&line).ok()) else {
                continue;
            };
            let Some(rest) = room.checked_sub(line.get().len() + 1) else { return };
            room = rest;
            topic.publications.push(line);
        }
    }
}

fn is_among(namespace: &TopicNamespace, names: &[String]) -> bool {
    !namespace.options().durable && names.iter().any(|name| name == namespace.name())
}

#[cfg(test)]
#[path = "snapshot_tests.rs"]
mod tests;
