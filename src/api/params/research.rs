//! The parameters of `research:*` about algorithms, analytics and exports.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use research::{AlgorithmType, ExportFormat, ExportKind, Project, RecordId, StoredExport};

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct OneDomain {
    /// quantum, materials, optimization, ml, nas, synthesis or graph.
    pub(crate) domain: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum AlgorithmOrder {
    #[default]
    Rank,
    Quality,
    Speedup,
    Tests,
    Name,
}

#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct ResearchAlgorithmsParams {
    /// Only those of a domain.
    pub(crate) domain: Option<String>,
    /// Only those of a type.
    pub(crate) r#type: Option<AlgorithmType>,
    /// Only those with at least this quality, in percent.
    pub(crate) min_quality: Option<f64>,
    /// Only those whose name or domain contains this text.
    pub(crate) query: Option<String>,
    /// quality, speedup and tests sort from high to low, name from A to Z.
    pub(crate) sort_by: AlgorithmOrder,
    /// How many to skip.
    pub(crate) offset: usize,
    /// How many to return, up to 1000; by default 100.
    pub(crate) limit: Option<usize>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResearchAlgorithmParams {
    /// Its id.
    pub(crate) id: String,
    /// The domain, for an algorithm that is compared in several.
    #[serde(default)]
    pub(crate) domain: Option<String>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct ResearchLeaderboardParams {
    /// Only a domain.
    pub(crate) domain: Option<String>,
    /// rank, quality, speedup or tests.
    pub(crate) sort_by: AlgorithmOrder,
    /// Whether sample rows follow, which were never measured.
    pub(crate) samples: bool,
    /// How many to skip.
    pub(crate) offset: usize,
    /// How many to return, up to 100; by default 20.
    pub(crate) limit: Option<usize>,
}

impl Default for ResearchLeaderboardParams {
    fn default() -> Self {
        Self { domain: None, sort_by: AlgorithmOrder::Rank, samples: true, offset: 0, limit: None }
    }
}

#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ResearchTrendsParams {
    /// From 1 to 365; by default 30.
    pub(crate) days: Option<u16>,
}

#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ResearchMonthlyParams {
    /// In UTC, such as "2026-12"; by default the current one.
    pub(crate) month: Option<String>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResearchCompareParams {
    /// From 2 to 20 algorithms.
    pub(crate) ids: Vec<String>,
    /// The domain; by default the first one where all of them were measured.
    #[serde(default)]
    pub(crate) domain: Option<String>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct ResearchSelectParams {
    /// The domain.
    pub(crate) domain: String,
    /// The least quality, in percent. All runs have the same time, so there is no limit for that.
    #[serde(default)]
    pub(crate) min_quality: f64,
}

#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ExportFilters {
    /// Only a domain.
    pub(crate) domain: Option<String>,
    /// Only a type of algorithms.
    pub(crate) r#type: Option<AlgorithmType>,
    /// The hypotheses of a project, instead of those that belong to none.
    pub(crate) project: Option<RecordId<Project>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum SortOrder {
    Asc,
    #[default]
    Desc,
}

#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct ExportOptions {
    /// The column that rows are sorted by.
    pub(crate) sort_by: Option<String>,
    /// asc or desc.
    pub(crate) sort_order: SortOrder,
    /// Whether PDF and HTML have a chart.
    pub(crate) include_charts: bool,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ExportParams {
    /// What is exported.
    pub(crate) kind: ExportKind,
    /// csv, json, xlsx, pdf, html, markdown or txt, or a format of a plugin.
    pub(crate) format: ExportFormat,
    /// Parts of a report: algorithms, leaderboard, statistics and metadata. By default all.
    #[serde(default)]
    pub(crate) include: Vec<String>,
    /// What is left out.
    #[serde(default)]
    pub(crate) filters: ExportFilters,
    /// The layout of the file.
    #[serde(default)]
    pub(crate) options: ExportOptions,
}

/// A file that is written in the background.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResearchExportStatusParams {
    /// Its id.
    pub(crate) id: RecordId<StoredExport>,
    /// The key of its link.
    pub(crate) key: String,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResearchExportPartParams {
    /// The id of the file.
    pub(crate) id: RecordId<StoredExport>,
    /// The key of its link.
    pub(crate) key: String,
    /// The number of the part, from 0.
    pub(crate) part: usize,
}

/// A page of a list.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ResearchPageParams {
    /// How many to skip.
    pub(crate) offset: usize,
    /// How many to return, up to 1000; by default 100.
    pub(crate) limit: Option<usize>,
}
