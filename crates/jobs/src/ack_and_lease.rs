//! Acknowledges jobs and leases the next ones in the same record of the log: a worker that has
//! finished a job has a free slot. To wait for the acknowledgement first would cost one more flush
//! for each job.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::ack::{Ack, AckOutcome};
use super::dispatcher::waits;
use super::lease::{Lease, WorkerCapacity};
use super::rate_limits::Reserved;
use super::run_to_completion::run_to_completion;
use super::step::JobStep;
use super::transaction::{PendingTransaction, collect_results};
use super::{JobQueue, QueueError};
use store::Command;

/// How many jobs of each worker in the list of demands have finished.
type Freed = Arc<[AtomicUsize]>;

/// Leases, each with the number of its worker session.
type Leased = Vec<(u64, Lease)>;

impl JobQueue {
    /// Acknowledges a completed job. Its effects are applied in the same commit, exactly once,
    /// however often the request is repeated.
    ///
    /// # Errors
    /// If the lease is no longer valid, the result is too long, or the store cannot write.
    pub async fn ack(&self, ack: Ack) -> Result<AckOutcome, QueueError> {
        self.ack_each(vec![ack]).await.pop().unwrap_or(Err(QueueError::Closed))
    }

    /// Acknowledges several jobs, each independent of the others, with one flush for all (group
    /// commit).
    pub async fn ack_each(&self, all: Vec<Ack>) -> Vec<Result<AckOutcome, QueueError>> {
        let tokens: Vec<_> = all.iter().map(|ack| ack.token).collect();
        let (demands, worker_index) = self.0.workers.demands_after(&tokens);
        let freed: Freed = demands.iter().map(|_| AtomicUsize::new(0)).collect();
        let steps = all
            .into_iter()
            .zip(worker_index)
            .map(|(ack, worker_index)| self.acking(ack, worker_index, &freed));
        let (mut commands, made): (Vec<_>, Vec<_>) = steps.unzip();
        let next = self.following(demands, freed);
        let (next, reserved) = next.map_or((None, Reserved::default()), |(command, next, reserved)| {
            commands.push(command);
            (Some(next), reserved)
        });
        let queue = self.clone();
        run_to_completion(async move {
            let mut done = queue.run(commands).await;
            let leased = next.and_then(|next| Some((next, done.pop()?)));
            let (given, mut events) = collect_results(made, done);
            if let Some((next, leased)) = leased {
                // If this is refused, the dispatcher tries again and reports it.
                let (leases, its) = next.resolve(leased).unwrap_or_default();
                queue.0.rate_limits.confirm(queue.options(), reserved, &leases);
                events.extend(its);
                // Before the dispatcher sees the free slots.
                queue.hand_over(leases).await;
            }
            queue.handle_events(events).await;
            given
        })
        .await
    }

    /// Prepares the step that leases the next jobs, if any wait, and reserves them from the rate
    /// limits.
    fn following(
        &self,
        demands: Vec<WorkerCapacity>,
        freed: Freed,
    ) -> Option<(Command, PendingTransaction<Leased>, Reserved)> {
        if self.0.draining.is_cancelled() || !waits(&self.store().view(), &demands) {
            return None;
        }
        let most = demands.iter().map(|demand| demand.room).sum();
        let reserved = self.0.rate_limits.reserve(self.options(), most, self.store().now_ms());
        let allowed = reserved.clone();
        let step = move |step: &mut JobStep<'_>| Ok(step.lease(with_room(demands, &freed), &allowed));
        let (command, next) = self.transaction(0, step);
        Some((command, next, reserved))
    }

    fn acking(
        &self,
        ack: Ack,
        worker_index: Option<usize>,
        freed: &Freed,
    ) -> (Command, PendingTransaction<AckOutcome>) {
        let (checked, freed) = (self.check_result(ack.result.as_deref()), Arc::clone(freed));
        self.transaction(ack.bytes(), move |step| {
            checked?;
            let Ack { id, token, result, effects } = ack;
            let settled = step.ack(id, token, result, effects)?;
            if let (Some(worker_index), false) = (worker_index, settled.repeated) {
                freed[worker_index].fetch_add(1, Ordering::Relaxed);
            }
            Ok(settled)
        })
    }
}

/// The demands, with the slots that have actually become free.
fn with_room(mut demands: Vec<WorkerCapacity>, freed: &Freed) -> Vec<WorkerCapacity> {
    for (demand, freed) in demands.iter_mut().zip(&**freed) {
        demand.room = freed.load(Ordering::Relaxed);
    }
    demands
}
