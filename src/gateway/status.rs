//! The `heliosStatus` object of `/health`.

use actix_web::HttpRequest;
use serde_json::{Value, json};

use super::caller::call;
use super::state::GatewayState;
use crate::api::{self, UniverseBenchmarkParams};
use universes::UniverseMetrics;

/// The health of the universes, and the results of the last benchmark if everybody may see them.
pub(super) async fn helios(gateway: &GatewayState, request: &HttpRequest) -> Value {
    let open = gateway
        .shared
        .registry
        .get(api::UNIVERSE_BENCHMARK.name)
        .is_some_and(|it| it.options().permission.is_none());
    let mut measured = Value::Null;
    if open {
        measured = call(
            gateway,
            request,
            api::UNIVERSE_BENCHMARK.with(&UniverseBenchmarkParams { run: false }).untyped(),
        )
        .await
        .unwrap_or_default();
    }
    let health = health(gateway);
    json!({
        "status": "running",
        "health": { "status": health, "issues": issues(health) },
        "version": env!("CARGO_PKG_VERSION"),
        "activeUniverses": gateway.shared.metrics.group::<UniverseMetrics>().count.get(),
        "performance": {
            "grade": measured["grade"],
            "details": {
                "vstPerformance": measured["vstPerformance"]["p50Us"],
                "memoryEfficiency": measured["memoryEfficiency"]["ratio"],
                "overallScore": measured["grade"],
            },
        },
    })
}

/// `optimal`; `warning` above 90 % of the maximum number of universes; `degraded` if operations
/// take over 100 ms on average.
pub(super) fn health(gateway: &GatewayState) -> &'static str {
    let universes = gateway.shared.metrics.group::<UniverseMetrics>();
    let took = &universes.operation_duration;
    let mean = took.get_sample_sum() / took.get_sample_count().max(1) as f64;
    match gateway.universes_max {
        _ if mean > 0.1 => "degraded",
        Some(max) if universes.count.get() as f64 > max as f64 * 0.9 => "warning",
        _ => "optimal",
    }
}

pub(super) fn issues(health: &str) -> &'static [&'static str] {
    match health {
        "degraded" => &["operations take over 100 ms on average"],
        "warning" => &["more than 90% of the maximum number of universes exist"],
        _ => &[],
    }
}
