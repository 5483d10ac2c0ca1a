//! Graceful shutdown (drain): accepted requests are finished, and clients are told to reconnect at
//! different times.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use crate::gateway::{GatewayOptions, GatewayState};
use protocol::CloseCode;
use session::DrainPhase;

/// The result of a graceful shutdown.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DrainOutcome {
    /// All requests were answered and all clients have disconnected.
    Completely,
    /// The drain timeout ended first.
    Partly {
        /// The number of requests without an answer.
        requests: i64,
        /// The number of clients that were still connected.
        peers: usize,
    },
}

const STEP: Duration = Duration::from_millis(5);

/// Average time between two clients that reconnect after a graceful shutdown.
const PER_CLIENT: Duration = Duration::from_millis(1);

/// How long to wait for a moment without running requests before new requests are refused.
pub(super) const CALM: Duration = Duration::from_secs(1);

/// How long a node goes on answering after it has stopped accepting: requests are on their way.
pub(super) const NOTICE_PERIOD: Duration = Duration::from_millis(100);

/// The time over which so many clients reconnect, so that they do not all come at once.
pub(super) fn reconnect_window(clients: usize, options: &GatewayOptions) -> Duration {
    PER_CLIENT.saturating_mul(u32::try_from(clients).unwrap_or(u32::MAX)).min(options.drain_window.get())
}

/// Refuses new connections, announces the shutdown, waits for running requests and closes all
/// connections with code 1012.
pub(super) async fn drain(gateway: &GatewayState) -> DrainOutcome {
    let (starlings, started) = (&gateway.starlings, Instant::now());
    let requests = finish_requests(gateway, || false, || false).await;
    starlings.close_all(CloseCode::Restart, "the server restarts");
    wait_for_connections(gateway).await;
    let peers = starlings.count();
    if requests == 0 && peers == 0 {
        info!(took_ms = started.elapsed().as_millis() as u64, "drained");
        return DrainOutcome::Completely;
    }
    warn!(requests, peers, "the drain timeout ended before all requests and clients were done");
    DrainOutcome::Partly { requests, peers }
}

/// Refuses new connections, announces the shutdown and waits for running requests, unless they
/// `are_stuck`. For a moment, it also waits for those that `are_coming`. Returns how many still
/// run.
pub(super) async fn finish_requests(
    gateway: &GatewayState,
    are_coming: impl Fn() -> bool,
    are_stuck: impl Fn() -> bool,
) -> i64 {
    let (shared, starlings) = (&gateway.shared, &gateway.starlings);
    let (started, limit) = (Instant::now(), gateway.options.get().drain_timeout.get());
    let running = &shared.in_flight;
    let is_done = || running.get() <= 0 || are_stuck();
    info!(peers = starlings.count(), "draining");
    shared.begin_drain(reconnect_window(starlings.count(), &gateway.options.get()));
    gateway.http.disable_keep_alive();
    starlings.announce_drain(shared);
    // At first, new requests are still answered. They are refused once no request is running, or
    // after one second (`CALM`), so that clients that keep sending cannot use up the time of the
    // requests already accepted.
    wait_until(CALM.min(limit), || is_done() && !are_coming() && !shared.has_compound_requests()).await;
    shared.set_nested_requests(true);
    shared.drain(DrainPhase::Refusing);
    // Nested requests are admitted only until those that run now have ended: providers that call
    // each other always owe an answer. The second wait is for what has begun meanwhile.
    let earlier = running.mark();
    for nested in [true, false] {
        shared.set_nested_requests(nested);
        let is_done = || is_done() || nested && !earlier.are_running();
        while !is_done() && started.elapsed() < limit {
            starlings.fail_calls_to_disconnected();
            wait_until(CALM.min(limit.saturating_sub(started.elapsed())), is_done).await;
        }
    }
    running.get()
}

/// Waits for the end of connections that were closed, as long as they may take.
pub(super) async fn wait_for_connections(gateway: &GatewayState) {
    let limit = gateway.shared.options.get().close_timeout.get() + Duration::from_millis(500);
    // With GraphQL and Socket.IO, a session ends before its socket has written everything.
    let unwritten = &gateway.shared.connection_metrics.outbox_bytes;
    wait_until(limit, || gateway.starlings.count() == 0 && unwritten.get() <= 0).await;
}

/// Waits until the application was told of the sessions that have ended (`hooks.closed`), up to the
/// drain timeout or until the end `is_urgent`.
pub(super) async fn finish_reports(gateway: &GatewayState, is_urgent: impl Fn() -> bool) {
    let reports = &gateway.shared.hooks.listener_tasks;
    wait_until(gateway.options.get().drain_timeout.get(), || reports.is_empty() || is_urgent()).await;
    if !reports.is_empty() {
        warn!(sessions = reports.len(), "the server ends before all ends of sessions were reported");
    }
}

/// Waits until a condition holds, or `limit` is over.
pub(super) async fn wait_until(limit: Duration, mut holds: impl FnMut() -> bool) {
    let started = Instant::now();
    while !holds() && started.elapsed() < limit {
        sleep(STEP).await;
    }
}
