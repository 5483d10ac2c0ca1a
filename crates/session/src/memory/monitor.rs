//! The task that measures the memory of connections and keeps it within `connections.memory_max`.

use std::net::IpAddr;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use foldhash::{HashMap, HashSet};
use tracing::warn;

use super::{Footprint, FrameBuffer, MemoryHolder, UNCOUNTED_BYTES, victims};
use crate::ConnectionMetrics;
use crate::shared::ServerState;
use base::TimeSlice;

/// The pause between two measurements is the time in which traffic at this rate reaches the limit.
const BYTES_PER_MS: usize = 2 << 20;
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// A pause is so many times as long as the measurement or more, which so takes little of a core.
const PAUSE_PER_WORK: u32 = 20;

/// The time between two warnings.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Measures connections, and evicts some if they hold too much.
pub(crate) struct MemoryMonitor {
    metrics: Arc<ConnectionMetrics>,
    /// The connections that counted at the last measurement.
    large: Vec<Arc<dyn MemoryHolder>>,
    warned_at: Option<Instant>,
    /// The time of the measurement before the last.
    work_before: Duration,
}

impl MemoryMonitor {
    /// Starts the task on this thread. It ends with the server.
    pub(crate) fn start(shared: &Arc<ServerState>) {
        let metrics = Arc::clone(&shared.connection_metrics);
        // From now on they are collected.
        metrics.unmeasured.take();
        // Prometheus misses the first increase of a series that has not begun at 0.
        for action in ["trim", "close"] {
            metrics.evictions.with_label_values(&[action]);
        }
        let (large, warned_at, work_before) = Default::default();
        actix_rt::spawn(Self { metrics, large, warned_at, work_before }.run(Arc::downgrade(shared)));
    }

    async fn run(mut self, shared: Weak<ServerState>) {
        let mut known = Vec::new();
        while let Some(limit) = shared.upgrade().map(|shared| shared.options.get().memory_limit()) {
            let (footprints, work) = self.measure(known).await;
            let total: usize = footprints.iter().map(|it| it.bytes).sum();
            self.metrics.memory_bytes.set(total as i64);
            if total > limit {
                let victims = victims::choose(&footprints, total - limit);
                self.warn(total, victims.first().and_then(|at| footprints[*at].address));
                self.free(&footprints, victims).await;
            }
            known = self.large.drain(..).map(|holder| Arc::downgrade(&holder)).collect();
            // The thread may have been stopped in the middle of one measurement.
            let work = work.min(std::mem::replace(&mut self.work_before, work));
            tokio::time::sleep(pause(limit.saturating_sub(total), work)).await;
        }
    }

    /// Fills `large`. Returns what counts of each of them, and the time that this took.
    async fn measure(&mut self, known: Vec<Weak<dyn MemoryHolder>>) -> (Vec<Footprint>, Duration) {
        let all = known.into_iter().chain(self.metrics.unmeasured.take());
        let all: HashMap<usize, _> = all.map(|holder| (holder.as_ptr().addr(), holder)).collect();
        let (mut footprints, mut seen) = (Vec::new(), HashSet::default());
        let (mut slice, mut work) = (TimeSlice::begin(), Duration::ZERO);
        for holder in all.into_values().filter_map(|holder| holder.upgrade()) {
            let began = Instant::now();
            if let Some(footprint) = counted(holder.measure(), &mut seen) {
                footprints.push(footprint);
                self.large.push(holder);
            }
            work += began.elapsed();
            slice.yield_if_used().await;
        }
        (footprints, work)
    }

    /// If that is not enough, the next measurement finds the same connections again.
    async fn free(&self, footprints: &[Footprint], victims: Vec<usize>) {
        let mut slice = TimeSlice::begin();
        for at in victims {
            let (holder, Footprint { bytes, trimmable_bytes, .. }) = (&self.large[at], &footprints[at]);
            let count = |action| self.metrics.evictions.with_label_values(&[action]).inc();
            if *trimmable_bytes >= bytes.div_ceil(2) {
                holder.trim();
                count("trim");
            } else if holder.evict() {
                count("close");
            }
            slice.yield_if_used().await;
        }
    }

    fn warn(&mut self, bytes: usize, address: Option<IpAddr>) {
        if self.warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            self.warned_at = Some(Instant::now());
            let address = address.map(tracing::field::display);
            warn!(
                bytes,
                address, "connections exceed connections.memory_max: evicting, first of this address"
            );
        }
    }
}

/// Reduces a footprint to the bytes that count, without shared frames that were `seen` before.
/// `None` for a small connection.
fn counted(mut footprint: Footprint, seen: &mut HashSet<FrameBuffer>) -> Option<Footprint> {
    let mut frames = std::mem::take(&mut footprint.frames);
    let sum = |frames: &[FrameBuffer]| frames.iter().map(|it| it.bytes).sum::<usize>();
    if footprint.bytes + sum(&frames) <= UNCOUNTED_BYTES {
        return None;
    }
    frames.retain(|it| !it.is_shared() || seen.insert(*it));
    footprint.bytes = (footprint.bytes + sum(&frames)).saturating_sub(UNCOUNTED_BYTES);
    Some(footprint)
}

fn pause(room_bytes: usize, work: Duration) -> Duration {
    let until_full = Duration::from_millis((room_bytes / BYTES_PER_MS) as u64);
    until_full.max(work * PAUSE_PER_WORK).clamp(PAUSE_MIN, PAUSE_MAX)
}
