//! The durable job queue: background jobs that survive a restart and report progress while they
//! run. Delivery is at-least-once, with leases (visibility timeout), retries with backoff,
//! deduplication, cron schedules and a dead-letter queue. Effects of an acknowledgement are applied
//! exactly once.
//!
//! A job is a key of the store, and each change of its state is one transaction of the store
//! ([`store::Transaction`]), which reads and writes atomically: two workers never hold the same
//! lease, and a change can be part of any other commit. There is no second copy of the state and no
//! thread: waiting jobs are found by the order of their keys, also after a restart.
//!
//! In reading order: `ids`, `job` and `keys` define the data. `step` is one transition of the state
//! machine and pure; `enqueue`, `lease`, `ack`, `manage`, `tick` and `schedule` are its operations.
//! `heads` and `waiting_lists` find the next job among many types; `shares` counts those of each
//! owner, and `fairness` lets them take turns. `reads` has the queries. `worker_registry`,
//! `worker_session`, `worker_takeover`, `long_poll`, `lease_holders`, `lease_grace`, `demands` and
//! `dispatcher` deliver leases to workers, `ack_and_lease` does so with an acknowledgement.
//! `maintenance` runs the timers, `worker` handlers in this process; `progress` reports on jobs.

mod ack;
mod ack_and_lease;
mod cron;
mod deduplication;
mod demands;
mod dispatcher;
mod enqueue;
mod error;
mod events;
mod fairness;
mod heads;
mod ids;
mod job;
mod keys;
mod lease;
mod lease_grace;
mod lease_holders;
mod listener;
mod long_poll;
mod maintenance;
mod manage;
mod metrics;
#[cfg(test)]
mod model_tests;
mod options;
mod progress;
mod rate_limits;
mod reads;
mod run_to_completion;
mod schedule;
mod shares;
mod slots;
mod step;
mod tick;
mod transaction;
mod waiting_lists;
mod without_result;
mod worker;
mod worker_outcome;
mod worker_registry;
mod worker_session;
mod worker_takeover;

use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use serde_json::value::RawValue;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

pub use ack::{Ack, AckOutcome};
pub use enqueue::{Deduplication, Enqueued, NewJob};
pub use error::QueueError;
pub use ids::{InvalidJobId, InvalidJobType, JobId, JobType, LeaseToken};
pub use job::{AttemptOutcome, Backoff, Job, JobAttempt, JobLogLine, JobOwner, Status};
pub use lease::Lease;
pub use listener::JobNotification;
pub use manage::{FinishedJobFilter, ReplayOutcome};
pub use metrics::JobMetrics;
pub use options::{QueueOptions, TypeOptions};
pub use progress::Progress;
pub use reads::{JobCounts, JobFilter, JobPage};
pub use schedule::{MissedRunPolicy, Schedule};
pub use step::{EventKind, JobEvent};
pub use transaction::PendingTransaction;
pub use worker::{JobContext, JobFailure, JobReply, WorkerOptions, run_worker};
pub use worker_registry::{WorkerMessage, WorkerRegistration};
pub use worker_session::{WorkerSession, WorkerStatus};

use self::events::EventRecorder;
use self::heads::Heads;
use self::listener::JobListener;
use self::progress::ProgressTable;
use self::rate_limits::RateLimits;
use self::worker_registry::WorkerRegistry;
use base::Random;
use store::{Command, Store, Value};

/// The job queue of a server. Clones share it.
#[derive(Clone, Debug)]
pub struct JobQueue(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    store: Store,
    options: QueueOptions,
    random: Mutex<Random>,
    heads: Heads,
    workers: WorkerRegistry,
    rate_limits: RateLimits,
    progress: ProgressTable,
    events: EventRecorder,
    /// Wakes the timer task, because something may be due earlier than planned.
    due_changed: Notify,
    /// The event listener, if one is registered.
    listener: OnceLock<JobListener>,
    draining: CancellationToken,
    polls_ended: Notify,
}

impl JobQueue {
    /// Opens the job queue of a store. It gives out leases and runs timers once
    /// [`JobQueue::run_maintenance`] runs.
    pub fn new(store: &Store, options: &QueueOptions, random: Random) -> Self {
        let heads = Heads::default();
        heads.rescan(&store.view(), options.retention_max);
        Self(Arc::new(Inner {
            store: store.clone(),
            options: options.clone(),
            random: Mutex::new(random),
            heads,
            workers: WorkerRegistry::default(),
            rate_limits: RateLimits::load(&store.view()),
            progress: ProgressTable::default(),
            events: EventRecorder::new(store.metrics()),
            due_changed: Notify::new(),
            listener: OnceLock::new(),
            draining: CancellationToken::new(),
            polls_ended: Notify::new(),
        }))
    }

    /// The options.
    pub fn options(&self) -> &QueueOptions {
        &self.0.options
    }

    /// The store that holds the jobs.
    pub fn store(&self) -> &Store {
        &self.0.store
    }

    /// Enqueues a job. It is on disk before this returns.
    ///
    /// # Errors
    /// If the job is invalid, it is a duplicate that is to be rejected, the queue is full, or the
    /// store cannot write.
    pub async fn enqueue(&self, new: NewJob) -> Result<Enqueued, QueueError> {
        let step = self.enqueue_in_commit(new)?;
        self.transact_each([step]).await.pop().unwrap_or(Err(QueueError::Closed))
    }

    /// Enqueues several jobs in order, each independent of the others. They are on disk, with one
    /// flush for all (group commit), before this returns.
    pub async fn enqueue_each(&self, all: Vec<NewJob>) -> Vec<Result<Enqueued, QueueError>> {
        self.transact_each(all.into_iter().map(|new| {
            let checked = new.check(self.options());
            self.transaction(new.payload.get().len(), move |step| checked.and_then(|()| step.enqueue(new)))
        }))
        .await
    }

    /// Prepares a job that is enqueued as part of another commit. Returns its command, and a handle
    /// to complete it after the commit.
    ///
    /// # Errors
    /// If the job is invalid.
    pub fn enqueue_in_commit(
        &self,
        new: NewJob,
    ) -> Result<(Command, PendingTransaction<Enqueued>), QueueError> {
        new.check(self.options())?;
        Ok(self.transaction(new.payload.get().len(), move |step| step.enqueue(new)))
    }

    fn check_result(&self, result: Option<&RawValue>) -> Result<(), QueueError> {
        let limit = self.options().result_bytes_max.0;
        let text = result.map_or("", RawValue::get);
        match text.len() {
            bytes if bytes > limit => Err(QueueError::TooLarge { what: "result", bytes, limit }),
            _ => error::check_depth("result", text),
        }
    }

    /// Reports a failed attempt (negative acknowledgement). `permanent` rules out a retry;
    /// `delay_ms` replaces the backoff of the job.
    ///
    /// # Errors
    /// If the lease is no longer valid, or the store cannot write.
    pub async fn nack(
        &self,
        id: JobId,
        token: LeaseToken,
        reason: Option<String>,
        permanent: bool,
        delay_ms: Option<u64>,
    ) -> Result<AckOutcome, QueueError> {
        self.transact(move |step| step.nack(id, token, reason.as_deref(), permanent, delay_ms)).await
    }

    /// Renews a lease: it ends `seconds` from now, by default after the visibility timeout of the
    /// job. Returns its new end in milliseconds since the Unix epoch.
    ///
    /// # Errors
    /// If the lease is no longer valid, or the store cannot write.
    pub async fn extend(
        &self,
        id: JobId,
        token: LeaseToken,
        seconds: Option<u64>,
    ) -> Result<u64, QueueError> {
        self.transact(move |step| step.extend(id, token, seconds)).await
    }

    /// Returns a job unprocessed: it waits again, and the attempt does not count.
    ///
    /// # Errors
    /// If the lease is no longer valid, or the store cannot write.
    pub async fn release(&self, id: JobId, token: LeaseToken) -> Result<AckOutcome, QueueError> {
        self.transact(move |step| step.release(id, token)).await
    }

    /// Expires the leases of a worker that is gone, so that its jobs are retried.
    ///
    /// # Errors
    /// If the store cannot write.
    pub async fn abandon(&self, leases: Vec<(JobId, LeaseToken)>) -> Result<(), QueueError> {
        self.reclaim(leases, false).await
    }

    /// Pauses a job type: its jobs wait until it is resumed, and those that run go on.
    ///
    /// # Errors
    /// If the store cannot write.
    pub async fn pause(&self, kind: &JobType, paused: bool) -> Result<(), QueueError> {
        let key = keys::paused(kind).into_bytes();
        let command = if paused { Command::set(key, Value::bytes(&b""[..])) } else { Command::delete(key) };
        self.store().run(command).await?.map_err(QueueError::Refused)?;
        self.0.workers.wake();
        Ok(())
    }

    /// Creates a schedule, or replaces the one with the same name. Returns it with its next run
    /// time.
    ///
    /// # Errors
    /// If the schedule is invalid, there are too many, or the store cannot write.
    pub async fn set_schedule(&self, schedule: Schedule) -> Result<Schedule, QueueError> {
        schedule.check()?;
        let job = NewJob::new(schedule.kind.clone(), schedule.payload.clone());
        NewJob { max_attempts: schedule.max_attempts, ..job }.check(self.options())?;
        let set = self.transact(move |step| step.set_schedule(schedule)).await;
        self.0.due_changed.notify_one();
        set
    }

    /// Deletes a schedule. Jobs that it has enqueued stay.
    ///
    /// # Errors
    /// If there is no such schedule, or the store cannot write.
    pub async fn remove_schedule(&self, name: String) -> Result<(), QueueError> {
        self.transact(move |step| step.remove_schedule(&name)).await
    }

    /// Begins to drain the queue: no more leases are given out, and waiting lease requests end
    /// empty. Leases expire only by the timeout of their job.
    pub fn drain(&self) {
        self.0.draining.cancel();
        self.0.workers.wake();
    }
}
