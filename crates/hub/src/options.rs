//! Options of topics and their namespaces.

use std::collections::BTreeMap;
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::nats_options::NatsOptions;
use base::{ByteSize, DurationOption};
use protocol::{is_method_name, is_topic_name};

/// Topics: publish and subscribe.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TopicOptions {
    /// Whether the methods topic:* exist.
    pub enabled: bool,
    /// Subscriptions per session.
    pub subscriptions_max: usize,
    /// Length of a topic name, in characters.
    pub name_max: usize,
    /// Topics in memory at the same time. At this limit, idle ones do not linger.
    pub topics_max: usize,
    /// Distinct patterns with subscribers, per namespace. Beyond it, each user or anonymous session
    /// may still add a 64th of it, up to twice as many in all.
    pub patterns_max: usize,
    /// Bytes of all histories in memory. Beyond it, a publication evicts the oldest ones of its
    /// topic. Durable ones do so from three quarters on. They are then read from the store, and
    /// their replays may take as much again.
    pub history_bytes_max: ByteSize,
    /// How long a topic without subscribers and history stays in memory, so that positions in it
    /// remain valid. A mirror evicts topics with a history too.
    pub linger: DurationOption,
    /// Publications whose fan-out may run at the same time; further publishers wait
    /// (backpressure).
    pub in_flight_max: usize,
    /// Who may read server statistics: topic:stats without a topic, and metrics:subscribe. One of
    /// nobody, everyone, users, permission (topic:stats).
    pub stats: Access,
    /// Rules by namespace, which is the first segment of a topic name. Topics of other namespaces
    /// are closed.
    pub namespaces: BTreeMap<String, NamespaceOptions>,
    /// Publications between servers and clusters, through NATS (docs/nats.md).
    pub nats: NatsOptions,
}

/// The rules of one namespace. "Who may" is one of: nobody; everyone; users (callers with a user
/// name); owner (the second segment of the topic is the caller's name); permission
/// (topic:subscribe:NAMESPACE or topic:publish:NAMESPACE); or "method NAME", a method that is
/// called with {topic, action} and returns true or false.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NamespaceOptions {
    /// Who may subscribe, read the history and see presence.
    pub subscribe: Access,
    /// Who may publish. Embedding programs always may.
    pub publish: Access,
    /// What subscribers learn about the publisher, in the member "from" of a publication: user (its
    /// name, if it has one); session (its name and session id); or none.
    pub sender: SenderOption,
    /// Whether clients may subscribe to patterns: * matches one segment, ** one or more.
    pub patterns: bool,
    /// Publications in the history of each topic. With 0 there is none, and a subscriber that was
    /// disconnected is notified of a gap.
    pub history_size: usize,
    /// How long publications stay in the history.
    pub history_age: DurationOption,
    /// Bytes of the history of each topic in memory, and about as many in the store if `durable`.
    pub history_bytes: ByteSize,
    /// Whether publications are written to disk before subscribers get them, so that the history
    /// survives a restart.
    pub durable: bool,
    /// Whether, on a cluster, a follower has a copy of topics that are not durable, so that they go
    /// on without a gap when the leader changes. Publishers wait for that copy.
    pub standby: bool,
    /// Whether clients may query presence: the sessions and users in a topic.
    pub presence: bool,
    /// Whether subscribers may receive join and leave notifications.
    pub join_leave: bool,
    /// How long a disconnected session still counts as present.
    pub presence_grace: DurationOption,
    /// What happens to a slow consumer: disconnect; drop_oldest, with a gap notification; or
    /// latest, which keeps only the last publication of each topic.
    pub slow: SlowPolicy,
    /// Bytes that may wait for a subscriber's socket before it counts as a slow consumer.
    pub slow_bytes: ByteSize,
    /// Publications that may be queued for a slow consumer.
    pub slow_queue: usize,
    /// Bytes of the data of one publication.
    pub max_size: ByteSize,
    /// Publications per second of one session, and its burst; 0 is no limit.
    pub rate: u64,
    /// Whether callers that may subscribe may also list the topics.
    pub list: bool,
}

/// What subscribers learn about the publisher of a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum SenderOption {
    /// Its user name, if it has one.
    #[default]
    User,
    /// Its user name and session id.
    Session,
    /// Nothing.
    None,
}

/// What happens to a slow consumer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum SlowPolicy {
    /// Close its connection.
    #[default]
    Disconnect,
    /// Drop the oldest queued publications and notify it of the gap.
    DropOldest,
    /// Keep only the last publication of each topic.
    Latest,
}

/// Who may perform an operation on topics.
#[derive(Clone, PartialEq, Eq, Debug, Default, JsonSchema)]
#[schemars(with = "String")]
pub enum Access {
    /// Nobody.
    #[default]
    Nobody,
    /// Everyone.
    Everyone,
    /// Callers with a user name.
    Users,
    /// The caller whose user name is the second segment of the topic.
    Owner,
    /// Callers with the permission for it.
    Permission,
    /// Callers for which this method returns true.
    Method(String),
}

/// The text is no valid access rule.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("\"{0}\" must be one of nobody, everyone, users, owner, permission, \"method NAME\"")]
pub struct InvalidAccess(String);

impl std::str::FromStr for Access {
    type Err = InvalidAccess;

    fn from_str(text: &str) -> Result<Self, InvalidAccess> {
        Ok(match text {
            "nobody" => Self::Nobody,
            "everyone" => Self::Everyone,
            "users" => Self::Users,
            "owner" => Self::Owner,
            "permission" => Self::Permission,
            _ => match text.strip_prefix("method ").filter(|name| is_method_name(name)) {
                Some(name) => Self::Method(name.to_owned()),
                None => return Err(InvalidAccess(text.to_owned())),
            },
        })
    }
}

impl fmt::Display for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nobody => f.write_str("nobody"),
            Self::Everyone => f.write_str("everyone"),
            Self::Users => f.write_str("users"),
            Self::Owner => f.write_str("owner"),
            Self::Permission => f.write_str("permission"),
            Self::Method(name) => write!(f, "method {name}"),
        }
    }
}

impl Serialize for Access {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Access {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

impl Default for TopicOptions {
    fn default() -> Self {
        Self {
            enabled: true,
            subscriptions_max: 1_000,
            name_max: 256,
            topics_max: 2_000_000,
            patterns_max: 1_000,
            history_bytes_max: ByteSize::mib(256),
            linger: DurationOption::secs(600),
            in_flight_max: 1_024,
            stats: Access::Permission,
            namespaces: BTreeMap::new(),
            nats: NatsOptions::default(),
        }
    }
}

impl Default for NamespaceOptions {
    fn default() -> Self {
        Self {
            subscribe: Access::Nobody,
            publish: Access::Nobody,
            patterns: false,
            history_size: 100,
            history_age: DurationOption::secs(300),
            history_bytes: ByteSize::mib(1),
            durable: false,
            standby: true,
            presence: false,
            join_leave: false,
            presence_grace: DurationOption::secs(10),
            sender: SenderOption::User,
            slow: SlowPolicy::Disconnect,
            slow_bytes: ByteSize::kib(256),
            slow_queue: 256,
            max_size: ByteSize::kib(64),
            rate: 0,
            list: false,
        }
    }
}

impl NamespaceOptions {
    /// Opens everything to everybody, for experiments.
    pub fn open() -> Self {
        Self {
            subscribe: Access::Everyone,
            publish: Access::Everyone,
            patterns: true,
            presence: true,
            join_leave: true,
            list: true,
            ..Self::default()
        }
    }

    fn problems(&self) -> Vec<(&'static str, &'static str)> {
        let mut problems = Vec::new();
        let mut check = |key, fine: bool, text| {
            if !fine {
                problems.push((key, text));
            }
        };
        let kept = self.history_size > 0 && !self.history_age.is_zero();
        check("durable", !self.durable || kept, "needs a history_size and a history_age");
        check("history_size", self.history_size <= 100_000, "must be at most 100000");
        check("max_size", self.max_size <= ByteSize::kib(960), "must be at most 960KiB");
        check("max_size", self.max_size.0 > 0, "must be more than 0");
        check("slow_queue", self.slow_queue > 0, "must be at least 1");
        check("slow_bytes", self.slow_bytes >= ByteSize::kib(4), "must be at least 4KiB");
        check("join_leave", self.presence || !self.join_leave, "needs presence");
        check("presence_grace", self.presence_grace <= DurationOption::secs(3_600), "must be at most 1h");
        problems
    }
}

impl TopicOptions {
    /// Validates the options. Returns each problem with its key.
    pub fn problems(&self) -> Vec<(String, String)> {
        let mut problems = Vec::new();
        let mut check = |key: &str, fine: bool, text: &str| {
            if !fine {
                problems.push((key.to_owned(), text.to_owned()));
            }
        };
        check("in_flight_max", (1..=1_000_000).contains(&self.in_flight_max), "must be from 1 to 1000000");
        let plain = !matches!(self.stats, Access::Owner | Access::Method(_));
        check("stats", plain, "must be nobody, everyone, users or permission");
        check("name_max", (1..=1_024).contains(&self.name_max), "must be from 1 to 1024");
        for (name, options) in &self.namespaces {
            let single = is_topic_name(name) && !name.contains(':');
            let key = |key: &str| format!("namespaces.{name}{key}");
            check(&key(""), single, "must be one segment: a letter, then letters, digits and underscores");
            let ours = protocol::SERVER_TOPIC_NAMESPACES.contains(&name.as_str());
            check(&key(""), !ours, "is reserved for the protocol: clients must not forge its notifications");
            for (field, text) in options.problems() {
                check(&key(&format!(".{field}")), false, text);
            }
        }
        for (key, text) in self.nats.problems(&self.namespaces) {
            check(&format!("nats.{key}"), false, &text);
        }
        problems
    }
}
