//! Health checks (liveness and readiness) and Prometheus metrics.

use actix_web::http::header::{ACCEPT, CACHE_CONTROL, CONTENT_TYPE, VARY};
use actix_web::web::Data;
use actix_web::{HttpRequest, HttpResponse, Responder};
use serde_json::{Value as Json, json};

use super::components::components;
use super::observe::{REQUEST_ID, request_id};
use super::state::GatewayState;
use super::{process, status};
use session::DrainPhase;
use store::{Health, Store};
use telemetry::Metrics;

/// `GET /health`: liveness check. One object for all clients, with the field names that each of
/// them expects.
pub(super) async fn health(gateway: Data<GatewayState>, request: HttpRequest) -> impl Responder {
    let id = request_id();
    let mut about = store_health(&gateway.store);
    about["heliosStatus"] = status::helios(&gateway, &request).await;
    about["requestId"] = json!(id);
    if let Some(all) = about["components"].as_object_mut() {
        all.extend(components(&gateway));
    }
    let mut answer = HttpResponse::Ok();
    answer.insert_header((CACHE_CONTROL, "no-store")).insert_header((REQUEST_ID, id.as_str()));
    answer.json(about)
}

/// What every port says about its process, with the field names that existing clients expect.
pub(super) fn store_health(store: &Store) -> Json {
    let (view, health, metrics) = (store.view(), store.health(), store.metrics());
    let (status, healthy, reason) = match &health {
        Health::Writable if store.is_disk_stalled() => ("degraded", "degraded", Some("the disk is stalled")),
        Health::Writable => match store.lack_of_room() {
            None => ("ok", "healthy", None),
            reason => ("degraded", "degraded", reason),
        },
        Health::Full(reason) | Health::Broken(reason) => ("degraded", "degraded", Some(&**reason)),
    };
    let writable = health == Health::Writable;
    let database = if writable { "connected" } else { "read-only" };
    let (requests, seconds) = metrics.request_totals();
    let latency_ms = (requests > 0).then(|| seconds * 1_000.0 / requests as f64);
    json!({
        "status": healthy,
        "timestamp": iso_time(store.now_ms()),
        "memory": process::memory(),
        "database": database,
        "cache": database,
        "api_latency_ms": latency_ms,
        "version": env!("CARGO_PKG_VERSION"),
        "uptime": metrics.uptime().as_secs_f64(),
        "components": {
            "store": { "status": status, "reason": reason, "writable": writable, "keys": view.len(), "revision": view.revision() },
        },
    })
}

/// `GET /ready`: readiness check. Fails while the server drains or the store cannot write, and on
/// a read port while reads would fail.
pub(super) async fn ready(gateway: Data<GatewayState>) -> impl Responder {
    let problem = match (gateway.shared.drain_phase(), &gateway.read_barrier) {
        (DrainPhase::Running, None) => disk_problem(&gateway.store),
        (DrainPhase::Running, Some(barrier)) => {
            let has_limits = gateway.shared.registry.limits().has_limits();
            (!barrier.is_open(has_limits).await).then_some("behind or without a leader")
        }
        _ => Some("draining"),
    };
    let mut answer = if problem.is_none() { HttpResponse::Ok() } else { HttpResponse::ServiceUnavailable() };
    answer.insert_header((CACHE_CONTROL, "no-store")).json(json!({ "status": problem.unwrap_or("ready") }))
}

/// Why the store cannot write.
pub(super) fn disk_problem(store: &Store) -> Option<&'static str> {
    match store.health() {
        Health::Full(_) => Some("disk full"),
        Health::Broken(_) => Some("disk failed"),
        Health::Writable => store.is_disk_stalled().then_some("disk stalled"),
    }
}

/// `GET /metrics`: the Prometheus text format, or OpenMetrics.
pub(super) async fn metrics(request: HttpRequest, gateway: Data<GatewayState>) -> impl Responder {
    metrics_page(&request, &gateway.shared.metrics)
}

pub(super) fn metrics_page(request: &HttpRequest, metrics: &Metrics) -> HttpResponse {
    let accept = request.headers().get(ACCEPT).and_then(|accept| accept.to_str().ok());
    let (content_type, page) = metrics.page(accept.unwrap_or_default());
    HttpResponse::Ok()
        .insert_header((CONTENT_TYPE, content_type))
        .insert_header((CACHE_CONTROL, "no-store"))
        .insert_header((VARY, "accept"))
        .body(page)
}

/// Formats a time as in RFC 3339.
pub(super) fn iso_time(ms: u64) -> String {
    let time = i64::try_from(ms).ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    time.map(|time| time.to_string()).unwrap_or_default()
}
