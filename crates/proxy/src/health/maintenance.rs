//! Lets time pass for all backends: states that end, outliers, idle connections, old statistics.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use super::outlier::{Sample, outlier};
use super::{Availability, HealthEvent};
use crate::endpoint::BackendEndpoint;
use crate::shared::ProxyShared;
use crate::table::RoutingTable;

const STEP: Duration = Duration::from_millis(250);

/// Steps between searches for outliers.
const SEARCH: u32 = 4;

/// Steps after which statistics forget half.
const FORGET: u32 = 40;

/// Runs until the proxy has ended.
pub(crate) async fn maintain_health(shared: Arc<ProxyShared>) {
    let mut steps = tokio::time::interval(STEP);
    steps.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
    for step in 1u32.. {
        tokio::select! {
            _ = steps.tick() => {}
            () = shared.ended.cancelled() => return,
        }
        let table = shared.table.load_full();
        table.endpoints.values().for_each(|endpoint| endpoint.tick());
        if step.is_multiple_of(SEARCH) {
            table.endpoints.values().for_each(|endpoint| endpoint.idle.close_old());
            if !shared.options.failures.ejection.is_zero() {
                eject_outliers(&table);
            }
        }
        if step.is_multiple_of(FORGET) {
            table.endpoints.values().for_each(|endpoint| endpoint.latency.age());
        }
    }
}

fn eject_outliers(table: &RoutingTable) {
    // An ejection applies to all routes of a backend.
    let sticky = table.routes.iter().filter(|it| it.hash_by.is_some() || it.sticky_cookie.is_some());
    let with_affinity: HashSet<&str> =
        sticky.flat_map(|route| route.pool.members()).map(|member| &*member.endpoint.id).collect();
    for route in &table.routes {
        let members: Vec<&Arc<BackendEndpoint>> =
            route.pool.members().iter().map(|member| &member.endpoint).collect();
        let ready = |endpoint: &&&Arc<BackendEndpoint>| endpoint.availability() == Availability::Ready;
        let mut healthy = members.iter().filter(ready).count();
        for (index, endpoint) in members.iter().enumerate() {
            // At most half of a pool is ejected.
            if healthy * 2 < members.len() + 2 || endpoint.availability() != Availability::Ready {
                continue;
            }
            let others = members.iter().enumerate().filter(|(other, _)| *other != index);
            let others: Vec<Sample> = others.map(|(_, endpoint)| sample(endpoint)).collect();
            if let Some(reason) = outlier(sample(endpoint), &others, with_affinity.contains(&*endpoint.id)) {
                tracing::warn!(backend = &*endpoint.id, reason, "a backend is ejected");
                endpoint.apply(HealthEvent::Ejected);
                endpoint.latency.forget();
                healthy -= 1;
            }
        }
    }
}

fn sample(endpoint: &BackendEndpoint) -> Sample {
    let (requests, errors) = endpoint.latency.counts();
    Sample { requests, errors, median: endpoint.latency.percentile(0.5) }
}
