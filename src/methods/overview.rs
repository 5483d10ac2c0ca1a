//! `system:status`, `metrics:history` and `logs:list`: what an operator looks at first.

use std::sync::Arc;

use super::activity::{ActivitySamples, errors_by_code};
use super::namespace::MethodNamespace;
use crate::api::{
    self, ActivityHistory, EmptyParams, LogLine, LogLines, LogsListParams, MetricsHistoryParams, ServerStatus,
};
use backup::BackupOptions;
use prometheus::IntGauge;
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder};
use session::{ConnectionMetrics, SessionMetrics};
use store::{Health, Store};
use telemetry::{Metrics, TimeBuckets, recent_log_lines};

/// The default and the maximum number of log lines in an answer.
const LINES: usize = 200;
const LINES_MAX: usize = 1_000;

/// The state that the methods share.
#[derive(Clone, Debug)]
struct OverviewDeps {
    metrics: Arc<Metrics>,
    store: Store,
    activity: ActivitySamples,
    /// Whether backups are made on schedule.
    backups: bool,
}

pub(super) fn add(to: &mut RegistryBuilder, metrics: &Arc<Metrics>, store: &Store, backups: &BackupOptions) {
    let deps = OverviewDeps {
        metrics: Arc::clone(metrics),
        store: store.clone(),
        activity: ActivitySamples::start(metrics, store.clock()),
        backups: !backups.every.get().is_zero(),
    };
    let mut space = MethodNamespace { to, deps: &deps, everyone: false };
    let about = |text: &str| MethodOptions::described(text).read_only();
    let text = "Returns the health of the server and the size of its data.";
    space.method(api::SYSTEM_STATUS, "admin:metrics", about(text), status);
    let text = "Returns the activity of the last minutes, hour or day, for charts.";
    space.method(api::METRICS_HISTORY, "admin:metrics", about(text), history);
    let text = "Returns the latest lines of the log of this process.";
    space.method(api::LOGS_LIST, "admin:logs", about(text), lines);
}

async fn status(_: Context, deps: OverviewDeps, _: Option<EmptyParams>) -> Result<ServerStatus, MethodError> {
    let OverviewDeps { metrics, store, .. } = &deps;
    let (atlas, view) = (store.atlas_metrics(), store.view());
    let sockets = metrics.group::<ConnectionMetrics>();
    let count = |gauge: &IntGauge| gauge.get().max(0) as u64;
    let problem = match store.health() {
        Health::Writable => store.lack_of_room().map(str::to_owned),
        Health::Full(reason) | Health::Broken(reason) => Some(reason.to_string()),
    };
    Ok(ServerStatus {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        uptime: metrics.uptime().as_secs_f64(),
        writable: problem.is_none(),
        problem,
        connections: count(&sockets.connections),
        disconnected_sessions: count(&metrics.group::<SessionMetrics>().disconnected),
        in_flight: sockets.in_flight.get().max(0) as u64,
        slow_consumers: sockets.slow_consumers.get(),
        waiting_bytes: count(&sockets.outbox_bytes),
        errors: errors_by_code(metrics).map(|(code, errors)| (code, errors as u64)).collect(),
        keys: view.len() as u64,
        store_bytes: count(&atlas.store_bytes),
        revision: view.revision(),
        disk_free: count(&atlas.disk_free_bytes),
        flush_p99: TimeBuckets::of(&atlas.fsync_duration).quantile(0.99) * 1_000.0,
        memory: telemetry::resident_memory(),
        last_snapshot: store.last_snapshot().0,
        last_backup: deps.backups.then(|| backup::last_backup(metrics)).flatten(),
    })
}

async fn history(
    _: Context,
    deps: OverviewDeps,
    params: Option<MetricsHistoryParams>,
) -> Result<ActivityHistory, MethodError> {
    Ok(deps.activity.history(params.unwrap_or_default().period))
}

async fn lines(_: Context, _: OverviewDeps, params: Option<LogsListParams>) -> Result<LogLines, MethodError> {
    let LogsListParams { after, contains, limit } = params.unwrap_or_default();
    let found = recent_log_lines(after, limit.unwrap_or(LINES).clamp(1, LINES_MAX), &contains);
    let lines = found.into_iter().map(|line| LogLine { number: line.number, text: line.text });
    Ok(LogLines { lines: lines.collect() })
}
