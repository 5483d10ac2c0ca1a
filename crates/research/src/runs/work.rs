//! Makes the runs of a job: on a thread of low priority, one after the other.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use futures_util::FutureExt;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

use super::run::{Run, RunRequest};
use super::{RUN_JOB, Runs};
use crate::id::{Record, RecordId, Time};
use crate::problems::{Instance, InvalidSolution, generated};
use crate::records;
use crate::solvers::{Algorithm, Budget, Found, algorithm_by_id};
use crate::webhooks::outbox;
use jobs::{JobContext, JobFailure, JobReply};
use store::Command;

/// The payload of a job.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct RunPayload {
    pub(super) request: RecordId<Measurement>,
}

/// What is to be measured.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Measurement {
    pub(super) request: RunRequest,
    pub(super) budget: Budget,
    pub(super) by: Option<String>,
}

impl Record for Measurement {
    const KIND: &'static str = "request";
    const PREFIX: &'static str = "req";
}

/// The nice value of threads that run algorithms: everything else comes first.
#[cfg(target_os = "linux")]
const NICE: i32 = 10;

/// Sets its flag when it is dropped, so that a thread ends with the task that waits for it.
struct CancelOnDrop(Arc<AtomicBool>);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// What a run has found, and its objective. Whatever the algorithm says, the evaluator decides.
struct EvaluatedRun {
    seed: u64,
    found: Found,
    objective: Result<f64, InvalidSolution>,
}

/// Runs an algorithm with each seed on a thread of its own, and sends what it finds. An evaluation
/// can take longer than the run. The thread keeps its `place` until it ends, also if the job is
/// cancelled.
fn start(
    place: OwnedSemaphorePermit,
    algorithm: &'static Algorithm,
    instance: Arc<Instance>,
    (seeds, budget): (std::ops::Range<u64>, Budget),
) -> std::io::Result<(CancelOnDrop, mpsc::Receiver<EvaluatedRun>)> {
    let (to, found) = mpsc::channel(1);
    let cancelled = Arc::new(AtomicBool::new(false));
    let guard = CancelOnDrop(Arc::clone(&cancelled));
    let work = move || {
        let _place = place;
        #[cfg(target_os = "linux")]
        // Only the priority is lost if it fails.
        let _ = rustix::process::nice(NICE);
        for seed in seeds {
            let Some(found) = algorithm.run(&instance, seed, budget, &cancelled) else { return };
            let run = EvaluatedRun { seed, objective: instance.evaluate(&found.solution), found };
            if cancelled.load(Ordering::Relaxed) || to.blocking_send(run).is_err() {
                return;
            }
        }
    };
    thread::Builder::new().name(format!("research-{}", algorithm.id)).spawn(work)?;
    Ok((guard, found))
}

/// Measures single runs outside of a job, for comparisons. Returns their objectives in the order of
/// the seeds.
pub(crate) async fn objectives(
    places: &Arc<Semaphore>,
    algorithm: &'static Algorithm,
    instance: &Arc<Instance>,
    (seeds, budget): (std::ops::Range<u64>, Budget),
) -> Result<Vec<f64>, JobFailure> {
    let place = Arc::clone(places).acquire_owned().await?;
    let (_guard, mut found) = start(place, algorithm, Arc::clone(instance), (seeds, budget))?;
    let mut objectives = Vec::new();
    while let Some(run) = found.recv().await {
        objectives.push(run.objective?);
    }
    Ok(objectives)
}

impl Runs {
    /// Handles a job of the type [`RUN_JOB`]. What it has measured is written in the commit that
    /// ends the job: exactly once, or not at all.
    ///
    /// # Errors
    /// If the payload is invalid, or a run fails.
    pub async fn work(&self, context: JobContext) -> Result<JobReply, JobFailure> {
        let asked = context.payload::<RunPayload>().ok().map(|payload| payload.request);
        let known = asked.and_then(|id| Some((id, self.records.get(&self.records.view(), id).ok()?)));
        let Some((id, Measurement { request, budget, by })) = known else {
            let text = format!("jobs of the type {RUN_JOB} come from research:run");
            return Err(JobFailure::permanent(text));
        };
        let unknown = || JobFailure::permanent(format!("there is no algorithm {}", request.algorithm));
        let algorithm = algorithm_by_id(&request.algorithm).ok_or_else(unknown)?;
        let (me, name) = (self.clone(), request.instance.clone());
        let instance = tokio::task::spawn_blocking(move || me.instance(&me.records.view(), &name)).await?;
        let instance = Arc::new(instance.map_err(|error| JobFailure::permanent(error.to_string()))?);
        let (hash, machine) = (instance.hash(), machine());
        let seeds = request.seed..request.seed.saturating_add(request.runs);
        let places = Arc::clone(&self.places);
        let place = tokio::select! {
            place = outbox::wait_for_room(&self.records).then(|()| places.acquire_owned()) => place?,
            () = context.cancelled() => return Err(JobFailure::retry("the job was cancelled")),
        };
        let (_guard, mut found) = start(place, algorithm, Arc::clone(&instance), (seeds, budget))?;
        let mut runs: Vec<Run> = Vec::new();
        loop {
            let next = tokio::select! {
                next = found.recv() => next,
                () = context.cancelled() => return Err(JobFailure::retry("the job was cancelled")),
            };
            let Some(EvaluatedRun { seed, found, objective }) = next else { break };
            let objective =
                objective.map_err(|error| JobFailure::permanent(format!("{}: {error}", algorithm.id)))?;
            runs.push(Run {
                id: RecordId::generate(),
                algorithm: algorithm.id.to_owned(),
                version: algorithm.version,
                instance: instance.name.clone(),
                instance_hash: hash.clone(),
                domain: instance.domain,
                problem: instance.kind(),
                seed,
                budget,
                objective,
                best_known: instance.best_known,
                took_ms: found.took.as_secs_f64() * 1_000.0,
                evaluations: found.evaluations,
                milestones: found.milestones,
                machine: machine.clone(),
                at: Time(self.records.store.now_ms()),
                by: by.clone(),
            });
            let percent = 100.0 * runs.len() as f64 / request.runs as f64;
            let text = format!("{} of {} runs", runs.len(), request.runs);
            // Without a listener it is only lost.
            let _ = context.progress(percent, Some(&text), None).await;
        }
        let summary = json!({
            "runs": runs.iter().map(|run| run.id).collect::<Vec<_>>(),
            "objectives": runs.iter().map(|run| run.objective).collect::<Vec<_>>(),
        });
        let can_count = generated(&instance.name).is_some() && budget == self.standard_budget();
        let mut effects = self.kept(&runs, can_count);
        effects.push(Command::delete(records::key(id).into_bytes()));
        Ok(JobReply { effects, ..JobReply::of(&summary)? })
    }
}

/// The processor and how many there are: times from different machines are not compared.
pub(super) fn machine() -> String {
    let count = thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let about = std::fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = about.lines().find_map(|line| line.strip_prefix("model name")?.split_once(": "));
    let model = model.map_or(std::env::consts::ARCH, |(_, model)| model.trim());
    format!("{model}, {count} processors")
}

/// Keeps runs as if this server had measured them.
#[cfg(test)]
pub(crate) async fn insert_runs(of: &Runs, runs: &[Run]) {
    let put =
        |run: &Run| [of.records.put(run.id, run), records::indexed(super::retention::STANDARD_RUNS, run.id)];
    of.records.write(runs.iter().flat_map(put).collect()).await.unwrap();
}
