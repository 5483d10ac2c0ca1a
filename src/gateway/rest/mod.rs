//! REST API: `/api/v1/*` for accounts, keys, jobs, methods and publications, and `/admin/*` for
//! administrators. Every route only calls a method, so permissions, limits and auditing are decided
//! in one place.
//!
//! `/api/v1/auth`, `/api/v1/kv`, `/api/v1/jobs` and `/admin` return bare objects; `/api/v1/rpc` and
//! `/api/v1/publish` return `{status: "success", data, meta}`; every failure is `{status: "error",
//! error: {code, message, details?}, meta}` with the status of the error table. `openapi` generates
//! the description of the routes from their handlers, or from the types of their methods.

mod admin;
mod admin_cluster;
mod admin_config;
mod admin_metrics;
mod admin_proxy;
mod admin_roles;
mod admin_users;
mod answer;
mod auth;
mod body;
mod described_routes;
mod jobs;
mod kv;
mod limits;
mod method_answer;
mod method_params;
mod method_route;
mod openapi;
mod plugins;
mod publish;
mod request;
mod research;
mod rest_shape;
mod route_description;
mod rpc;
mod shapes;
mod stream;
mod study_stream;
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
use super::resource::{get_or_head, resource};
use super::state::GatewayState;
use crate::api;

/// Adds the routes.
pub(super) fn routes(config: &mut ServiceConfig, gateway: &GatewayState) {
    let accounts = gateway.shared.accounts.is_some();
    let has_proxy = gateway.shared.registry.get(api::PROXY_STATUS.name).is_some();
    let has_jobs = gateway.shared.registry.get(api::JOBS_ENQUEUE.name).is_some();
    let has_research = gateway.shared.registry.get(api::RESEARCH_DOMAINS.name).is_some();
    let api = |config: &mut ServiceConfig| {
        if accounts {
            auth::routes(config);
        }
        kv::routes(config);
        if has_jobs {
            method_route::add(config, jobs::ROUTES);
        }
        if has_research {
            research::routes(config);
        }
        method_route::add(config, plugins::ROUTES);
        rpc::routes(config);
        publish::routes(config);
        topic_stream::routes(config);
        openapi::routes(config);
    };
    let admin = |config: &mut ServiceConfig| {
        if accounts {
            admin_users::routes(config);
            admin_roles::routes(config);
        }
        if has_proxy {
            admin_proxy::routes(config);
        }
        // Before the statistics of the cluster, which have a reset too.
        admin_metrics::routes(config);
        admin_cluster::routes(config);
        admin_config::routes(config);
        admin::routes(config);
    };
    let limited = |path| web::scope(path).wrap(from_fn(limit));
    config.service(limited("/api/v1").configure(api).default_service(web::to(not_found)));
    config.service(limited("/admin").configure(admin).default_service(web::to(not_found)));
    openapi::page(config);
}

/// A resource of this API with its routes.
fn at(path: &str, allowed: &'static str, verbs: impl IntoIterator<Item = Route>) -> Resource {
    resource(path, allowed, verbs, |request, status, code, text| {
        RestError::plain(status, code, text).response(request)
    })
}

async fn not_found(request: HttpRequest) -> HttpResponse {
    let text = format!("there is no route at {}; see /api/v1/openapi.json and /docs", request.path());
    RestError::plain(404, "NOT_FOUND", text).response(&request)
}
