//! The messages between servers. They are JSON, so that `nats sub` shows them.

use std::borrow::Cow;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use hub::{HistoryTail, PublicationStamp, PublishRequest, Sender, Tags};
use protocol::{Codec, Raw};

/// A publication, encoded once for all messages that carry it.
pub(crate) type Encoded = Arc<RawValue>;

/// Consecutive publications of one origin in one namespace. Without any, it is a heartbeat.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct OriginMessage {
    /// The id of the server that has numbered them. It has another one after each start.
    pub(crate) origin: String,
    /// The time between the heartbeats of the origin.
    pub(crate) heartbeat_ms: u32,
    /// The time of the origin's monotonic clock. Older versions send none.
    pub(crate) now_ms: Option<u64>,
    /// Whether the origin stops, and publishes nothing after this message.
    pub(crate) closed: bool,
    pub(crate) segment: SequenceRange,
}

/// A range of sequence numbers.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct SequenceRange {
    /// The first number.
    pub(crate) first: u64,
    /// How many publications from there on cannot be sent. The others follow them.
    pub(crate) lost: u64,
    pub(crate) publications: Vec<Encoded>,
}

impl SequenceRange {
    /// The number after the last one.
    pub(crate) fn end(&self) -> u64 {
        self.first.saturating_add(self.lost).saturating_add(self.publications.len() as u64)
    }
}

/// A request to an origin. It answers with an [`OriginMessage`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Fetch {
    /// The publications from this number on.
    From(u64),
    /// Those since a time of the origin's clock, for a server that has none of this origin yet.
    SinceMs(u64),
    /// Those of the last so many milliseconds, from an origin that does not send its time. If the
    /// request is delayed, so is the beginning of the answer.
    WithinMs(u64),
}

/// The answer of an owner to a mirror, which has sent a list of [`hub::HistoryQuery`].
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct HistoryAnswer {
    /// For as many of the first queries as fit; `None` for a topic that is not available.
    pub(crate) tails: Vec<Option<HistoryTail<Encoded>>>,
    /// How long the owner keeps these topics, unless it is asked again.
    pub(crate) linger_ms: u64,
    /// Says which publications come before this answer.
    pub(crate) heartbeat: OriginMessage,
}

#[derive(Serialize, Deserialize)]
struct WirePublication<'a> {
    topic: Cow<'a, str>,
    #[serde(borrow)]
    data: &'a RawValue,
    #[serde(default, skip_serializing_if = "Tags::is_empty")]
    tags: Cow<'a, Tags>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    from: Option<Cow<'a, Sender>>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    ephemeral: bool,
    /// Versions without mirrors send none.
    stamp: Option<PublicationStamp>,
}

/// Encodes a publication; `None` if its data has no form in JSON.
pub(crate) fn encode_publication(request: &PublishRequest, stamp: PublicationStamp) -> Option<Encoded> {
    let PublishRequest { topic, data, tags, from, ephemeral, except: _ } = request;
    let json = data.as_raw().translate(Codec::Json).ok()?;
    let data = serde_json::from_slice(json.as_ref()).ok()?;
    let (topic, tags, from) = (topic.into(), Cow::Borrowed(tags), from.as_ref().map(Cow::Borrowed));
    let publication = WirePublication { topic, data, tags, from, ephemeral: *ephemeral, stamp: Some(stamp) };
    serde_json::value::to_raw_value(&publication).ok().map(Arc::from)
}

/// Decodes a publication; `None` if it is invalid.
pub(crate) fn decode_publication(encoded: &RawValue) -> Option<(PublishRequest, Option<PublicationStamp>)> {
    let WirePublication { topic, data, tags, from, ephemeral, stamp } =
        serde_json::from_str(encoded.get()).ok()?;
    let (topic, tags, from) = (topic.into_owned(), tags.into_owned(), from.map(Cow::into_owned));
    let data = Raw::json(data.get()).to_owned();
    Some((PublishRequest { topic, data, tags, from, ephemeral, except: None }, stamp))
}

/// Whether a topic belongs to a namespace. The subjects of one give no access to the others.
pub(crate) fn is_in(topic: &str, namespace: &str) -> bool {
    topic.split(':').next() == Some(namespace)
}
