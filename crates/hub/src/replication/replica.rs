//! The copy of volatile topics on a standby. It needs no options and no timers: the primary says
//! what has expired.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::record::{TopicChanges, TopicRecord};

/// The positions and histories of the topics of another hub.
#[derive(Debug, Default)]
pub struct TopicReplica {
    topics: BTreeMap<String, TopicRecord>,
    /// The topics that the next primary has yet to take, each with its turn, the last one first.
    leaving: Vec<(usize, TopicRecord)>,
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

    /// Removes topics for the next primary, until they have about `bytes` of JSON.
    pub fn take_page(&mut self, bytes: usize) -> TopicChanges {
        if self.leaving.is_empty() {
            self.line_up();
        }
        TopicChanges::collect(bytes, || Some(self.leaving.pop()?.1))
    }

    /// Fair queuing, because the next primary may not have time for all. Each namespace has two
    /// queues, of topics with a history and without, and all queues advance by the same bytes. So a
    /// mere subscriber cannot crowd histories out with empty topics. The smallest come first in
    /// each, so that a few long histories cannot cost all other topics their positions.
    fn line_up(&mut self) {
        let all =
            std::mem::take(&mut self.topics).into_iter().map(|(name, copy)| TopicRecord { name, ..copy });
        self.leaving = all.map(|record| (record.bytes(), record)).collect();
        self.leaving.sort_unstable_by_key(|(bytes, _)| *bytes);
        let mut queues = BTreeMap::new();
        for (turn, record) in &mut self.leaving {
            let queued =
                queues.entry((record.name.split(':').next(), record.publications.is_empty())).or_insert(0);
            *queued += *turn;
            *turn = *queued;
        }
        self.leaving.sort_unstable_by_key(|(turn, _)| Reverse(*turn));
    }
}
