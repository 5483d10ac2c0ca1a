//! A grace period for leases after a restart or a fail-over: no worker could renew its lease while
//! no server ran. A new leader of etcd does the same.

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
        for batch in ending.chunks(BATCH).map(<[JobId]>::to_vec) {
            let extended = self.transact(move |step| {
                batch.into_iter().for_each(|id| step.grant_grace(id, until));
                Ok(())
            });
            if let Err(error) = extended.await {
                return tracing::warn!(%error, "leases cannot be extended after the start: their jobs may run again");
            }
        }
    }
}

impl JobStep<'_> {
    fn grant_grace(&mut self, id: JobId, until: u64) {
        if let Some(job) = read(self.view, id).filter(|job| job.status == Status::InProgress) {
            self.set_lease_end(job, until);
        }
    }
}
