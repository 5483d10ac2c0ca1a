//! `universe:get`, `list`, `update`, `write`, `files`, `read`.

use std::sync::Arc;
use std::time::Instant;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value as Json, json};

use super::super::errors;
use super::history::PAGE_BYTES_MAX;
use super::{UniverseDeps, UniverseReader, id, shapes};
use crate::api::{
    UniverseFilePart, UniverseFiles, UniverseFilesParams, UniverseGetParams, UniverseList,
    UniverseListParams, UniverseReadParams, UniverseState, UniverseUpdateParams, UniverseUpdated,
    UniverseWriteParams, UniverseWritten, WriteFile, json_bytes,
};
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError};
use universes::{FileChange, Universe, UniverseId, UpdateResult};

/// The default and the maximum number of universes or files in a page.
const LIMIT: usize = 100;
const LIMIT_MAX: usize = 1_000;

/// States below this size are serialized on the thread of the request; larger ones on a blocking
/// thread.
const INLINE_BYTES_MAX: u64 = 64 * 1024;

pub(super) async fn get(
    ctx: Context,
    deps: UniverseReader,
    params: UniverseGetParams,
) -> Result<UniverseState, MethodError> {
    let id = id("universe", &params.universe)?;
    let (universe, state) = match params.without_state {
        true => (deps.universes.get(id).map_err(|error| errors::universe(&error))?, None),
        false => state(&ctx, &deps, id, params.at, params.pointer)
            .await
            .map(|(read, state)| (read, Some(state)))?,
    };
    let (children, _) = deps.universes.children(id, LIMIT_MAX);
    let metadata = shapes::metadata(&deps.universes, &universe);
    Ok(UniverseState { id, metadata, children, state })
}

/// Reads a universe and the value at a JSON Pointer. Fails if there is none.
async fn state(
    ctx: &Context,
    deps: &UniverseReader,
    id: UniverseId,
    at: Option<String>,
    pointer: String,
) -> Result<(Arc<Universe>, Json), MethodError> {
    let small =
        deps.universes.get(id).is_ok_and(|universe| universe.head.sizes.json_bytes < INLINE_BYTES_MAX);
    let (universe, found) = if small && at.is_none() && deps.universes.is_resident(id) {
        deps.universes.get_with_state(id, None, &pointer).map_err(|error| errors::universe(&error))?
    } else {
        let (universes, pointer) = (deps.universes.clone(), pointer.clone());
        deps.read_blocking(ctx, move || universes.get_with_state(id, at.as_deref(), &pointer)).await?
    };
    found
        .map(|value| (universe, value))
        .ok_or_else(|| MethodError::invalid([format!("/pointer: there is no value at \"{pointer}\"")]))
}

pub(super) async fn list(
    _: Context,
    deps: UniverseReader,
    params: UniverseListParams,
) -> Result<UniverseList, MethodError> {
    let from = params.cursor.as_deref().map_or(Ok(0), str::parse::<u64>);
    let from =
        from.map_err(|_| MethodError::invalid(["/cursor: must be the cursor of a previous response"]))?;
    let limit = params.limit.unwrap_or(LIMIT).clamp(1, LIMIT_MAX);
    let mut found = deps.universes.list(from, limit + 1);
    let mut next = found.get(limit).map(|universe| universe.head.index.to_string());
    found.truncate(limit);
    let (mut report, mut bytes) = (Vec::new(), 0);
    for universe in &found {
        let shown = shapes::metadata(&deps.universes, universe);
        bytes += json_bytes(&shown);
        if bytes > PAGE_BYTES_MAX && !report.is_empty() {
            next = Some(universe.head.index.to_string());
            break;
        }
        report.push(shown);
    }
    Ok(UniverseList { universes: report, cursor: next, total: deps.universes.count() as u64 })
}

pub(super) async fn update(
    _: Context,
    deps: UniverseDeps,
    params: UniverseUpdateParams,
) -> Result<UniverseUpdated, MethodError> {
    let (began, id) = (Instant::now(), id("universe", &params.universe)?);
    let fields: Vec<String> = params.updates.keys().cloned().collect();
    let updated = deps.universes.update(id, params.updates, params.merge).await;
    let updated = updated.map_err(|error| errors::universe(&error))?;
    let report = update_report(id, &updated, &fields);
    deps.publish_operation(id, "update", &report, began.elapsed()).await;
    Ok(UniverseUpdated { changes: updated.changes, size_change: updated.size_change })
}

/// Builds the event of an update.
pub(super) fn update_report(id: UniverseId, updated: &UpdateResult, fields: &[String]) -> Json {
    json!({
        "type": "update",
        "operation": "update_universe",
        "universeId": id,
        "updatedFields": fields,
        "changes": updated.changes,
    })
}

impl WriteFile {
    fn change(self, index: usize) -> Result<FileChange, MethodError> {
        let Self { path, text, base64, append, delete } = self;
        let invalid = |text: String| MethodError::invalid([format!("/files/{index}{text}")]);
        let content = match (text, base64, delete) {
            (Some(text), None, false) => Some(text.into_bytes()),
            (None, Some(base64), false) => {
                let bytes = STANDARD.decode(base64);
                Some(bytes.map_err(|error| invalid(format!("/base64: is not base64: {error}")))?)
            }
            (None, None, true) => None,
            _ => return Err(invalid(": must have exactly one of text, base64 and delete".to_owned())),
        };
        Ok(FileChange { path, content, append })
    }
}

pub(super) async fn write(
    _: Context,
    deps: UniverseDeps,
    params: UniverseWriteParams,
) -> Result<UniverseWritten, MethodError> {
    let (began, id) = (Instant::now(), id("universe", &params.universe)?);
    let files = params.files.into_iter().enumerate().map(|(index, file)| file.change(index));
    let files = files.collect::<Result<Vec<_>, _>>()?;
    let updated = deps.universes.write_files(id, files).await.map_err(|error| errors::universe(&error))?;
    let report = json!({ "type": "write", "universeId": id, "changes": updated.changes });
    deps.publish_operation(id, "write", &report, began.elapsed()).await;
    Ok(UniverseWritten { changes: updated.changes })
}

pub(super) async fn files(
    ctx: Context,
    deps: UniverseReader,
    params: UniverseFilesParams,
) -> Result<UniverseFiles, MethodError> {
    let id = id("universe", &params.universe)?;
    let limit = params.limit.unwrap_or(LIMIT).clamp(1, LIMIT_MAX);
    let universes = deps.universes.clone();
    let UniverseFilesParams { prefix, after, at, .. } = params;
    let read = move || {
        let files = universes.files(id, at.as_deref())?;
        Ok((files.list(&prefix, &after, limit), files.id().to_string()))
    };
    let (files, files_id) = deps.read_blocking(&ctx, read).await?;
    let next = files.last().filter(|_| files.len() == limit).map(|file| file.path.clone());
    Ok(UniverseFiles { files, files_id, after: next })
}

/// The maximum bytes of a file in one response: in base64 they must fit into a message.
const PIECE_BYTES: usize = 512 * 1024;

pub(super) async fn read(
    ctx: Context,
    deps: UniverseReader,
    params: UniverseReadParams,
) -> Result<UniverseFilePart, MethodError> {
    let (universes, id) = (deps.universes.clone(), id("universe", &params.universe)?);
    let UniverseReadParams { path, at, offset, .. } = params;
    let wanted = path.clone();
    let read = move || {
        let files = universes.files(id, at.as_deref())?;
        Ok(files.get(&wanted)?.map(|bytes| file_part(wanted, files.id().to_string(), bytes, offset)))
    };
    let missing = || MethodError::of(ErrorCode::UniverseNotFound, format!("there is no file \"{path}\""));
    deps.read_blocking(&ctx, read).await?.ok_or_else(missing)
}

fn file_part(path: String, files_id: String, bytes: &[u8], offset: usize) -> UniverseFilePart {
    let piece = &bytes[offset.min(bytes.len())..];
    let piece = &piece[..piece.len().min(PIECE_BYTES)];
    let end = offset + piece.len();
    let next = (end < bytes.len()).then_some(end as u64);
    let is_text = |text: &&str| !text.chars().any(|it| it.is_control() && !matches!(it, '\n' | '\r' | '\t'));
    let text = std::str::from_utf8(piece).ok().filter(is_text).map(str::to_owned);
    let base64 = text.is_none().then(|| STANDARD.encode(piece));
    UniverseFilePart { path, files_id, bytes: bytes.len() as u64, next, text, base64 }
}
