//! A grace period for leases that a worker could not renew: no server ran, or its node was lost.
//! A new leader of etcd does the same.

use super::ids::JobId;
use super::job::Status;
use super::step::{JobStep, read};
use super::tick::BATCH;
use super::{JobQueue, keys};

/// The time that workers have to come back. Our clients need up to 40 s to notice a dead machine.
const GRACE_MS: u64 = 60_000;

impl JobQueue {
    /// Makes all leases last at least 60 s more, even those whose time is over, but not beyond
    /// the timeout of their job. Call it at the start, before workers are served and before
    /// [`JobQueue::run_maintenance`]. If the store cannot write, they end as they would have.
    pub async fn grant_lease_grace(&self) {
        let until = self.store().now_ms().saturating_add(GRACE_MS);
        let ending: Vec<JobId> = (self.store().view().prefix(keys::LEASED.as_bytes()))
            .filter(|(key, _)| keys::time_of(key).is_some_and(|at| at < until))
            .filter_map(|(key, _)| keys::id_of(key))
            .collect();
        self.grant_grace_to(&ending).await;
    }

    /// As [`JobQueue::grant_lease_grace`], for a registered worker whose node was lost.
    pub async fn grant_worker_grace(&self, worker: &str) {
        let held = (self.0.workers.table.lock().find_by_name(worker))
            .map(|(_, entry)| Vec::from_iter(entry.held.values().map(|slot| slot.job)));
        self.grant_grace_to(&held.unwrap_or_default()).await;
    }

    async fn grant_grace_to(&self, jobs: &[JobId]) {
        for batch in jobs.chunks(BATCH).map(<[JobId]>::to_vec) {
            #[expect(clippy::redundant_closure_for_method_calls, reason = "a path would fix the lifetime")]
            let extended = self.transact_for(batch, |step, id| step.grant_grace(id));
            if let Err(error) = extended.await {
                return tracing::warn!(%error, "leases cannot be extended: their jobs may run again");
            }
        }
    }
}

impl JobStep<'_> {
    pub(super) fn grant_grace(&mut self, id: JobId) {
        let until = self.now_ms.saturating_add(GRACE_MS);
        let running = read(self.view, id).filter(|job| job.status == Status::InProgress);
        if let Some(job) = running.filter(|job| job.lease_until < Some(until)) {
            self.set_lease_end(job, until);
        }
    }
}
