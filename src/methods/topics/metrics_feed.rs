//! `metrics:subscribe`: publishes the metrics of the server every second to authorized subscribers.

use std::sync::Weak;
use std::time::Duration;

use super::super::errors;
use super::access;
use super::subscribe::confirm_after_answer;
use super::{TopicDeps, session_of};
use crate::api::{Ended, IgnoredParams, PerSecond, ServerMetrics};
use crate::methods::sessions::save_session;
use hub::{NamespaceOptions, PublishRequest, SlowPolicy, TopicOptions};
use protocol::Payload;
use session::ServerState;
use session::dispatch::{Context, MethodError};
use universes::UniverseMetrics;

/// The topic of the metrics.
pub(super) const TOPIC: &str = "metrics:update";

const INTERVAL: Duration = Duration::from_secs(1);

/// Subscribes to the metrics. The answer contains the current values.
pub(super) async fn subscribe(
    ctx: Context,
    deps: TopicDeps,
    _: Option<IgnoredParams>,
) -> Result<ServerMetrics, MethodError> {
    let check = || access::check_stats(&ctx.starling().principal(), &deps.hub.options().stats);
    check()?;
    let session = session_of(&ctx)?;
    let subscribed = session.ensure_subscribed(TOPIC);
    let subscribed = subscribed.map_err(|error| errors::unsubscribed(&error))?;
    // A loss of the permission since the check has not found the subscription.
    if let Err(error) = check() {
        session.unsubscribe(TOPIC);
        return Err(error);
    }
    let metrics = server_metrics(&deps, ctx.starling().server(), &MetricCounters::default());
    confirm_after_answer(ctx.clone(), session, vec![(TOPIC.to_owned(), subscribed.number)]);
    save_session(ctx.starling()).await;
    Ok(metrics)
}

/// Ends the subscription.
pub(super) async fn unsubscribe(
    ctx: Context,
    _: TopicDeps,
    _: Option<IgnoredParams>,
) -> Result<Ended, MethodError> {
    let ended = session_of(&ctx)?.unsubscribe(TOPIC);
    save_session(ctx.starling()).await;
    Ok(Ended { ended })
}

/// Counters, either totals or the difference over one second.
#[derive(Clone, Debug, Default)]
struct MetricCounters {
    requests: u64,
    seconds: f64,
    publications: u64,
    deliveries: u64,
}

impl MetricCounters {
    /// Reads the current totals.
    fn now(deps: &TopicDeps, shared: &ServerState) -> Self {
        let (requests, seconds) = shared.metrics.request_totals();
        let totals = deps.hub.totals();
        Self { requests, seconds, publications: totals.publications, deliveries: totals.deliveries }
    }

    fn since(&self, before: &Self) -> Self {
        Self {
            requests: self.requests - before.requests,
            seconds: self.seconds - before.seconds,
            publications: self.publications - before.publications,
            deliveries: self.deliveries - before.deliveries,
        }
    }

    fn average_ms(&self) -> f64 {
        if self.requests == 0 { 0.0 } else { self.seconds * 1_000.0 / self.requests as f64 }
    }
}

/// Returns the metrics, with the names that existing dashboards use and our own.
fn server_metrics(deps: &TopicDeps, shared: &ServerState, second: &MetricCounters) -> ServerMetrics {
    let (metrics, universes) = (&shared.metrics, shared.metrics.group::<UniverseMetrics>());
    let all = MetricCounters::now(deps, shared);
    ServerMetrics {
        timestamp: shared.clock.now_ms(),
        total_requests: all.requests,
        active_connections: shared.connection_metrics.connections.get(),
        universes_created: universes.created.get(),
        total_operations: universes.operations.get(),
        average_response_time: all.average_ms(),
        system_health: health(shared, second),
        uptime: metrics.uptime().as_secs_f64(),
        disconnected_sessions: shared.session_metrics.disconnected.get(),
        topics: deps.hub.totals(),
        per_second: PerSecond {
            requests: second.requests,
            publications: second.publications,
            deliveries: second.deliveries,
            response_time: second.average_ms(),
        },
    }
}

fn health(shared: &ServerState, second: &MetricCounters) -> &'static str {
    let full = shared.connection_metrics.connections.get() as f64 > shared.options.get().max as f64 * 0.9;
    match (second.average_ms() > 100.0, full) {
        (true, _) => "degraded",
        (false, true) => "warning",
        (false, false) => "optimal",
    }
}

/// Publishes the metrics every second while there are subscribers.
pub(super) async fn publish(deps: TopicDeps, server: Weak<ServerState>) {
    let mut before: Option<MetricCounters> = None;
    while !deps.hub.is_closed() {
        tokio::time::sleep(INTERVAL).await;
        if deps.hub.subscribers(TOPIC) == 0 {
            before = None;
            continue;
        }
        let Some(shared) = server.upgrade() else { return };
        let now = MetricCounters::now(&deps, &shared);
        let second = before.as_ref().map_or_else(MetricCounters::default, |before| now.since(before));
        let Ok(data) = Payload::json(&server_metrics(&deps, &shared, &second)) else { continue };
        before = Some(now);
        let request = PublishRequest::new(TOPIC, data);
        if let Err(error) = deps.hub.publish(request).await {
            tracing::debug!(%error, "cannot publish the metrics");
        }
    }
}

/// Adds the namespace of the metrics.
pub(in crate::methods) fn add_topics(to: &mut TopicOptions) {
    // New metrics supersede old ones, so no history is kept.
    let rules = NamespaceOptions { history_size: 0, slow: SlowPolicy::Latest, ..NamespaceOptions::default() };
    to.namespaces.entry("metrics".to_owned()).or_insert(rules);
}
