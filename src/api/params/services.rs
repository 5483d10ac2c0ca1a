//! The parameters of `services:*`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// A method that a client provides.
#[derive(Clone, Default, PartialEq, Debug, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct ProvidedMethod {
    /// Its name, such as "chat:send".
    pub(crate) name: String,
    /// What it does, in one sentence.
    #[serde(default)]
    pub(crate) description: String,
    /// Whether a call may run again on another provider if the first one disconnects.
    #[serde(default)]
    pub(crate) idempotent: bool,
    /// The time limit for an answer, in milliseconds; at most an hour.
    pub(crate) timeout_ms: Option<u64>,
    /// The JSON Schema of the parameters, which the server checks.
    pub(crate) schema: Option<Json>,
    /// The permission that callers need.
    pub(crate) permission: Option<String>,
}

/// Parameters of `services:provide`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ServicesProvideParams {
    /// The methods.
    pub(crate) methods: Vec<ProvidedMethod>,
    /// How many calls of each method it takes at the same time.
    #[serde(default = "sixteen")]
    pub(crate) concurrency: usize,
}

/// Parameters of `services:withdraw`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ServicesWithdrawParams {
    /// The names of the methods.
    pub(crate) methods: Vec<String>,
}

const fn sixteen() -> usize {
    16
}
