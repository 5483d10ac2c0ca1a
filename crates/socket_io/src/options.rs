//! Options for clients of Socket.IO.

use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use base::DurationOption;

/// Clients of Socket.IO 4, at /socket.io/. An event with the name of a method calls it; what the
/// method returns is the acknowledgement. Publications are events with the name of their topic.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SocketIoOptions {
    /// Whether Socket.IO clients are accepted.
    pub enabled: bool,
    /// The namespaces that clients may connect to. Each is a session of its own.
    pub namespaces: Vec<String>,
    /// A method that decides who may connect: it gets the namespace and what the client sends as
    /// "auth", and its error refuses the client. "" admits all that may open a WebSocket.
    pub connect: String,
    /// Time between pings (heartbeat).
    pub ping_interval: DurationOption,
    /// How long a client may take to answer a ping.
    pub ping_timeout: DurationOption,
    /// How long a client may take until it connects to a namespace.
    pub connect_timeout: DurationOption,
    /// Connection state recovery: how long a client that has lost its connection may come back and
    /// get what it has missed, such as "2m". Then each event has one more argument, its offset,
    /// which the client in JavaScript needs and others must ignore. "0s" disables it.
    pub recovery: DurationOption,
    /// What events mean that have not the name of a method: "chat message -> publish chat:lobby"
    /// publishes on a topic, whose publications all clients get as this event; "send -> method
    /// chat:send" calls a method; "new-user <- users:new" gives notifications with this topic
    /// another name.
    pub events: Vec<EventRule>,
}

impl Default for SocketIoOptions {
    fn default() -> Self {
        Self {
            enabled: true,
            namespaces: vec!["/".to_owned()],
            connect: String::new(),
            ping_interval: DurationOption::secs(25),
            ping_timeout: DurationOption::secs(20),
            connect_timeout: DurationOption::secs(45),
            recovery: DurationOption::secs(0),
            events: Vec::new(),
        }
    }
}

impl SocketIoOptions {
    /// Returns the invalid options, each with its name and what is wrong.
    pub fn problems(&self) -> Vec<(&'static str, String)> {
        let mut problems = Vec::new();
        if let Some(name) = self.namespaces.iter().find(|name| !name.starts_with('/') || name.contains(',')) {
            problems.push(("namespaces", format!("\"{name}\" must begin with / and have no comma")));
        }
        let times = [
            ("ping_interval", self.ping_interval),
            ("ping_timeout", self.ping_timeout),
            ("connect_timeout", self.connect_timeout),
        ];
        let short = times.into_iter().filter(|(_, time)| time.as_ms() < 100);
        problems.extend(short.map(|(key, _)| (key, "must be at least 100ms".to_owned())));
        problems
    }
}

/// What an event means.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "String", into = "String")]
#[schemars(with = "String")]
pub struct EventRule {
    /// The name of the event.
    pub event: String,
    /// What happens.
    pub action: EventAction,
}

/// What happens when a client emits an event.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum EventAction {
    /// It calls this method.
    Method(String),
    /// It is published on this topic, to which every client is subscribed.
    Publish(String),
    /// Nothing: the server emits it, for notifications with this topic.
    Notification(String),
}

impl FromStr for EventRule {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Some((event, topic)) = text.split_once(" <- ") {
            return Ok(Self { event: event.to_owned(), action: EventAction::Notification(topic.to_owned()) });
        }
        let parts =
            text.split_once(" -> ").and_then(|(event, action)| Some((event, action.split_once(' ')?)));
        let (event, action) = match parts {
            Some((event, ("method", name))) => (event, EventAction::Method(name.to_owned())),
            Some((event, ("publish", topic))) => (event, EventAction::Publish(topic.to_owned())),
            _ => {
                return Err(format!(
                    "\"{text}\" must be \"EVENT -> method NAME\", \"EVENT -> publish TOPIC\" or \"EVENT <- TOPIC\""
                ));
            }
        };
        Ok(Self { event: event.to_owned(), action })
    }
}

impl TryFrom<String> for EventRule {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<EventRule> for String {
    fn from(EventRule { event, action }: EventRule) -> Self {
        match action {
            EventAction::Method(name) => format!("{event} -> method {name}"),
            EventAction::Publish(topic) => format!("{event} -> publish {topic}"),
            EventAction::Notification(topic) => format!("{event} <- {topic}"),
        }
    }
}
