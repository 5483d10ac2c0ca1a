//! Mirrors: read-only copies of topics that another server owns, at the same positions, so that a
//! client can move between edge servers without a gap. Without I/O.
//!
//! A mirror is a read-through cache: it has the topics that were asked for here. Each publication
//! names the position before it (log matching, as in Raft). One that does not match waits while the
//! topic is synchronized: the owner is asked what follows its position, many topics at a time.
//!
//! `requests` is how callers wait for a topic, `queue` has the topics to ask for, `owner` answers,
//! and `mirrored_topic` applies publications and answers.

mod mirrored_topic;
mod owner;
mod queue;
mod requests;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::sync::mpsc;

use self::mirrored_topic::MirroredTopic;
pub use self::owner::{HistoryQuery, HistoryTail, SequencedPublication};
use self::queue::{PendingSync, SyncQueue};
use self::requests::SyncRequest;
pub(super) use self::requests::{SyncPriority, SyncRequests};
use super::Hub;
use super::fanout::{Fanout, FanoutCompletion};
use super::namespace::TopicNamespace;
use super::notices::UNREACHABLE;
use super::position::Position;
use super::publication::{About, Publication, PublicationKind};
use super::publish_error::PublishError;
use super::topic::Topic;

/// The only writer of a mirrored namespace. It has one batch of queries under way at most.
#[derive(Debug)]
pub struct TopicMirror {
    hub: Hub,
    namespace: Arc<TopicNamespace>,
    requests: mpsc::Receiver<SyncRequest>,
    queue: SyncQueue,
    /// The batch that is under way, with the position that each topic had.
    asked: Vec<(PendingSync, Position)>,
    /// Whether patterns got a gap since the last answer of the owner.
    patterns_told: bool,
}

impl Hub {
    /// Makes a namespace a mirror, before the hub is used. `None` if it does not exist or is one.
    pub fn mirror(&self, namespace: &str) -> Option<TopicMirror> {
        let (namespace, (sender, requests)) = (Arc::clone(self.namespace(namespace)?), SyncRequests::new());
        namespace.mirror.set(sender).ok()?;
        let (queue, asked) = Default::default();
        Some(TopicMirror { hub: self.clone(), namespace, requests, queue, asked, patterns_told: false })
    }
}

impl TopicMirror {
    /// Takes a publication of the owner in this namespace. Waits while too many are on their way.
    ///
    /// # Errors
    /// If the rules of this server refuse it. Its subscribers are notified of a gap then.
    pub async fn receive(&mut self, publication: SequencedPublication) -> Result<(), PublishError> {
        let permit =
            Arc::clone(&self.hub.0.in_flight).acquire_owned().await.map_err(|_| PublishError::Stopped)?;
        let fanout = self.hub.fanout(FanoutCompletion { receipt: None, _permit: Some(permit) });
        let (name, checked) =
            (&publication.request.topic, self.hub.check_content(&publication.request).map(drop));
        match checked {
            Ok(()) => self.deliver_to_patterns(&publication, &fanout),
            Err(_) => self.report_unreachable(self.namespace.patterns.matching(name)),
        }
        if let Some(topic) = self.hub.0.table.get(name)
            && MirroredTopic::lock(&self.hub, &topic, &fanout).is_some_and(|mut it| !it.append(&publication))
        {
            self.queue.hold(&topic, publication);
        }
        checked
    }

    /// A pattern has no history, so it gets each publication when it arrives.
    fn deliver_to_patterns(&self, publication: &SequencedPublication, fanout: &Arc<Fanout>) {
        let SequencedPublication { request, stamp } = publication.clone();
        let about = About { ephemeral: request.ephemeral, ..About::new(request.tags, request.from) };
        let (name, at) = (request.topic.into(), (stamp.position, self.hub.next_sequence()));
        let publication =
            Publication::new(PublicationKind::Message, &name, at, stamp.at_ms, request.data, about);
        self.namespace.patterns.enqueue_on_shards(&publication, fanout);
    }

    /// Waits until a caller of the hub needs a topic, and queues it. Cancelling this loses nothing.
    pub async fn queue_request(&mut self) {
        if let Some(SyncRequest { topic, priority, done }) = self.requests.recv().await
            && !self.has_given_up()
        {
            self.queue.add_waiter(&topic, priority, done);
        }
    }

    /// Queues all topics, behind those that somebody waits for (anti-entropy). The owner keeps a
    /// topic that it is asked for as long as its `topics.linger`.
    pub fn queue_all(&mut self) {
        self.queue.check_later(self.topics());
    }

    /// Notes that publications of the owner may not have arrived. Topics catch up from its
    /// histories; patterns have a gap.
    pub fn note_loss(&mut self) {
        self.report_unreachable(self.namespace.patterns.list());
        self.patterns_told = true;
        self.queue_all();
    }

    /// Begins a batch of at most `limit` queries for [`Hub::history_tail`] of the owner. What was
    /// not answered of the last batch comes first.
    pub fn next_queries(&mut self, limit: usize) -> Vec<HistoryQuery> {
        let unanswered = std::mem::take(&mut self.asked).into_iter().map(|(sync, _)| sync);
        let room = limit.saturating_sub(unanswered.len());
        let queued = std::iter::from_fn(|| self.queue.pop()).filter(|sync| !sync.topic.state.lock().gone);
        for sync in unanswered.chain(queued.take(room)) {
            let since = sync.topic.position(sync.topic.state.lock().history.offset());
            self.asked.push((sync, since));
        }
        self.asked
            .iter()
            .map(|(sync, since)| HistoryQuery { topic: sync.topic.name.to_string(), since: *since })
            .collect()
    }

    /// Applies the answers to the first queries of the batch; `None` if the owner has refused one.
    /// Returns the number of gaps that subscribers were notified of.
    pub fn apply(&mut self, tails: Vec<Option<HistoryTail>>) -> usize {
        self.patterns_told = false;
        if self.namespace.owner_unreachable.swap(false, Ordering::SeqCst) {
            self.queue_all();
        }
        let (fanout, mut gaps) = (self.hub.fanout(FanoutCompletion::default()), 0);
        for ((sync, since), tail) in self.asked.drain(..tails.len().min(self.asked.len())).zip(tails) {
            let Some(mut topic) = MirroredTopic::lock(&self.hub, &sync.topic, &fanout) else { continue };
            match tail {
                Some(tail) => topic.synchronize(since, &tail, (&sync.held, self.queue.held(&sync.topic))),
                None => topic.note_refusal(&sync.held),
            }
            self.queue.retry_held(&sync.topic, |publication| topic.append(publication));
            gaps += topic.gaps;
            drop(topic);
            sync.finish();
        }
        gaps
    }

    /// Tells all subscribers that the owner cannot be reached, and lets nobody wait for it until it
    /// answers again. Positions stay valid. Returns `false` if they have been told already.
    pub fn give_up(&mut self) -> bool {
        (self.queue, self.asked) = Default::default();
        let is_news = !self.namespace.owner_unreachable.swap(true, Ordering::SeqCst);
        if is_news {
            self.report_unreachable(self.topics());
        }
        if !std::mem::replace(&mut self.patterns_told, true) {
            self.report_unreachable(self.namespace.patterns.list());
        }
        is_news
    }

    /// Whether the owner has not answered since [`TopicMirror::give_up`].
    pub fn has_given_up(&self) -> bool {
        self.namespace.is_owner_unreachable()
    }

    fn topics(&self) -> Vec<Arc<Topic>> {
        self.hub.0.table.select(|topic| Arc::ptr_eq(&topic.namespace, &self.namespace))
    }

    fn report_unreachable(&self, topics: Vec<Arc<Topic>>) {
        topics.iter().for_each(|topic| self.hub.notify_gap(topic, &topic.state.lock(), 0, UNREACHABLE));
    }
}
