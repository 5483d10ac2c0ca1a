//! `/admin/proxy/*`: backends and routes of the reverse proxy.

use actix_web::http::StatusCode;
use actix_web::web::{Path, Payload};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};

use super::answer::{RestResult, bare};
use super::body;
use super::method_route::{AnswerForm, MethodRoute, RouteInput, verbatim};
use super::own_handler::{OwnHandler, own};
use super::request::RestRequest;
use crate::api::{self, BackendRecord, RouteRecord};

pub(super) const ROUTES: &[MethodRoute] = &[
    verbatim("status", "get", "/proxy/status", api::PROXY_STATUS.name),
    verbatim("config", "get", "/proxy/config", api::PROXY_CONFIG.name),
    verbatim("set_config", "put", "/proxy/config", api::PROXY_SET_CONFIG.name)
        .input(RouteInput::BodyAs("config")),
    verbatim("backends", "get", "/proxy/backends", api::PROXY_STATUS.name)
        .form(AnswerForm::Part(&[("backends", "backends")])),
    verbatim("add_backend", "post", "/proxy/backends", api::PROXY_SET_BACKEND.name).handled_by(ADD_BACKEND),
    verbatim("backend", "get", "/proxy/backends/{id}", api::PROXY_GET_BACKEND.name).handled_by(BACKEND),
    verbatim("set_backend", "put", "/proxy/backends/{id}", api::PROXY_SET_BACKEND.name)
        .input(RouteInput::BodyAs("backend")),
    verbatim("delete_backend", "delete", "/proxy/backends/{id}", api::PROXY_DELETE_BACKEND.name),
    verbatim("drain", "post", "/proxy/backends/{id}/drain", api::PROXY_DRAIN_BACKEND.name)
        .input(RouteInput::Query)
        .with("draining", "true"),
    verbatim("all_routes", "get", "/proxy/routes", api::PROXY_CONFIG.name).handled_by(ALL_ROUTES),
    verbatim("add_route", "post", "/proxy/routes", api::PROXY_SET_ROUTE.name).handled_by(ADD_ROUTE),
    verbatim("route", "get", "/proxy/routes/{id}", api::PROXY_GET_ROUTE.name),
    verbatim("set_route", "put", "/proxy/routes/{id}", api::PROXY_SET_ROUTE.name)
        .input(RouteInput::BodyAs("route")),
    verbatim("delete_route", "delete", "/proxy/routes/{id}", api::PROXY_DELETE_ROUTE.name),
];

const BACKEND: OwnHandler = own(|route| route.to(backend), "Returns a backend: its settings and its state.")
    .answering::<Map<String, Json>>();

async fn backend(rest: RestRequest, id: Path<String>) -> RestResult {
    let request = api::PROXY_GET_BACKEND.with(&api::OneProxyRecord { id: id.clone() });
    let mut record = rest.call(request.untyped()).await?;
    let status = rest.call(api::PROXY_STATUS.without_params()).await?;
    let state = status.backends.iter().find(|state| state.id == *id);
    if let (Some(record), Json::Object(state)) = (record.as_object_mut(), json!(state)) {
        record.extend(state);
    }
    Ok(bare(StatusCode::OK, &record))
}

const ADD_BACKEND: OwnHandler =
    own(|route| route.to(add_backend), "Creates a backend that does not exist yet.")
        .taking::<BackendRecord>();

async fn add_backend(rest: RestRequest, payload: Payload) -> RestResult {
    rest.check(api::PROXY_SET_BACKEND.name)?;
    let NewRecord { id, settings } = body::read(&rest.request, payload).await?;
    let params = json!({ "id": id, "backend": settings, "create": true });
    rest.forward(api::PROXY_SET_BACKEND.with_json(params)).await
}

#[derive(Serialize, JsonSchema)]
struct AllRoutes {
    routes: Vec<RouteRecord>,
}

const ALL_ROUTES: OwnHandler =
    own(|route| route.to(all_routes), "Lists the routes.").answering::<AllRoutes>();

async fn all_routes(rest: RestRequest) -> RestResult {
    let config = rest.call(api::PROXY_CONFIG.without_params()).await?;
    let routes = config.routes.into_iter().map(|(id, route)| RouteRecord { id, route }).collect();
    Ok(bare(StatusCode::OK, &AllRoutes { routes }))
}

const ADD_ROUTE: OwnHandler =
    own(|route| route.to(add_route), "Creates a route that does not exist yet.").taking::<RouteRecord>();

async fn add_route(rest: RestRequest, payload: Payload) -> RestResult {
    rest.check(api::PROXY_SET_ROUTE.name)?;
    let NewRecord { id, settings } = body::read(&rest.request, payload).await?;
    let params = json!({ "id": id, "route": settings, "create": true });
    rest.forward(api::PROXY_SET_ROUTE.with_json(params)).await
}

/// The body of a POST. The method validates the settings.
#[derive(Deserialize)]
struct NewRecord {
    id: String,
    #[serde(flatten)]
    settings: Map<String, Json>,
}
