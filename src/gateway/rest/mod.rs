//! REST API: `/api/v1/*` for accounts, keys, jobs, methods and publications, and `/admin/*` for
//! administrators. Every route only calls a method, so permissions, limits and auditing are decided
//! in one place.
//!
//! `/api/v1/auth`, `/api/v1/kv`, `/api/v1/jobs` and `/admin` return bare objects; `/api/v1/rpc` and
//! `/api/v1/publish` return `{status: "success", data, meta}`; every failure is `{status: "error",
//! error: {code, message, details?}, meta?}` with the status of the error table. Routes are rows of
//! `tables`, from which `openapi` also generates their description, with the types of their
//! methods.

mod admin;
mod admin_accounts;
mod admin_cluster;
mod admin_proxy;
mod answer;
mod auth;
mod body;
mod envelope_schemas;
mod jobs;
mod kv;
mod kv_bodies;
mod limits;
mod method_answer;
mod method_params;
mod method_route;
mod openapi;
mod own_handler;
mod plugins;
mod publish;
mod request;
mod research;
mod rest_shape;
mod route_description;
mod rpc;
mod stream;
mod study_stream;
mod tables;
mod topic_follower;
mod topic_session;
mod topic_stream;

use actix_web::middleware::from_fn;
use actix_web::web::{self, ServiceConfig};
use actix_web::{HttpRequest, HttpResponse, Resource, Route};

use self::answer::RestError;
pub(super) use self::limits::limit;
pub(super) use self::request::{begin_long_poll, disconnected};
pub(super) use self::rest_shape::RestShape;
pub(super) use self::stream::QUIET;
use super::read_barrier::ONLY_READS;
use super::resource::{get_or_head, resource};
use super::state::GatewayState;

/// Adds the routes.
pub(super) fn routes(config: &mut ServiceConfig, gateway: &GatewayState) {
    let scope = |prefix| {
        let add = |config: &mut ServiceConfig| {
            tables::below(prefix, &gateway.shared.registry)
                .for_each(|routes| method_route::add(config, routes));
        };
        web::scope(prefix).wrap(from_fn(limit)).configure(add).default_service(web::to(not_found))
    };
    config.service(scope(tables::API).configure(rpc::routes).configure(openapi::routes));
    config.service(scope(tables::ADMIN));
    openapi::page(config);
}

/// Adds the routes of a read replica. `limit` takes their requests through its read barrier.
pub(super) fn read_routes(config: &mut ServiceConfig) {
    config.service(web::scope(tables::API).wrap(from_fn(limit)).configure(rpc::routes));
}

/// Answers a request for which a read replica has no route.
pub(super) async fn not_on_read_port(request: HttpRequest) -> HttpResponse {
    let text = format!("there is no route at {}: {ONLY_READS}", request.path());
    RestError::plain(404, "NOT_FOUND", text).response(&request)
}

/// A resource of this API with its routes.
fn at(path: &str, allowed: &str, verbs: impl IntoIterator<Item = Route>) -> Resource {
    resource(path, allowed, verbs, |request, status, code, text| {
        RestError::plain(status, code, text).response(request)
    })
}

async fn not_found(request: HttpRequest) -> HttpResponse {
    let text = format!("there is no route at {}; see /api/v1/openapi.json and /docs", request.path());
    RestError::plain(404, "NOT_FOUND", text).response(&request)
}
