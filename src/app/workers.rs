//! Job workers that run in the server process, from its start to its shutdown.

use std::fmt;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt, join_all};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::job_runtime::JobRuntime;
use crate::config::Config;
use jobs::{JobContext, JobFailure, JobQueue, JobReply, WorkerOptions, run_worker};
use research::{DELIVERY_JOB, EXPORT_JOB, RUN_JOB, Research, STUDY_JOB};

pub(super) type HandleJob =
    dyn Fn(JobContext) -> BoxFuture<'static, Result<JobReply, JobFailure>> + Send + Sync;

/// A handler for jobs of one type.
pub(super) struct JobHandler {
    pub(super) kind: String,
    concurrency: usize,
    /// How long its running jobs may take to finish at shutdown.
    grace: Duration,
    pub(super) handle: Arc<HandleJob>,
}

impl JobHandler {
    pub(super) fn new<F, Fut>(kind: &str, concurrency: usize, handler: F) -> Self
    where
        F: Fn(JobContext) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<JobReply, JobFailure>> + Send + 'static,
    {
        Self {
            kind: kind.to_owned(),
            concurrency,
            grace: GRACE,
            handle: Arc::new(move |context| handler(context).boxed()),
        }
    }

    /// For jobs that take minutes: waiting for them would only lengthen the outage.
    fn without_grace(self) -> Self {
        Self { grace: Duration::ZERO, ..self }
    }
}

impl fmt::Debug for JobHandler {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "JobHandler({})", self.kind)
    }
}

/// Webhooks that are called at the same time.
const DELIVERIES: usize = 8;

/// The handlers of the jobs of research.
pub(super) fn research_handlers(config: &Config, research: Option<&Research>) -> Vec<JobHandler> {
    let Some(research) = research.filter(|_| config.jobs.enabled) else { return Vec::new() };
    let Research { runs, studies, webhooks, stored_exports, .. } = research.clone();
    vec![
        JobHandler::new(RUN_JOB, config.research.workers, move |job| {
            let runs = runs.clone();
            async move { runs.work(job).await }
        })
        .without_grace(),
        JobHandler::new(STUDY_JOB, 1, move |job| {
            let studies = studies.clone();
            async move { studies.work(job).await }
        })
        .without_grace(),
        JobHandler::new(EXPORT_JOB, 1, move |job| {
            let exports = stored_exports.clone();
            async move { exports.work(job).await }
        }),
        JobHandler::new(DELIVERY_JOB, DELIVERIES, move |job| {
            let webhooks = webhooks.clone();
            async move { webhooks.work(job).await }
        }),
    ]
}

/// How long running jobs may take to finish at shutdown. After that they are returned to the queue.
const GRACE: Duration = Duration::from_secs(5);

/// All workers of the server process.
#[derive(Debug)]
pub(super) struct JobWorkers {
    stop: CancellationToken,
    tasks: Vec<JoinHandle<()>>,
    /// It outlives the jobs: methods may share connections that a job has opened.
    _runtime: Option<Arc<JobRuntime>>,
}

impl JobWorkers {
    pub(super) fn start(
        queue: Option<&JobQueue>,
        handlers: Vec<JobHandler>,
        runtime: Option<Arc<JobRuntime>>,
    ) -> Self {
        let stop = CancellationToken::new();
        let run = |(queue, handler): (JobQueue, JobHandler)| {
            let JobHandler { kind, concurrency, grace, handle } = handler;
            let options = WorkerOptions {
                // The same name after a restart: the leases of the earlier process have ended with
                // it.
                worker: format!("server:{kind}"),
                types: kind.parse().into_iter().collect(),
                concurrency,
                grace,
            };
            let stop = stop.clone();
            actix_rt::spawn(async move {
                if let Err(error) = run_worker(queue, options, stop, move |context| handle(context)).await {
                    tracing::error!(%error, kind, "a job worker has stopped");
                }
            })
        };
        // Handlers without a queue were rejected before.
        let tasks = handlers.into_iter().filter_map(|it| Some((queue?.clone(), it))).map(run).collect();
        Self { stop, tasks, _runtime: runtime }
    }

    /// Stops taking jobs and waits for running ones. Returns those that do not finish in time to
    /// the queue.
    pub(super) fn stop(&mut self) -> impl Future + use<> {
        self.stop.cancel();
        join_all(std::mem::take(&mut self.tasks))
    }
}
