//! The dispatcher: matches waiting jobs with free worker slots, leases them in one commit, and
//! delivers the leases.

use std::collections::HashSet;
use std::time::Duration;

use super::demands::is_ready;
use super::ids::JobType;
use super::lease::{Lease, WorkerCapacity};
use super::{JobQueue, QueueError, keys, rate_limits};
use store::View;

/// How long to wait before a retry when the store cannot write.
pub(super) const PAUSE: Duration = Duration::from_secs(1);

impl JobQueue {
    /// Ends the calls of [`JobQueue::lease`] that wait now, as if their time were over.
    pub fn end_long_polls(&self) {
        self.0.polls_ended.notify_waiters();
    }

    /// Leases jobs to registered workers until the store is closed.
    pub(super) async fn dispatch(&self) {
        let (mut soon, mut refused) = (None::<Duration>, false);
        loop {
            tokio::select! {
                () = self.0.workers.woken() => {}
                () = tokio::time::sleep(soon.unwrap_or_default()), if soon.is_some() => {}
                () = self.store().ended() => return,
            }
            soon = loop {
                match self.dispatch_once().await {
                    Ok(DispatchResult::Some) => refused = false,
                    Ok(DispatchResult::Nothing(soon)) => break soon,
                    Err(QueueError::Closed) => return,
                    Err(error) => {
                        // Logged once: the store logs when it accepts writes again.
                        if !std::mem::replace(&mut refused, true) {
                            tracing::error!(%error, "jobs cannot be leased until the store can write");
                        }
                        break Some(PAUSE);
                    }
                }
            };
        }
    }

    /// Leases and delivers what is ready now.
    async fn dispatch_once(&self) -> Result<DispatchResult, QueueError> {
        let given = self.lease_for(self.demands()).await?;
        if given.is_empty() {
            return Ok(DispatchResult::Nothing(self.next_rate(&self.demands())));
        }
        self.hand_over(given).await;
        Ok(DispatchResult::Some)
    }

    /// Delivers leases to their workers. Releases those that no worker takes.
    pub(super) async fn hand_over(&self, given: Vec<(u64, Lease)>) {
        let sessions: HashSet<u64> = given.iter().map(|(session, _)| *session).collect();
        let mut nobodys = Vec::new();
        for (session, lease) in given {
            let (id, token) = (lease.job.id, lease.token);
            let place = keys::timed(keys::LEASED, &lease.job, lease.until);
            // The job may have been cancelled since.
            let is_live = || self.store().view().get(place.as_bytes()).is_some();
            if !self.0.workers.deliver(session, lease, is_live) {
                nobodys.push((id, token));
            }
        }
        self.0.workers.served(&sessions);
        for (id, token) in nobodys {
            // The worker has disconnected in the meantime.
            if let Err(error) = self.release(id, token).await {
                tracing::debug!(%error, job = %id, "a lease that no worker took could not be released");
            }
        }
    }

    /// How long until a rate limit allows one more job that waits and has a worker.
    fn next_rate(&self, demands: &[WorkerCapacity]) -> Option<Duration> {
        let view = self.store().view();
        let kinds = self.options().types.keys().filter_map(|name| name.parse().ok());
        let wanted = |kind: &JobType| {
            demands.iter().any(|demand| demand.types.is_empty() || demand.types.contains(kind))
                && is_ready(&view, kind)
        };
        kinds.filter(wanted).filter_map(|kind| rate_limits::next_in(self.options(), &kind)).min()
    }

    /// Leases the jobs that are ready now to these workers.
    pub(super) async fn lease_for(
        &self,
        demands: Vec<WorkerCapacity>,
    ) -> Result<Vec<(u64, Lease)>, QueueError> {
        if self.0.draining.is_cancelled() || !waits(&self.store().view(), &demands) {
            return Ok(Vec::new());
        }
        let room = demands.iter().map(|demand| demand.room).sum();
        let reserved = self.0.rate_limits.reserve(self.options(), room, self.store().now_ms());
        let allowed = reserved.clone();
        let given = self.transact(move |step| Ok(step.lease(demands, &allowed))).await;
        self.0.rate_limits.confirm(self.options(), reserved, given.as_deref().unwrap_or_default());
        given
    }
}

enum DispatchResult {
    Some,
    /// No job was leased. A rate limit may allow one after this time.
    Nothing(Option<Duration>),
}

/// Whether jobs of the demanded types are ready.
pub(super) fn waits(view: &View, demands: &[WorkerCapacity]) -> bool {
    demands.iter().any(|demand| match &*demand.types {
        [] => view.prefix(keys::READY.as_bytes()).next().is_some(),
        types => types.iter().any(|kind| is_ready(view, kind)),
    })
}
