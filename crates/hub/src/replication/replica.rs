//! The copy of volatile topics on a standby. It needs no options and no timers: the primary says
//! what has expired.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::record::{TopicChanges, TopicRecord};

/// The positions and histories of the topics of another hub.
#[derive(Debug, Default)]
pub struct TopicReplica {
    topics: BTreeMap<String, TopicRecord>,
    /// The topics that the next primary has yet to take, the largest first.
    leaving: Vec<TopicRecord>,
}

impl TopicReplica {
    /// Applies the next changes of the primary. None may be left out or repeated.
    pub fn apply(&mut self, changes: TopicChanges) {
        for TopicRecord { name, epochs, kept, publications } in changes.topics {
            if epochs.is_empty() {
                self.topics.remove(&name);
                continue;
            }
            let copy = self.topics.entry(name).or_default();
            copy.epochs = epochs;
            copy.publications.extend(publications);
            copy.publications.drain(..copy.publications.len().saturating_sub(kept));
            copy.publications.shrink_to(kept.saturating_mul(4));
        }
    }

    /// Removes topics for the next primary, until they have about `bytes` of JSON. The smallest
    /// come first, so that a few long histories cannot cost all other topics their positions.
    pub fn take_page(&mut self, bytes: usize) -> TopicChanges {
        if self.leaving.is_empty() {
            let topics = std::mem::take(&mut self.topics).into_iter();
            self.leaving = topics.map(|(name, copy)| TopicRecord { name, ..copy }).collect();
            self.leaving.sort_by_cached_key(|record| Reverse(record.bytes()));
        }
        TopicChanges::collect(bytes, || self.leaving.pop())
    }
}
