//! Exports: tables and reports as files.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::super::errors;
use super::super::namespace::MethodNamespace;
use super::{Methods, READ, ResearchDeps, actor_of, reads, writes};
use crate::api::{
    self, EmptyParams, ExportParams, ResearchExport, ResearchExportFormats, ResearchExportPart,
    ResearchExportPartParams, ResearchExportStatusParams, ResearchStoredExport, SortOrder,
};
use protocol::ErrorCode;
use research::{ExportRequest, ROWS_MAX, StoredExport, UnknownDomain};
use session::dispatch::{Context, MethodError, Transport};

pub(super) fn add(to: &mut Methods<'_>) {
    let text = "Exports algorithms, the leaderboard, a report or hypotheses as a file.";
    to.method(api::RESEARCH_EXPORT, READ, reads(text), export);
    to.method(api::RESEARCH_EXPORT_FORMATS, READ, reads("Lists the formats of exports."), formats);
    let text =
        "Writes a file in the background, for whatever is too large for one answer. Its link lasts a day.";
    to.method(api::RESEARCH_START_EXPORT, READ, writes(text), start);
    // The key of the link is the permission.
    let mut open = MethodNamespace { to: &mut *to.to, deps: to.deps, everyone: true };
    let text = "Returns the status of a background export.";
    open.method(api::RESEARCH_EXPORT_STATUS, READ, reads(text), status);
    let text = "Returns a part of a file that was written in the background.";
    open.method(api::RESEARCH_EXPORT_PART, READ, reads(text), part);
}

impl ExportParams {
    fn request(self) -> Result<ExportRequest, MethodError> {
        let domain = self.filters.domain.as_deref().map(str::parse).transpose();
        Ok(ExportRequest {
            kind: self.kind,
            format: self.format,
            include: self.include,
            domain: domain.map_err(|error: UnknownDomain| errors::research(&error.into()))?,
            r#type: self.filters.r#type,
            project: self.filters.project,
            sort: self.options.sort_by.map(|column| (column, self.options.sort_order == SortOrder::Asc)),
            charts: self.options.include_charts,
        })
    }
}

/// The largest file that one message carries.
const MESSAGE_BYTES_MAX: usize = 1 << 20;

async fn export(ctx: Context, deps: ResearchDeps, it: ExportParams) -> Result<ResearchExport, MethodError> {
    let file = ctx.unless_draining(deps.research.exports.export(&actor_of(&ctx), it.request()?)).await?;
    let file = file.map_err(|error| errors::research(&error))?;
    if ctx.starling().transport() == Transport::Socket && file.bytes.len() > MESSAGE_BYTES_MAX {
        let text = format!("The file has {} bytes: request it by research:startExport", file.bytes.len());
        return Err(MethodError::of(ErrorCode::ResponseTooLarge, text));
    }
    Ok(ResearchExport { name: file.name, media_type: file.media_type, base64: STANDARD.encode(file.bytes) })
}

async fn start(
    ctx: Context,
    deps: ResearchDeps,
    it: ExportParams,
) -> Result<ResearchStoredExport, MethodError> {
    let started = deps.research.stored_exports.start(&actor_of(&ctx), it.request()?).await;
    started.map(stored).map_err(|error| errors::research(&error))
}

fn stored(file: StoredExport) -> ResearchStoredExport {
    // The key is from the alphabet of URLs.
    ResearchStoredExport { url: format!("/api/v1/exports/{}?key={}", file.id, file.key), file }
}

async fn status(
    _: Context,
    deps: ResearchDeps,
    it: ResearchExportStatusParams,
) -> Result<ResearchStoredExport, MethodError> {
    let found = deps.research.stored_exports.get(it.id, &it.key);
    found.map(stored).map_err(|error| errors::research(&error))
}

async fn part(
    _: Context,
    deps: ResearchDeps,
    it: ResearchExportPartParams,
) -> Result<ResearchExportPart, MethodError> {
    let exports = deps.research.stored_exports;
    let read = exports.get(it.id, &it.key).and_then(|file| exports.part(&file, it.part));
    let bytes = read.map_err(|error| errors::research(&error))?;
    Ok(ResearchExportPart { base64: STANDARD.encode(bytes) })
}

async fn formats(
    _: Context,
    deps: ResearchDeps,
    _: Option<EmptyParams>,
) -> Result<ResearchExportFormats, MethodError> {
    Ok(ResearchExportFormats {
        status: "ready",
        supported_formats: deps.research.exports.formats(),
        max_records: ROWS_MAX,
        compression: "gzip",
    })
}
