//! Measures operations on a scratch store, and the speed-up of parallel work.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use schemars::JsonSchema;
use serde::Serialize;
use serde_json::json;

use super::super::{
    CommitNote, CreateRequest, MergeRequest, MergeStrategy, UniverseId, UniverseOptions, Universes,
};
use super::{BenchmarkError, LatencySummary, check, timed};
use store::{Store, StoreDeps, StoreOptions};

/// A temporary store with universes, in a directory that is deleted when it is dropped.
#[derive(Debug)]
pub struct ScratchUniverses {
    /// The universes.
    pub universes: Universes,
    /// Deleted after the universes are closed: fields are dropped in this order.
    _directory: TemporaryDirectory,
}

/// Deletes its directory when it is dropped.
#[derive(Debug)]
struct TemporaryDirectory(PathBuf);

impl ScratchUniverses {
    /// Opens a scratch store below a directory, so that its disk is what is measured. Deletes what
    /// a crash has left there first.
    ///
    /// # Errors
    /// If the store or the universes cannot be opened.
    pub fn below(directory: &Path) -> Result<Self, BenchmarkError> {
        let directory = TemporaryDirectory(directory.join("measure"));
        // Usually there is nothing to delete.
        let _ = std::fs::remove_dir_all(&directory.0);
        let options = StoreOptions { data_dir: directory.0.clone(), ..StoreOptions::default() };
        let failed = |error: &dyn std::fmt::Display| BenchmarkError(error.to_string());
        let store = Store::open(&options, StoreDeps::default()).map_err(|error| failed(&error))?;
        let options = UniverseOptions { queue_max: 100_000, ..UniverseOptions::default() };
        let universes = Universes::open(&store, &options).map_err(|error| failed(&error))?;
        Ok(Self { universes, _directory: directory })
    }
}

impl Drop for TemporaryDirectory {
    fn drop(&mut self) {
        // Remaining files are left to the cleanup of the system.
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

fn benchmark_error(error: impl std::fmt::Display) -> BenchmarkError {
    BenchmarkError(error.to_string())
}

/// The result of measuring updates from concurrent callers.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ThroughputResult {
    /// The number of acknowledged updates, which are on disk.
    pub operations: u64,
    /// Updates per second.
    pub operations_per_second: f64,
    /// The number of concurrent callers.
    pub callers: usize,
    /// The latency of the updates.
    #[serde(flatten)]
    pub spread: LatencySummary,
}

/// Lets each caller increment a counter in a universe of its own for a while, and verifies the
/// counters.
///
/// # Errors
/// If an update fails, or a counter differs from the number of acknowledged updates.
pub async fn throughput(
    universes: &Universes,
    callers: usize,
    lasts: Duration,
) -> Result<ThroughputResult, BenchmarkError> {
    let request = CreateRequest { count: callers, ..CreateRequest::default() };
    let made = universes.create(request).await.map_err(benchmark_error)?;
    let began = Instant::now();
    let count = |id: UniverseId| async move {
        let mut times = Vec::new();
        while began.elapsed() < lasts {
            let next = json!({ "count": times.len() + 1 }).as_object().cloned().unwrap_or_default();
            let asked = Instant::now();
            universes.update(id, next, true).await.map_err(benchmark_error)?;
            times.push(asked.elapsed());
        }
        Ok::<_, BenchmarkError>(times)
    };
    let done = futures_util::future::try_join_all(made.iter().map(|id| count(*id))).await?;
    let took = began.elapsed();
    for (id, times) in made.iter().zip(&done) {
        let counted = universes.state(*id, "/count").map_err(benchmark_error)?;
        check(
            counted == Some(json!(times.len())),
            "a counter differs from the number of acknowledged updates",
        )?;
    }
    let times: Vec<Duration> = done.into_iter().flatten().collect();
    let operations = times.len() as u64;
    let operations_per_second = operations as f64 / took.as_secs_f64();
    Ok(ThroughputResult { operations, operations_per_second, callers, spread: LatencySummary::of(&times) })
}

/// The same work done sequentially and in parallel.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ParallelResult {
    /// The number of tasks.
    pub tasks: usize,
    /// The number of tasks at a time.
    pub concurrency: usize,
    /// The sequential time in milliseconds.
    pub serial_time: f64,
    /// Whether the sequential time is computed instead of measured, because the duration of a task
    /// is known.
    pub serial_time_is_computed: bool,
    /// The parallel time in milliseconds.
    pub parallel_time: f64,
    /// The sequential time divided by the parallel time.
    pub speedup: f64,
    /// The speed-up divided by the concurrency.
    pub efficiency: f64,
}

impl ParallelResult {
    fn of(tasks: usize, concurrency: usize, serial: Duration, parallel: Duration) -> Self {
        let speedup = serial.as_secs_f64() / parallel.as_secs_f64();
        let (serial_time, parallel_time) = (serial.as_secs_f64() * 1e3, parallel.as_secs_f64() * 1e3);
        Self {
            tasks,
            concurrency,
            serial_time,
            serial_time_is_computed: false,
            parallel_time,
            speedup,
            efficiency: speedup / concurrency as f64,
        }
    }
}

/// Runs CPU-bound tasks sequentially and on all processors, and verifies that the results are
/// equal.
///
/// # Errors
/// If the results differ.
pub fn parallel(tasks: usize, rounds: usize) -> Result<ParallelResult, BenchmarkError> {
    let work = |task: usize| {
        let mut hash = trie::ContentId::of(&task.to_le_bytes());
        for _ in 0..rounds {
            hash = trie::ContentId::of(hash.as_bytes());
        }
        hash
    };
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let (serial, serial_time) = timed(|| (0..tasks).map(work).collect::<Vec<_>>());
    let (parallel, parallel_time) = timed(|| {
        std::thread::scope(|scope| {
            let part =
                |core: usize| scope.spawn(move || (core..tasks).step_by(cores).map(work).collect::<Vec<_>>());
            let parts: Vec<_> = (0..cores).map(part).collect();
            let parts: Vec<_> = parts.into_iter().map(|part| part.join().unwrap_or_default()).collect();
            (0..tasks).filter_map(|task| parts[task % cores].get(task / cores).copied()).collect::<Vec<_>>()
        })
    });
    check(serial == parallel, "the parallel result differs from the sequential one")?;
    Ok(ParallelResult::of(tasks, cores, serial_time, parallel_time))
}

/// Runs tasks that only wait, all at once. The sequential time is computed: the sum of all waits.
pub async fn waiting(tasks: usize, each: Duration) -> ParallelResult {
    let began = Instant::now();
    futures_util::future::join_all((0..tasks).map(|_| tokio::time::sleep(each))).await;
    let found = ParallelResult::of(tasks, tasks, each * tasks as u32, began.elapsed());
    ParallelResult { serial_time_is_computed: true, ..found }
}

/// The result of a mixed workload.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StressResult {
    /// The number of universes that were forked, changed, merged and deleted.
    pub forks: u64,
    /// The number of operations on them.
    pub operations: u64,
    /// The duration in milliseconds.
    pub duration: f64,
}

/// Forks, changes, merges and deletes universes for a while with concurrent callers, and verifies
/// that every merged change is present at the end.
///
/// # Errors
/// If an operation fails, or a merged change is missing.
pub async fn stress(
    universes: &Universes,
    callers: usize,
    lasts: Duration,
) -> Result<StressResult, BenchmarkError> {
    let target = universes
        .create(CreateRequest { count: 1, ..CreateRequest::default() })
        .await
        .map_err(benchmark_error)?[0];
    let (began, forks) = (Instant::now(), Arc::new(AtomicU64::new(0)));
    let caller = |name: usize| {
        let forks = Arc::clone(&forks);
        async move {
            let mut rounds = 0_u64;
            while began.elapsed() < lasts {
                let request = CreateRequest { count: 1, parent: Some(target), ..CreateRequest::default() };
                let fork = universes.create(request).await.map_err(benchmark_error)?[0];
                rounds += 1;
                let change = json!({ name.to_string(): rounds }).as_object().cloned().unwrap_or_default();
                universes.update(fork, change, true).await.map_err(benchmark_error)?;
                let request = MergeRequest {
                    target,
                    sources: vec![fork],
                    strategy: MergeStrategy::ThreeWay,
                    on_conflict: None,
                    resolutions: Default::default(),
                    note: CommitNote::default(),
                };
                universes.merge(request).await.map_err(benchmark_error)?;
                universes.delete(fork).await.map_err(benchmark_error)?;
                forks.fetch_add(1, Ordering::Relaxed);
            }
            let merged = universes.state(target, &format!("/{name}")).map_err(benchmark_error)?;
            check(rounds == 0 || merged == Some(json!(rounds)), "a merged change is missing")
        }
    };
    futures_util::future::try_join_all((0..callers).map(caller)).await?;
    let forks = forks.load(Ordering::Relaxed);
    Ok(StressResult { forks, operations: forks * 4, duration: began.elapsed().as_secs_f64() * 1e3 })
}
