//! Runs: algorithms on instances, measured by this server. A run is requested as a job; its worker
//! computes the objective anew before it keeps anything, so nobody can report a result.

mod benchmark;
mod events;
mod figures;
mod instances;
mod leaderboard;
mod retention;
mod run;
mod standard;
mod work;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use accounts::AuditEntry;
use parking_lot::Mutex;
use serde_json::value::to_raw_value;
use serde_json::{Value as Json, json};
use tokio::sync::Semaphore;

pub(crate) use figures::median;
pub use instances::{InstanceSummary, NewInstance, StoredInstance};
pub use leaderboard::{Board, BoardEntry, Leaderboard, Trend};
pub use run::{Run, RunRequest};
pub(crate) use standard::standard_instances;
pub(crate) use work::objectives;
#[cfg(test)]
pub(crate) use {leaderboard::leaderboard_tests::measured_runs, work::insert_runs};

use self::run::quality;
use crate::actor::Actor;
use crate::error::ResearchError;
use crate::id::RecordId;
use crate::metrics::ResearchMetrics;
use crate::options::ResearchOptions;
use crate::records::{self, RecordStore};
use crate::solvers::{Budget, algorithm_by_id};
use base::BlockingPool;
use jobs::{Deduplication, JobId, JobOwner, JobQueue, NewJob};
use store::{Command, Value, View};

/// The type of the jobs that run algorithms.
pub const RUN_JOB: &str = "research.run";

/// Seeds of an algorithm on an instance before it is ranked.
pub const SEEDS: u64 = 10;

/// How long requests are kept whose jobs have failed.
const REQUESTS_KEPT_MS: u64 = 30 * 86_400_000;

/// The most seeds of one request.
const SEEDS_MAX: u64 = 100;

/// The runs of the workspace. Clones share them.
#[derive(Clone, Debug)]
pub struct Runs {
    pub(crate) records: RecordStore,
    pub(crate) queue: Option<JobQueue>,
    pub(crate) options: ResearchOptions,
    pub(crate) metrics: Arc<ResearchMetrics>,
    /// As many as `research.workers`: more at once would disturb each other's measurements.
    pub(crate) places: Arc<Semaphore>,
    pub(crate) readers: BlockingPool,
    /// The last leaderboard, and the runs that it was made of.
    pub(crate) board: Arc<Mutex<BoardCache>>,
}

/// The last leaderboard. Its runs are kept as well, so that only new ones have to be read.
#[derive(Debug, Default)]
pub(crate) struct BoardCache {
    board: Option<Board>,
    runs: HashMap<RecordId<Run>, Run>,
}

impl Runs {
    /// The budget of runs that the leaderboard compares.
    pub fn standard_budget(&self) -> Budget {
        Budget { time_ms: self.options.budget.as_ms(), evaluations: 0 }
    }

    /// Requests runs of an algorithm on an instance. Returns the job that makes them.
    ///
    /// # Errors
    /// If the algorithm does not solve the instance, the budget is too large, or there is no queue.
    pub async fn request(&self, actor: &Actor, request: RunRequest) -> Result<JobId, ResearchError> {
        let work = self.checked(actor, request)?;
        let wanted = json!({ "instance": work.request.instance, "runs": work.request.runs });
        self.note(actor, "run.request", format!("algorithm:{}", work.request.algorithm), wanted).await?;
        self.enqueue(actor, &work, None).await
    }

    /// Writes a line of the audit log.
    async fn note(
        &self,
        actor: &Actor,
        action: &'static str,
        target: String,
        wanted: Json,
    ) -> Result<(), ResearchError> {
        let entry = AuditEntry::done(action, target).with_change(None, Some(wanted));
        self.records.audit.record(&actor.caller, entry).await.map(drop).map_err(ResearchError::Store)
    }

    /// The algorithms that a user has run.
    pub fn used_by(&self, subject: &str) -> Vec<String> {
        let prefix = algorithms_index(subject);
        let view = self.records.view();
        let keys = view.prefix(prefix.as_bytes());
        keys.filter_map(|(key, _)| records::unnamed(key.get(prefix.len()..)?)).collect()
    }

    fn checked(&self, actor: &Actor, mut request: RunRequest) -> Result<work::Measurement, ResearchError> {
        let algorithm = algorithm_by_id(&request.algorithm);
        let algorithm =
            algorithm.ok_or_else(|| ResearchError::NotFound("algorithm", request.algorithm.clone()))?;
        if !algorithm.solves.contains(&self.problem_of(&self.records.view(), &request.instance)?) {
            let problem = format!("{} does not solve {}", algorithm.id, request.instance);
            return Err(ResearchError::invalid("algorithm", problem));
        }
        if !(1..=SEEDS_MAX).contains(&request.runs) {
            return Err(ResearchError::invalid("runs", format!("must be from 1 to {SEEDS_MAX}")));
        }
        let budget = request.budget.take().unwrap_or(self.standard_budget());
        if !(1..=self.options.budget_max.as_ms()).contains(&budget.time_ms) {
            let problem =
                format!("timeMs must be from 1 to {} (research.budget_max)", self.options.budget_max.as_ms());
            return Err(ResearchError::invalid("budget", problem));
        }
        // The worker makes one job after the other.
        let longest = self.options.budget_max.as_ms().saturating_mul(SEEDS);
        if budget.time_ms.saturating_mul(request.runs) > longest {
            let problem = format!("all runs together may take {longest} ms: ten times research.budget_max");
            return Err(ResearchError::invalid("runs", problem));
        }
        Ok(work::Measurement { request, budget, by: actor.name.clone() })
    }

    /// Enqueues the job of a measurement. That of a benchmark comes with its deduplication, and
    /// with a command that aborts the commit if it is no longer needed.
    async fn enqueue(
        &self,
        actor: &Actor,
        work: &work::Measurement,
        once: Option<(Deduplication, Command)>,
    ) -> Result<JobId, ResearchError> {
        let queue = self.queue.as_ref().ok_or(ResearchError::NoJobs)?;
        let id = RecordId::generate();
        let payload = to_raw_value(&work::RunPayload { request: id });
        let payload = payload.map_err(|error| ResearchError::invalid("request", error))?;
        let kind = RUN_JOB.parse().map_err(|error| ResearchError::invalid("type", error))?;
        let owner = JobOwner { subject: actor.subject.clone(), grants: actor.grants.clone(), scopes: None };
        let (dedup, guard) = once.unzip();
        // Jobs are compared with those of the same name: a benchmark is the same whoever asks for
        // it.
        let benchmark = dedup.is_some();
        let created_by = actor.name.clone().filter(|_| !benchmark);
        let job = NewJob {
            fairness_key: actor.fairness_key(),
            created_by,
            owner: Some(owner),
            dedup,
            ..NewJob::new(kind, payload)
        };
        let (job, pending) = queue.enqueue_in_commit(job)?;
        // What is to be measured stands where only the server writes: a job of somebody else names
        // none.
        let until = self.records.store.now_ms() + REQUESTS_KEPT_MS;
        let request = self.records.put_until(records::key(id), work, until);
        let mut commands: Vec<_> = guard.into_iter().chain([request, job]).collect();
        // A benchmark runs every algorithm: it says nothing of what its caller works with.
        if let Some(subject) = actor.subject.as_ref().filter(|_| !benchmark) {
            let used = algorithms_index(subject);
            let key = format!("{used}{}", records::name(&work.request.algorithm));
            commands.push(Command::set(key.into_bytes(), Value::bytes(&b""[..])));
        }
        let ((), made) = records::enqueued(self.records.write(commands).await, pending).await?;
        if made.duplicate {
            self.records.write(vec![Command::delete(records::key(id).into_bytes())]).await?;
        }
        Ok(made.id)
    }

    /// Reads a run.
    ///
    /// # Errors
    /// If there is none.
    pub fn get(&self, id: RecordId<Run>) -> Result<Run, ResearchError> {
        self.records.get(&self.records.view(), id)
    }

    /// Lists runs, newest first: all, or those of an algorithm. Returns how many there are.
    pub fn list(&self, algorithm: Option<&str>, (offset, limit): (usize, usize)) -> (Vec<Run>, usize) {
        let view = self.records.view();
        let prefix =
            algorithm.map_or_else(records::all::<Run>, |it| records::index("runs-of", &records::name(it)));
        let page = records::newest::<Run>(&view, &prefix, offset, limit);
        (self.records.get_all(&view, &page.ids).into_iter().map(|(_, run)| run).collect(), page.total)
    }

    /// The leaderboard of all domains. It is made anew only if a run was added or removed since.
    pub fn board(&self) -> Board {
        let view = self.records.view();
        let runs = view.keys(retention::STANDARD_RUNS.as_bytes());
        let content = runs.id();
        let mut cached = self.board.lock();
        if let Some(board) = cached.board.as_ref().filter(|board| board.content == content) {
            let mut again = board.clone();
            again.is_cached = true;
            return again;
        }
        self.read_standard(&view, &mut cached.runs);
        let runs: Vec<&Run> = cached.runs.values().collect();
        let board = Board::new(content, &runs, self.standard_budget(), view.now_ms());
        cached.board = Some(board.clone());
        board
    }

    /// Brings the runs that the leaderboard is made of up to date.
    fn read_standard(&self, view: &View, runs: &mut HashMap<RecordId<Run>, Run>) {
        let keys = view.prefix(retention::STANDARD_RUNS.as_bytes());
        let ids = keys.filter_map(|(key, _)| RecordId::of_digits(key.rsplit(|byte| *byte == b':').next()?));
        let ids: HashSet<RecordId<Run>> = ids.collect();
        runs.retain(|id, _| ids.contains(id));
        let new: Vec<_> = ids.into_iter().filter(|id| !runs.contains_key(id)).collect();
        runs.extend(self.records.get_all(view, &new));
    }

    /// Moves the metrics by runs that were committed.
    pub(crate) fn count(&self, runs: &[Run]) {
        for run in runs {
            let labels = [run.algorithm.as_str(), run.domain.as_str()];
            self.metrics.executions.with_label_values(&labels).inc();
            self.metrics.execution_duration.with_label_values(&labels).observe(run.took_ms / 1_000.0);
            if let Some(best) = run.best_known {
                let quality = quality(run.problem, run.objective, best);
                self.metrics.quality.with_label_values(&labels).observe(quality);
            }
        }
        let Some(last) = runs.last() else { return };
        let board = self.board();
        let entry = board.entries(Some(last.domain)).into_iter().find(|entry| entry.id == last.algorithm);
        if let Some(speedup) = entry.and_then(|entry| entry.speedup) {
            let labels = [last.algorithm.as_str(), last.domain.as_str()];
            self.metrics.speedup.with_label_values(&labels).observe(speedup);
        }
    }
}

/// The index of the algorithms that a user has run.
pub(crate) fn algorithms_index(subject: &str) -> String {
    records::index("algorithms-of", &records::name(subject))
}
