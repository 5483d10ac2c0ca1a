//! What statistics consist of.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::domains::Domain;
use crate::runs::BoardEntry;

/// A domain with its numbers.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DomainSummary {
    /// The text that names it in requests.
    pub id: String,
    /// Its name.
    pub name: String,
    /// What it is about.
    pub description: String,
    /// Words that point to it.
    pub keywords: Vec<String>,
    /// Algorithms of the catalogue, also those that were never measured.
    pub algorithms: usize,
    /// Instances that algorithms are measured on, and other known benchmarks.
    pub benchmarks: usize,
    /// Hypotheses that belong to no project.
    pub recent_hypotheses: usize,
    /// The mean score of examinations in each of the last seven weeks, from 0 to 1; the latest
    /// last.
    pub learning_curve: Vec<Option<f64>>,
    /// The best measured quality, from 0 to 1.
    pub state_of_art: Option<f64>,
    /// When the domain was established.
    pub established_at: String,
}

/// The measured algorithms of a domain.
#[derive(Clone, PartialEq, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DomainStatistics {
    /// The domain.
    pub domain: Domain,
    /// Algorithms of the catalogue, also those that were never measured.
    pub algorithms_count: usize,
    /// Instances and other known benchmarks.
    pub benchmarks_count: usize,
    /// Hypotheses that belong to no project.
    pub hypotheses_count: usize,
    /// The best measured quality, from 0 to 1.
    pub state_of_art: Option<f64>,
    /// Algorithms that were measured.
    pub total_algorithms: usize,
    /// Their mean quality, in percent.
    pub avg_quality: Option<f64>,
    /// The lowest quality.
    pub min_quality: Option<f64>,
    /// Their mean speed-up.
    pub avg_speedup: Option<f64>,
    /// The highest speed-up.
    pub max_speedup: Option<f64>,
    /// Measured algorithms of each type.
    pub coverage: BTreeMap<String, usize>,
    /// The trend of the scores of hypotheses.
    pub learning_progress: LearningProgress,
}

/// How the scores of examinations change.
#[derive(Clone, PartialEq, Debug, Serialize, JsonSchema)]
pub struct LearningProgress {
    /// Weeks, counted from 1; the last one is the current one.
    pub weeks: Vec<u32>,
    /// The change of the mean score from the week before.
    pub improvements: Vec<Option<f64>>,
    /// The mean score of this week, from 0 to 1.
    pub current: Option<f64>,
    /// The score that is aimed at.
    pub target: f64,
}

/// The examinations of a day.
#[derive(Clone, PartialEq, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TrendDay {
    /// The day in UTC, such as "2026-12-24".
    pub day: String,
    /// Examinations.
    pub validations: usize,
    /// Their mean overall score.
    pub mean_quality: Option<f64>,
    /// The share with a score above 70.
    pub success_rate: Option<f64>,
    /// The duration that 95 % stay below, in milliseconds.
    pub p95_duration_ms: Option<f64>,
}

/// The examinations of the last days.
#[derive(Clone, PartialEq, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Trends {
    /// Each day, the latest last.
    pub days: Vec<TrendDay>,
    /// How the mean quality changes each day (least squares); null with less than two days.
    pub slope: Option<f64>,
}

/// The examinations of a month.
#[derive(Clone, PartialEq, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MonthlyReport {
    /// The month in UTC, such as "2026-12".
    pub month: String,
    /// Examinations.
    pub total_validations: usize,
    /// Their mean overall score.
    pub avg_quality: Option<f64>,
    /// The share with a score above 70.
    pub success_rate: Option<f64>,
    /// The hour of the day with the most examinations.
    pub peak_time: Option<usize>,
}

/// A comparison of two algorithms: the first minus the second, or divided by it.
#[derive(Clone, PartialEq, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[allow(missing_docs, reason = "the names say it")]
pub struct Comparison {
    pub first: String,
    pub second: String,
    pub quality_difference: Option<f64>,
    pub speedup_ratio: Option<f64>,
    pub tests_difference: i64,
    /// The better one by each number.
    pub winners: BTreeMap<String, String>,
}

/// An algorithm that fits, with its score.
#[derive(Clone, PartialEq, Debug, Serialize, JsonSchema)]
pub struct Selected {
    /// From 0 to 1.
    pub score: f64,
    /// The algorithm.
    pub algorithm: BoardEntry,
}
