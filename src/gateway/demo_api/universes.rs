//! The routes of universes.

use std::time::Instant;

use actix_web::web::{Data, Path, Payload, Query};
use actix_web::{HttpRequest, HttpResponse};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use uuid::Uuid;

use super::answer::{ApiError, success};
use super::{object, read_json};
use crate::api::{
    self, UniverseBatchParams, UniverseDeleteParams, UniverseGetParams, UniverseListParams, UniverseLogParams,
};
use crate::gateway::caller::{call, check};
use crate::gateway::state::GatewayState;
use base::format_ms;
use session::dispatch::MethodError;

type ApiResult = Result<HttpResponse, ApiError>;

/// `POST /api/universes/create`. Without a `config`, the body itself is the configuration.
pub(super) async fn create(gateway: Data<GatewayState>, request: HttpRequest, body: Payload) -> ApiResult {
    let began = Instant::now();
    check(&gateway, &request, api::UNIVERSE_CREATE.name)?;
    let mut body = object(&request, body).await?;
    let count = body.remove("count").filter(|count| !count.is_null()).unwrap_or_else(|| 1.into());
    let count = whole(&count).ok_or_else(|| wrong("/count: must be a whole number from 1 to 1000"))?;
    let mut config = match body.remove("config") {
        Some(Value::Object(config)) => config,
        None | Some(Value::Null) => body,
        Some(_) => return Err(wrong("/config: must be an object").into()),
    };
    let mut metadata = match config.remove("metadata") {
        None | Some(Value::Null) => Map::new(),
        Some(Value::Object(metadata)) => metadata,
        Some(_) => return Err(wrong("/config/metadata: must be an object").into()),
    };
    metadata.insert("batchId".to_owned(), Uuid::new_v4().to_string().into());
    let state = config.remove("initialState").filter(|state| !state.is_null()).unwrap_or_else(|| json!({}));
    let mut params = json!({ "count": count, "metadata": metadata });
    for name in ["type", "name"] {
        if let Some(value) = config.remove(name).filter(|value| !value.is_null()) {
            params[name] = value;
        }
    }
    let create = match config.remove("parentId").filter(|parent| !parent.is_null()) {
        Some(parent) => {
            (params["universe"], params["changes"]) = (parent, state);
            api::UNIVERSE_FORK.with_json(params)
        }
        None => {
            params["state"] = state;
            api::UNIVERSE_CREATE.with_json(params)
        }
    };
    let made = match call(&gateway, &request, create.untyped()).await?["universes"].take() {
        Value::Array(made) => made,
        _ => Vec::new(),
    };
    let universes: Vec<_> =
        made.into_iter().map(|metadata| json!({ "id": metadata["id"], "metadata": metadata })).collect();
    let took = began.elapsed();
    let count = universes.len().max(1) as u32;
    let performance = json!({
        "executionTime": format_ms(took),
        "executionTimeUs": took.as_micros() as u64,
        "averagePerUniverse": format_ms(took / count),
        "averagePerUniverseUs": took.as_secs_f64() * 1e6 / f64::from(count),
        "throughput": format!("{:.0} universes/second", f64::from(count) / took.as_secs_f64()),
        "universesPerSecond": f64::from(count) / took.as_secs_f64(),
    });
    Ok(success(json!({ "universes": universes, "performance": performance }), Map::new()))
}

fn whole(count: &Value) -> Option<u64> {
    count.as_u64().filter(|count| *count > 0)
}

fn wrong(text: &str) -> MethodError {
    MethodError::invalid([text])
}

/// The query of a page of universes.
#[derive(Deserialize)]
pub(super) struct PageQuery {
    cursor: Option<String>,
    limit: Option<usize>,
}

/// `GET /api/universes`: the first hundred, and a cursor for the next page.
pub(super) async fn list(gateway: Data<GatewayState>, request: HttpRequest) -> ApiResult {
    let page = Query::<PageQuery>::from_query(request.query_string());
    let page = page.map_err(|error| wrong(&format!("the query is invalid: {error}")))?;
    let PageQuery { cursor, limit } = page.into_inner();
    let list = api::UNIVERSE_LIST.with(&UniverseListParams { cursor, limit });
    Ok(success(call(&gateway, &request, list.untyped()).await?, Map::new()))
}

/// Maximum number of snapshots listed with a universe.
const SNAPSHOTS_MAX: usize = 100;

/// `GET /api/universes/:id`.
pub(super) async fn get(gateway: Data<GatewayState>, request: HttpRequest, id: Path<String>) -> ApiResult {
    let universe = id.into_inner();
    let get = UniverseGetParams { universe: universe.clone(), ..Default::default() };
    let mut found = call(&gateway, &request, api::UNIVERSE_GET.with(&get).untyped()).await?;
    let log = UniverseLogParams { universe: Some(universe), from: None, limit: Some(SNAPSHOTS_MAX) };
    let commits = call(&gateway, &request, api::UNIVERSE_LOG.with(&log)).await?.commits;
    // Only snapshots of this universe: those before a fork belong to its parent.
    let own = commits.iter().take_while(|commit| commit.commit_id != found["metadata"]["originId"]);
    let snapshots: Vec<_> = own
        .filter(|commit| !commit.automatic)
        .map(|commit| {
            json!({
                "id": commit.snapshot_id,
                "createdAt": commit.created_at,
                "stateSize": commit.state_size,
                "commitId": commit.commit_id,
                "alias": commit.alias,
                "name": commit.name,
                "message": commit.message,
            })
        })
        .collect();
    found["snapshots"] = snapshots.into();
    Ok(success(found, Map::new()))
}

/// `DELETE /api/universes/:id`: deletes a universe and its descendants.
pub(super) async fn delete(gateway: Data<GatewayState>, request: HttpRequest, id: Path<String>) -> ApiResult {
    let params = UniverseDeleteParams { universe: id.into_inner() };
    let gone = call(&gateway, &request, api::UNIVERSE_DELETE.with(&params).untyped()).await?;
    let beside = Map::from_iter([("removedCount".to_owned(), gone["removedCount"].clone())]);
    Ok(success(gone, beside))
}

/// `POST /api/universes/:id/operations`.
pub(super) async fn operate(
    gateway: Data<GatewayState>,
    request: HttpRequest,
    id: Path<String>,
    body: Payload,
) -> ApiResult {
    let began = Instant::now();
    check(&gateway, &request, api::UNIVERSE_OPERATE.name)?;
    let mut body = object(&request, body).await?;
    let operation = body.remove("operation").unwrap_or_default();
    if !operation.is_string() {
        return Err(wrong("/operation: must name an operation").into());
    }
    let params = body.remove("params").filter(|params| !params.is_null()).unwrap_or_else(|| json!({}));
    let params = json!({ "universe": id.into_inner(), "operation": operation, "params": params });
    let data = call(&gateway, &request, api::UNIVERSE_OPERATE.with_json(params).untyped()).await?;
    let took = began.elapsed();
    let performance = json!({ "executionTime": format_ms(took), "executionTimeUs": took.as_micros() as u64 });
    Ok(success(data, Map::from_iter([("performance".to_owned(), performance)])))
}

/// `POST /api/universes/batch`: an array of operations, or an object with one.
pub(super) async fn batch(gateway: Data<GatewayState>, request: HttpRequest, body: Payload) -> ApiResult {
    check(&gateway, &request, api::UNIVERSE_BATCH.name)?;
    let mut operations = match read_json(&request, body).await? {
        Some(Value::Array(operations)) => operations,
        Some(Value::Object(mut body)) => match body.remove("operations") {
            Some(Value::Array(operations)) => operations,
            _ => return Err(wrong("/operations: must be an array of operations").into()),
        },
        _ => return Err(wrong("the body must be an array of operations").into()),
    };
    for operation in operations.iter_mut().filter_map(Value::as_object_mut) {
        if let Some(id) = operation.remove("universeId") {
            operation.entry("universe").or_insert(id);
        }
    }
    let params = UniverseBatchParams { operations };
    Ok(success(call(&gateway, &request, api::UNIVERSE_BATCH.with(&params).untyped()).await?, Map::new()))
}
