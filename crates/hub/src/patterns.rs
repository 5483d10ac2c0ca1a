//! Subscriptions to patterns. A pattern is a topic of its own that receives the publications of all
//! matching topics.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use foldhash::fast::RandomState;
use parking_lot::RwLock;

use super::fanout::Fanout;
use super::namespace::TopicNamespace;
use super::publication::Publication;
use super::topic::Topic;
use super::topic_table::TopicTable;
use base::StarlingId;
use protocol::TopicPattern;

/// The fair share of a creator beyond `patterns_max` is that limit divided by this.
const SHARES: usize = 64;

/// Who was the first to subscribe to a pattern.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum PatternCreator {
    User(Box<str>),
    Anonymous(Option<StarlingId>),
}

#[derive(Debug)]
struct PatternEntry {
    topic: Arc<Topic>,
    creator: PatternCreator,
}

/// Patterns of a namespace that have subscribers.
#[derive(Debug, Default)]
pub(super) struct Patterns {
    all: RwLock<HashMap<Arc<str>, PatternEntry, RandomState>>,
    /// The number of patterns; lets publishers skip the lock when there are none.
    count: AtomicUsize,
}

impl Patterns {
    /// Returns the pattern with this text, or creates it. `None` if the limit is reached and
    /// the creator has its share, so that one client cannot take all patterns from the others.
    pub(super) fn get_or_make(
        &self,
        text: &str,
        (pattern, creator): (TopicPattern, PatternCreator),
        namespace: &Arc<TopicNamespace>,
        (table, max): (&TopicTable, usize),
    ) -> Option<Arc<Topic>> {
        let mut all = self.all.write();
        if let Some(entry) = all.get(text) {
            return Some(Arc::clone(&entry.topic));
        }
        let has_its_share =
            || all.values().filter(|it| it.creator == creator).count() >= max.div_ceil(SHARES);
        if all.len() >= max.saturating_mul(2) || (all.len() >= max && has_its_share()) {
            return None;
        }
        let name: Arc<str> = text.into();
        let (id, namespace) = (table.id(), Arc::clone(namespace));
        let topic = Arc::new(Topic::new(Arc::clone(&name), id, namespace, Some(pattern), 0));
        all.insert(name, PatternEntry { topic: Arc::clone(&topic), creator });
        self.count.store(all.len(), Ordering::SeqCst);
        Some(topic)
    }

    /// Removes a pattern that has no subscribers left.
    pub(super) fn forget(&self, topic: &Topic) {
        let mut all = self.all.write();
        let mut state = topic.state.lock();
        if !state.shards.is_empty() || state.gone {
            return;
        }
        state.gone = true;
        all.remove(&topic.name);
        self.count.store(all.len(), Ordering::SeqCst);
    }

    /// Returns the patterns that match a topic name.
    pub(super) fn matching(&self, name: &str) -> Vec<Arc<Topic>> {
        if self.count.load(Ordering::SeqCst) == 0 {
            return Vec::new();
        }
        let fits = |it: &&Arc<Topic>| it.pattern.as_ref().is_some_and(|it| it.matches(name));
        self.all.read().values().map(|it| &it.topic).filter(fits).cloned().collect()
    }

    /// Enqueues a message on the shards of the subscribers of matching patterns.
    pub(super) fn enqueue_on_shards(&self, publication: &Publication, fanout: &Arc<Fanout>) {
        for pattern in self.matching(&publication.topic) {
            let publication = Arc::new(publication.by(&pattern.name));
            for (shard, _) in &pattern.state.lock().shards {
                shard.push(pattern.id, &publication, fanout);
            }
        }
    }

    /// Returns all patterns.
    pub(super) fn list(&self) -> Vec<Arc<Topic>> {
        self.all.read().values().map(|it| Arc::clone(&it.topic)).collect()
    }
}
