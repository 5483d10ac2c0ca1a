//! `system:metrics`, `system:memory` and `system:profile`: what an administrator looks at when a
//! server is slow or large.

use std::sync::Arc;
use std::time::Duration;

use prometheus::IntGauge;

use super::namespace::MethodNamespace;
use crate::api::{self, EmptyParams, MetricsPage, ProcessorProfile, ServerMemory, SystemProfileParams};
use hub::TopicMetrics;
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder};
use session::{ConnectionMetrics, SessionMetrics};
use store::AtlasMetrics;
use telemetry::{CpuProfile, Metrics, ProfileError};
use universes::UniverseMetrics;

const PERMISSION: &str = "admin:metrics";

/// The longest profile in seconds.
const PROFILE_MAX: u64 = 20;

pub(super) fn add(to: &mut RegistryBuilder, metrics: &Arc<Metrics>) {
    let mut space = MethodNamespace { to, deps: metrics, everyone: false };
    let about = |text: &str| MethodOptions::described(text).read_only();
    let text = "Returns the metrics of the server in the Prometheus text format.";
    space.method(api::SYSTEM_METRICS, PERMISSION, about(text), page);
    let text = "Returns what occupies the memory of the server, in bytes.";
    space.method(api::SYSTEM_MEMORY, PERMISSION, about(text), memory);
    let text = "Records a CPU profile and returns its collapsed stacks, for a flame graph.";
    let options = MethodOptions { timeout: Some(Duration::from_secs(PROFILE_MAX * 2)), ..about(text) };
    space.method(api::SYSTEM_PROFILE, PERMISSION, options, profile);
}

async fn page(_: Context, metrics: Arc<Metrics>, _: Option<EmptyParams>) -> Result<MetricsPage, MethodError> {
    Ok(MetricsPage { text: metrics.render() })
}

async fn memory(
    _: Context,
    metrics: Arc<Metrics>,
    _: Option<EmptyParams>,
) -> Result<ServerMemory, MethodError> {
    let bytes = |gauge: &IntGauge| gauge.get().max(0) as u64;
    let universes = metrics.group::<UniverseMetrics>();
    Ok(ServerMemory {
        resident: telemetry::resident_memory(),
        available: telemetry::available_memory(),
        keys: bytes(&metrics.group::<AtlasMetrics>().store_bytes),
        histories: bytes(&metrics.group::<TopicMetrics>().history_bytes),
        slow_clients: bytes(&metrics.group::<ConnectionMetrics>().outbox_bytes),
        disconnected_clients: bytes(&metrics.group::<SessionMetrics>().waiting_bytes),
        universes: bytes(&universes.overlay_bytes) + bytes(&universes.cache_bytes),
    })
}

async fn profile(
    _: Context,
    _: Arc<Metrics>,
    params: Option<SystemProfileParams>,
) -> Result<ProcessorProfile, MethodError> {
    let SystemProfileParams { seconds } = params.unwrap_or_default();
    if !(1..=PROFILE_MAX).contains(&seconds) {
        return Err(MethodError::invalid([format!("/seconds: must be from 1 to {PROFILE_MAX}")]));
    }
    let failed = |error: ProfileError| {
        let code = if error == ProfileError::Busy { ErrorCode::Conflict } else { ErrorCode::InternalError };
        MethodError::of(code, error.to_string())
    };
    let profile = CpuProfile::begin().map_err(failed)?;
    tokio::time::sleep(Duration::from_secs(seconds)).await;
    let stacks = actix_rt::task::spawn_blocking(|| profile.stacks()).await;
    let stacks = stacks.map_err(|_| ErrorCode::InternalError)?.map_err(failed)?;
    Ok(ProcessorProfile { stacks })
}
