//! The answers of `topic:*`, and of the subscriptions to metrics and universes. Counts, members and
//! histories are types of the hub.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;

use hub::{Sender, Tags, TopicListEntry, TopicTotals};

answers! {
    /// How many are present.
    #[derive(Deserialize)]
    PresenceCounts {
        sessions: u64,
        users: u64,
        /// Sessions without a user.
        anonymous: u64,
        /// Grows with each change.
        version: u64,
    }
    /// A subscription that has begun.
    #[derive(Deserialize)]
    TopicSubscription {
        topic: String,
        /// Where it begins. Pass it as `since` to resume after a disconnect.
        position: String,
        /// Whether everything since the given position follows; missing without one.
        recovered?: Option<bool>,
        /// How many publications are replayed.
        replayed?: Option<u64>,
        /// Why not all can be replayed: history_expired, other_history, position_ahead or pattern.
        reason?: Option<String>,
        /// Missing unless it was asked for; null if the namespace has no presence.
        #[schemars(with = "Option<PresenceCounts>")]
        presence?: Option<Option<PresenceCounts>>,
    }
    /// Several subscriptions, by topic.
    #[derive(Deserialize)]
    TopicSubscriptions {
        subscriptions: BTreeMap<String, TopicSubscription>,
    }
    /// A publication of a history.
    #[derive(Deserialize)]
    TopicPublication {
        position: String,
        /// The data as published, or null if the codec cannot represent it.
        #[schemars(with = "Value")]
        data: Box<RawValue>,
        tags?: Option<Tags>,
        from?: Option<Sender>,
        /// The time, in milliseconds since the Unix epoch.
        at: u64,
    }
    /// A part of a history, oldest first.
    #[derive(Deserialize)]
    TopicHistory {
        /// The current position of the topic.
        position: String,
        publications: Vec<TopicPublication>,
        /// There are more: ask again with the position of the last one as `since`.
        more?: Option<bool>,
    }
    /// Topics, ordered by name.
    #[derive(Deserialize)]
    TopicList {
        topics: Vec<TopicListEntry>,
    }
    /// A namespace of topics, and what its rules allow.
    #[derive(Deserialize)]
    TopicNamespaceInfo {
        /// Its name: the part of a topic before the colon.
        name: String,
        /// Whether histories are kept on the disk.
        durable: bool,
        /// Whether topics say who follows them.
        presence: bool,
        /// Publications that a topic remembers.
        history: u64,
    }
    /// Namespaces, ordered by name.
    #[derive(Deserialize)]
    TopicNamespaces {
        namespaces: Vec<TopicNamespaceInfo>,
    }
    /// A publication that was sent.
    TopicPublished {
        position: String,
        /// The number of subscribers that it was queued for.
        delivered: u64,
    }
    /// Subscriptions that have ended.
    TopicUnsubscribed {
        ended: TopicEnded,
    }
    /// The last second of the server.
    PerSecond {
        requests: u64,
        publications: u64,
        deliveries: u64,
        /// The mean, in milliseconds.
        response_time: f64,
    }
    /// The state of the server.
    ServerMetrics {
        timestamp: u64,
        total_requests: u64,
        active_connections: i64,
        universes_created: u64,
        total_operations: u64,
        /// The mean, in milliseconds.
        average_response_time: f64,
        /// optimal, warning or degraded.
        system_health: &'static str,
        /// Seconds.
        uptime: f64,
        disconnected_sessions: i64,
        topics: TopicTotals,
        per_second: PerSecond,
    }
    /// Topics on which events follow.
    SubscribedTopics {
        topics: Vec<String>,
    }
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub(crate) enum TopicSubscribe {
    One(TopicSubscription),
    Several(TopicSubscriptions),
}

/// Whether the subscription existed; for several topics, how many existed.
#[derive(Serialize, JsonSchema)]
#[serde(untagged)]
pub(crate) enum TopicEnded {
    One(bool),
    Several(u64),
}

#[derive(Serialize, JsonSchema)]
#[serde(untagged)]
pub(crate) enum TopicStats {
    One(hub::TopicSummary),
    All(TopicTotals),
}
