//! A published message. It is encoded once for each dialect and shared by all subscribers.

use std::borrow::Cow;
use std::sync::{Arc, OnceLock};

use super::HubDeps;
use super::filter::Tags;
use super::listener::Frame;
use super::position::Position;
use super::publish_request::Sender;
use base::{StarlingId, escaped_len};
use protocol::{Dialect, Outgoing, Payload, PublicationMetadata};

/// One message to the subscribers of a topic.
#[derive(Debug)]
pub(super) struct Publication {
    pub(super) kind: PublicationKind,
    pub(super) topic: Arc<str>,
    pub(super) position: Position,
    /// Global sequence number: orders publications of all topics.
    pub(super) sequence: u64,
    pub(super) at_ms: u64,
    pub(super) data: Payload,
    pub(super) about: About,
    /// The matching pattern, for subscribers of a pattern.
    pub(super) pattern: Option<Arc<str>>,
    /// The encoded frame for each dialect; `None` inside if it cannot be encoded.
    frames: [OnceLock<Option<Box<Frame>>>; 4],
}

/// Metadata of a publication: tags, publisher, and who is left out.
#[derive(Clone, Debug, Default)]
pub(super) struct About {
    pub(super) tags: Option<Arc<Tags>>,
    pub(super) from: Option<Arc<Sender>>,
    /// The session that does not get it.
    pub(super) except: Option<StarlingId>,
    /// Whether it is not kept.
    pub(super) ephemeral: bool,
}

impl About {
    pub(super) fn new(tags: Tags, from: Option<Sender>) -> Self {
        Self { tags: (!tags.is_empty()).then(|| Arc::new(tags)), from: from.map(Arc::new), ..Self::default() }
    }

    fn bytes(&self) -> usize {
        // Tags count with their JSON escapes, as they are in an encoded frame.
        let tags = self.tags.iter().flat_map(|tags| tags.iter());
        let tags = tags.map(|(name, text)| escaped_len(name) + escaped_len(text) + 64);
        let text = |text: &Option<String>| text.as_ref().map_or(0, |text| text.len() + 24);
        tags.sum::<usize>() + self.from.as_ref().map_or(0, |from| text(&from.user) + text(&from.session))
    }
}

/// The kind of a publication.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum PublicationKind {
    /// An application message. Only these have a position of their own.
    Message,
    /// A presence diff, for subscribers that asked for it.
    Presence,
    /// A gap: publications are missing.
    Gap,
}

impl PublicationKind {
    /// Whether subscribers of a dialect get it, with or without presence diffs.
    pub(super) fn is_for(self, dialect: Dialect, presence: bool) -> bool {
        match self {
            Self::Message => true,
            Self::Presence => presence,
            // Existing clients do not know gap notifications.
            Self::Gap => dialect.extensions,
        }
    }

    fn topic(self, topic: &str) -> &str {
        match self {
            Self::Message => topic,
            Self::Presence => protocol::TOPIC_PRESENCE,
            Self::Gap => protocol::TOPIC_GAP,
        }
    }
}

/// Approximate memory of a publication besides its data.
const OVERHEAD: usize = 300;

impl Publication {
    pub(super) fn new(
        kind: PublicationKind,
        topic: &Arc<str>,
        (position, sequence): (Position, u64),
        at_ms: u64,
        data: Payload,
        about: About,
    ) -> Self {
        let (topic, frames) = (Arc::clone(topic), Default::default());
        Self { kind, topic, position, sequence, at_ms, data, about, pattern: None, frames }
    }

    /// Copies the publication for the subscribers of a pattern.
    pub(super) fn by(&self, pattern: &Arc<str>) -> Self {
        let (kind, at) = (self.kind, (self.position, self.sequence));
        let (data, about) = (self.data.clone(), self.about.clone());
        let same = Self::new(kind, &self.topic, at, self.at_ms, data, about);
        Self { pattern: Some(Arc::clone(pattern)), ..same }
    }

    /// Returns the approximate memory that it takes in a history.
    pub(super) fn weight(&self) -> usize {
        // The data, and a second copy in an encoded frame.
        OVERHEAD + 2 * self.data.len() + self.about.bytes()
    }

    /// Returns the frame for a dialect, encoded on first use.
    pub(super) fn frame(&self, dialect: Dialect, deps: &HubDeps) -> Option<&Frame> {
        self.frames[dialect.index()].get_or_init(|| self.write(dialect, deps).map(Box::new)).as_deref()
    }

    /// Returns the frame for a dialect, if it was encoded before.
    pub(super) fn encoded(&self, dialect: Dialect) -> Option<&Frame> {
        self.frames[dialect.index()].get()?.as_deref()
    }

    fn write(&self, dialect: Dialect, deps: &HubDeps) -> Option<Frame> {
        let About { tags, from, .. } = &self.about;
        let tags = tags.as_ref().and_then(|tags| Payload::write(dialect.codec, &**tags).ok());
        let from = from.as_ref().and_then(|from| Payload::write(dialect.codec, &**from).ok());
        let published = PublicationMetadata {
            position: Cow::Owned(self.position.to_string()),
            at_ms: Some(self.at_ms),
            pattern: self.pattern.as_deref().map(Cow::Borrowed),
            tags: tags.as_ref().map(Payload::as_raw),
            from: from.as_ref().map(Payload::as_raw),
        };
        let has_position = dialect.extensions && self.kind == PublicationKind::Message;
        let message = Outgoing::Publication {
            topic: self.kind.topic(&self.topic),
            data: self.data.as_raw(),
            published: has_position.then_some(&published),
        };
        let (mut payload, mut bytes) = (Vec::new(), Vec::new());
        if let Err(error) = dialect.codec.encode(&message, deps.clock.now_ms(), &mut payload) {
            tracing::warn!(topic = &*self.topic, %error, "a publication cannot be encoded");
            return None;
        }
        (deps.frame)(dialect.codec, &payload, &mut bytes);
        Some(Frame { payload_at: bytes.len() - payload.len(), bytes: bytes.into() })
    }
}
