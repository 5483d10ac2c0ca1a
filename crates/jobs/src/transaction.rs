//! Runs steps of the state machine as transactions of the store, and publishes their events after
//! the commit.

use tokio::sync::oneshot;

use super::error::QueueError;
use super::job::Status;
use super::run_to_completion::run_to_completion;
use super::step::{EventKind, JobEvent, JobStep};
use super::{JobNotification, JobQueue};
use store::{Command, CommandError, CommitOutcome, StoreError, StoreWork, Transaction, WorkResult};

/// A commit takes no more steps once it has this many, or their payloads, results and effects this
/// many bytes: its changes are one message to those who watch them.
const COMMIT_STEPS_MAX: usize = 128;
const COMMIT_BYTES_MAX: usize = 64 * 1024;

/// What the store has done with the command of a step.
pub(super) type StepOutcome = Result<Result<(), CommandError>, StoreError>;

impl JobQueue {
    /// Runs one step of the state machine in a commit of its own.
    pub(super) async fn transact<T: Send + 'static>(
        &self,
        transact: impl FnOnce(&mut JobStep<'_>) -> Result<T, QueueError> + Send + 'static,
    ) -> Result<T, QueueError> {
        self.transact_each([self.transaction(0, transact)]).await.pop().unwrap_or(Err(QueueError::Closed))
    }

    /// Runs several steps in order, each independent of the others, with one flush for all (group
    /// commit).
    pub(super) async fn transact_each<T: Send + 'static>(
        &self,
        steps: impl IntoIterator<Item = (Command, PendingTransaction<T>)>,
    ) -> Vec<Result<T, QueueError>> {
        let (commands, made): (Vec<_>, Vec<_>) = steps.into_iter().unzip();
        let queue = self.clone();
        run_to_completion(async move {
            let done = queue.run(commands).await;
            let (given, events) = collect_results(made, done);
            queue.handle_events(events).await;
            given
        })
        .await
    }

    /// Runs a step for each item, in several commits if there are many: the records of a thousand
    /// jobs can be too large for one.
    pub(super) async fn transact_for<I: Send + 'static, T: Send + 'static>(
        &self,
        items: impl IntoIterator<Item = I>,
        transact: impl FnOnce(&mut JobStep<'_>, I) -> T + Copy + Send + 'static,
    ) -> Result<Vec<T>, QueueError> {
        let step_for = |item| self.transaction(0, move |step| Ok(transact(step, item)));
        let steps: Vec<_> = items.into_iter().map(step_for).collect();
        if steps.is_empty() {
            return Ok(Vec::new());
        }
        self.transact_each(steps).await.into_iter().collect()
    }

    /// Runs the commands of steps in order. They share commits, and so records of the log; one that
    /// is refused leaves the others in force.
    pub(super) async fn run(&self, commands: Vec<Command>) -> Vec<StepOutcome> {
        let (total, commits) = (commands.len(), commits_of(commands));
        let counts: Vec<usize> = commits.iter().map(Vec::len).collect();
        match self.store().run_all(commits.into_iter().map(StoreWork::Independent).collect()).await {
            Ok(done) => done.into_iter().zip(counts).flat_map(outcomes_of).collect(),
            Err(error) => vec![Err(error); total],
        }
    }

    /// Prepares a step whose payload, result and effects have so many bytes.
    pub(super) fn transaction<T: Send + 'static>(
        &self,
        bytes: usize,
        transact: impl FnOnce(&mut JobStep<'_>) -> Result<T, QueueError> + Send + 'static,
    ) -> (Command, PendingTransaction<T>) {
        let (sender, given) = oneshot::channel();
        let queue = self.clone();
        let decision = Transaction::new(move |view| {
            let mut random = queue.0.random.lock();
            let mut step = JobStep::new(view, &queue.0.options, &queue.0.heads, &mut random);
            let decided = transact(&mut step);
            let (commands, events) = step.into_changes();
            if decided.is_ok() {
                queue.0.heads.record(view, &commands);
            }
            let commands = decided.is_ok().then_some(commands);
            // If the caller has gone, it needs no answer; the commit happens all the same.
            let _ = sender.send(decided.map(|gives| (gives, events)));
            commands
        });
        (Command::Transact(decision.holding(bytes)), PendingTransaction { queue: self.clone(), given })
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

/// A step that is part of a larger commit. Complete it with [`PendingTransaction::committed`] after
/// the commit, or ask [`PendingTransaction::abort_reason`] why it was aborted.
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
    pub(super) fn resolve(mut self, done: StepOutcome) -> Result<(T, Vec<JobEvent>), QueueError> {
        match done? {
            Ok(()) => self.given.try_recv().map_err(|_| QueueError::Closed)?,
            // Either this step has failed and says why, or one of its commands has.
            Err(refusal) => Err(self.abort_reason().unwrap_or(QueueError::Refused(refusal))),
        }
    }
}

/// Divides commands among commits.
fn commits_of(commands: Vec<Command>) -> Vec<Vec<Command>> {
    let (mut commits, mut bytes) = (Vec::<Vec<Command>>::new(), 0);
    for command in commands {
        bytes += command.bytes();
        match commits.last_mut() {
            // One without data, such as the next lease, adds nothing for those who watch.
            Some(last)
                if last.len() < COMMIT_STEPS_MAX && (bytes <= COMMIT_BYTES_MAX || command.bytes() == 0) =>
            {
                last.push(command);
            }
            _ => {
                bytes = command.bytes();
                commits.push(vec![command]);
            }
        }
    }
    commits
}

/// The outcomes of a commit with so many steps.
fn outcomes_of((done, count): (WorkResult, usize)) -> Vec<StepOutcome> {
    match done {
        WorkResult::Commit(CommitOutcome::Done { outcomes, .. }) => {
            outcomes.into_iter().map(|outcome| Ok(outcome.map(drop))).collect()
        }
        WorkResult::Failed(error) => vec![Err(error); count],
        // Independent commands have no other result.
        WorkResult::One(_) | WorkResult::Commit(_) => vec![Err(StoreError::Closed); count],
    }
}

/// The results of several steps, and the events of those that were committed.
pub(super) fn collect_results<T>(
    made: Vec<PendingTransaction<T>>,
    done: Vec<StepOutcome>,
) -> (Vec<Result<T, QueueError>>, Vec<JobEvent>) {
    let mut events = Vec::with_capacity(made.len());
    let given = made.into_iter().zip(done).map(|(step, done)| {
        let (gives, its) = step.resolve(done)?;
        events.extend(its);
        Ok(gives)
    });
    (given.collect(), events)
}
