//! The table of topics, sharded so that threads rarely contend for a lock.

use std::collections::HashMap;
use std::hash::BuildHasher;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use foldhash::fast::RandomState;
use parking_lot::Mutex;

use super::namespace::TopicNamespace;
use super::topic::{Topic, TopicState};

/// The number of maps, each with its own lock.
const PARTS: usize = 16;

type Part = HashMap<Arc<str>, Arc<Topic>, RandomState>;

/// Topics by name.
#[derive(Debug, Default)]
pub(super) struct TopicTable {
    parts: [Mutex<Part>; PARTS],
    hasher: RandomState,
    count: AtomicUsize,
    next_id: AtomicU64,
}

/// The limit of topics is reached.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct TopicLimitReached;

impl TopicTable {
    fn part(&self, name: &str) -> &Mutex<Part> {
        &self.parts[self.hasher.hash_one(name) as usize % PARTS]
    }

    pub(super) fn get(&self, name: &str) -> Option<Arc<Topic>> {
        self.part(name).lock().get(name).cloned()
    }

    /// Returns the number of topics.
    pub(super) fn count(&self) -> usize {
        self.count.load(Ordering::Relaxed)
    }

    /// Returns a new unique topic id.
    pub(super) fn id(&self) -> u64 {
        self.next_id.fetch_add(1, Ordering::Relaxed)
    }

    /// Returns the topic with this name, or creates it.
    pub(super) fn get_or_make(
        &self,
        name: &str,
        namespace: &Arc<TopicNamespace>,
        max: usize,
    ) -> Result<Arc<Topic>, TopicLimitReached> {
        let mut part = self.part(name).lock();
        if let Some(topic) = part.get(name) {
            return Ok(Arc::clone(topic));
        }
        if self.count() >= max {
            return Err(TopicLimitReached);
        }
        let name: Arc<str> = name.into();
        // Starts at the floor, so that positions from an evicted topic of this name are never
        // ahead.
        let floor = namespace.floor.load(Ordering::Relaxed);
        let topic = Arc::new(Topic::new(Arc::clone(&name), self.id(), Arc::clone(namespace), None, floor));
        part.insert(name, Arc::clone(&topic));
        self.count.fetch_add(1, Ordering::Relaxed);
        Ok(topic)
    }

    /// Evicts a topic that is idle and has not been used since `used`. `evicted` runs before
    /// another topic can get its name.
    pub(super) fn forget(&self, topic: &Topic, used: u32, evicted: impl FnOnce(&mut TopicState)) -> bool {
        let mut part = self.part(&topic.name).lock();
        let mut state = topic.state.lock();
        if state.is_in_use(&topic.namespace) || state.used != used || state.gone {
            return false;
        }
        state.gone = true;
        evicted(&mut state);
        topic.namespace.floor.fetch_max(state.history.offset(), Ordering::Relaxed);
        topic.namespace.floor_is_known.store(true, Ordering::Release);
        part.remove(&topic.name);
        if part.capacity() > 1_024 && part.len() * 4 < part.capacity() {
            let twice = part.len() * 2;
            part.shrink_to(twice);
        }
        self.count.fetch_sub(1, Ordering::Relaxed);
        true
    }

    /// Returns all topics that match `wanted`.
    pub(super) fn select(&self, wanted: impl Fn(&Topic) -> bool) -> Vec<Arc<Topic>> {
        let mut found = Vec::new();
        for part in &self.parts {
            found.extend(part.lock().values().filter(|topic| wanted(topic)).cloned());
        }
        found
    }
}
