//! Runs steps of the state machine as transactions of the store, and publishes their events after
//! the commit.

use tokio::sync::oneshot;

use super::error::QueueError;
use super::job::Status;
use super::run_to_completion::run_to_completion;
use super::step::{EventKind, JobEvent, JobStep};
use super::{JobNotification, JobQueue};
use store::{Command, Transaction, Work, WorkResult};

impl JobQueue {
    /// Runs one step of the state machine in a commit of its own.
    pub(super) async fn transact<T: Send + 'static>(
        &self,
        transact: impl FnOnce(&mut JobStep<'_>) -> Result<T, QueueError> + Send + 'static,
    ) -> Result<T, QueueError> {
        self.transact_each([transact]).await.pop().unwrap_or(Err(QueueError::Closed))
    }

    /// Runs several steps in order, each in a commit of its own, with one flush for all (group
    /// commit).
    pub(super) async fn transact_each<T: Send + 'static>(
        &self,
        steps: impl IntoIterator<Item = impl FnOnce(&mut JobStep<'_>) -> Result<T, QueueError> + Send + 'static>,
    ) -> Vec<Result<T, QueueError>> {
        let steps = steps.into_iter().map(|transact| self.transaction(transact));
        let (commands, made): (Vec<_>, Vec<_>) = steps.unzip();
        let queue = self.clone();
        run_to_completion(async move {
            let done = queue.run(commands).await;
            let (given, events) = collect_results(made, done);
            queue.handle_events(events).await;
            given
        })
        .await
    }

    /// Runs commands in order.
    pub(super) async fn run(&self, commands: Vec<Command>) -> Vec<WorkResult> {
        let asked = commands.len();
        let done = self.store().run_all(commands.into_iter().map(Work::One).collect()).await;
        done.unwrap_or_else(|error| (0..asked).map(|_| WorkResult::Failed(error.clone())).collect())
    }

    pub(super) fn transaction<T: Send + 'static>(
        &self,
        transact: impl FnOnce(&mut JobStep<'_>) -> Result<T, QueueError> + Send + 'static,
    ) -> (Command, PendingTransaction<T>) {
        let (sender, given) = oneshot::channel();
        let queue = self.clone();
        let decision = Transaction::new(move |view| {
            let mut random = queue.0.random.lock();
            let mut step = JobStep::new(view, &queue.0.options, &queue.0.heads, &mut random);
            let decided = transact(&mut step);
            let JobStep { commands, events, .. } = step;
            if decided.is_ok() {
                queue.0.heads.record(&commands);
            }
            let commands = decided.is_ok().then_some(commands);
            // If the caller has gone, it needs no answer; the commit happens all the same.
            let _ = sender.send(decided.map(|gives| (gives, events)));
            commands
        });
        (Command::Transact(decision), PendingTransaction { queue: self.clone(), given })
    }

    /// Handles the events of a commit: updates metrics and worker slots, and notifies workers and
    /// the event listener.
    pub(super) async fn handle_events(&self, events: Vec<JobEvent>) {
        for event in &events {
            self.0.events.emit(event);
            if event.kind != EventKind::Enqueued && event.kind != EventKind::Dequeued {
                self.0.progress.forget(event.job.id);
                self.0.workers.lease_ended(event);
            }
        }
        let delayed = |event: &JobEvent| event.job.status == Status::Pending && event.job.run_at.is_some();
        if events.iter().any(delayed) {
            self.0.due_changed.notify_one();
        }
        // A job waits, or a worker has a free slot.
        if events.iter().any(|event| event.kind != EventKind::Dequeued) {
            self.0.workers.wake();
        }
        for event in events {
            self.notify(event.job.id, || JobNotification::Event(Box::new(event))).await;
        }
    }
}

/// A step that is part of a larger commit. Complete it with [`PendingTransaction::committed`] after the
/// commit, or ask [`PendingTransaction::abort_reason`] why it was aborted.
#[must_use]
#[derive(Debug)]
pub struct PendingTransaction<T> {
    queue: JobQueue,
    given: oneshot::Receiver<Result<(T, Vec<JobEvent>), QueueError>>,
}

impl<T> PendingTransaction<T> {
    /// Completes the step after its commit: notifies workers and listeners, and returns the result
    /// of the step.
    ///
    /// # Errors
    /// If the step was never run.
    pub async fn committed(mut self) -> Result<T, QueueError> {
        // A step that fails aborts its commit, so after a commit there is a result.
        let (gives, events) = self.given.try_recv().map_err(|_| QueueError::Closed)??;
        self.queue.handle_events(events).await;
        Ok(gives)
    }

    /// After the commit was aborted: returns the error of this step, if it was the reason.
    pub fn abort_reason(mut self) -> Option<QueueError> {
        self.given.try_recv().ok().and_then(Result::err)
    }

    /// The result of the step and its events, or the reason why there was no commit.
    pub(super) fn resolve(mut self, done: WorkResult) -> Result<(T, Vec<JobEvent>), QueueError> {
        match done {
            WorkResult::One(Ok(_)) => self.given.try_recv().map_err(|_| QueueError::Closed)?,
            // Either this step has failed and says why, or another part of the commit has.
            WorkResult::One(Err(refusal)) => Err(self.abort_reason().unwrap_or(QueueError::Refused(refusal))),
            WorkResult::Failed(error) => Err(error.into()),
            // Only returned for commits of several commands, which are not used here.
            WorkResult::Commit(_) => Err(QueueError::Closed),
        }
    }
}

/// The results of several steps, and the events of those that were committed.
pub(super) fn collect_results<T>(
    made: Vec<PendingTransaction<T>>,
    done: Vec<WorkResult>,
) -> (Vec<Result<T, QueueError>>, Vec<JobEvent>) {
    let mut events = Vec::with_capacity(made.len());
    let given = made.into_iter().zip(done).map(|(step, done)| {
        let (gives, its) = step.resolve(done)?;
        events.extend(its);
        Ok(gives)
    });
    (given.collect(), events)
}
