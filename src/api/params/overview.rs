//! The parameters of `system:*`, `metrics:*` and `logs:list`.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The period of a history.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) enum ActivityPeriod {
    /// Five minutes, in steps of 5 seconds.
    #[default]
    #[serde(rename = "5m")]
    Minutes,
    /// An hour, in steps of 30 seconds.
    #[serde(rename = "1h")]
    Hour,
    /// A day, in steps of 10 minutes.
    #[serde(rename = "24h")]
    Day,
}

/// Parameters of `system:profile`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct SystemProfileParams {
    /// How long to watch, in seconds: 1 to 20.
    pub(crate) seconds: u64,
}

impl Default for SystemProfileParams {
    fn default() -> Self {
        Self { seconds: 10 }
    }
}

/// Parameters of `metrics:record`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct MetricsRecordParams {
    /// The name of the metric.
    pub(crate) name: String,
    /// The value of each of its labels.
    #[serde(default)]
    pub(crate) labels: BTreeMap<String, String>,
    /// What to add to a counter, to set a gauge to, or to observe in a histogram.
    #[serde(default = "one", alias = "delta")]
    pub(crate) value: f64,
}

/// Parameters of `metrics:remove`.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct MetricsRemoveParams {
    /// The name of the metric.
    pub(crate) name: String,
}

/// Parameters of `metrics:reset`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct MetricsResetParams {
    /// The name of the metric; all custom ones if absent.
    pub(crate) name: Option<String>,
}

fn one() -> f64 {
    1.0
}

/// Parameters of `metrics:history`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct MetricsHistoryParams {
    /// How far back.
    pub(crate) period: ActivityPeriod,
}

/// Parameters of `logs:list`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct LogsListParams {
    /// Only lines after the one with this number.
    pub(crate) after: u64,
    /// Only lines that contain this text.
    pub(crate) contains: String,
    /// The maximum number of lines, at most 1000; 200 if absent. The newest are returned.
    pub(crate) limit: Option<usize>,
}
