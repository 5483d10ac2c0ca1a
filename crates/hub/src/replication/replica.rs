//! The copy of volatile topics on a standby. It needs no options and no timers: the primary says
//! what has expired.

use std::collections::BTreeMap;

use super::record::{TopicChanges, TopicRecord};

/// The positions and histories of the topics of another hub.
#[derive(Debug, Default)]
pub struct TopicReplica(BTreeMap<String, TopicRecord>);

impl TopicReplica {
    /// Applies the next changes of the primary. None may be left out or repeated.
    pub fn apply(&mut self, changes: TopicChanges) {
        for TopicRecord { name, epochs, kept, publications } in changes.topics {
            if epochs.is_empty() {
                self.0.remove(&name);
                continue;
            }
            let copy = self.0.entry(name).or_default();
            copy.epochs = epochs;
            copy.publications.extend(publications);
            copy.publications.drain(..copy.publications.len().saturating_sub(kept));
            copy.publications.shrink_to(kept.saturating_mul(4));
        }
    }

    /// Removes topics for the next primary, until they have about `bytes` of JSON.
    pub fn take_page(&mut self, bytes: usize) -> TopicChanges {
        TopicChanges::collect(bytes, || self.0.pop_first().map(|(name, copy)| TopicRecord { name, ..copy }))
    }
}
