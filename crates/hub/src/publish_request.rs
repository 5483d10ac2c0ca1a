//! A message to publish, and its publisher.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::filter::Tags;
use base::StarlingId;
use protocol::Payload;

/// A message to publish.
#[derive(Clone, Debug)]
pub struct PublishRequest {
    /// The topic.
    pub topic: String,
    /// The data, in either codec.
    pub data: Payload,
    /// Tags that subscriber filters match.
    pub tags: Tags,
    /// The publisher; `None` if it is not disclosed or is the server itself.
    pub from: Option<Sender>,
    /// Only for subscribers who are connected now: it is not kept, and has the position of the one
    /// before.
    pub ephemeral: bool,
    /// The session that does not get it, mostly that of the publisher.
    pub except: Option<StarlingId>,
}

impl PublishRequest {
    /// A message of the server itself.
    pub fn new(topic: impl Into<String>, data: Payload) -> Self {
        let (topic, tags) = (topic.into(), Tags::new());
        Self { topic, data, tags, from: None, ephemeral: false, except: None }
    }
}

/// The publisher of a message. Set by the server, so that subscribers can trust it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "TopicSender")]
pub struct Sender {
    /// Its user name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// Its session id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub session: Option<String>,
}
