//! Sends the queries of a mirror to its owner: retries, the time at which it gives up, and the
//! renewal of its topics there.

use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, OptionFuture};
use tokio::time::{Instant, sleep, timeout};

use crate::connection::NatsConnection;
use crate::history_reader::QUERIES_MAX;
use crate::receive_window::PATIENCE_HEARTBEATS;
use crate::wire::{Encoded, HistoryAnswer, decode_publication};
use hub::{HistoryTail, Hub, SequencedPublication, TopicMirror};

/// The pause after a request has failed.
const RETRY: Duration = Duration::from_millis(100);

/// How long an answer may take. The time doubles after each timeout (exponential backoff): on a
/// slow link, asking again for an answer that is still on its way would never end.
const ANSWER_WAIT: Duration = Duration::from_secs(2);
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(32);

/// How long a doubled time is kept after the last request that needed it.
const BACKOFF_KEPT: Duration = Duration::from_secs(60);

/// What a query takes beside the name of its topic.
const QUERY_BYTES: usize = 64;

/// Yields the answer, and the time that the request has taken. A probe is not timed.
type Request = BoxFuture<'static, (Option<HistoryAnswer>, Option<Duration>)>;

pub(crate) struct NatsMirror {
    pub(crate) topics: TopicMirror,
    connection: NatsConnection,
    namespace: String,
    query_bytes_max: usize,
    request: Option<Request>,
    /// A longer time for answers, and since when.
    backoff: Option<(Duration, Instant)>,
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
            backoff: None,
            // Nothing else would tell patterns that there never was an owner.
            give_up_ms: Some(end_of_patience_ms(connection)),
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
                Some((answer, took)) = OptionFuture::from(self.request.as_mut()) => {
                    self.request = None;
                    if let Some(took) = took.filter(|took| *took >= ANSWER_WAIT) {
                        self.backoff = Some((ANSWER_WAIT_MAX.min(2 * took), Instant::now()));
                    }
                    match answer {
                        Some(answer) => return answer,
                        None => self.note_failure(),
                    }
                }
            }
        }
    }

    /// An owner that is in doubt is probed also without queries.
    fn next_request(&mut self) -> Option<Request> {
        let limit = (self.connection.segment_bytes_max() / self.query_bytes_max).clamp(1, QUERIES_MAX);
        let queries = self.topics.next_queries(limit);
        if queries.is_empty() && self.give_up_ms.is_none() {
            return None;
        }
        let (connection, subject) =
            (self.connection.clone(), self.connection.history_subject(&self.namespace));
        let wait = if queries.is_empty() { ANSWER_WAIT } else { self.answer_wait() };
        let request = async move {
            let began = Instant::now();
            let answer = timeout(wait, connection.request(subject, &queries)).await.ok().flatten();
            let took = (!queries.is_empty()).then(|| began.elapsed());
            if answer.is_none() {
                sleep(RETRY).await;
            }
            (answer, took)
        };
        Some(request.boxed())
    }

    fn note_failure(&mut self) {
        let (now_ms, deadline_ms) = (self.connection.now_ms(), end_of_patience_ms(&self.connection));
        if now_ms >= *self.give_up_ms.get_or_insert(deadline_ms) && self.topics.give_up() {
            tracing::warn!(
                namespace = self.namespace,
                "no server that exports this mirrored namespace answers"
            );
            self.connection.metrics.gaps.inc();
        }
    }

    fn answer_wait(&self) -> Duration {
        self.backoff.filter(|(_, since)| since.elapsed() < BACKOFF_KEPT).map_or(ANSWER_WAIT, |(wait, _)| wait)
    }

    /// Reports how many servers are heard to export the namespace.
    pub(crate) fn note_owners(&self, heard: usize) {
        let owners = if self.topics.has_given_up() { 0 } else { heard.max(1) as i64 };
        let gauge = self.connection.metrics.mirror_owners.with_label_values(&[&self.namespace]);
        if owners > gauge.get().max(1) {
            tracing::error!(
                namespace = self.namespace,
                owners,
                "several servers export this mirrored namespace, so its histories are wrong: keep one in topics.nats.export"
            );
        }
        gauge.set(owners);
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

    /// Notes that publications may not have arrived. That is a gap unless the owner answers now,
    /// or within the usual time if one `is_awaited` that has not timed out.
    pub(crate) fn note_loss(&mut self, is_awaited: bool) {
        self.give_up_ms = match is_awaited {
            true => self.give_up_ms.or(Some(end_of_patience_ms(&self.connection))),
            false => Some(self.connection.now_ms()),
        };
        self.topics.note_loss();
    }

    /// Notes that the owner has restarted, or has another leader. That may have publications which
    /// the last one did not send.
    pub(crate) fn note_new_origin(&mut self) {
        if self.backoff.take().is_some() {
            // The request may have gone to the former owner, and would be waited for long.
            self.request = None;
        }
        self.give_up_ms = Some(end_of_patience_ms(&self.connection));
        self.topics.queue_all();
    }

    pub(crate) fn renew_if_due(&mut self) {
        if self.renew_ms.take_if(|due_ms| *due_ms <= self.connection.now_ms()).is_some() {
            self.topics.queue_all();
        }
    }
}

impl Drop for NatsMirror {
    fn drop(&mut self) {
        // Fails if it has never been reported.
        let _ = self.connection.metrics.mirror_owners.remove_label_values(&[&self.namespace]);
    }
}

fn end_of_patience_ms(connection: &NatsConnection) -> u64 {
    connection.now_ms() + PATIENCE_HEARTBEATS * connection.heartbeat.as_millis() as u64
}

fn decode(tail: &HistoryTail<Encoded>) -> Option<HistoryTail> {
    let sequenced = |encoded: &Encoded| {
        let (request, stamp) = decode_publication(encoded)?;
        Some(SequencedPublication { request, stamp: stamp? })
    };
    let publications = tail.publications.iter().map(sequenced).collect::<Option<_>>()?;
    Some(HistoryTail { diverged: tail.diverged, end: tail.end, publications })
}
