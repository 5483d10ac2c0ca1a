//! The parameters of `starling:*` and `sessions:*`.

use schemars::JsonSchema;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Parameters of `sessions:frames`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SessionsFramesParams {
    /// The id of the session.
    pub(crate) session: String,
}

/// Parameters of `starling:set`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct StarlingSetParams {
    /// The name of the value, at most 128 characters.
    pub(crate) name: String,
    /// The value; null deletes it.
    #[serde(default)]
    pub(crate) value: Value,
}

/// Parameters of `starling:get`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct StarlingGetParams {
    /// The name of the value; without it, all values are returned.
    pub(crate) name: Option<String>,
}

/// The payload of `starling:state`.
#[derive(Deserialize)]
#[serde(untagged)]
pub(crate) enum StarlingStateParams {
    /// Sent by clients that identify themselves with the instance id that they use again when they
    /// resume the session.
    By { instance: String },
    /// Existing clients send any payload.
    With(IgnoredAny),
}

/// Parameters of `sessions:list`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SessionsListParams {
    /// The cursor from the previous page.
    pub(crate) cursor: Option<String>,
    /// The maximum number of sessions to return, at most 1000.
    pub(crate) limit: Option<usize>,
    /// Only sessions of the user with this name.
    pub(crate) user: Option<String>,
    /// Only sessions from this address, or from addresses that begin with this text.
    pub(crate) address: Option<String>,
    /// Only sessions that are subscribed to this topic, or to a pattern that fits it.
    pub(crate) topic: Option<String>,
    /// Only sessions with, or without, a connection.
    pub(crate) connected: Option<bool>,
}

/// Parameters of `sessions:get`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SessionsGetParams {
    /// The id of the session.
    pub(crate) session: String,
}

/// Parameters of `sessions:notify`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SessionsNotifyParams {
    /// The id of the session.
    pub(crate) session: String,
    /// The topic of the notification, such as "server:notice".
    pub(crate) topic: String,
    /// What it says.
    #[serde(default)]
    pub(crate) data: Value,
}

/// Parameters of `sessions:disconnect`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SessionsDisconnectParams {
    /// The id of the session.
    pub(crate) session: String,
    /// Whether to end the session. Otherwise only its connection is closed, and the client can
    /// resume it.
    #[serde(default)]
    pub(crate) end: bool,
}
