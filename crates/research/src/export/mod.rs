//! Exports: tables and reports as CSV, JSON, spreadsheet, PDF, HTML, Markdown or plain text.

#[cfg(feature = "pdf")]
mod font;
mod format;
#[cfg(feature = "pdf")]
mod pdf;
mod report;
mod spreadsheet;
mod stored;
mod tables;
mod text;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use self::format::written;
pub use self::format::{ExportFormat, FORMATS};
use self::report::{Chart, Report, ReportTable};
use self::tables::{algorithms, leaderboard};
pub use stored::{EXPORT_JOB, ExportStatus, StoredExport, StoredExports};

use crate::actor::Actor;
use crate::analytics::Analytics;
use crate::catalog::AlgorithmType;
use crate::domains::Domain;
use crate::error::ResearchError;
use crate::id::{RecordId, Time};
use crate::projects::Project;
use crate::runs::BoardEntry;
use accounts::AuditEntry;
use base::BlockingPool;
use plugins::Plugins;

/// What is exported.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ExportKind {
    /// The catalogue of algorithms.
    Algorithms,
    /// The leaderboard.
    Leaderboard,
    /// A summary with both, and statistics.
    Report,
    /// Hypotheses with the results of their examinations.
    Hypotheses,
}

/// What is exported, and how.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ExportRequest {
    /// What.
    pub kind: ExportKind,
    /// The format of the file.
    pub format: ExportFormat,
    /// Parts: algorithms, leaderboard, statistics and metadata. If it is empty, a report has all of
    /// them, and other files what their kind says.
    pub include: Vec<String>,
    /// Only a domain.
    pub domain: Option<Domain>,
    /// Only a type of algorithms.
    pub r#type: Option<AlgorithmType>,
    /// The hypotheses of a project.
    pub project: Option<RecordId<Project>>,
    /// The column that rows are sorted by; and whether from low to high.
    pub sort: Option<(String, bool)>,
    /// Whether reports have a chart.
    pub charts: bool,
}

/// A file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ExportFile {
    /// Its name.
    pub name: String,
    /// Its media type.
    pub media_type: String,
    /// Its content.
    pub bytes: Vec<u8>,
}

/// What a report can have.
const PARTS: [&str; 4] = ["algorithms", "leaderboard", "statistics", "metadata"];

/// The most rows of a table.
pub const ROWS_MAX: usize = 100_000;

/// Bars of a chart.
const BARS: usize = 10;

/// A file, or the report that a plugin writes as one.
enum Content {
    File((&'static str, &'static str), Vec<u8>),
    Report(String),
}

/// The exports of the workspace. Clones share its data.
#[derive(Clone, Debug)]
pub struct Exports {
    pub(crate) analytics: Analytics,
    pub(crate) readers: BlockingPool,
}

impl Exports {
    /// Writes a file with what the caller may see. It may take a moment, so it runs on a thread of
    /// its own.
    ///
    /// # Errors
    /// If the caller may not see the project, or the format is not available.
    pub async fn export(&self, actor: &Actor, request: ExportRequest) -> Result<ExportFile, ResearchError> {
        let records = &self.analytics.hypotheses.records;
        let (kind, format) = (format!("{:?}", request.kind).to_lowercase(), request.format.clone());
        let failed = |error: String| ResearchError::invalid("format", error);
        let (exports, reader) = (self.clone(), actor.clone());
        let writing = self.readers.run(&actor.subject, move || {
            let mut report = exports.report(&reader, &request)?;
            if let Some((column, ascending)) = &request.sort {
                report.tables.iter_mut().for_each(|table| table.sort(column, *ascending));
            }
            let day = report.generated_at.timestamp().strftime("%Y-%m-%d").to_string();
            let content = match request.format.ending_and_type() {
                Some(about) => Content::File(about, written(&report, &request.format).map_err(failed)?),
                None => Content::Report(text::json(&report)),
            };
            Ok::<_, ResearchError>((day, content))
        });
        let (day, content) = writing.await.map_err(|error| failed(error.to_string()))??;
        let (ending, media_type, bytes) = match content {
            Content::File((ending, media_type), bytes) => (ending.to_owned(), media_type.to_owned(), bytes),
            Content::Report(report) => self.by_plugin(&format, &report).await?,
        };
        let entry = AuditEntry::done("research.export", format!("export:{kind}"));
        let noted = records.audit.record(&actor.caller, entry).await;
        noted.map_err(ResearchError::Store)?;
        Ok(ExportFile { name: format!("helios-{kind}-{day}.{ending}"), media_type, bytes })
    }

    /// All formats: those of the server, then those of plugins.
    pub fn formats(&self) -> Vec<String> {
        let plugins = self.analytics.hypotheses.plugins.as_ref().map(Plugins::formats).unwrap_or_default();
        let own = FORMATS.iter().map(|format| (*format).to_owned());
        own.chain(plugins.into_iter().map(|format| format.name)).collect()
    }

    /// Lets a plugin write a report: the ending of the file, its media type and its content.
    async fn by_plugin(
        &self,
        format: &ExportFormat,
        report: &str,
    ) -> Result<(String, String, Vec<u8>), ResearchError> {
        let ExportFormat::Plugin(name) = format else {
            return Err(ResearchError::invalid("format", "is unknown"));
        };
        let report = serde_json::from_str(report).unwrap_or_default();
        let written = match &self.analytics.hypotheses.plugins {
            Some(plugins) => plugins.export(name, report).await,
            None => None,
        };
        match written {
            Some(Ok((about, bytes))) => Ok((about.extension, about.media_type, bytes)),
            Some(Err(error)) => {
                Err(ResearchError::Conflict(format!("the plugin for {name} has failed: {error}")))
            }
            None => {
                let text = format!("\"{name}\" is no format: use {}", self.formats().join(", "));
                Err(ResearchError::invalid("format", text))
            }
        }
    }

    fn report(&self, actor: &Actor, request: &ExportRequest) -> Result<Report, ResearchError> {
        let now = Time(self.analytics.hypotheses.records.store.now_ms());
        let subject = request.domain.map_or("All domains", |domain| domain.about().name);
        if let Some(unknown) = request.include.iter().find(|part| !PARTS.contains(&part.as_str())) {
            let text = format!("\"{unknown}\" is no part: use {}", PARTS.join(", "));
            return Err(ResearchError::invalid("include", text));
        }
        let entries = self.analytics.runs.board().ranked(request.domain);
        let mut entries: Vec<&BoardEntry> = entries.iter().collect();
        entries.retain(|entry| request.r#type.is_none_or(|kind| entry.r#type == kind));
        let mut report = Report::new(format!("Algorithms: {subject}"), now);
        match request.kind {
            ExportKind::Algorithms | ExportKind::Leaderboard if !request.include.is_empty() => {
                self.summarize(&mut report, request, &entries);
                // What was asked for comes first.
                let wanted = format!("{:?}", request.kind);
                report.tables.sort_by_key(|table| table.name != wanted);
            }
            ExportKind::Algorithms => report.tables.push(algorithms(&entries)),
            ExportKind::Leaderboard => {
                report.title = format!("Leaderboard: {subject}");
                report.tables.push(leaderboard(&entries));
            }
            ExportKind::Hypotheses => {
                report.title = format!("Hypotheses: {subject}");
                report.tables.push(self.hypotheses(actor, request)?);
            }
            ExportKind::Report => {
                report.title = format!("Research report: {subject}");
                self.summarize(&mut report, request, &entries);
            }
        }
        if request.charts {
            let bars = entries.iter().filter(|entry| entry.rank.is_some());
            let bars =
                bars.filter_map(|entry| Some((entry.name.clone(), entry.quality?))).take(BARS).collect();
            report.chart =
                Some(Chart { title: "Quality in percent of the best known solution".to_owned(), bars });
        }
        Ok(report)
    }

    fn summarize(&self, report: &mut Report, request: &ExportRequest, entries: &[&BoardEntry]) {
        let includes = |part: &str| request.include.is_empty() || request.include.iter().any(|it| it == part);
        let measured = entries.iter().filter(|entry| entry.quality.is_some() && entry.measured).count();
        if includes("metadata") {
            let text = match measured {
                0 => "No algorithm was measured yet: run \"helios research benchmark\".".to_owned(),
                _ => format!("{measured} algorithms were measured by this server, at equal budgets."),
            };
            report.paragraphs.push(text);
            if let Ok(month) = self.analytics.monthly(None) {
                let text =
                    format!("{} hypotheses were examined in {}.", month.total_validations, month.month);
                report.paragraphs.push(text);
            }
        }
        if includes("leaderboard") {
            let ranked: Vec<&BoardEntry> = entries.iter().copied().filter(|it| it.rank.is_some()).collect();
            report.tables.push(leaderboard(&ranked));
        }
        if includes("statistics") {
            report.tables.push(self.statistics(request.domain));
        }
        if includes("algorithms") {
            report.tables.push(algorithms(entries));
        }
    }

    fn statistics(&self, domain: Option<Domain>) -> ReportTable {
        let columns = ["domain", "measured", "avg_quality", "avg_speedup", "max_speedup"];
        let mut table = ReportTable::new("Statistics", &columns);
        let mut all = self.analytics.all_statistics();
        all.retain(|it| domain.is_none_or(|domain| it.domain == domain));
        for statistics in all {
            table.rows.push(vec![
                statistics.domain.about().name.into(),
                (statistics.total_algorithms as f64).into(),
                statistics.avg_quality.into(),
                statistics.avg_speedup.into(),
                statistics.max_speedup.into(),
            ]);
        }
        table
    }

    fn hypotheses(&self, actor: &Actor, request: &ExportRequest) -> Result<ReportTable, ResearchError> {
        let hypotheses = &self.analytics.hypotheses;
        let view = hypotheses.records.view();
        let index = hypotheses.readable_index(&view, actor, request.domain, request.project)?;
        let ids = crate::records::newest::<crate::Hypothesis>(&view, &index, 0, ROWS_MAX).ids;
        let mut table =
            ReportTable::new("Hypotheses", &["id", "text", "domain", "created_at", "score", "refuted"]);
        for (_, hypothesis) in hypotheses.records.each(&view, &ids) {
            let result = hypothesis.validation_result.as_ref();
            table.rows.push(vec![
                hypothesis.id.to_string().into(),
                hypothesis.text.as_str().into(),
                hypothesis.domain.as_str().into(),
                hypothesis.created_at.to_string().into(),
                result.map(|result| result.overall_score).into(),
                result.map_or("", |result| if result.refuted { "yes" } else { "no" }).into(),
            ]);
        }
        Ok(table)
    }
}
