//! `universe:create`, `universe:fork`, `universe:delete`.

use std::sync::Arc;
use std::time::Instant;

use super::super::errors;
use super::events::{deletion, publish_deletions};
use super::{UniverseDeps, id, shapes};
use crate::api::{
    UniverseCreateParams, UniverseDeleteParams, UniverseForkParams, UniversesDeleted, UniversesMade,
    json_bytes,
};
use crate::methods::kv::guard;
use session::dispatch::{Context, MethodError};
use universes::{CreateRequest, Universe, UniverseId};

/// The most ids in the answer to a deletion, which has to fit into a message.
const REMOVED_MAX: usize = 1_000;

pub(super) async fn create(
    _: Context,
    deps: UniverseDeps,
    params: UniverseCreateParams,
) -> Result<UniversesMade, MethodError> {
    let UniverseCreateParams { count, state, name, kind, metadata } = params;
    let count = count.unwrap_or(1);
    create_and_publish(
        &deps,
        CreateRequest { count, state, name, kind, metadata, ..CreateRequest::default() },
    )
    .await
}

/// The name that stands for the KV keys of the application instead of a universe.
pub(super) const MAIN: &str = "main";

pub(super) async fn fork(
    ctx: Context,
    deps: UniverseDeps,
    params: UniverseForkParams,
) -> Result<UniversesMade, MethodError> {
    let (place, source) = match (&params.universe, &params.from) {
        (Some(universe), None) => ("universe", universe),
        (None, Some(from)) => ("from", from),
        _ => return Err(MethodError::invalid(["exactly one of /universe and /from is required"])),
    };
    if source == MAIN {
        return fork_main(&ctx, &deps, params).await;
    }
    let parent = Some(id(place, source)?);
    let UniverseForkParams { at, count, changes, name, kind, metadata, fresh_metadata, .. } = params;
    let (count, inherit_metadata) = (count.unwrap_or(1), !fresh_metadata);
    let request = CreateRequest {
        count,
        parent,
        at,
        empty: false,
        state: changes,
        name,
        kind,
        metadata,
        inherit_metadata,
    };
    create_and_publish(&deps, request).await
}

async fn fork_main(
    ctx: &Context,
    deps: &UniverseDeps,
    params: UniverseForkParams,
) -> Result<UniversesMade, MethodError> {
    deps.check_keys(ctx, "kv:get")?;
    let UniverseForkParams { at, count, changes, name, kind, metadata, .. } = params;
    if at.is_some() || !changes.is_empty() {
        return Err(MethodError::invalid(["/from: main has no commits and no JSON state to change"]));
    }
    guard::before_read(&deps.plugins, ctx, "SCAN", None).await?;
    let began = Instant::now();
    let count = count.unwrap_or(1);
    let request = CreateRequest { count, name, kind, metadata, ..CreateRequest::default() };
    let made = deps.universes.fork_main(request).await.map_err(|error| errors::universe(&error))?;
    let made = made.into_iter().filter_map(|id| deps.universes.get(id).ok());
    publish_and_respond(deps, made.collect(), began).await
}

/// Creates universes and publishes the event. Responds with their metadata and the time it took.
async fn create_and_publish(
    deps: &UniverseDeps,
    request: CreateRequest,
) -> Result<UniversesMade, MethodError> {
    let began = Instant::now();
    let made = make(deps, request).await?;
    publish_and_respond(deps, made, began).await
}

/// The maximum size of full metadata in a response.
const ANSWER_BYTES_MAX: usize = 1_000 * 1_024 - 256;

async fn publish_and_respond(
    deps: &UniverseDeps,
    made: Vec<Arc<Universe>>,
    began: Instant,
) -> Result<UniversesMade, MethodError> {
    let report: Vec<_> = made.iter().map(|universe| shapes::metadata(&deps.universes, universe)).collect();
    let took = began.elapsed();
    deps.publish_created(&report, took).await;
    let performance = shapes::performance(took);
    if json_bytes(&report) <= ANSWER_BYTES_MAX {
        return Ok(UniversesMade { universes: report, performance, shortened: None });
    }
    // The universes exist, and their metadata can be requested one by one.
    let universes = report.iter().map(crate::api::UniverseShape::shortened).collect();
    Ok(UniversesMade { universes, performance, shortened: Some(true) })
}

/// Creates universes. Returns those that have not been deleted again meanwhile.
pub(super) async fn make(
    deps: &UniverseDeps,
    request: CreateRequest,
) -> Result<Vec<Arc<Universe>>, MethodError> {
    let made: Vec<UniverseId> =
        deps.universes.create(request).await.map_err(|error| errors::universe(&error))?;
    Ok(made.into_iter().filter_map(|id| deps.universes.get(id).ok()).collect())
}

pub(super) async fn delete(
    _: Context,
    deps: UniverseDeps,
    params: UniverseDeleteParams,
) -> Result<UniversesDeleted, MethodError> {
    let (began, id) = (Instant::now(), id("universe", &params.universe)?);
    let mut deleted = deps.universes.delete(id).await.map_err(|error| errors::universe(&error))?;
    deps.forget(&deleted);
    deps.publish_operation(id, "delete", &deletion(id, deleted.len()), began.elapsed()).await;
    publish_deletions(&deps.topics.hub, &deleted[1..], deps.universes.now_ms()).await;
    let removed_count = deleted.len() as u64;
    deleted.truncate(REMOVED_MAX);
    Ok(UniversesDeleted { removed_count, removed: deleted })
}
