//! Benchmarks of universes on the current machine, used by `GET /api/benchmarks` and
//! `benches/universes.rs`. Each one first verifies that its work was really done.

mod commits;
mod forks;
mod machine;
mod workloads;

use std::time::{Duration, Instant};

use schemars::JsonSchema;
use serde::Serialize;

pub use commits::{CommitCase, CommitLatency, commit_latency};
pub use forks::{ForkResult, SharingResult, fork_speed_up, sharing};
pub use machine::Machine;
pub use workloads::{
    ParallelResult, ScratchUniverses, StressResult, ThroughputResult, parallel, stress, throughput, waiting,
};

/// Latency percentiles in microseconds.
#[derive(Clone, Copy, PartialEq, Debug, Default, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LatencySummary {
    /// The number of samples.
    pub samples: usize,
    /// The median.
    pub p50_us: f64,
    /// The 95th percentile.
    pub p95_us: f64,
    /// The 99th percentile.
    pub p99_us: f64,
    /// The maximum.
    pub max_us: f64,
    /// The mean.
    pub mean_us: f64,
}

impl LatencySummary {
    /// Computes the percentiles of some durations; all are zero if there are none.
    pub fn of(times: &[Duration]) -> Self {
        let mut us: Vec<f64> = times.iter().map(|time| time.as_secs_f64() * 1e6).collect();
        us.sort_by(f64::total_cmp);
        let at =
            |part: f64| us.get(((us.len().max(1) - 1) as f64 * part) as usize).copied().unwrap_or_default();
        let mean_us = us.iter().sum::<f64>() / us.len().max(1) as f64;
        Self {
            samples: us.len(),
            p50_us: at(0.5),
            p95_us: at(0.95),
            p99_us: at(0.99),
            max_us: at(1.0),
            mean_us,
        }
    }
}

/// A benchmark found that its work was not done correctly.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the benchmark did not do its work: {0}")]
pub struct BenchmarkError(pub String);

fn check(holds: bool, what: &str) -> Result<(), BenchmarkError> {
    if holds { Ok(()) } else { Err(BenchmarkError(what.to_owned())) }
}

/// Measures how long a function takes.
fn timed<T>(work: impl FnOnce() -> T) -> (T, Duration) {
    let began = Instant::now();
    let done = work();
    (done, began.elapsed())
}
