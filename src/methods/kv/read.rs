//! `kv:get`, `kv:ttl`, `kv:scan` and `kv:folders`: reads keys.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::rules::Folder;
use super::target::{KvDeps, READ};
use super::{KeyAction, stored, values};
use crate::api::{
    KvEntry, KvFolder, KvFolders, KvFoldersParams, KvPage, KvScanParams, KvTtl, OneKey, json_bytes,
};
use protocol::Codec;
use session::dispatch::{Context, MethodError};
use store::Page;

/// The default and the maximum number of entries per page.
pub(super) const LIMIT: usize = 100;
pub(super) const LIMIT_MAX: usize = 1_000;

/// The maximum size of a page in bytes: it must fit into one message.
const PAGE_BYTES_MAX: usize = 512 * 1024;

/// Returns the entry of a key, or null.
pub(super) async fn get(ctx: Context, deps: KvDeps, params: OneKey) -> Result<Option<KvEntry>, MethodError> {
    let target = deps.get(&ctx, params.universe.as_deref(), READ)?;
    deps.check(&ctx, &params.key, KeyAction::Read)?;
    let key = stored(&params.key);
    deps.check_read(&ctx, &target, "GET", Some(&key)).await?;
    let view = deps.view(&ctx, target).await?;
    Ok(view.get(&key).map(|entry| values::entry(&key, entry, view.now_ms(), true)))
}

/// Returns the remaining time to live in milliseconds.
pub(super) async fn ttl(ctx: Context, deps: KvDeps, params: OneKey) -> Result<KvTtl, MethodError> {
    let target = deps.get(&ctx, params.universe.as_deref(), READ)?;
    deps.check(&ctx, &params.key, KeyAction::Read)?;
    let key = stored(&params.key);
    deps.check_read(&ctx, &target, "PTTL", Some(&key)).await?;
    let view = deps.view(&ctx, target).await?;
    let entry = view.get(&key);
    let expires = entry.filter(|entry| entry.expires_at != 0);
    let ttl_ms = expires.map(|entry| entry.expires_at.saturating_sub(view.now_ms()));
    Ok(KvTtl { exists: entry.is_some(), ttl_ms })
}

/// Returns a page of entries.
pub(super) async fn scan(ctx: Context, deps: KvDeps, params: KvScanParams) -> Result<KvPage, MethodError> {
    let target = deps.get(&ctx, params.universe.as_deref(), READ)?;
    deps.check_read(&ctx, &target, "SCAN", None).await?;
    let view = deps.view(&ctx, target).await?;
    let prefix = stored(&params.prefix);
    let start = started(params.cursor.as_deref(), prefix.as_ref())?;
    let limit = params.limit.unwrap_or(LIMIT).clamp(1, LIMIT_MAX);
    let page = deps.rules.page(&ctx.principal(), &view, [prefix.as_ref(), &start], limit);
    let (entries, cursor) = fitting(page, view.now_ms(), !params.keys_only, ctx.starling().dialect().codec);
    Ok(KvPage { entries, cursor, revision: view.revision() })
}

/// Returns the folders and keys directly below a prefix.
pub(super) async fn folders(
    ctx: Context,
    deps: KvDeps,
    params: KvFoldersParams,
) -> Result<KvFolders, MethodError> {
    let target = deps.get(&ctx, params.universe.as_deref(), READ)?;
    deps.check_read(&ctx, &target, "SCAN", None).await?;
    let (view, prefix) = (deps.view(&ctx, target).await?, stored(&params.prefix));
    let start = started(params.cursor.as_deref(), &prefix)?;
    let limit = params.limit.unwrap_or(LIMIT).clamp(1, LIMIT_MAX);
    let (found, mut next) = deps.rules.folders(&ctx.principal(), &view, [prefix.as_ref(), &start], limit);
    let (mut entries, mut bytes) = (Vec::new(), 0);
    for Folder { name: exact, is_key: key, keys } in found {
        let (name, name_base64) = values::shown_key(&exact);
        let folder = KvFolder { name, name_base64, key, keys: keys.map(|keys| keys as u64) };
        bytes += json_bytes(&folder);
        if bytes > PAGE_BYTES_MAX && !entries.is_empty() {
            next = Some(exact);
            break;
        }
        entries.push(folder);
    }
    Ok(KvFolders { entries, cursor: next.map(|key| URL_SAFE_NO_PAD.encode(key)) })
}

/// Where a page begins.
fn started(cursor: Option<&str>, prefix: &[u8]) -> Result<Vec<u8>, MethodError> {
    let Some(cursor) = cursor else { return Ok(Vec::new()) };
    let start = URL_SAFE_NO_PAD.decode(cursor).ok().filter(|start| start.starts_with(prefix));
    start.ok_or_else(|| MethodError::invalid(["/cursor: is not a cursor of an earlier answer"]))
}

/// Converts as many entries as fit into one message, and returns the cursor for the rest. A value
/// that is too large for any message is omitted and marked with `valueOmitted`.
pub(super) fn fitting(
    page: Page,
    now_ms: u64,
    with_values: bool,
    codec: Codec,
) -> (Vec<KvEntry>, Option<String>) {
    let (mut entries, mut bytes, mut next) = (Vec::new(), 0, page.next);
    for (key, entry) in page.entries {
        let mut shown = match with_values && entry.value.len() > PAGE_BYTES_MAX {
            true => values::entry_with_value_omitted(&key, &entry, now_ms),
            false => values::entry(&key, &entry, now_ms, with_values),
        };
        let growth = shown.value.as_ref().map_or(0, |value| codec.growth_of(value.get().as_bytes()));
        let mut length = json_bytes(&shown) + growth;
        if length > PAGE_BYTES_MAX {
            shown.omit_value();
            length = json_bytes(&shown);
        }
        bytes += length;
        if bytes > PAGE_BYTES_MAX && !entries.is_empty() {
            next = Some(key);
            break;
        }
        entries.push(shown);
    }
    (entries, next.map(|key| URL_SAFE_NO_PAD.encode(key)))
}
