//! Runs job handlers in this process: renews their leases, acknowledges or fails their jobs, and
//! shuts down gracefully.

use std::collections::HashMap;
use std::future::Future;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;
use serde_json::value::RawValue;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::JobQueue;
use super::error::QueueError;
use super::ids::{JobId, JobType, LeaseToken};
use super::job::Job;
use super::lease::Lease;
use super::worker_outcome::{OutcomeReporter, wait_if_disk_full};
use super::worker_registry::{WorkerMessage, WorkerRegistration};
use super::worker_session::WorkerSession;
use store::Command;
use telemetry::in_request;

/// How a worker in this process runs.
#[derive(Clone, Debug)]
pub struct WorkerOptions {
    /// The name of the worker.
    pub worker: String,
    /// The types that it accepts; an empty list means all types.
    pub types: Vec<JobType>,
    /// Jobs that run at the same time.
    pub concurrency: usize,
    /// Graceful shutdown: how long running jobs may take to finish before they are released.
    pub grace: Duration,
}

/// The context of a handler: its job, and how to report progress. Clones share it.
#[derive(Clone, Debug)]
pub struct JobContext(Arc<Running>);

#[derive(Debug)]
struct Running {
    queue: JobQueue,
    lease: Lease,
    cancelled: CancellationToken,
}

/// What a handler returns when it succeeds.
#[derive(Debug, Default)]
pub struct JobReply {
    /// The result: any JSON.
    pub result: Option<Box<RawValue>>,
    /// Commands that are applied in the same commit as the acknowledgement, exactly once.
    pub effects: Vec<Command>,
}

/// Why an attempt failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct JobFailure {
    /// The reason, for people.
    pub reason: String,
    /// Whether a retry is ruled out.
    pub permanent: bool,
    /// The delay before the next attempt in milliseconds; without it the backoff of the job
    /// applies.
    pub delay_ms: Option<u64>,
}

impl JobFailure {
    /// A temporary failure: the job is retried.
    pub fn retry(reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), permanent: false, delay_ms: None }
    }

    /// A permanent failure: the job is not retried.
    pub fn permanent(reason: impl Into<String>) -> Self {
        Self { permanent: true, ..Self::retry(reason) }
    }
}

impl<E: std::error::Error> From<E> for JobFailure {
    fn from(error: E) -> Self {
        Self::retry(error.to_string())
    }
}

impl JobReply {
    /// A reply with a result and no effects.
    ///
    /// # Errors
    /// If the result cannot be serialized as JSON.
    pub fn of<T: Serialize + ?Sized>(result: &T) -> Result<Self, JobFailure> {
        let result = serde_json::value::to_raw_value(result);
        let result = result
            .map_err(|error| JobFailure::permanent(format!("the result is not valid JSON: {error}")))?;
        Ok(Self { result: Some(result), effects: Vec::new() })
    }
}

impl JobContext {
    /// The job.
    pub fn job(&self) -> &Job {
        &self.0.lease.job
    }

    /// Deserializes the payload of the job.
    ///
    /// # Errors
    /// If the payload has another type; the job is not retried then.
    pub fn payload<T: DeserializeOwned>(&self) -> Result<T, JobFailure> {
        let text = self.job().payload.as_ref().map_or("null", |payload| payload.get());
        serde_json::from_str(text)
            .map_err(|error| JobFailure::permanent(format!("the payload is invalid: {error}")))
    }

    /// Reports progress, in percent.
    ///
    /// # Errors
    /// If the lease is no longer valid, or the message or the data is too long.
    pub async fn progress(
        &self,
        percent: f64,
        message: Option<&str>,
        data: Option<Json>,
    ) -> Result<(), QueueError> {
        let (id, token) = (self.job().id, self.0.lease.token);
        self.0.queue.progress(id, token, percent, message.map(str::to_owned), data).await
    }

    /// Adds a line to the log of the job. Its owner and administrators see the last lines as long
    /// as the job is kept, of each the first 1,024 bytes.
    ///
    /// # Errors
    /// If the lease is no longer valid, or the store cannot write.
    pub async fn log(&self, text: impl Into<String>) -> Result<(), QueueError> {
        self.0.queue.log(self.job().id, self.0.lease.token, text.into()).await
    }

    /// Waits until the job is cancelled, its lease is lost, or the worker stops. The result of the
    /// handler is ignored then.
    pub async fn cancelled(&self) {
        self.0.cancelled.cancelled().await;
    }

    /// The same as a token, for other tasks.
    pub fn cancellation(&self) -> CancellationToken {
        self.0.cancelled.clone()
    }
}

/// How long a handler may still clean up after its job was cancelled or its lease was lost.
const TIDY: Duration = Duration::from_secs(5);

/// Runs a handler for jobs until `stop` is cancelled or the queue is closed. Leases are renewed
/// while a handler runs; a panic is a failed attempt.
///
/// # Errors
/// If the options are invalid, or another caller uses the name of the worker.
pub async fn run_worker<H, Fut>(
    queue: JobQueue,
    options: WorkerOptions,
    stop: CancellationToken,
    handler: H,
) -> Result<(), QueueError>
where
    H: Fn(JobContext) -> Fut,
    Fut: Future<Output = Result<JobReply, JobFailure>> + Send + 'static,
{
    let WorkerOptions { worker, types, concurrency, grace } = options;
    let request = WorkerRegistration { worker, types, concurrency, ..WorkerRegistration::default() };
    let mut session = loop {
        match queue.register_worker(request.clone()).await {
            Err(error) if wait_if_disk_full(&error, &stop).await => {}
            registered => break registered?,
        }
    };
    let mut running = Attempts::new();
    let mut tasks = JoinSet::new();
    loop {
        tokio::select! {
            message = session.next() => match message {
                Some(WorkerMessage::Lease(lease)) => {
                    let cancelled = CancellationToken::new();
                    running.insert(lease.job.id, (lease.token, cancelled.clone()));
                    let context = JobContext(Arc::new(Running { queue: queue.clone(), lease: *lease, cancelled }));
                    let labels = context.job().labels();
                    tasks.spawn(attempt(context.clone(), in_request(labels, handler(context))));
                }
                Some(WorkerMessage::Lost { id, .. }) => {
                    if let Some((_, cancelled)) = running.remove(&id) {
                        cancelled.cancel();
                    }
                }
                // This loop is running, so the worker is responsive.
                Some(WorkerMessage::Silent) => session.record_heartbeat(),
                None => break,
            },
            Some(done) = tasks.join_next() => if let Ok((id, lease)) = done
                // The next attempt may be running already.
                && running.get(&id).is_some_and(|(token, _)| *token == lease)
            {
                running.remove(&id);
            },
            () = stop.cancelled() => break,
            () = queue.store().ended() => break,
        }
    }
    session.rest();
    if tokio::time::timeout(grace, finish(&mut tasks, &mut session, &running)).await.is_err() {
        running.values().for_each(|(_, cancelled)| cancelled.cancel());
        let _ = tokio::time::timeout(TIDY, all_of(&mut tasks)).await;
        tasks.shutdown().await;
    }
    // Unfinished jobs are released and lose no attempt, because it was this side that stopped.
    session.unregister(true).await
}

/// The lease of each job that runs, and the token that cancels its handler.
type Attempts = HashMap<JobId, (LeaseToken, CancellationToken)>;

/// Waits for the attempts that run, and cancels those whose lease is lost meanwhile.
async fn finish(tasks: &mut JoinSet<(JobId, LeaseToken)>, session: &mut WorkerSession, running: &Attempts) {
    loop {
        tokio::select! {
            () = all_of(tasks) => return,
            Some(message) = session.next() => if let WorkerMessage::Lost { id, .. } = message
                && let Some((_, cancelled)) = running.get(&id)
            {
                cancelled.cancel();
            },
        }
    }
}

async fn all_of(tasks: &mut JoinSet<(JobId, LeaseToken)>) {
    while tasks.join_next().await.is_some() {}
}

/// Runs one attempt: the handler, while its lease is renewed.
async fn attempt(
    context: JobContext,
    handler: impl Future<Output = Result<JobReply, JobFailure>> + Send,
) -> (JobId, LeaseToken) {
    let (id, token) = (context.job().id, context.0.lease.token);
    let queue = &context.0.queue;
    let mut handler = std::pin::pin!(AssertUnwindSafe(handler).catch_unwind());
    let ended = tokio::select! {
        // A lost lease wins over the result of the handler.
        biased;
        () = renew_lease(&context) => {
            // The handler was notified, and may clean up; its result is ignored.
            let _ = tokio::time::timeout(TIDY, handler).await;
            return (id, token);
        }
        ended = &mut handler => ended,
    };
    let outcome = ended.unwrap_or_else(|_| {
        tracing::error!(job = %id, "the handler of a job panicked");
        Err(JobFailure::retry("the handler panicked"))
    });
    OutcomeReporter { queue, id, token, cancelled: &context.0.cancelled }.report(outcome).await;
    (id, token)
}

/// Renews the lease while the job runs. Returns when the lease is lost or the job was cancelled.
async fn renew_lease(context: &JobContext) {
    let (id, token) = (context.job().id, context.0.lease.token);
    let every = Duration::from_secs(context.job().visibility_timeout) / 3;
    loop {
        tokio::select! {
            () = tokio::time::sleep(every) => {}
            () = context.0.cancelled.cancelled() => return,
        }
        if let Err(QueueError::LeaseLost(_) | QueueError::NotFound(_)) =
            context.0.queue.extend(id, token, None).await
        {
            context.0.cancelled.cancel();
            return;
        }
    }
}
