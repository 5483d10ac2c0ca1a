//! The parameters of `config:*`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

/// Parameters of `config:diff` and `config:apply`. Without any, the server reads its file and
/// environment again.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ConfigChange {
    /// A whole configuration file (TOML), instead of that of the server.
    pub(crate) file: Option<String>,
    /// Single options, by key such as "telemetry.log_level".
    pub(crate) values: Option<Map<String, Json>>,
}

/// Parameters of `config:rollback`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ConfigRollbackParams {
    /// The number of the version.
    pub(crate) version: u64,
}

/// Parameters of `config:compare`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ConfigCompareParams {
    /// The number of a version.
    pub(crate) from: u64,
    /// The number of another one; by default the newest.
    pub(crate) to: Option<u64>,
}

/// Parameters of `config:purge`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ConfigPurgeParams {
    /// How many versions stay: the newest ones, at least one.
    #[schemars(range(min = 1))]
    pub(crate) keep: usize,
}
