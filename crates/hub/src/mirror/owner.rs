//! What the owner of a topic tells its mirrors.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::Hub;
use crate::durable_history::PublicationRecord;
use crate::history::HistoryBuffer;
use crate::outlet::PublicationStamp;
use crate::position::Position;
use crate::publication::Publication;
use crate::publish_request::PublishRequest;
use crate::subscribe::SubscribeError;
use crate::topic::{Topic, TopicState};

/// A publication with its place in the topic.
#[derive(Clone, Debug)]
pub struct SequencedPublication {
    /// What was published.
    pub request: PublishRequest,
    /// Where and when.
    pub stamp: PublicationStamp,
}

/// Asks the owner of a topic what follows a position.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct HistoryQuery {
    /// The topic.
    pub topic: String,
    /// The position of the mirror.
    pub since: Position,
}

/// The answer to a [`HistoryQuery`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct HistoryTail<P = SequencedPublication> {
    /// Whether the position of the mirror belongs to another history.
    pub diverged: bool,
    /// The position of the topic.
    pub end: Position,
    /// The newest of the publications that the mirror lacks, oldest first. Older ones are lost.
    pub publications: Vec<P>,
}

impl Hub {
    /// Answers a mirror, with at most `bytes` of the history as `history_bytes` counts them. The
    /// topic is kept for `linger`, because its positions would jump after an eviction.
    ///
    /// # Errors
    /// If the topic is not available. The last quarter of `topics_max` is not for mirrors: clients
    /// of edges must not use up the topics of this server.
    pub async fn history_tail(
        &self,
        query: &HistoryQuery,
        bytes: usize,
    ) -> Result<HistoryTail, SubscribeError> {
        let (table, max) = (&self.0.table, self.0.options.topics_max);
        if table.count() >= max - max / 4 && table.get(&query.topic).is_none() {
            return Err(SubscribeError::TooMany);
        }
        self.preload(std::slice::from_ref(&query.topic)).await;
        loop {
            let topic = self.topic(&query.topic)?;
            let mut state = topic.state.lock();
            if state.gone {
                continue;
            }
            self.load(&topic, &mut state);
            self.postpone_eviction(&topic, &mut state);
            self.mark_observed(&topic, &mut state);
            let after = if topic.has_reached(&state, query.since) { query.since.offset } else { 0 };
            let stored = self.read_through(&topic, &state, after, usize::MAX);
            return Ok(tail(&topic, (&state, stored.as_ref().unwrap_or(&state.history)), query.since, bytes));
        }
    }
}

fn tail(
    topic: &Topic,
    (state, history): (&TopicState, &HistoryBuffer),
    since: Position,
    bytes: usize,
) -> HistoryTail {
    let sequenced = |it: &Arc<Publication>| {
        let after = topic.position(it.position.offset - 1);
        let stamp = PublicationStamp { after, position: it.position, at_ms: it.at_ms };
        SequencedPublication { request: PublicationRecord::of(it).into_request(&topic.name), stamp }
    };
    let diverged = !topic.has_reached(state, since);
    let newest_first = history.entries().rev().take(history.recoverable_within(bytes));
    let lacking = newest_first.take_while(|it| diverged || it.position.offset > since.offset);
    let mut publications: Vec<_> = lacking.map(sequenced).collect();
    publications.reverse();
    HistoryTail { diverged, end: topic.position(history.offset()), publications }
}
