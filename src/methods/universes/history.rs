//! `universe:commit`, `log`, `restore`, `diff`, `tag`, `tags`, `gc`, `materialize`.

use std::time::Instant;

use serde_json::json;

use super::super::errors;
use super::super::page::PageFilter;
use super::{UniverseDeps, UniverseReader, id, shapes};
use crate::api::{
    PageParams, UniverseCommitParams, UniverseCommitted, UniverseDiffParams, UniverseGcParams, UniverseLog,
    UniverseLogParams, UniverseMaterializeParams, UniverseRestoreParams, UniverseRestored, UniverseTag,
    UniverseTagParams, UniverseTagged, UniverseTags, UniverseTagsParams, json_bytes,
};
use base::DurationOption;
use session::dispatch::{Context, MethodError};
use trie::ContentId;
use universes::{CommitNote, Diff, FileFilter, MaterializeResult, RetentionPolicy, StateRef, SweepResult};

/// The default and the maximum number of commits in a page or paths in a diff.
const LIMIT: usize = 100;
const LIMIT_MAX: usize = 10_000;

/// The maximum bytes of commits in one response, which must fit into a message.
pub(super) const PAGE_BYTES_MAX: usize = 512 * 1024;

pub(super) async fn commit(
    ctx: Context,
    deps: UniverseDeps,
    params: UniverseCommitParams,
) -> Result<UniverseCommitted, MethodError> {
    let (began, universe) = (Instant::now(), id("universe", &params.universe)?);
    let UniverseCommitParams { message, author, name, description, tags, .. } = params;
    let author = author.or_else(|| ctx.principal().name().map(str::to_owned));
    let note = CommitNote { message, author, name, description, tags, automatic: false };
    let committed = deps.universes.commit(universe, note).await.map_err(|error| errors::universe(&error))?;
    let report = json!({
        "type": "commit",
        "universeId": universe,
        "snapshotId": committed.snapshot.to_string(),
        "commitId": committed.commit.to_string(),
    });
    deps.publish_operation(universe, "commit", &report, began.elapsed()).await;
    Ok(UniverseCommitted {
        snapshot_id: committed.snapshot.to_string(),
        commit_id: committed.commit.to_string(),
        insight: committed.insight,
    })
}

pub(super) async fn log(
    ctx: Context,
    deps: UniverseReader,
    params: UniverseLogParams,
) -> Result<UniverseLog, MethodError> {
    let limit = params.limit.unwrap_or(LIMIT).clamp(1, LIMIT_MAX);
    let universe = params.universe.as_deref().map(|text| id("universe", text)).transpose()?;
    let (universes, from) = (deps.universes.clone(), params.from);
    if universe.is_none() && from.is_none() {
        return Err(MethodError::invalid(["/universe: one of universe and from is required"]));
    }
    let (commits, mut next) = deps
        .read_blocking(&ctx, move || {
            let commits = match (from, universe) {
                (Some(from), _) => universes.log_from(&from, limit)?,
                (None, Some(universe)) => universes.log(universe, limit)?,
                (None, None) => Vec::new(),
            };
            let next = universes.next_page_start(&commits);
            Ok((commits, next))
        })
        .await?;
    let (mut report, mut bytes) = (Vec::new(), 0);
    for (id, commit) in &commits {
        let shown = shapes::commit(*id, commit);
        bytes += json_bytes(&shown);
        if bytes > PAGE_BYTES_MAX && !report.is_empty() {
            next = Some(*id);
            break;
        }
        report.push(shown);
    }
    Ok(UniverseLog { commits: report, next: next.map(|id| id.to_string()) })
}

pub(super) async fn restore(
    ctx: Context,
    deps: UniverseDeps,
    params: UniverseRestoreParams,
) -> Result<UniverseRestored, MethodError> {
    let (began, universe) = (Instant::now(), id("universe", &params.universe)?);
    let restored = match params.files_only {
        true => deps.universes.restore_files(universe, params.to).await,
        false => deps.universes.restore_permitted(universe, params.to, deps.may_write_keys(&ctx)).await,
    };
    let snapshot = restored.map_err(|error| errors::universe(&error))?.to_string();
    let report = json!({ "type": "restore", "universeId": universe, "snapshotId": snapshot });
    deps.publish_operation(universe, "restore", &report, began.elapsed()).await;
    Ok(UniverseRestored { snapshot_id: snapshot })
}

pub(super) async fn diff(
    ctx: Context,
    deps: UniverseReader,
    params: UniverseDiffParams,
) -> Result<Diff, MethodError> {
    let limit = params.limit.unwrap_or(LIMIT_MAX).min(LIMIT_MAX);
    let (universes, values) = (deps.universes.clone(), params.values);
    let diff = deps
        .read_blocking(&ctx, move || {
            universes.diff(&state_ref(&params.from), &state_ref(&params.to), limit, values)
        })
        .await?;
    Ok(deps.redact_diff(&ctx, diff))
}

/// Parses a reference to a state: a universe, if the text is an id, or a commit.
pub(super) fn state_ref(text: &str) -> StateRef {
    match text.parse() {
        Ok(state_ref) => state_ref,
    }
}

pub(super) async fn tag(
    _: Context,
    deps: UniverseDeps,
    params: UniverseTagParams,
) -> Result<UniverseTagged, MethodError> {
    let UniverseTagParams { name, universe, at, delete } = params;
    if delete {
        let deleted = deps.universes.untag(name).await.map_err(|error| errors::universe(&error))?;
        return Ok(UniverseTagged { name: None, commit_id: None, deleted: Some(deleted) });
    }
    let universe = universe.map(|text| id("universe", &text)).transpose()?;
    let tagged = deps.universes.tag(name.clone(), universe, at).await;
    let commit = tagged.map_err(|error| errors::universe(&error))?;
    Ok(UniverseTagged { name: Some(name), commit_id: Some(commit.to_string()), deleted: None })
}

pub(super) async fn tags(
    _: Context,
    deps: UniverseReader,
    params: Option<UniverseTagsParams>,
) -> Result<UniverseTags, MethodError> {
    let UniverseTagsParams { name, commits, offset, limit } = params.unwrap_or_default();
    let limit = limit.or(Some(usize::MAX));
    let mut page = PageFilter::new(Some(PageParams { offset, limit, ..PageParams::default() }));
    let tag = |(name, commit): (String, ContentId)| UniverseTag { name, commit_id: commit.to_string() };
    let is_wanted =
        |tag: &UniverseTag| commits.as_ref().is_none_or(|commits| commits.contains(&tag.commit_id));
    let named = match name {
        Some(name) => Vec::from_iter(deps.universes.tagged(&name).map(|commit| (name, commit))),
        None => deps.universes.tags(),
    };
    let wanted = named.into_iter().map(tag).filter(is_wanted);
    Ok(UniverseTags { tags: wanted.filter(|tag| page.takes(&tag.name)).collect(), total: page.total })
}

pub(super) async fn gc(
    _: Context,
    deps: UniverseDeps,
    params: Option<UniverseGcParams>,
) -> Result<SweepResult, MethodError> {
    let params = params.unwrap_or_default();
    let younger = params.younger_than.as_deref().map(str::parse::<DurationOption>).transpose();
    let younger = younger.map_err(|error| MethodError::invalid([format!("/youngerThan: {error}")]))?;
    let younger_than_ms = younger.map_or(0, DurationOption::as_ms);
    let swept = deps.universes.sweep(RetentionPolicy { commits: params.commits, younger_than_ms }).await;
    swept.map_err(|error| errors::universe(&error))
}

pub(super) async fn materialize(
    ctx: Context,
    deps: UniverseDeps,
    params: UniverseMaterializeParams,
) -> Result<MaterializeResult, MethodError> {
    let UniverseMaterializeParams { from, output_dir, include, exclude } = params;
    let universes = deps.universes.clone();
    let filter = FileFilter { include, exclude };
    let written = deps
        .read_blocking(&ctx, move || universes.materialize(&state_ref(&from), &output_dir, &filter))
        .await?;
    Ok(written)
}
