//! The formats of files.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[cfg(feature = "pdf")]
use super::pdf;
use super::report::Report;
use super::{spreadsheet, text};

/// The format of the file.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "the names say it")]
pub enum ExportFormat {
    Csv,
    Json,
    Xlsx,
    Pdf,
    Html,
    #[serde(alias = "md")]
    Markdown,
    Txt,
    /// A format of a plugin, by its name.
    #[serde(untagged)]
    Plugin(String),
}

/// All formats that this server can write.
pub const FORMATS: &[&str] = &[
    "csv",
    "json",
    "xlsx",
    #[cfg(feature = "pdf")]
    "pdf",
    "html",
    "markdown",
    "txt",
];

impl ExportFormat {
    /// The extension of its files and their media type; `None` for a format of a plugin.
    pub(super) fn ending_and_type(&self) -> Option<(&'static str, &'static str)> {
        Some(match self {
            Self::Csv => ("csv", "text/csv; charset=utf-8"),
            Self::Json => ("json", "application/json"),
            Self::Xlsx => ("xlsx", "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"),
            Self::Pdf => ("pdf", "application/pdf"),
            Self::Html => ("html", "text/html; charset=utf-8"),
            Self::Markdown => ("md", "text/markdown; charset=utf-8"),
            Self::Txt => ("txt", "text/plain; charset=utf-8"),
            Self::Plugin(_) => return None,
        })
    }
}

/// Writes a report in a format.
pub(super) fn written(report: &Report, format: &ExportFormat) -> Result<Vec<u8>, String> {
    Ok(match format {
        ExportFormat::Csv => text::csv(report).into_bytes(),
        ExportFormat::Json => text::json(report).into_bytes(),
        ExportFormat::Html => text::html(report).into_bytes(),
        ExportFormat::Markdown => text::markdown(report).into_bytes(),
        ExportFormat::Txt => text::plain(report).into_bytes(),
        ExportFormat::Xlsx => spreadsheet::xlsx(report)?,
        #[cfg(feature = "pdf")]
        ExportFormat::Pdf => pdf::pdf(report)?,
        #[cfg(not(feature = "pdf"))]
        ExportFormat::Pdf => return Err("this server was built without PDF".to_owned()),
        ExportFormat::Plugin(name) => return Err(format!("the format {name} needs a plugin")),
    })
}
