//! `universe:benchmark`: measures the speed of universes on this machine. Every measurement
//! verifies that its work was done. A run takes a few seconds, only one runs at a time, and its
//! result is cached for a minute.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::UniverseDeps;
use crate::api::{
    BenchmarkAdvice, BenchmarkResults, BenchmarkTrends, CommitBenchmark, CreationBenchmark,
    ParallelBenchmark, SharingBenchmark, ThroughputBenchmark, UniverseBenchmark, UniverseBenchmarkParams,
};
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError};
use universes::measure::{
    self, BenchmarkError, CommitCase, CommitLatency, LatencySummary, Machine, ScratchUniverses,
};
use universes::{CreateRequest, Universes};

/// How long a result is cached.
const CACHE_LIFETIME: Duration = Duration::from_secs(60);

/// The number of runs that trends cover: the later half is compared with the earlier one.
const RUNS_MAX: usize = 20;

/// The relative change that counts as a trend.
const TREND: f64 = 0.1;

/// The targets: microseconds for a commit, milliseconds to create 100 universes, updates per
/// second.
const COMMIT_US: f64 = 70.0;
const CREATE_MS: f64 = 100.0;
const UPDATES: f64 = 1_000.0;

/// The results so far.
#[derive(Clone, Debug, Default)]
pub(super) struct Benchmarks(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    running: bool,
    last: Option<(Instant, UniverseBenchmark)>,
    runs: VecDeque<Run>,
}

/// The numbers of a run that trends are computed from.
#[derive(Clone, Copy, Debug)]
struct Run {
    commit_us: f64,
    ratio: f64,
    updates: f64,
    speedup: f64,
}

pub(super) async fn benchmark(
    _: Context,
    deps: UniverseDeps,
    params: Option<UniverseBenchmarkParams>,
) -> Result<UniverseBenchmark, MethodError> {
    let run = params.is_none_or(|params| params.run);
    {
        let mut state = deps.benchmarks.0.lock();
        match &state.last {
            Some((at, last)) if !run || at.elapsed() < CACHE_LIFETIME || state.running => {
                return Ok(last.clone());
            }
            None if !run => return Ok(UniverseBenchmark::NotRun { grade: "not run" }),
            None if state.running => return Err(ErrorCode::MethodBusy.into()),
            _ => state.running = true,
        }
    }
    let ended = RunGuard(deps.benchmarks.clone());
    let now_ms = deps.universes.now_ms();
    let no_disk = || {
        MethodError::of(
            ErrorCode::Conflict,
            "The benchmark needs a data directory, and store.in_memory is set",
        )
    };
    let directory = deps.universes.data_dir().ok_or_else(no_disk)?.to_owned();
    // Runs on a blocking thread because it keeps the CPU busy, and continues if the caller is gone.
    let measured = actix_rt::task::spawn_blocking(move || {
        all(now_ms, &directory).map(|result| ended.record_run(result))
    });
    match measured.await {
        Ok(Ok(result)) => Ok(result),
        Ok(Err(error)) => {
            tracing::error!(%error, "a benchmark did not do its work correctly");
            Err(MethodError::of(ErrorCode::MethodError, "The benchmark did not do its work correctly"))
        }
        Err(_) => Err(ErrorCode::InternalError.into()),
    }
}

/// Marks the run as ended when it is dropped, so that the next one can start even after a panic.
struct RunGuard(Benchmarks);

impl RunGuard {
    fn record_run(&self, mut result: BenchmarkResults) -> UniverseBenchmark {
        let mut state = self.0.0.lock();
        state.runs.push_back(Run {
            commit_us: result.vst_performance.spread.p50_us,
            ratio: result.memory_efficiency.ratio,
            updates: result.throughput_test.updates.operations_per_second,
            speedup: result.parallelization_gains.computing.speedup,
        });
        if state.runs.len() > RUNS_MAX {
            state.runs.pop_front();
        }
        result.trends = trends(&state.runs);
        let result = UniverseBenchmark::Measured(Box::new(result));
        state.last = Some((Instant::now(), result.clone()));
        result
    }
}

impl Drop for RunGuard {
    fn drop(&mut self) {
        self.0.0.lock().running = false;
    }
}

const MET: &str = "met";

fn status(is_met: bool) -> &'static str {
    if is_met { MET } else { "not met" }
}

/// Runs all measurements. The trends are left to the caller.
fn all(now_ms: u64, directory: &Path) -> Result<BenchmarkResults, BenchmarkError> {
    let began = Instant::now();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    let runtime = runtime.map_err(|error| BenchmarkError(error.to_string()))?;
    let (commits, sharing) = (commits()?, sharing()?);
    let parallel = ParallelBenchmark {
        what: "CPU-bound tasks on all processors",
        fork_speed_up: measure::fork_speed_up(8 << 20, 100, 3)?,
        computing: measure::parallel(64, 5_000)?,
        waiting: runtime.block_on(measure::waiting(500, Duration::from_millis(20))),
    };
    let scratch = ScratchUniverses::below(directory)?;
    let throughput = runtime.block_on(throughput(&scratch.universes))?;
    let met = [commits.status, throughput.create100.status, throughput.status].map(|status| status == MET);
    Ok(BenchmarkResults {
        vst_performance: commits,
        memory_efficiency: sharing,
        parallelization_gains: parallel,
        throughput_test: throughput,
        system_stress: runtime.block_on(measure::stress(
            &scratch.universes,
            8,
            Duration::from_millis(300),
        ))?,
        grade: ["D", "C", "B", "A"][met.iter().filter(|met| **met).count()],
        recommendations: recommendations(met),
        trends: BenchmarkTrends::default(),
        machine: Machine::with(directory),
        optimized: !cfg!(debug_assertions),
        timestamp: now_ms,
        benchmark_duration: began.elapsed().as_secs_f64() * 1e3,
    })
}

fn commits() -> Result<CommitBenchmark, BenchmarkError> {
    let cases = [(1, 1), (10, 1), (100, 1), (1_000, 1), (100, 100), (10_000, 1)];
    let cases = cases.map(|(files, dirty)| measure::commit_latency(CommitCase { files, dirty }, 1_000));
    let cases = cases.into_iter().collect::<Result<Vec<CommitLatency>, _>>()?;
    let spread = cases[2].spread;
    Ok(CommitBenchmark {
        what: "a commit in memory: 100 files of 1 KiB, 1 of them changed",
        spread,
        target_us: COMMIT_US,
        status: status(spread.p50_us < COMMIT_US),
        recent: vec![spread.p50_us, spread.p95_us, spread.p99_us],
        cases,
    })
}

fn sharing() -> Result<SharingBenchmark, BenchmarkError> {
    let case = |divergence| measure::sharing(1 << 20, 100, divergence).map(|(result, _)| result);
    let cases = [0.0, 0.001, 0.01].into_iter().map(case).collect::<Result<Vec<_>, _>>()?;
    let what = "100 forks of 1 MiB: bytes of deep copies divided by bytes of all distinct nodes";
    Ok(SharingBenchmark { what, ratio: cases[0].ratio, cases })
}

async fn throughput(universes: &Universes) -> Result<ThroughputBenchmark, BenchmarkError> {
    let spread = create(universes).await?;
    let updates = measure::throughput(universes, 32, Duration::from_millis(500)).await?;
    let p95_ms = spread.p95_us / 1e3;
    Ok(ThroughputBenchmark {
        what: "updates written to disk, from 32 callers in this process",
        updates,
        target_per_second: UPDATES,
        status: status(updates.operations_per_second >= UPDATES),
        create100: CreationBenchmark {
            spread,
            p95_ms,
            target_ms: CREATE_MS,
            status: status(p95_ms < CREATE_MS),
        },
    })
}

/// Creates 100 universes in one request, 30 times.
async fn create(universes: &Universes) -> Result<LatencySummary, BenchmarkError> {
    let mut times = Vec::new();
    for _ in 0..30 {
        let asked = Instant::now();
        let request = CreateRequest { count: 100, ..CreateRequest::default() };
        let made = universes.create(request).await.map_err(|error| BenchmarkError(error.to_string()))?;
        times.push(asked.elapsed());
        let distinct: std::collections::BTreeSet<_> = made.iter().collect();
        if distinct.len() != 100 || made.iter().any(|id| universes.get(*id).is_err()) {
            return Err(BenchmarkError("a request did not create 100 new universes".to_owned()));
        }
    }
    Ok(LatencySummary::of(&times))
}

fn recommendations(met: [bool; 3]) -> Vec<BenchmarkAdvice> {
    let optimized = !cfg!(debug_assertions);
    let advice = |category, issue| {
        let recommendation = match optimized {
            true => "the processor or the disk is too slow, or busy with other work",
            false => "this is a debug build: measure a release build",
        };
        BenchmarkAdvice { category, issue, recommendation, priority: "medium" }
    };
    let all = [
        (met[0], "commit", "a commit takes longer than 70 µs"),
        (met[1], "creation", "creating 100 universes takes longer than 100 ms"),
        (met[2], "throughput", "there are fewer than 1000 updates a second"),
    ];
    all.into_iter().filter(|(met, ..)| !met).map(|(_, category, issue)| advice(category, issue)).collect()
}

/// Compares the latest runs with those before them. For times, an increase is a decline.
fn trends(runs: &VecDeque<Run>) -> BenchmarkTrends {
    let half = RUNS_MAX / 2;
    let trend = |of: fn(&Run) -> f64, more_is_better: bool| {
        if runs.len() < RUNS_MAX {
            return "insufficient-data";
        }
        let mean = |part: Vec<&Run>| part.iter().map(|run| of(run)).sum::<f64>() / half as f64;
        let before = mean(runs.iter().take(half).collect());
        let change = mean(runs.iter().skip(half).collect()) / before - 1.0;
        match () {
            () if change.abs() <= TREND => "stable",
            () if (change > 0.0) == more_is_better => "improving",
            () => "declining",
        }
    };
    BenchmarkTrends {
        vst_latency: trend(|run| run.commit_us, false),
        memory_efficiency: trend(|run| run.ratio, true),
        throughput: trend(|run| run.updates, true),
        parallelization: trend(|run| run.speedup, true),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trends_know_that_more_time_is_worse() {
        let run = |commit_us: f64, updates: f64| Run { commit_us, ratio: 1.0, updates, speedup: 1.0 };
        let mut runs: VecDeque<Run> = (0..10).map(|_| run(10.0, 100.0)).collect();
        assert_eq!(trends(&runs).vst_latency, "insufficient-data");
        runs.extend((0..10).map(|_| run(20.0, 200.0)));
        let found = trends(&runs);
        let found = [found.vst_latency, found.memory_efficiency, found.throughput, found.parallelization];
        assert_eq!(found, ["declining", "stable", "improving", "stable"]);
    }
}
