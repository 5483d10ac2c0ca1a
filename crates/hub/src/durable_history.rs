//! Durable histories: publications that are written to a store before subscribers get them, and
//! survive a restart.

use std::fmt::Debug;
use std::future::Future;
use std::ops::RangeInclusive;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use thiserror::Error;
use tokio::sync::oneshot;

use super::Hub;
use super::filter::Tags;
use super::history::HistoryBuffer;
use super::notices::LAGGED;
use super::outlet::PublicationStamp;
use super::position::Position;
use super::publication::{About, Publication, PublicationKind};
use super::publish_error::PublishError;
use super::publish_request::{PublishRequest, Sender};
use super::topic::Topic;
use base::StarlingId;
use protocol::{Codec, ErrorCode, Payload};

/// Stores durable histories; implemented over the key-value store in `methods/topics`. Every
/// publication that is written, by this hub or in another commit, comes back through
/// [`Hub::deliver_persisted`] in order, and only then goes to subscribers.
pub trait HistoryStore: Send + Sync + Debug + 'static {
    /// Returns the epoch of the histories of a namespace. It differs for every store, and after
    /// publications that were not stored.
    fn epoch(&self, namespace: &str) -> u32;
    /// Appends a publication to the history of a topic, which keeps the last `keep` publications,
    /// each for `age_ms` milliseconds. Returns its offset once it is on disk.
    fn append(&self, topic: &str, entry: Vec<u8>, keep: u64, age_ms: u64) -> AppendFuture;
    /// Loads the stored publications of a topic that have these offsets.
    fn load(&self, topic: &str, offsets: RangeInclusive<u64>) -> StoredHistory;
}

/// Resolves to the offset of the publication once it is on disk.
pub type AppendFuture = Pin<Box<dyn Future<Output = Result<u64, NotPersisted>> + Send>>;

/// The stored history of a topic.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct StoredHistory {
    /// The offset of the last publication.
    pub offset: u64,
    /// Publications with their offsets, oldest first.
    pub entries: Vec<(u64, Vec<u8>)>,
}

/// Why a publication was not persisted.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum NotPersisted {
    /// The store takes no writes now. The implementation has logged the cause.
    #[error("the history of the topic cannot be written at the moment")]
    Unavailable,
    /// The store has no room for it.
    #[error("the store is full (store.data_bytes_max)")]
    Full,
    /// The disk has no room for it.
    #[error("the disk is full")]
    DiskFull,
    /// The disk has failed or the leader has changed during the write, which may have succeeded.
    #[error("it is unknown whether the publication was written")]
    OutcomeUnknown,
}

impl NotPersisted {
    /// The error code for a client.
    pub fn code(self) -> ErrorCode {
        match self {
            Self::Unavailable => ErrorCode::StoreUnavailable,
            Self::Full => ErrorCode::QuotaExceeded,
            Self::DiskFull => ErrorCode::DiskFull,
            Self::OutcomeUnknown => ErrorCode::RequestInterrupted,
        }
    }
}

/// A publication as it is stored.
#[derive(Clone, Debug)]
pub(super) struct PublicationRecord {
    pub(super) data: Payload,
    pub(super) tags: Tags,
    pub(super) from: Option<Sender>,
    pub(super) except: Option<StarlingId>,
    pub(super) at_ms: u64,
    /// Identifies the publisher that waits for this publication.
    pub(super) id: Option<u64>,
}

#[derive(Serialize, Deserialize)]
struct RecordJson<'a> {
    #[serde(borrow)]
    data: &'a RawValue,
    #[serde(default, skip_serializing_if = "Tags::is_empty")]
    tags: Tags,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    from: Option<Sender>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    except: Option<StarlingId>,
    at: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    id: Option<u64>,
}

impl PublicationRecord {
    pub(super) fn of(publication: &Publication) -> Self {
        let Publication { data, about, at_ms, .. } = publication;
        let (tags, from) =
            (about.tags.as_deref().cloned().unwrap_or_default(), about.from.as_deref().cloned());
        Self { data: data.clone(), tags, from, except: about.except, at_ms: *at_ms, id: None }
    }

    /// Makes it a publication of a history that is loaded.
    pub(super) fn into_publication(self, topic: &Topic, offset: u64) -> Arc<Publication> {
        let about = About { except: self.except, ..About::new(self.tags, self.from) };
        // Sequence 0: older than everything that is published from now on.
        let at = (topic.position(offset), 0);
        Arc::new(Publication::new(PublicationKind::Message, &topic.name, at, self.at_ms, self.data, about))
    }

    /// Makes it a publication for another server.
    pub(super) fn into_request(self, topic: &str) -> PublishRequest {
        PublishRequest { tags: self.tags, from: self.from, ..PublishRequest::new(topic, self.data) }
    }

    pub(super) fn write(&self) -> Result<Vec<u8>, PublishError> {
        let data = self.data.as_raw().translate(Codec::Json).map_err(PublishError::Data)?;
        let data = serde_json::from_slice(data.as_ref()).map_err(|error| PublishError::Data(error.into()))?;
        let line = RecordJson {
            data,
            tags: self.tags.clone(),
            from: self.from.clone(),
            except: self.except,
            at: self.at_ms,
            id: self.id,
        };
        serde_json::to_vec(&line).map_err(|error| PublishError::Data(error.into()))
    }

    /// Decodes a stored publication; `None` if the bytes are not one.
    pub(super) fn read(bytes: &[u8]) -> Option<Self> {
        let line: RecordJson<'_> = serde_json::from_slice(bytes).ok()?;
        let data = Payload::json(line.data).ok()?;
        let RecordJson { tags, from, except, at: at_ms, id, .. } = line;
        Some(Self { data, tags, from, except, at_ms, id })
    }
}

impl Hub {
    /// Encodes a publication as the [`HistoryStore`] stores it, for callers that write it in a
    /// commit of their own.
    ///
    /// # Errors
    /// If the topic name is invalid, its namespace is not configured, or the data is too long.
    pub fn encode_publication(&self, request: &PublishRequest) -> Result<Vec<u8>, PublishError> {
        self.check(request)?;
        self.entry(request, None).write()
    }

    fn entry(&self, request: &PublishRequest, id: Option<u64>) -> PublicationRecord {
        let PublishRequest { data, tags, from, except, .. } = request.clone();
        PublicationRecord { data, tags, from, except, at_ms: self.0.deps.clock.now_ms(), id }
    }

    /// Appends a publication to the durable history. `receipt` receives the number of subscribers.
    pub(super) async fn append(
        &self,
        request: PublishRequest,
        receipt: oneshot::Sender<usize>,
    ) -> Result<(Position, PendingPublish), PublishError> {
        let namespace = self.require_namespace(&request.topic)?;
        let histories = self.0.deps.histories.as_ref().ok_or(NotPersisted::Unavailable)?;
        let number = self.0.last_publish_id.fetch_add(1, Ordering::Relaxed) & u64::from(u32::MAX);
        let id = u64::from(self.0.epoch) << 32 | number;
        let entry = self.entry(&request, Some(id));
        let (line, rules) = (entry.write()?, namespace.options());
        self.0.pending_publishes.lock().insert(id, receipt);
        let asked = PendingPublish { hub: self.clone(), id };
        // After the insertion: nothing would complete a receipt that has missed the closing.
        if self.is_closed() {
            return Err(PublishError::Stopped);
        }
        let age_ms = rules.history_age.as_ms();
        let offset = histories.append(&request.topic, line, rules.history_size as u64, age_ms).await?;
        // Where the topic or a pattern is in use, the publication comes back from the store and
        // completes the publisher then; otherwise nobody would.
        if self.0.table.get(&request.topic).is_none()
            && namespace.patterns.matching(&request.topic).is_empty()
        {
            self.0.pending_publishes.lock().remove(&id);
        }
        Ok((Position { epoch: namespace.epoch(), offset }, asked))
    }

    /// Delivers a publication that the store has persisted. Called once for each, in order. Waits
    /// while too many are on their way (backpressure): a commit does not wait for its subscribers.
    pub async fn deliver_persisted(&self, name: &str, offset: u64, line: &[u8]) {
        let Some(entry) = PublicationRecord::read(line) else {
            return tracing::error!(topic = name, offset, "a stored publication cannot be decoded");
        };
        let permit = Arc::clone(&self.0.persisted_in_flight).acquire_owned().await.ok();
        let fanout = self.fanout_for_publisher(entry.id, permit);
        if let Some(topic) = self.0.table.get(name) {
            self.publish_persisted(&topic, offset, entry.clone(), &fanout);
        }
        // A pattern has no history: its subscribers get the publication even if the topic has seen
        // it already.
        let Some(namespace) = self.namespace(name) else { return };
        let position = Position { epoch: namespace.epoch(), offset };
        let at = (position, self.next_sequence());
        if let Some(outlet) = &self.0.deps.outlet {
            let after = Position { offset: offset.saturating_sub(1), ..position };
            let stamp = PublicationStamp { after, position, at_ms: entry.at_ms };
            outlet.forward(namespace.name(), &entry.clone().into_request(name), stamp);
        }
        let about = About { except: entry.except, ..About::new(entry.tags, entry.from) };
        let publication =
            Publication::new(PublicationKind::Message, &name.into(), at, entry.at_ms, entry.data, about);
        namespace.patterns.enqueue_on_shards(&publication, &fanout);
    }

    /// Reloads publications that did not arrive one by one: topics in use load the missing ones,
    /// and subscribers of patterns are notified of a gap.
    pub fn catch_up(&self) {
        let Some(histories) = &self.0.deps.histories else { return };
        for topic in self.0.table.select(|topic| topic.namespace.options().durable) {
            let last = topic.state.lock().history.offset();
            let stored = histories.load(&topic.name, last.saturating_add(1)..=u64::MAX);
            for (offset, line) in stored.entries {
                let Some(entry) = PublicationRecord::read(&line) else { continue };
                let fanout = self.fanout_for_publisher(entry.id, None);
                self.publish_persisted(&topic, offset, entry, &fanout);
            }
            // The last ones may have expired, so that no publication reveals the gap.
            let mut state = topic.state.lock();
            let missed = stored.offset.saturating_sub(state.history.offset());
            if missed > 0 && state.loaded && !state.gone {
                state.history.skip_to(stored.offset);
                self.notify_gap(&topic, &state, missed, LAGGED);
            }
        }
        self.notify_pattern_gaps();
    }

    fn notify_pattern_gaps(&self) {
        for namespace in self.0.namespaces.all().filter(|namespace| namespace.options().durable) {
            for pattern in namespace.patterns.list() {
                self.notify_gap(&pattern, &pattern.state.lock(), 0, LAGGED);
            }
        }
    }

    /// Resets all durable histories after the store was cleared: offsets restart in a new epoch.
    pub fn reset_histories(&self) {
        let Some(histories) = &self.0.deps.histories else { return };
        for namespace in self.0.namespaces.all().filter(|namespace| namespace.options().durable) {
            namespace.start_epoch(histories.epoch(namespace.name()));
        }
        for topic in self.0.table.select(|topic| topic.namespace.options().durable) {
            let mut state = topic.state.lock();
            self.history_changed(state.history.bytes(), 0);
            state.history = HistoryBuffer::after(0);
            self.notify_gap(&topic, &state, 0, LAGGED);
        }
        self.notify_pattern_gaps();
    }
}

/// Registers a publisher that waits for its publication to come back from the store.
#[derive(Debug)]
pub(super) struct PendingPublish {
    hub: Hub,
    id: u64,
}

impl Drop for PendingPublish {
    fn drop(&mut self) {
        self.hub.0.pending_publishes.lock().remove(&self.id);
    }
}
