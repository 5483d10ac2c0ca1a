//! The answer of `universe:benchmark`, with the names that existing front ends expect. A `status`
//! is "met" or "not met".

use schemars::JsonSchema;
use serde::Serialize;

use universes::measure::{
    CommitLatency, ForkResult, LatencySummary, Machine, ParallelResult, SharingResult, StressResult,
    ThroughputResult,
};

/// The last run of the benchmarks.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(untagged)]
pub(crate) enum UniverseBenchmark {
    /// Its results.
    Measured(Box<BenchmarkResults>),
    /// There has been none: `grade` is "not run".
    NotRun { grade: &'static str },
}

answers! {
    #[derive(Clone, Debug)]
    BenchmarkResults {
        vst_performance: CommitBenchmark,
        memory_efficiency: SharingBenchmark,
        parallelization_gains: ParallelBenchmark,
        throughput_test: ThroughputBenchmark,
        system_stress: StressResult,
        /// From A, if all three targets are met, to D.
        grade: &'static str,
        recommendations: Vec<BenchmarkAdvice>,
        trends: BenchmarkTrends,
        machine: Machine,
        /// False in a debug build.
        optimized: bool,
        /// When it began, in milliseconds since the Unix epoch.
        timestamp: u64,
        /// In milliseconds.
        benchmark_duration: f64,
    }
    #[derive(Clone, Debug)]
    CommitBenchmark {
        what: &'static str,
        #[serde(flatten)]
        spread: LatencySummary,
        target_us: f64,
        status: &'static str,
        /// p50, p95 and p99.
        recent: Vec<f64>,
        cases: Vec<CommitLatency>,
    }
    #[derive(Clone, Debug)]
    SharingBenchmark {
        what: &'static str,
        ratio: f64,
        cases: Vec<SharingResult>,
    }
    #[derive(Clone, Debug)]
    ParallelBenchmark {
        what: &'static str,
        #[serde(flatten)]
        computing: ParallelResult,
        fork_speed_up: ForkResult,
        /// Tasks that only wait.
        waiting: ParallelResult,
    }
    #[derive(Clone, Debug)]
    ThroughputBenchmark {
        what: &'static str,
        updates: ThroughputResult,
        target_per_second: f64,
        status: &'static str,
        create100: CreationBenchmark,
    }
    /// 100 universes by one request.
    #[derive(Clone, Debug)]
    CreationBenchmark {
        spread: LatencySummary,
        p95_ms: f64,
        target_ms: f64,
        status: &'static str,
    }
    /// What to do about a target that was missed.
    #[derive(Clone, Debug)]
    BenchmarkAdvice {
        category: &'static str,
        issue: &'static str,
        recommendation: &'static str,
        priority: &'static str,
    }
    /// The last ten runs against the ten before them: improving, stable, declining or
    /// insufficient-data.
    #[derive(Clone, Debug, Default)]
    BenchmarkTrends {
        vst_latency: &'static str,
        memory_efficiency: &'static str,
        throughput: &'static str,
        parallelization: &'static str,
    }
}
