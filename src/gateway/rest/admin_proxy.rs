//! `/admin/proxy/*`: backends and routes of the reverse proxy.

use actix_web::http::StatusCode;
use actix_web::web::{self, Path, Payload, ServiceConfig};
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::answer::{RestError, RestResult, bare};
use super::request::RestRequest;
use super::shapes::ErrorAnswer;
use super::{at, body, get_or_head};
use crate::api::{self, OneProxyRecord, ProxyDrainBackendParams, RouteRecord};
use protocol::ErrorCode;
use session::dispatch::MethodError;

pub(super) fn routes(to: &mut ServiceConfig) {
    let config = [get_or_head().to(config), web::put().to(set_config)];
    let backend = [get_or_head().to(backend), web::put().to(set_backend), web::delete().to(delete_backend)];
    let route = [get_or_head().to(route), web::put().to(set_route), web::delete().to(delete_route)];
    to.service(at("/proxy/status", "GET", [get_or_head().to(status)]))
        .service(at("/proxy/config", "GET, PUT", config))
        .service(at(
            "/proxy/backends",
            "GET, POST",
            [get_or_head().to(backends), web::post().to(add_backend)],
        ))
        .service(at("/proxy/backends/{id}", "GET, PUT, DELETE", backend))
        .service(at("/proxy/backends/{id}/drain", "POST", [web::post().to(drain)]))
        .service(at("/proxy/routes", "GET, POST", [get_or_head().to(all_routes), web::post().to(add_route)]))
        .service(at("/proxy/routes/{id}", "GET, PUT, DELETE", route));
}

/// Returns the state of all backends and routes: health, circuit, running requests, latency.
#[utoipa::path(
    get, path = "/admin/proxy/status", tag = "proxy", security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn status(rest: RestRequest) -> RestResult {
    rest.forward(api::PROXY_STATUS.without_params()).await
}

/// Returns the backends and routes.
#[utoipa::path(
    get, path = "/admin/proxy/config", tag = "proxy", security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn config(rest: RestRequest) -> RestResult {
    rest.forward(api::PROXY_CONFIG.without_params()).await
}

/// Replaces all backends and routes at once.
#[utoipa::path(
    put, path = "/admin/proxy/config", tag = "proxy", security(("bearer" = []), ("key" = [])),
    request_body = Json,
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn set_config(rest: RestRequest, payload: Payload) -> RestResult {
    rest.check(api::PROXY_SET_CONFIG.name)?;
    let config = body::json(&rest.request, payload).await?;
    rest.forward(api::PROXY_SET_CONFIG.with_json(json!({ "config": config }))).await
}

/// Lists the backends with their state.
#[utoipa::path(
    get, path = "/admin/proxy/backends", tag = "proxy", security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn backends(rest: RestRequest) -> RestResult {
    let status = rest.call(api::PROXY_STATUS.without_params()).await?;
    Ok(bare(StatusCode::OK, &json!({ "backends": status.backends })))
}

/// Returns a backend: its settings and its state.
#[utoipa::path(
    get, path = "/admin/proxy/backends/{id}", tag = "proxy", security(("bearer" = []), ("key" = [])),
    params(("id" = String, Path, description = "The id of the backend")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn backend(rest: RestRequest, id: Path<String>) -> RestResult {
    let mut record = record(&rest, "backends", &id).await?;
    let status = rest.call(api::PROXY_STATUS.without_params()).await?;
    let state = status.backends.iter().find(|state| state.id == *id);
    if let (Some(record), Json::Object(state)) = (record.as_object_mut(), json!(state)) {
        record.extend(state);
    }
    Ok(bare(StatusCode::OK, &record))
}

/// Creates a backend. The body has its id and its settings; only `address` is required.
#[utoipa::path(
    post, path = "/admin/proxy/backends", tag = "proxy", security(("bearer" = []), ("key" = [])),
    request_body = Json,
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn add_backend(rest: RestRequest, payload: Payload) -> RestResult {
    rest.check(api::PROXY_SET_BACKEND.name)?;
    let (id, backend) = new_record(&rest, "backends", payload).await?;
    rest.forward(api::PROXY_SET_BACKEND.with_json(json!({ "id": id, "backend": backend }))).await
}

/// Creates a backend, or replaces its settings.
#[utoipa::path(
    put, path = "/admin/proxy/backends/{id}", tag = "proxy", security(("bearer" = []), ("key" = [])),
    params(("id" = String, Path, description = "The id of the backend")), request_body = Json,
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn set_backend(rest: RestRequest, id: Path<String>, payload: Payload) -> RestResult {
    rest.check(api::PROXY_SET_BACKEND.name)?;
    let backend = body::json(&rest.request, payload).await?;
    rest.forward(api::PROXY_SET_BACKEND.with_json(json!({ "id": id.into_inner(), "backend": backend }))).await
}

/// Deletes a backend that no route uses.
#[utoipa::path(
    delete, path = "/admin/proxy/backends/{id}", tag = "proxy", security(("bearer" = []), ("key" = [])),
    params(("id" = String, Path, description = "The id of the backend")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn delete_backend(rest: RestRequest, id: Path<String>) -> RestResult {
    rest.forward(api::PROXY_DELETE_BACKEND.with(&OneProxyRecord { id: id.into_inner() })).await
}

/// Drains a backend: it finishes its requests and gets no new ones.
#[utoipa::path(
    post, path = "/admin/proxy/backends/{id}/drain", tag = "proxy", security(("bearer" = []), ("key" = [])),
    params(("id" = String, Path, description = "The id of the backend")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn drain(rest: RestRequest, id: Path<String>) -> RestResult {
    rest.forward(
        api::PROXY_DRAIN_BACKEND.with(&ProxyDrainBackendParams { id: id.into_inner(), draining: true }),
    )
    .await
}

/// Lists the routes.
#[utoipa::path(
    get, path = "/admin/proxy/routes", tag = "proxy", security(("bearer" = []), ("key" = [])),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn all_routes(rest: RestRequest) -> RestResult {
    let config = rest.call(api::PROXY_CONFIG.without_params()).await?;
    let routes: Vec<_> = config.routes.into_iter().map(|(id, route)| RouteRecord { id, route }).collect();
    Ok(bare(StatusCode::OK, &json!({ "routes": routes })))
}

/// Returns a route.
#[utoipa::path(
    get, path = "/admin/proxy/routes/{id}", tag = "proxy", security(("bearer" = []), ("key" = [])),
    params(("id" = String, Path, description = "The id of the route")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn route(rest: RestRequest, id: Path<String>) -> RestResult {
    Ok(bare(StatusCode::OK, &record(&rest, "routes", &id).await?))
}

/// Creates a route. The body has its id and its settings; only `backend_pool` is required.
#[utoipa::path(
    post, path = "/admin/proxy/routes", tag = "proxy", security(("bearer" = []), ("key" = [])),
    request_body = Json,
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn add_route(rest: RestRequest, payload: Payload) -> RestResult {
    rest.check(api::PROXY_SET_ROUTE.name)?;
    let (id, route) = new_record(&rest, "routes", payload).await?;
    rest.forward(api::PROXY_SET_ROUTE.with_json(json!({ "id": id, "route": route }))).await
}

/// Creates a route, or replaces its settings.
#[utoipa::path(
    put, path = "/admin/proxy/routes/{id}", tag = "proxy", security(("bearer" = []), ("key" = [])),
    params(("id" = String, Path, description = "The id of the route")), request_body = Json,
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn set_route(rest: RestRequest, id: Path<String>, payload: Payload) -> RestResult {
    rest.check(api::PROXY_SET_ROUTE.name)?;
    let route = body::json(&rest.request, payload).await?;
    rest.forward(api::PROXY_SET_ROUTE.with_json(json!({ "id": id.into_inner(), "route": route }))).await
}

/// Deletes a route.
#[utoipa::path(
    delete, path = "/admin/proxy/routes/{id}", tag = "proxy", security(("bearer" = []), ("key" = [])),
    params(("id" = String, Path, description = "The id of the route")),
    responses((status = 200, body = Json), (status = "default", body = ErrorAnswer))
)]
pub(super) async fn delete_route(rest: RestRequest, id: Path<String>) -> RestResult {
    rest.forward(api::PROXY_DELETE_ROUTE.with(&OneProxyRecord { id: id.into_inner() })).await
}

/// A record with its id.
async fn record(rest: &RestRequest, kind: &str, id: &str) -> Result<Json, RestError> {
    let config = rest.call(api::PROXY_CONFIG.without_params().untyped()).await?;
    match config[kind].get(id) {
        Some(record) => {
            let mut record = record.clone();
            record["id"] = id.into();
            Ok(record)
        }
        None => {
            let text = format!("There is no {} \"{id}\"", kind.trim_end_matches('s'));
            Err(RestError::of(&MethodError::of(ErrorCode::NotFound, text), false))
        }
    }
}

/// Reads the id and the settings of a record that does not exist yet.
async fn new_record(rest: &RestRequest, kind: &str, payload: Payload) -> Result<(String, Json), RestError> {
    #[derive(Deserialize)]
    struct NewRecord {
        id: String,
        #[serde(flatten)]
        settings: serde_json::Map<String, Json>,
    }
    let NewRecord { id, settings } = body::read(&rest.request, payload).await?;
    if rest.call(api::PROXY_CONFIG.without_params().untyped()).await?[kind].get(&id).is_some() {
        let text = format!("There is a {} \"{id}\" already: replace it by PUT", kind.trim_end_matches('s'));
        return Err(RestError::of(&MethodError::of(ErrorCode::Conflict, text), false));
    }
    Ok((id, settings.into()))
}
