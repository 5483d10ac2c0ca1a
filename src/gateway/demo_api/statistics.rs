//! Server statistics. Every value is measured; unknown ones are null.

use std::time::Instant;

use actix_web::web::Data;
use actix_web::{HttpRequest, HttpResponse};
use serde_json::{Map, Value, json};

use super::answer::{ApiError, success};
use crate::api::{self, UniverseBenchmarkParams, UniverseStatistics};
use crate::gateway::caller::call;
use crate::gateway::health::iso_time;
use crate::gateway::process::{cpu_time_us, memory};
use crate::gateway::state::GatewayState;
use crate::gateway::status;
use base::format_ms;

type ApiResult = Result<HttpResponse, ApiError>;

/// `GET /api/metrics`.
pub(super) async fn metrics(gateway: Data<GatewayState>, request: HttpRequest) -> ApiResult {
    let began = Instant::now();
    let stats = call(&gateway, &request, api::UNIVERSE_STATS.without_params()).await?;
    // Results of the last benchmark run; this request starts none.
    let measured = call(
        &gateway,
        &request,
        api::UNIVERSE_BENCHMARK.with(&UniverseBenchmarkParams { run: false }).untyped(),
    )
    .await?;
    let mut data = counters(&gateway, &stats);
    let more = json!({
        "helios": helios(&gateway, &stats, &measured),
        "performance": performance(&measured),
        "universes": universes(&gateway, &stats),
        "system": {
            "memory": memory(),
            "uptime": gateway.shared.metrics.uptime().as_secs_f64(),
            "cpu": cpu_time_us(),
            "platform": std::env::consts::OS,
            "runtimeVersion": env!("CARGO_PKG_VERSION"),
        },
        "timestamp": iso_time(gateway.shared.clock.now_ms()),
    });
    if let (Some(data), Value::Object(more)) = (data.as_object_mut(), more) {
        data.extend(more);
    }
    let took = began.elapsed();
    let beside = Map::from_iter([
        ("responseTime".to_owned(), format_ms(took).into()),
        ("responseTimeUs".to_owned(), (took.as_micros() as u64).into()),
    ]);
    Ok(success(data, beside))
}

/// `GET /api/stats`: the counters alone.
pub(super) async fn stats(gateway: Data<GatewayState>, request: HttpRequest) -> ApiResult {
    let stats = call(&gateway, &request, api::UNIVERSE_STATS.without_params()).await?;
    Ok(success(counters(&gateway, &stats), Map::new()))
}

fn counters(gateway: &GatewayState, stats: &UniverseStatistics) -> Value {
    let metrics = &gateway.shared.metrics;
    let (requests, seconds) = metrics.request_totals();
    json!({
        "totalRequests": requests,
        "activeConnections": gateway.shared.connection_metrics.connections.get(),
        "universesCreated": stats.created,
        "totalOperations": stats.operations,
        "averageResponseTime": if requests == 0 { Value::Null } else { json!(seconds * 1_000.0 / requests as f64) },
        "systemHealth": status::health(gateway),
    })
}

fn helios(gateway: &GatewayState, stats: &UniverseStatistics, measured: &Value) -> Value {
    let commit = &measured["vstPerformance"];
    json!({
        "totalUniverses": stats.created,
        "activeUniverses": stats.universes,
        "totalOperations": stats.operations,
        "totalMemoryUsed": memory()["rss"],
        "averageOperationTime": stats.mean_operation_ms,
        "vstCommitLatency": commit["recent"],
        "cacheHitRate": stats.cache.hit_rate,
        "snapshotCount": stats.commits,
        "performance": {
            "uptime": gateway.shared.metrics.uptime().as_secs_f64(),
            "memoryUsage": memory(),
            "averageVSTLatency": {
                "average": commit["meanUs"],
                "target": commit["targetUs"],
                "status": commit["status"],
                "samples": commit["samples"],
            },
            "cacheEfficiency": {
                "hitRate": stats.cache.hit_rate,
                "efficiency": stats.cache.hit_rate,
                "recommendations": cache_advice(stats),
            },
            "parallelizationGains": measured["parallelizationGains"],
        },
        "universes": {
            "active": stats.universes,
            "total": stats.created,
            "distribution": stats.distribution,
        },
        "system": {
            "version": env!("CARGO_PKG_VERSION"),
            "isRunning": true,
            "configuredLimits": { "maxUniverses": stats.universes_max },
        },
    })
}

fn cache_advice(stats: &UniverseStatistics) -> Vec<&'static str> {
    let evicts = stats.cache.evictions > 0;
    let misses = stats.cache.hit_rate.is_some_and(|rate| rate < 0.5);
    if evicts && misses {
        vec!["raise universes.cache_bytes: history is often read from disk"]
    } else {
        Vec::new()
    }
}

/// Results of the last benchmark runs; null before the first one.
fn performance(measured: &Value) -> Value {
    json!({
        "vstCommitLatency": measured["vstPerformance"],
        "memoryEfficiency": measured["memoryEfficiency"],
        "throughput": measured["throughputTest"],
        "parallelization": measured["parallelizationGains"],
        "systemHealth": measured["grade"],
        "trends": measured["trends"],
        "recommendations": measured["recommendations"],
    })
}

fn universes(gateway: &GatewayState, stats: &UniverseStatistics) -> Value {
    json!({
        "totalCreated": stats.created,
        "totalDestroyed": stats.deleted,
        "operationsCompleted": stats.operations,
        "batchOperationsCompleted": stats.batch_operations,
        "averageCreationTime": stats.mean_creation_ms,
        "averageOperationTime": stats.mean_operation_ms,
        "peakConcurrentUniverses": stats.peak,
        "current": {
            "activeUniverses": stats.universes,
            "memoryUsage": { "used": memory()["rss"], "total": memory()["total"] },
            "operationQueueSize": stats.waiting,
            "processingStatus": status::health(gateway),
        },
        "efficiency": {
            "averageCreationTime": stats.mean_creation_ms,
            "operationsPerSecond": stats.operations_per_second,
            "memoryPerUniverse": stats.bytes_per_universe,
            "cacheHitRate": stats.cache.hit_rate,
        },
        "distribution": stats.distribution,
    })
}

/// `GET /api/benchmarks`: runs the benchmarks, or returns recent results.
pub(super) async fn benchmarks(gateway: Data<GatewayState>, request: HttpRequest) -> ApiResult {
    Ok(success(
        call(&gateway, &request, api::UNIVERSE_BENCHMARK.without_params().untyped()).await?,
        Map::new(),
    ))
}
