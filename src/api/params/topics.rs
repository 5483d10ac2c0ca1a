//! The parameters of `topic:*`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::yes;
use hub::{PresenceGrouping, Tags};

/// Parameters of `topic:publish`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TopicPublishParams<D = Value> {
    /// The topic.
    pub(crate) topic: String,
    /// The data: any JSON value.
    pub(crate) data: D,
    /// Tags that subscribers can filter by.
    #[serde(default)]
    pub(crate) tags: Tags,
    /// false: only for those who are subscribed now. It is not kept, and not sent again after a
    /// lost connection.
    #[serde(default = "yes")]
    pub(crate) history: bool,
    /// false: the publisher itself does not get it.
    #[serde(default = "yes")]
    pub(crate) echo: bool,
}

impl TopicPublishParams {
    /// A publication that is kept in the history, and that its publisher gets too.
    pub(crate) fn new(topic: String, data: Value, tags: Tags) -> Self {
        Self { topic, data, tags, history: true, echo: true }
    }
}

/// Parameters of `topic:history`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TopicHistoryParams {
    /// The topic.
    pub(crate) topic: String,
    /// Only publications after this position, the oldest first. Without it, the latest ones.
    pub(crate) since: Option<String>,
    /// The maximum number of publications: 100 by default, at most 1000.
    pub(crate) limit: Option<usize>,
}

/// Parameters of `topic:presence`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TopicPresenceParams {
    /// The topic.
    pub(crate) topic: String,
    /// Whether to list each session, or each user once.
    #[serde(default)]
    #[schemars(with = "Option<String>", extend("enum" = ["session", "user"]))]
    pub(crate) by: PresenceGrouping,
    /// The cursor from the previous page.
    pub(crate) cursor: Option<String>,
    /// The maximum number of sessions per page: 100 by default, at most 1000; 0 returns only the
    /// counts.
    pub(crate) limit: Option<usize>,
}

/// Parameters of `topic:stats`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct TopicStatsParams {
    /// The topic; without it, the totals of all topics.
    pub(crate) topic: Option<String>,
}

/// Parameters of `topic:list`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TopicListParams {
    /// The namespace.
    pub(crate) namespace: String,
    /// Only topics that begin with this prefix.
    #[serde(default)]
    pub(crate) prefix: String,
    /// The last name of the previous page.
    #[serde(default)]
    pub(crate) after: String,
    /// The maximum number of topics: 100 by default, at most 1000.
    pub(crate) limit: Option<usize>,
}

/// Parameters of `topic:subscribe`: one topic, or several at once.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TopicSubscribeParams {
    /// The topic, or a pattern where the namespace allows it: * is one segment, ** one or more.
    pub(crate) topic: Option<String>,
    /// Several topics: subscribes to all of them or to none.
    pub(crate) topics: Option<Vec<String>>,
    /// The position of the last received publication. Publications after it are sent again.
    pub(crate) since: Option<String>,
    /// The tags that publications must have: {"tag": "text"} or {"tag": ["text", ...]}.
    pub(crate) filter: Option<Value>,
    /// Whether to be notified when subscribers join and leave (presence).
    #[serde(default)]
    pub(crate) presence: bool,
    /// What other members learn about this one, such as {"name": "Ann", "typing": true}: any JSON
    /// of up to 1 KiB. Subscribing again changes it.
    pub(crate) about: Option<Value>,
}

/// Parameters of `topic:unsubscribe`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TopicUnsubscribeParams {
    /// The topic or pattern.
    pub(crate) topic: Option<String>,
    /// Several topics or patterns.
    pub(crate) topics: Option<Vec<String>>,
}
