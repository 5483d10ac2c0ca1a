//! Clock skew: each node compares its system clock with those of the voters, and uses the time of
//! the majority if its own is wrong. Otherwise one clock that is ahead would expire all sessions,
//! leases and keys as soon as its node leads.

use std::sync::Arc;
use std::time::Duration;

use base::{CLOCK_SKEW_MAX_MS, Clock};
use futures_util::future::join_all;
use prometheus::{Gauge, Registry};
use telemetry::MetricGroup;
use telemetry::register::gauge_f64;
use tokio::time::{Instant, sleep, timeout};

use crate::node::{HOUSEKEEPING, RaftNode};
use crate::wire::{NodeRequest, NodeResponse};

/// Time between comparisons, while a majority answers and the own clock does not jump.
const INTERVAL: Duration = Duration::from_secs(5);

/// A reading may be off by half of its round trip, so slower ones do not count.
const ROUND_TRIP_MAX: Duration = Duration::from_secs(1);

/// After so many comparisons that no majority has answered, a node leads by its own clock.
const CHECKS_MAX: usize = 3;

/// What a system clock said, and when.
struct ClockReading {
    ms: u64,
    at: Instant,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ClockHealth {
    Right,
    Skewed,
    /// No majority of the clocks agrees.
    Disputed,
}

#[derive(Debug)]
struct SkewMetric(Gauge);

impl MetricGroup for SkewMetric {
    fn register(of: &Registry) -> Self {
        let help = "How far the system clock is ahead of the median of the cluster";
        Self(gauge_f64(of, "raft_node_clock_skew_seconds", help))
    }
}

impl RaftNode {
    /// Compares the clocks from time to time, and when that of this node jumps.
    pub(crate) async fn watch_clock(self: Arc<Self>) {
        let store = self.store();
        let (clock, metric) = (store.clock(), store.metrics().group::<SkewMetric>());
        let mut reported = ClockHealth::Right;
        loop {
            let before = ClockReading::of(clock);
            let Some((median_ms, is_agreed)) = self.compare_clocks(clock).await else {
                sleep(HOUSEKEEPING).await;
                continue;
            };
            let ahead_ms = clock.unguarded_ms().wrapping_sub(median_ms).cast_signed();
            metric.0.set(ahead_ms as f64 / 1_000.0);
            reported.update(is_agreed, ahead_ms);
            let has_jumped = || before.now_ms().abs_diff(clock.unguarded_ms()) > CLOCK_SKEW_MAX_MS;
            while before.at.elapsed() < INTERVAL && !has_jumped() {
                sleep(HOUSEKEEPING).await;
            }
        }
    }

    /// Before this node leads, which may be right after its start.
    pub(crate) async fn check_clock(&self) {
        for _ in 0..CHECKS_MAX {
            if self.knows_time() || self.compare_clocks(self.store().clock()).await.is_some() {
                return;
            }
        }
    }

    /// When this node started. Its clock may have been wrong then.
    pub(crate) fn started_ms(&self) -> u64 {
        let estimate =
            || self.store().clock().now_ms().saturating_sub(self.opened.elapsed().as_millis() as u64);
        self.agreed_start_ms.get().copied().unwrap_or_else(estimate)
    }

    fn knows_time(&self) -> bool {
        self.agreed_start_ms.get().is_some()
    }

    /// Sets the reference of the clock to the time of the majority. Without one, the last such time
    /// runs on (holdover). Returns the [`median`].
    async fn compare_clocks(&self, clock: &Clock) -> Option<(u64, bool)> {
        let readings = self.read_clocks(clock).await;
        let times = || readings.iter().flatten().map(ClockReading::now_ms);
        let (median_ms, is_agreed) = median(times().collect(), readings.len())?;
        if is_agreed {
            clock.set_reference_ms(median_ms);
            // Only the first one counts.
            let _ = self.agreed_start_ms.set(self.started_ms());
        } else if !self.knows_time() {
            // The earliest time that is possible: what expires too early is lost for good.
            let past = self.replica.last_commit_ms().saturating_sub(CLOCK_SKEW_MAX_MS);
            clock.set_reference_ms(times().filter(|ms| *ms >= past).min().unwrap_or(median_ms));
        }
        Some((median_ms, is_agreed))
    }

    /// One reading for each voter, if it answers.
    async fn read_clocks(&self, own: &Clock) -> Vec<Option<ClockReading>> {
        let members = self.server_metrics().membership_config;
        let read = async |id| match id == self.id() {
            true => Some(ClockReading::of(own)),
            false => self.read_clock(id, &members.membership().get_node(&id)?.address).await,
        };
        join_all(Vec::from_iter(members.voter_ids().map(read))).await
    }

    async fn read_clock(&self, id: u64, address: &str) -> Option<ClockReading> {
        let asked = Instant::now();
        let answer = timeout(ROUND_TRIP_MAX, self.ask(address, NodeRequest::Describe)).await;
        let Ok(Ok(NodeResponse::Description(found))) = answer else { return None };
        // After a pause of this process, the answer is seen before the timeout.
        let round_trip = asked.elapsed();
        let ms = found.clock_ms.filter(|_| found.node == id && round_trip <= ROUND_TRIP_MAX)?;
        Some(ClockReading { ms, at: asked + round_trip / 2 })
    }
}

impl ClockReading {
    fn of(clock: &Clock) -> Self {
        Self { ms: clock.unguarded_ms(), at: Instant::now() }
    }

    /// What that clock says now, unless it has jumped.
    fn now_ms(&self) -> u64 {
        self.ms.saturating_add(self.at.elapsed().as_millis() as u64)
    }
}

impl ClockHealth {
    /// Logs a change.
    fn update(&mut self, is_agreed: bool, ahead_ms: i64) {
        let health = match is_agreed {
            false => Self::Disputed,
            true if ahead_ms.unsigned_abs() > CLOCK_SKEW_MAX_MS => Self::Skewed,
            true => Self::Right,
        };
        match health {
            _ if health == *self => {}
            Self::Right => tracing::info!("the system clock agrees with those of the other nodes again"),
            Self::Skewed => {
                tracing::warn!(ahead_ms, "the system clock is wrong: the time of the other nodes is used");
            }
            Self::Disputed => tracing::warn!("no majority of the nodes agrees on the time: check NTP"),
        }
        *self = health;
    }
}

/// The median of the times, and whether a majority of all voters agrees, which then includes the
/// median. `None` if no majority has answered.
fn median(mut times: Vec<u64>, voters: usize) -> Option<(u64, bool)> {
    times.sort_unstable();
    let majority = voters / 2 + 1;
    let spread = times.windows(majority).map(|some| some[majority - 1] - some[0]).min()?;
    Some((times[times.len() / 2], spread <= CLOCK_SKEW_MAX_MS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_counts_if_a_majority_of_all_voters_agrees() {
        assert_eq!(median(vec![7], 1), Some((7, true)));
        assert_eq!(median(vec![u64::MAX, 50_100, 50_000], 3), Some((50_100, true)));
        assert_eq!(median(vec![0, 0, 50_000, 50_001, 50_002], 5), Some((50_000, true)));
        assert_eq!(median(vec![50_000, 90_000], 3), Some((90_000, false)));
        assert_eq!(median(vec![0, 0, 50_000], 5), Some((0, false)));
        assert_eq!((median(vec![7], 3), median(vec![], 0)), (None, None));
    }
}
