//! The definition of a custom metric.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// The most labels of a metric, and buckets of a histogram.
const LABELS_MAX: usize = 10;
const BUCKETS_MAX: usize = 50;

/// The most bytes of a name, a help text or a label value.
pub(super) const TEXT_BYTES_MAX: usize = 200;

/// What a metric does with a value.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum CustomMetricKind {
    /// Adds it. It must not be negative.
    Counter,
    /// Keeps the last one.
    Gauge,
    /// Counts it in its bucket.
    Histogram,
}

/// The definition of a custom metric.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CustomMetric {
    /// Its name, such as `shop_orders_total`: letters, digits and underscores.
    pub name: String,
    /// What it does with a value.
    #[serde(rename = "type")]
    pub kind: CustomMetricKind,
    /// What it measures, with the unit.
    pub help: String,
    /// The names of its labels.
    #[serde(default)]
    pub labels: Vec<String>,
    /// For a histogram, the upper bounds of its buckets in ascending order; by default from 0.005
    /// to 10.
    #[serde(default)]
    pub buckets: Vec<f64>,
}

/// Why a custom metric cannot be defined or changed.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum CustomMetricError {
    /// The definition or the value is invalid: the member, and what is wrong with it.
    #[error("/{0}: {1}")]
    Invalid(&'static str, String),
    /// Another metric has the name.
    #[error("there is already a metric with the name {0}")]
    Taken(String),
    /// There is no custom metric with this name.
    #[error("there is no custom metric with the name {0}")]
    Unknown(String),
    /// A limit is reached.
    #[error("there are already {1} {0}")]
    Full(&'static str, usize),
}

impl CustomMetric {
    /// Validates what does not depend on other metrics.
    pub(super) fn check(&self) -> Result<(), CustomMetricError> {
        let invalid = |member, text: &str| Err(CustomMetricError::Invalid(member, text.to_owned()));
        if self.name.starts_with("helios_") {
            return invalid("name", "the prefix helios_ is reserved");
        }
        if self.name.len() > TEXT_BYTES_MAX {
            return invalid("name", "must have at most 200 bytes");
        }
        if self.help.is_empty() || self.help.len() > TEXT_BYTES_MAX {
            return invalid("help", "must say what the metric measures, in at most 200 bytes");
        }
        if self.labels.len() > LABELS_MAX || self.labels.iter().any(|label| label.len() > TEXT_BYTES_MAX) {
            return invalid("labels", "must be at most 10, each of at most 200 bytes");
        }
        if self.labels.iter().enumerate().any(|(at, label)| self.labels[..at].contains(label)) {
            return invalid("labels", "must differ from each other");
        }
        let is_reserved = |label: &String| label.starts_with("__") || label == "le";
        if self.labels.iter().any(is_reserved) {
            return invalid("labels", "le and names that begin with __ are reserved");
        }
        if !self.buckets.is_empty() && self.kind != CustomMetricKind::Histogram {
            return invalid("buckets", "only histograms have them");
        }
        if self.buckets.len() > BUCKETS_MAX {
            return invalid("buckets", "must be at most 50");
        }
        if !self.buckets.is_sorted_by(|before, after| before < after) {
            return invalid("buckets", "must be in ascending order");
        }
        Ok(())
    }
}
