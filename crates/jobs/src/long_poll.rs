//! Long polling: a worker that is not registered asks for leases, and waits for the first one.

use std::time::Duration;

use tokio::sync::{mpsc, oneshot};

use super::JobQueue;
use super::error::QueueError;
use super::lease::{BATCH_BYTES_MAX, Lease, WorkerCapacity};
use super::worker_registry::{Slots, WorkerEntry, WorkerMessage, WorkerRegistration};
use super::worker_session::WorkerSession;

/// The highest number of leases of one poll.
const LEASES_MAX: usize = 100;

impl JobQueue {
    /// Leases up to `concurrency` jobs. Waits for the first one (long polling), at most `wait`.
    ///
    /// # Errors
    /// If the request is invalid.
    pub async fn lease(&self, request: WorkerRegistration, wait: Duration) -> Result<Vec<Lease>, QueueError> {
        request.check("max", LEASES_MAX)?;
        let (worker, by, types) = (request.worker.clone(), request.by.clone(), request.types.clone());
        let demand = WorkerCapacity {
            session: 0,
            worker,
            by,
            types,
            room: request.concurrency,
            bytes: Some(BATCH_BYTES_MAX),
        };
        let given = self.lease_now(demand).await?;
        if !given.is_empty() || wait.is_zero() {
            return Ok(given);
        }
        let (sink, messages) = mpsc::unbounded_channel();
        let entry = WorkerEntry { request, held: Slots::new(), away: false, silent: false, once: true, sink };
        let number = self.0.workers.table.lock().next_number();
        self.0.workers.table.lock().register(number, entry);
        self.0.workers.wake();
        let mut session = WorkerSession::new(self, number, messages);
        let mut leases = Vec::new();
        tokio::select! {
            // The channel is closed once all available leases were delivered.
            () = async { while let Some(WorkerMessage::Lease(lease)) = session.next().await { leases.push(*lease); } } => {}
            () = tokio::time::sleep(wait) => {}
            () = self.0.draining.cancelled() => {}
            () = self.0.polls_ended.notified() => {}
        }
        // From here on nothing is delivered any more; what was delivered is returned.
        self.0.workers.table.lock().unregister(number);
        while let Some(WorkerMessage::Lease(lease)) = session.try_next() {
            leases.push(*lease);
        }
        Ok(leases)
    }

    /// Leases jobs that are ready now. Releases them if the caller has gone.
    async fn lease_now(&self, demand: WorkerCapacity) -> Result<Vec<Lease>, QueueError> {
        let (queue, (sender, given)) = (self.clone(), oneshot::channel());
        tokio::spawn(async move {
            let given = queue.lease_for(vec![demand]).await;
            if let Err(Ok(nobodys)) = sender.send(given) {
                for (_, lease) in nobodys {
                    // If it has expired, the timer handles it.
                    let _ = queue.release(lease.job.id, lease.token).await;
                }
            }
        });
        let given = given.await.unwrap_or(Err(QueueError::Closed))?;
        Ok(given.into_iter().map(|(_, lease)| lease).collect())
    }
}
