//! Errors of publishing, and the limits that they name.

use thiserror::Error;

use super::durable_history::NotPersisted;
use super::subscribe::SubscribeError;
use protocol::{PayloadError, TOPIC_NAME_RULE};

pub(super) const TAGS_MAX: usize = 16;
pub(super) const TAG_BYTES_MAX: usize = 256;

/// Why a message was not published.
#[derive(Debug, Error)]
pub enum PublishError {
    /// The topic is not available.
    #[error(transparent)]
    Topic(#[from] SubscribeError),
    /// The name is invalid or a pattern: patterns are only for subscriptions.
    #[error("\"{0}\" is not a topic name: {TOPIC_NAME_RULE}")]
    Name(String),
    /// Another server owns the topic.
    #[error("\"{0}\" is a read-only mirror here (topics.nats.mirror): publish on the server that exports it")]
    Mirror(String),
    /// The data is too long.
    #[error("the data of a publication may have at most {limit} bytes here, not {bytes}")]
    TooLarge {
        /// Its length.
        bytes: usize,
        /// The limit.
        limit: usize,
    },
    /// There are too many tags, or one is too long.
    #[error("a publication may have at most {TAGS_MAX} tags of {TAG_BYTES_MAX} bytes each")]
    Tags,
    /// The data cannot be converted to JSON, the format of durable histories.
    #[error("the data cannot be converted to JSON")]
    Data(#[source] PayloadError),
    /// The data cannot be represented for every subscriber.
    #[error("/data: lone surrogates, numbers beyond a double and more than 128 levels are not allowed: {0}")]
    NotPortable(#[source] PayloadError),
    /// The durable history cannot be written.
    #[error(transparent)]
    NotPersisted(#[from] NotPersisted),
    /// The leader of a cluster has ended before its standby had the publication. Some subscribers
    /// may have it.
    #[error("the server has stopped before the publication was replicated")]
    NotReplicated,
    /// The server is shutting down.
    #[error("the server is shutting down")]
    Stopped,
}
