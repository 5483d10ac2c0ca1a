//! What the server can do, as `system:capabilities` and `hello` say it.

use schemars::JsonSchema;
use serde::Serialize;

use protocol::{PROTOCOL_NAME, PROTOCOL_VERSION};

/// The protocol and the features of a server.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, JsonSchema)]
pub struct Capabilities {
    /// The protocol.
    pub protocol: ProtocolInfo,
    /// The features.
    pub features: Features,
}

/// The protocol of a server.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, JsonSchema)]
#[schemars(rename = "ProtocolVersion")]
pub struct ProtocolInfo {
    /// Its name.
    pub name: &'static str,
    /// Its version.
    pub version: &'static str,
    /// The time of the server, in milliseconds since the Unix epoch.
    pub timestamp: u64,
}

/// The features of a server.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Features {
    /// Notifications in both directions.
    pub notifications: bool,
    /// Sessions resume after a disconnect, by a state token.
    pub state_recovery: bool,
    /// Binary messages.
    pub binary_messages: bool,
    /// Progress of requests.
    pub progress: bool,
    /// The codecs.
    pub codecs: [&'static str; 2],
    /// Messages with the field `peer` are forwarded to other sessions.
    pub proxy: bool,
}

impl Features {
    /// The features of this version.
    pub fn new(proxy: bool) -> Self {
        Self {
            notifications: true,
            state_recovery: true,
            binary_messages: true,
            progress: true,
            codecs: ["json", "msgpack"],
            proxy,
        }
    }
}

impl Capabilities {
    /// The capabilities of this version. `proxy` is whether messages are forwarded to other
    /// sessions.
    pub fn new(now_ms: u64, proxy: bool) -> Self {
        let protocol = ProtocolInfo { name: PROTOCOL_NAME, version: PROTOCOL_VERSION, timestamp: now_ms };
        Self { protocol, features: Features::new(proxy) }
    }
}
