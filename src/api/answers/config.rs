//! The answers of `config:*`.

use std::borrow::Cow;
use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// An option with another value. Secrets are shown as "***".
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OptionChange {
    /// Its key, such as `telemetry.log_level`.
    pub key: String,
    /// The value before; null if it did not exist.
    pub before: Value,
    /// The value after; null if it does not exist any more.
    pub after: Value,
    /// Whether it needs a restart of the server.
    pub restart: bool,
}

/// An option of the running server.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(deny_unknown_fields)]
pub struct OptionDescription {
    /// Its key, such as `telemetry.log_level`.
    pub key: String,
    /// What it is for.
    pub about: Cow<'static, str>,
    /// Its value. Secrets are shown as "***".
    pub value: Value,
    /// Where the value comes from: "default", a file, an environment variable, a flag, or a change
    /// while the server runs.
    pub source: String,
    /// The value that it has without a configuration; null if it would not exist.
    pub default: Option<Value>,
    /// Whether it may change while the server runs.
    pub live: bool,
}

/// A version of the running configuration.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ConfigVersion {
    /// Its number, counted from 1.
    pub version: u64,
    /// When it took effect, in milliseconds since the Unix epoch.
    pub at: u64,
    /// How it came about: "start", "signal", "file", "apply" or "rollback".
    pub source: String,
    /// Who has made it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// What has changed since the version before.
    pub changes: Vec<OptionChange>,
    /// All options that may change while the server runs.
    pub values: Map<String, Value>,
}

/// The configuration by section and option, as in a file. Secrets are shown as "***".
#[derive(Serialize, Deserialize, JsonSchema)]
pub(crate) struct ConfigSections(BTreeMap<String, Map<String, Value>>);

answers! {
    #[derive(Deserialize)]
    ConfigOptions {
        options: Vec<OptionDescription>,
    }
    /// What would change.
    #[derive(Deserialize)]
    ConfigDiff {
        changes: Vec<OptionChange>,
    }
    /// What has changed.
    #[derive(Deserialize)]
    ConfigApplied {
        /// The number of the new version; null if nothing has changed.
        version: Option<u64>,
        changes: Vec<OptionChange>,
    }
    #[derive(Deserialize)]
    ConfigPurged {
        /// How many versions were deleted.
        deleted: u64,
    }
    /// The versions of the running configuration, newest first.
    #[derive(Deserialize)]
    ConfigHistory {
        versions: Vec<ConfigVersion>,
    }
}
