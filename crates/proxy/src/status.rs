//! The state of a proxy, for operators.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::endpoint::BackendEndpoint;
use crate::health::{Availability, CircuitState};
use crate::table::RoutingTable;

/// The state of all backends and routes.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ProxyStatus {
    /// The backends, by id.
    pub backends: Vec<BackendStatus>,
    /// The routes, in the order in which they are tried.
    pub routes: Vec<RouteStatus>,
}

/// The state of a backend.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BackendStatus {
    /// Its id.
    pub id: String,
    /// Its host and port.
    pub address: String,
    /// Its share of requests relative to the others.
    pub weight: u32,
    /// Whether it takes no new requests.
    pub draining: bool,
    /// Whether its health checks pass.
    pub healthy: bool,
    /// Whether it gets requests, or why not.
    pub state: BackendState,
    /// Its circuit breaker.
    pub circuit: CircuitState,
    /// Whether its circuit is open.
    pub circuit_open: bool,
    /// The time of its last health check, in milliseconds since the Unix epoch.
    pub last_checked: Option<u64>,
    /// Why that check failed; null if it passed.
    pub last_failure: Option<String>,
    /// Requests that are running.
    pub active_connections: u32,
    /// Requests without a usable response since it was added.
    pub failure_count: u64,
    /// Failed requests and checks in a row.
    pub consecutive_fails: u32,
    /// The share of its requests that it gets after a return, in percent (slow start).
    pub share: u32,
    /// Responses of the last seconds.
    pub recent_responses: u32,
    /// How many of them were server errors.
    pub recent_errors: u32,
    /// Time until a response begins, in milliseconds: median of the last seconds.
    pub latency_p50_ms: f64,
    /// The same for 90 % of responses.
    pub latency_p90_ms: f64,
    /// The same for 99 % of responses.
    pub latency_p99_ms: f64,
}

/// Whether a backend gets requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum BackendState {
    /// It gets requests.
    Ready,
    /// It gets one request at a time, to see whether it works again.
    Trial,
    /// It does much worse than others, and gets requests only if too few others are there.
    Ejected,
    /// Its health checks fail.
    Down,
    /// Its circuit is open: too many requests have failed in a row.
    Open,
    /// It finishes its requests and gets no new ones.
    Draining,
}

/// A route and its place in the order.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RouteStatus {
    /// Its id.
    pub id: String,
    /// Its backends that get requests.
    pub available: Vec<String>,
}

impl ProxyStatus {
    pub(crate) fn of(table: &RoutingTable) -> Self {
        let routes = table.routes.iter().map(|route| {
            let ready = route.pool.members().iter().filter(|member| {
                !member.draining
                    && matches!(member.endpoint.availability(), Availability::Ready | Availability::Trial)
            });
            RouteStatus {
                id: route.id.clone(),
                available: ready.map(|it| it.endpoint.id.to_string()).collect(),
            }
        });
        Self { backends: BackendStatus::of_some(table, |_| true), routes: routes.collect() }
    }
}

impl BackendStatus {
    pub(crate) fn of_some(table: &RoutingTable, mut wanted: impl FnMut(&str) -> bool) -> Vec<Self> {
        let backends = table.config.backends.iter().filter(|(id, _)| wanted(id));
        backends
            .filter_map(|(id, it)| Some(Self::of(table.endpoints.get(id)?, (it.weight, it.draining))))
            .collect()
    }

    fn of(endpoint: &BackendEndpoint, (weight, draining): (u32, bool)) -> Self {
        let (condition, check) = (endpoint.condition(), endpoint.last_check.lock().clone());
        let (recent_responses, recent_errors) = endpoint.latency.counts();
        let percentile = |share| endpoint.latency.percentile(share).as_secs_f64() * 1_000.0;
        Self {
            id: endpoint.id.to_string(),
            address: endpoint.server.address.clone(),
            weight,
            draining,
            healthy: condition.is_up(),
            state: match endpoint.availability() {
                _ if draining => BackendState::Draining,
                Availability::Ready => BackendState::Ready,
                Availability::Trial => BackendState::Trial,
                Availability::Ejected => BackendState::Ejected,
                Availability::Down => BackendState::Down,
                Availability::Open => BackendState::Open,
            },
            circuit: condition.circuit(),
            circuit_open: condition.circuit() == CircuitState::Open,
            last_checked: check.as_ref().map(|check| check.at_ms),
            last_failure: check.and_then(|check| check.failure),
            active_connections: endpoint.running(),
            failure_count: endpoint.metrics.errors.get(),
            consecutive_fails: condition.failures(),
            share: endpoint.share() / 10,
            recent_responses,
            recent_errors,
            latency_p50_ms: percentile(0.5),
            latency_p90_ms: percentile(0.9),
            latency_p99_ms: percentile(0.99),
        }
    }
}
