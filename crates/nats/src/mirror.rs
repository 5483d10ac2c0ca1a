//! Sends the queries of a mirror to its owner: retries, the time at which it gives up, and the
//! renewal of its topics there.

use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, OptionFuture};
use tokio::time::sleep;

use crate::connection::NatsConnection;
use crate::history_reader::QUERIES_MAX;
use crate::receive_window::PATIENCE_HEARTBEATS;
use crate::wire::{Encoded, HistoryAnswer, decode_publication};
use hub::{HistoryTail, Hub, SequencedPublication, TopicMirror};

/// The pause after a request has failed.
const RETRY: Duration = Duration::from_millis(100);

/// What a query takes beside the name of its topic.
const QUERY_BYTES: usize = 64;

pub(crate) struct NatsMirror {
    pub(crate) topics: TopicMirror,
    connection: NatsConnection,
    namespace: String,
    query_bytes_max: usize,
    request: Option<BoxFuture<'static, Option<HistoryAnswer>>>,
    /// While the owner is in doubt: from when a failed request is a gap.
    give_up_ms: Option<u64>,
    /// When all topics are queried again, so that the owner does not evict them.
    renew_ms: Option<u64>,
}

impl NatsMirror {
    /// `None` if the hub has no such namespace.
    pub(crate) fn new(connection: &NatsConnection, namespace: &str, hub: &Hub) -> Option<Self> {
        Some(Self {
            topics: hub.mirror(namespace)?,
            connection: connection.clone(),
            namespace: namespace.to_owned(),
            query_bytes_max: hub.options().name_max.saturating_add(QUERY_BYTES),
            request: None,
            give_up_ms: None,
            renew_ms: None,
        })
    }

    /// Sends queries as they become due, until the owner answers. Cancelling this loses nothing.
    pub(crate) async fn answered(&mut self) -> HistoryAnswer {
        loop {
            if self.request.is_none() {
                self.request = self.next_request();
            }
            tokio::select! {
                () = self.topics.queue_request() => {}
                Some(answer) = OptionFuture::from(self.request.as_mut()) => {
                    self.request = None;
                    match answer {
                        Some(answer) => return answer,
                        None => self.note_failure(),
                    }
                }
            }
        }
    }

    /// An owner that is in doubt is probed also without queries.
    fn next_request(&mut self) -> Option<BoxFuture<'static, Option<HistoryAnswer>>> {
        let limit = (self.connection.segment_bytes_max() / self.query_bytes_max).clamp(1, QUERIES_MAX);
        let queries = self.topics.next_queries(limit);
        if queries.is_empty() && self.give_up_ms.is_none() {
            return None;
        }
        let (connection, subject) =
            (self.connection.clone(), self.connection.history_subject(&self.namespace));
        let request = async move {
            let answer = connection.request(subject, &queries).await;
            if answer.is_none() {
                sleep(RETRY).await;
            }
            answer
        };
        Some(request.boxed())
    }

    fn note_failure(&mut self) {
        let (now_ms, deadline_ms) = (self.connection.now_ms(), self.end_of_patience_ms());
        if now_ms >= *self.give_up_ms.get_or_insert(deadline_ms) && self.topics.give_up() {
            tracing::warn!(
                namespace = self.namespace,
                "no server that exports this mirrored namespace answers"
            );
            self.connection.metrics.gaps.inc();
        }
    }

    fn end_of_patience_ms(&self) -> u64 {
        self.connection.now_ms() + PATIENCE_HEARTBEATS * self.connection.heartbeat.as_millis() as u64
    }

    pub(crate) fn apply(&mut self, HistoryAnswer { tails, linger_ms, .. }: HistoryAnswer) {
        let renew_ms = self.connection.now_ms() + linger_ms / 3;
        (self.give_up_ms, self.renew_ms) = (None, Some(renew_ms.min(self.renew_ms.unwrap_or(u64::MAX))));
        let gaps = self.topics.apply(tails.into_iter().map(|tail| decode(&tail?)).collect());
        self.connection.metrics.fetches.inc();
        if gaps > 0 {
            tracing::warn!(
                namespace = self.namespace,
                gaps,
                "the owner's histories do not continue mirrored topics"
            );
            self.connection.metrics.gaps.inc_by(gaps as u64);
        }
    }

    /// Notes that publications may not have arrived. That is a gap unless the owner answers now.
    pub(crate) fn note_loss(&mut self) {
        self.give_up_ms = Some(self.connection.now_ms());
        self.topics.note_loss();
    }

    /// Notes that the owner has restarted, or has another leader. That may have publications which
    /// the last one did not send.
    pub(crate) fn note_new_origin(&mut self) {
        self.give_up_ms = Some(self.end_of_patience_ms());
        self.topics.queue_all();
    }

    pub(crate) fn renew_if_due(&mut self) {
        if self.renew_ms.take_if(|due_ms| *due_ms <= self.connection.now_ms()).is_some() {
            self.topics.queue_all();
        }
    }
}

fn decode(tail: &HistoryTail<Encoded>) -> Option<HistoryTail> {
    let sequenced = |encoded: &Encoded| {
        let (request, stamp) = decode_publication(encoded)?;
        Some(SequencedPublication { request, stamp: stamp? })
    };
    let publications = tail.publications.iter().map(sequenced).collect::<Option<_>>()?;
    Some(HistoryTail { diverged: tail.diverged, end: tail.end, publications })
}
