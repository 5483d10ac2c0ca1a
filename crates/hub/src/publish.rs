//! Publishing: validates a message, appends it to the history, and starts its fan-out.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, oneshot};

use super::Hub;
use super::durable_history::{PendingPublish, PublicationRecord};
use super::fanout::{Fanout, FanoutCompletion};
use super::namespace::TopicNamespace;
use super::notices::LAGGED;
use super::outlet::PublicationStamp;
use super::position::Position;
use super::publication::{About, Publication, PublicationKind};
use super::publish_error::{PublishError, TAG_BYTES_MAX, TAGS_MAX};
use super::publish_request::PublishRequest;
use super::topic::{Topic, TopicState};
use protocol::{Payload, is_topic_name};

/// The result of a successful publish.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PublishReceipt {
    /// The position in the topic.
    pub position: Position,
    /// The number of subscribers that the publication was queued for.
    pub delivered: usize,
}

/// A valid message that has its place among the publications on their way.
#[derive(Debug)]
pub struct PreparedPublication(PublishRequest, OwnedSemaphorePermit);

/// A publication on its way to the subscribers. It arrives also if this is dropped.
#[derive(Debug)]
pub struct StartedPublication {
    position: Position,
    goes_to_standby: bool,
    delivered: oneshot::Receiver<usize>,
    _pending: Option<PendingPublish>,
    /// Its place among the publications on their way, if the fan-out does not have it.
    _permit: Option<OwnedSemaphorePermit>,
}

impl StartedPublication {
    /// Waits until it is queued for every subscriber, 10 seconds at most: `delivered` is 0 then.
    pub async fn delivered(self) -> PublishReceipt {
        let delivered = tokio::time::timeout(DELIVERED_WAIT, self.delivered).await;
        let delivered = delivered.ok().and_then(Result::ok).unwrap_or(0);
        PublishReceipt { position: self.position, delivered }
    }
}

/// Whether a publication was made on this server.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum PublishedBy {
    Local,
    Remote,
}

/// How long a publisher waits for the number of deliveries.
const DELIVERED_WAIT: Duration = Duration::from_secs(10);

impl Hub {
    /// Publishes a message. Returns once it is queued for every subscriber and, with a durable
    /// history, is on disk; on a cluster, once each standby has it.
    ///
    /// # Errors
    /// If the topic is not available, the data is too long, or the history cannot be written.
    pub async fn publish(&self, request: PublishRequest) -> Result<PublishReceipt, PublishError> {
        self.publish_prepared(self.prepare(request).await?).await
    }

    /// Validates a message, and waits for all that must precede its publication. Places among the
    /// publications on their way are given in the order of the calls.
    ///
    /// # Errors
    /// If the topic is not available, or the data is too long.
    pub async fn prepare(&self, request: PublishRequest) -> Result<PreparedPublication, PublishError> {
        let permit = tokio::task::unconstrained(self.admit(&request)).await?;
        if request.ephemeral {
            // Its position is that of the last one that is kept.
            self.preload(std::slice::from_ref(&request.topic)).await;
        }
        Ok(PreparedPublication(request, permit))
    }

    /// The rest of [`Hub::publish`]. The order of the publication is settled before this waits.
    ///
    /// # Errors
    /// If the history cannot be written.
    pub async fn publish_prepared(
        &self,
        prepared: PreparedPublication,
    ) -> Result<PublishReceipt, PublishError> {
        let started = self.start_prepared(prepared).await?;
        if started.goes_to_standby && !self.replicated().await {
            return Err(PublishError::NotReplicated);
        }
        Ok(started.delivered().await)
    }

    /// Publishes a message without waiting for its subscribers or a standby. Publications that are
    /// started one after the other arrive in this order. While too many are on their way, this
    /// waits for them ([`crate::TopicOptions::in_flight_max`]).
    ///
    /// # Errors
    /// As for [`Hub::publish`].
    pub async fn start_publication(
        &self,
        request: PublishRequest,
    ) -> Result<StartedPublication, PublishError> {
        self.start_prepared(self.prepare(request).await?).await
    }

    async fn start_prepared(
        &self,
        prepared: PreparedPublication,
    ) -> Result<StartedPublication, PublishError> {
        let PreparedPublication(request, permit) = prepared;
        let kept_in = self.namespace(&request.topic).filter(|_| !request.ephemeral);
        let (durable, goes_to_standby) =
            kept_in.map_or((false, false), |it| (it.options().durable, it.is_replicated()));
        let (receipt, delivered) = oneshot::channel();
        if durable {
            let (position, pending) = self.append(request, receipt).await?;
            return Ok(StartedPublication {
                position,
                goes_to_standby,
                delivered,
                _pending: Some(pending),
                _permit: Some(permit),
            });
        }
        let completion = FanoutCompletion { receipt: Some(receipt), _permit: Some(permit) };
        let position = self.publish_here(request, PublishedBy::Local, completion)?;
        Ok(StartedPublication { position, goes_to_standby, delivered, _pending: None, _permit: None })
    }

    /// Validates a request, and waits for a place among the publications on their way.
    pub(super) async fn admit(&self, request: &PublishRequest) -> Result<OwnedSemaphorePermit, PublishError> {
        self.check(request)?;
        Arc::clone(&self.0.in_flight).acquire_owned().await.map_err(|_| PublishError::Stopped)
    }

    /// Validates a request.
    pub(super) fn check(&self, request: &PublishRequest) -> Result<(), PublishError> {
        match self.check_content(request)?.is_mirror() {
            true => Err(PublishError::Mirror(request.topic.clone())),
            false => Ok(()),
        }
    }

    /// Validates the name, the tags and the data of a request. Returns its namespace.
    pub(super) fn check_content(&self, request: &PublishRequest) -> Result<&TopicNamespace, PublishError> {
        if !is_topic_name(&request.topic) {
            return Err(PublishError::Name(request.topic.clone()));
        }
        let namespace = self.require_namespace(&request.topic)?;
        let long = |(name, text): (&String, &String)| name.len() + text.len() > TAG_BYTES_MAX;
        if request.tags.len() > TAGS_MAX || request.tags.iter().any(long) {
            return Err(PublishError::Tags);
        }
        request.data.as_raw().check_portable().map_err(PublishError::NotPortable)?;
        let (bytes, limit) = (request.data.len(), namespace.options().max_size.0);
        if bytes > limit { Err(PublishError::TooLarge { bytes, limit }) } else { Ok(namespace) }
    }

    /// Publishes without writing to the store.
    pub(super) fn publish_here(
        &self,
        request: PublishRequest,
        origin: PublishedBy,
        end: FanoutCompletion,
    ) -> Result<Position, PublishError> {
        let fanout = self.fanout(end);
        loop {
            let topic = self.topic(&request.topic)?;
            let mut state = topic.state.lock();
            if state.gone {
                continue;
            }
            if self.is_closed() {
                return Err(PublishError::Stopped);
            }
            let (offset, now_ms) = (state.history.offset(), self.0.deps.clock.now_ms());
            if let (Some(outlet), PublishedBy::Local) = (&self.0.deps.outlet, origin) {
                let position = topic.position(offset + u64::from(!request.ephemeral));
                let stamp = PublicationStamp { after: topic.position(offset), position, at_ms: now_ms };
                outlet.forward(topic.namespace.name(), &request, stamp);
            }
            let about = About { except: request.except, ..About::new(request.tags, request.from) };
            let publication = if request.ephemeral {
                self.publish_ephemeral(&topic, &mut state, now_ms, request.data, about, &fanout)
            } else {
                self.publish_locked(&topic, &mut state, (offset + 1, now_ms), request.data, about, &fanout)
            };
            topic.namespace.patterns.enqueue_on_shards(&publication, &fanout);
            return Ok(publication.position);
        }
    }

    /// Starts the fan-out of a persisted publication. On completion its publisher, if it still
    /// waits, gets the count.
    pub(super) fn fanout_for_publisher(
        &self,
        id: Option<u64>,
        permit: Option<OwnedSemaphorePermit>,
    ) -> Arc<Fanout> {
        let receipt = id.and_then(|id| self.0.pending_publishes.lock().remove(&id));
        self.fanout(FanoutCompletion { receipt, _permit: permit })
    }

    /// Publishes a persisted publication at its stored offset, unless the topic has it already.
    pub(super) fn publish_persisted(
        &self,
        topic: &Arc<Topic>,
        offset: u64,
        entry: PublicationRecord,
        fanout: &Arc<Fanout>,
    ) {
        let mut state = topic.state.lock();
        let last = state.history.offset();
        if state.gone || !state.loaded || offset <= last {
            return;
        }
        if offset > last + 1 {
            self.notify_gap(topic, &state, offset - last - 1, LAGGED);
        }
        let about = About { except: entry.except, ..About::new(entry.tags, entry.from) };
        self.publish_locked(topic, &mut state, (offset, entry.at_ms), entry.data, about, fanout);
    }

    pub(super) fn publish_locked(
        &self,
        topic: &Arc<Topic>,
        state: &mut TopicState,
        (offset, at_ms): (u64, u64),
        data: Payload,
        about: About,
        fanout: &Arc<Fanout>,
    ) -> Arc<Publication> {
        let at = (topic.position(offset), self.next_sequence());
        let publication =
            Arc::new(Publication::new(PublicationKind::Message, &topic.name, at, at_ms, data, about));
        self.0.deps.metrics.publications.inc();
        self.append_to_history(topic, state, &publication);
        self.enqueue_on_shards(topic, state, &publication, fanout);
        self.mark_changed(topic, state);
        self.count_publication_as_use(topic, state);
        publication
    }

    /// Returns the next global sequence number.
    pub(super) fn next_sequence(&self) -> u64 {
        self.0.sequence.fetch_add(1, Ordering::SeqCst) + 1
    }

    fn append_to_history(&self, topic: &Arc<Topic>, state: &mut TopicState, publication: &Arc<Publication>) {
        if !topic.namespace.has_history() {
            state.history.skip_to(publication.position.offset);
            return;
        }
        let before = state.history.bytes();
        let room = self.history_room(topic, before);
        state.history.push(Arc::clone(publication), topic.namespace.options(), room);
        self.history_changed(before, state.history.bytes());
        self.schedule_expiry(topic, state);
    }

    /// Enqueues a publication on the shards of its subscribers.
    pub(super) fn enqueue_on_shards(
        &self,
        topic: &Topic,
        state: &TopicState,
        publication: &Arc<Publication>,
        fanout: &Arc<Fanout>,
    ) {
        for (shard, _) in &state.shards {
            shard.push(topic.id, publication, fanout);
        }
    }
}
