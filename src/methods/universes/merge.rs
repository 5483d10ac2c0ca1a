//! `universe:merge`.

use std::time::Instant;

use serde_json::{Value as Json, json};

use super::create::MAIN;
use super::merge_review::MergeReview;
use super::{UniverseDeps, id};
use crate::api::{UniverseMergeParams, UniverseMerged};
use session::dispatch::{Context, MethodError};
use universes::{CommitNote, MergeRequest, MergeResult, MergeStrategy, UniverseId};

/// How often plugins are asked about a merge into main whose writes keep changing.
const REVIEWS_MAX: usize = 3;

pub(super) async fn merge(
    ctx: Context,
    deps: UniverseDeps,
    params: UniverseMergeParams,
) -> Result<UniverseMerged, MethodError> {
    if params.target == MAIN {
        return merge_into_main(&ctx, &deps, params).await;
    }
    let (began, target) = (Instant::now(), id("target", &params.target)?);
    let request = MergeRequest {
        target,
        sources: ids(&params.sources)?,
        strategy: params.strategy.unwrap_or(MergeStrategy::ThreeWay),
        on_conflict: params.on_conflict,
        resolutions: params.resolutions,
        note: note(&ctx, params.message, &params.sources),
    };
    let strategy = request.strategy;
    let merged = deps.universes.merge_permitted(request, deps.may_write_keys(&ctx)).await;
    let merged = merged.map_err(|error| deps.method_error(&ctx, error))?;
    let report = report(target, &params.sources, strategy);
    deps.publish_operation(target, "merge", &report, began.elapsed()).await;
    Ok(result(&merged))
}

/// Merges the changes of a universe to the application's KV keys back into the store.
async fn merge_into_main(
    ctx: &Context,
    deps: &UniverseDeps,
    params: UniverseMergeParams,
) -> Result<UniverseMerged, MethodError> {
    // Keys that were deleted in the universe are deleted in the store too.
    deps.check_keys(ctx, "kv:set")?;
    deps.check_keys(ctx, "kv:delete")?;
    let began = Instant::now();
    let [source] = ids(&params.sources)?[..] else {
        return Err(MethodError::invalid(["/sources: only one universe at a time can be merged into main"]));
    };
    let strategy = params.strategy.unwrap_or(MergeStrategy::ThreeWay);
    let UniverseMergeParams { on_conflict, resolutions, .. } = params;
    let (review, plugins) = (MergeReview::default(), &deps.plugins);
    let attempt = || {
        let (may_write, reviewer) = (deps.may_write_keys(ctx), review.reviewer(plugins));
        deps.universes.merge_into_main(
            source,
            strategy,
            on_conflict,
            resolutions.clone(),
            may_write,
            reviewer,
        )
    };
    let mut merged = attempt().await;
    for _ in 0..REVIEWS_MAX {
        if review.ask(plugins, ctx, ctx.starling().server().clock.now_ms()).await? {
            merged = attempt().await;
        }
    }
    review.report(plugins, merged.is_ok());
    let changes = merged.map_err(|error| deps.method_error(ctx, error))?;
    let report =
        json!({ "type": "merge", "operation": "merge_universes", "target": MAIN, "changes": changes });
    deps.publish_operation(source, "merge", &report, began.elapsed()).await;
    Ok(UniverseMerged { changes: changes as u64, size_change: None, commit_id: None, snapshot_id: None })
}

pub(super) fn ids(texts: &[String]) -> Result<Vec<UniverseId>, MethodError> {
    texts.iter().map(|text| id("sources", text)).collect()
}

pub(super) fn note(ctx: &Context, message: Option<String>, sources: &[String]) -> CommitNote {
    let message = message.unwrap_or_else(|| format!("merge of {}", sources.join(", ")));
    CommitNote { author: ctx.principal().name().map(str::to_owned), ..CommitNote::message(message) }
}

pub(super) fn report(target: UniverseId, sources: &[String], strategy: MergeStrategy) -> Json {
    json!({
        "type": "merge",
        "operation": "merge_universes",
        "universeId": target,
        "sourceIds": sources,
        "mergeStrategy": strategy,
    })
}

pub(super) fn result(merged: &MergeResult) -> UniverseMerged {
    UniverseMerged {
        changes: merged.changes,
        size_change: Some(merged.size_change),
        commit_id: Some(merged.commit.to_string()),
        snapshot_id: Some(merged.snapshot.to_string()),
    }
}
