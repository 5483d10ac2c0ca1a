//! The replicated state of a topic: its position and the end of its history.

use std::collections::VecDeque;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::Hub;
use crate::durable_history::PublicationRecord;
use crate::position::Position;
use crate::publication::Publication;
use crate::topic::Topic;

/// The most of one history that is replicated, because a record is never split. Counted like
/// `history_bytes`: about 4 MiB of data.
const HISTORY_BYTES_MAX: usize = 8 << 20;

/// Roughly what a record takes beside its name and publications.
const RECORD_BYTES: usize = 64;

/// Changes of topics on their way to a standby, or a page of its copy. The format is JSON.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct TopicChanges {
    pub(super) topics: Vec<TopicRecord>,
}

impl TopicChanges {
    /// Takes records until they have about so many bytes.
    pub(super) fn collect(mut room: usize, mut next: impl FnMut() -> Option<TopicRecord>) -> Self {
        let mut topics = Vec::new();
        while room > 0
            && let Some(record) = next()
        {
            room = room.saturating_sub(record.bytes());
            topics.push(record);
        }
        Self { topics }
    }

    /// The number of topics.
    pub fn count(&self) -> usize {
        self.topics.len()
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct TopicRecord {
    pub(super) name: String,
    /// The last position of each epoch in the history, the oldest first. Empty for a topic that was
    /// evicted.
    pub(super) epochs: Vec<Position>,
    /// The length of the history, with the publications of earlier records.
    pub(super) kept: usize,
    /// The end of the history, the oldest first.
    pub(super) publications: VecDeque<Box<RawValue>>,
}

impl TopicRecord {
    /// Roughly its size as JSON.
    pub(super) fn bytes(&self) -> usize {
        RECORD_BYTES + self.name.len() + self.publications.iter().map(|line| line.get().len()).sum::<usize>()
    }

    /// Describes what has changed since the last record of a topic in a replication slot.
    pub(super) fn take(topic: &Topic, slot: usize) -> Self {
        let (name, mut state) = (topic.name.to_string(), topic.state.lock());
        if state.gone {
            return Self { name, ..Self::default() };
        }
        let (offset, kept) = (state.history.offset(), state.history.recoverable_within(HISTORY_BYTES_MAX));
        let sent = std::mem::replace(&mut state.replication[slot].sent, offset);
        let newest_first = state.history.entries().rev().take(kept);
        let unsent: Vec<_> = newest_first.take_while(|it| it.position.offset > sent).cloned().collect();
        drop(state);
        // A history has no holes: it ends at a publication that JSON cannot represent.
        let lines: Vec<_> = unsent.iter().map_while(encode).collect();
        let kept = if lines.len() < unsent.len() { lines.len() } else { kept };
        let epochs = topic.epoch_ends(offset - kept as u64..=offset);
        Self { name, epochs, kept, publications: lines.into_iter().rev().collect() }
    }

    /// Creates the topic in a new hub, if that replicates its namespace and has room for it.
    pub(super) fn restore(self, hub: &Hub) {
        let is_wanted = hub.namespace(&self.name).is_some_and(|namespace| namespace.is_replicated());
        let Some(&Position { offset, .. }) = self.epochs.last().filter(|_| is_wanted) else { return };
        let Ok(topic) = hub.topic(&self.name) else { return };
        if !topic.foreign_epochs.read().is_empty() {
            return;
        }
        *topic.foreign_epochs.write() = self.epochs.into();
        let decode = |(offset, line): (u64, Box<RawValue>)| {
            Some(PublicationRecord::read(line.get().as_bytes())?.into_publication(&topic, offset))
        };
        let newest_first = (1..=offset).rev().zip(self.publications.into_iter().rev());
        let mut publications: Vec<_> = newest_first.map_while(decode).collect();
        publications.reverse();
        let mut state = topic.state.lock();
        hub.fill_history(&topic, &mut state, publications, offset);
        hub.schedule_idle_check(&topic, &mut state);
    }
}

fn encode(publication: &Arc<Publication>) -> Option<Box<RawValue>> {
    serde_json::from_slice(&PublicationRecord::of(publication).write().ok()?).ok()
}
