//! Worker sessions: a worker registers and gets leases pushed.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use super::JobQueue;
use super::error::QueueError;
use super::ids::{JobId, JobType, LeaseToken};
use super::step::is_leased;
use super::worker_registry::{Slot, Slots, WorkerEntry, WorkerMessage, WorkerRegistration};

/// The session of a registered worker. If it is dropped, its leases stay valid until they expire.
#[derive(Debug)]
pub struct WorkerSession {
    number: u64,
    queue: JobQueue,
    messages: mpsc::UnboundedReceiver<WorkerMessage>,
    lost: Vec<JobId>,
}

/// The status of a registered worker.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "JobWorkerStatus")]
pub struct WorkerStatus {
    /// Its name.
    pub worker: String,
    /// The types that it accepts; an empty list means all types.
    #[schemars(with = "Vec<String>")]
    pub types: Vec<JobType>,
    /// How many leases it holds.
    pub running: usize,
    /// How many leases it may hold.
    pub concurrency: usize,
    /// Whether it cannot be reached at the moment, so that it gets no leases.
    pub away: bool,
}

type Leases = Vec<(JobId, LeaseToken)>;

/// The highest number of bytes of a worker name.
const WORKER_MAX: usize = 128;

/// The highest number of leases of one worker.
const CONCURRENCY_MAX: usize = 1_000;

/// The highest number of types that a worker may list: each lease looks at all of them.
const TYPES_MAX: usize = 1_000;

impl WorkerRegistration {
    /// Checks its limits. That of `concurrency` is given, with the name that the caller has for it.
    pub(super) fn check(&self, name: &'static str, leases_max: usize) -> Result<(), QueueError> {
        let invalid = |place, text: &str| Err(QueueError::Invalid { place, text: text.to_owned() });
        if self.worker.is_empty() || self.worker.len() > WORKER_MAX {
            return invalid("worker", "must have from 1 to 128 bytes");
        }
        if !(1..=leases_max).contains(&self.concurrency) {
            return invalid(name, &format!("must be from 1 to {leases_max}"));
        }
        if self.held.len() > CONCURRENCY_MAX {
            return invalid("held", "has more than 1000 leases");
        }
        if self.types.len() > TYPES_MAX {
            return invalid("types", "has more than 1000 types");
        }
        Ok(())
    }
}

impl JobQueue {
    /// Registers a worker. It takes over the leases of an earlier one with its name and caller.
    ///
    /// # Errors
    /// If the registration is invalid, another caller or a later registration has the name, or the
    /// store cannot write.
    pub async fn register_worker(&self, request: WorkerRegistration) -> Result<WorkerSession, QueueError> {
        request.check("concurrency", CONCURRENCY_MAX)?;
        let number = self.0.workers.table.lock().next_number();
        let mut left = self.unregistered_leases(&request.worker, request.by.as_deref()).await?;
        left.retain(|lease| !request.held.contains(lease));
        let resumed = request.resumed;
        self.reclaim(left, resumed).await?;
        let mut lost = self.resume_leases(request.held.clone()).await?;
        let (sink, messages) = mpsc::unbounded_channel();
        let left = {
            let mut table = self.0.workers.table.lock();
            // Under the lock, so that a lease that ends from now on finds its slot.
            let view = self.store().view();
            let renewed = request.held.iter().filter(|(id, _)| !lost.contains(id));
            let (valid, ended): (Vec<_>, Vec<_>) =
                renewed.copied().partition(|(id, token)| is_leased(&view, *id, *token));
            lost.extend(ended.into_iter().map(|(id, _)| id));
            let held = valid.into_iter().map(|(job, token)| (token, Slot { job, gaps: None })).collect();
            let entry = WorkerEntry { request, held, away: false, silent: false, once: false, sink };
            table.take_over(number, entry)?
        };
        let session = WorkerSession { number, queue: self.clone(), messages, lost };
        self.0.workers.wake();
        if let Err(error) = self.reclaim(leases(left), resumed).await {
            tracing::warn!(%error, "the former leases of a worker could not be ended: they end when they expire");
        }
        Ok(session)
    }

    /// The leases of a worker unless it is registered: those from before a restart, for example.
    async fn unregistered_leases(&self, worker: &str, by: Option<&str>) -> Result<Leases, QueueError> {
        if let Some((_, entry)) = self.0.workers.table.lock().find_by_name(worker) {
            let is_own = entry.request.by.as_deref() == by;
            return is_own.then(Vec::new).ok_or_else(|| QueueError::WorkerTaken(worker.to_owned()));
        }
        // Searched outside of a transaction, because there may be many leases.
        self.0.workers.holders.leases_of(self.store(), &(worker.to_owned(), by.map(str::to_owned))).await
    }

    pub(super) async fn reclaim(&self, leases: Leases, release: bool) -> Result<(), QueueError> {
        self.transact_for(leases, move |step, (id, token)| step.reclaim(id, token, release)).await.map(drop)
    }

    /// Extends the leases that a worker still holds when it registers again. Returns the jobs whose
    /// leases are lost.
    async fn resume_leases(&self, held: Leases) -> Result<Vec<JobId>, QueueError> {
        if held.is_empty() {
            // A registration always comes after the acknowledgements that wait for the store.
            return self.transact(|_| Ok(Vec::new())).await;
        }
        let lost = self.transact_for(held, |step, (id, token)| step.resume(id, token).err().map(|_| id));
        Ok(lost.await?.into_iter().flatten().collect())
    }

    /// Stops leasing to a worker. Releases its jobs, or lets it `finish` them. Returns how many.
    ///
    /// # Errors
    /// If another caller uses the name, or the store cannot write.
    pub async fn rest(&self, worker: &str, by: Option<&str>, finish: bool) -> Result<usize, QueueError> {
        // A worker that is stopping does not register with the next server.
        let unregistered = self.unregistered_leases(worker, by).await?;
        let held = {
            let mut table = self.0.workers.table.lock();
            match table.find_by_name_mut(worker) {
                Some((_, entry)) if entry.request.by.as_deref() != by => {
                    return Err(QueueError::WorkerTaken(worker.to_owned()));
                }
                Some((_, entry)) if finish => {
                    entry.request.concurrency = 0;
                    return Ok(entry.held.len());
                }
                Some((number, _)) => leases(table.unregister(number)),
                None if finish => return Ok(unregistered.len()),
                None => unregistered,
            }
        };
        self.reclaim(held, true).await.map(|()| 0)
    }

    /// The registered workers, by name.
    pub fn workers(&self) -> Vec<WorkerStatus> {
        let table = self.0.workers.table.lock();
        let about = |entry: &WorkerEntry| WorkerStatus {
            worker: entry.request.worker.clone(),
            types: entry.request.types.clone(),
            running: entry.held.len(),
            concurrency: entry.request.concurrency,
            away: !entry.is_available(),
        };
        let mut all: Vec<_> = table.workers.values().filter(|entry| !entry.once).map(about).collect();
        all.sort_by(|a, b| a.worker.cmp(&b.worker));
        all
    }
}

/// Turns slots into the list of leases that steps take.
fn leases(slots: Slots) -> Leases {
    slots.into_iter().map(|(token, slot)| (slot.job, token)).collect()
}

impl WorkerSession {
    pub(super) fn new(
        queue: &JobQueue,
        number: u64,
        messages: mpsc::UnboundedReceiver<WorkerMessage>,
    ) -> Self {
        Self { number, queue: queue.clone(), messages, lost: Vec::new() }
    }

    /// The next message; `None` once another session has taken over the worker.
    pub async fn next(&mut self) -> Option<WorkerMessage> {
        self.messages.recv().await
    }

    /// The next message, if there is one already.
    pub fn try_next(&mut self) -> Option<WorkerMessage> {
        self.messages.try_recv().ok()
    }

    /// The jobs that the worker named as held, and whose leases are lost.
    pub fn lost(&self) -> &[JobId] {
        &self.lost
    }

    /// Records that leases were sent, when the worker's session had so many gaps. After another
    /// gap, they end unless the next registration names them.
    pub fn record_sent(&self, leases: impl Iterator<Item = LeaseToken>, gaps: u32) {
        let mut table = self.queue.0.workers.table.lock();
        for token in leases {
            table.slot_mut(token).into_iter().for_each(|slot| slot.gaps = Some(gaps));
        }
    }

    /// Sets whether the worker is disconnected: then it keeps its leases, and gets no new ones.
    pub fn set_away(&self, away: bool) {
        if let Some(entry) = self.queue.0.workers.table.lock().workers.get_mut(&self.number) {
            entry.away = away;
        }
        if !away {
            self.queue.0.workers.wake();
        }
    }

    /// Records a heartbeat of the worker: it may get leases again.
    pub fn record_heartbeat(&self) {
        if let Some(entry) = self.queue.0.workers.table.lock().workers.get_mut(&self.number) {
            entry.silent = false;
        }
        self.queue.0.workers.wake();
    }

    /// Whether the worker has let a lease expire, and has sent no heartbeat since.
    pub fn is_silent(&self) -> bool {
        self.queue.0.workers.table.lock().workers.get(&self.number).is_some_and(|entry| entry.silent)
    }

    /// Whether the worker is registered and holds no lease.
    pub fn is_idle(&self) -> bool {
        self.queue.0.workers.table.lock().workers.get(&self.number).is_some_and(|entry| entry.held.is_empty())
    }

    /// Stops leasing to the worker. It keeps the leases that it holds.
    pub fn rest(&self) {
        if let Some(entry) = self.queue.0.workers.table.lock().workers.get_mut(&self.number) {
            entry.request.concurrency = 0;
        }
    }

    /// Returns leases that the worker was not told of: their jobs wait again, and the attempts do
    /// not count.
    ///
    /// # Errors
    /// If the store cannot write: then the leases end when they expire.
    pub async fn release(&self, leases: Vec<(JobId, LeaseToken)>) -> Result<(), QueueError> {
        self.queue.reclaim(leases, true).await
    }

    /// Unregisters the worker. Its jobs count as failed attempts, or are released if `untouched`.
    ///
    /// # Errors
    /// If the store cannot write: then the leases end when they expire.
    pub async fn unregister(self, untouched: bool) -> Result<(), QueueError> {
        let held = self.queue.0.workers.table.lock().unregister(self.number);
        self.queue.reclaim(leases(held), untouched).await
    }
}

impl Drop for WorkerSession {
    fn drop(&mut self) {
        let held = self.queue.0.workers.table.lock().unregister(self.number);
        // Nobody has read these leases, so they are released.
        let undelivered =
            std::iter::from_fn(|| self.messages.try_recv().ok()).filter_map(|message| match message {
                WorkerMessage::Lease(lease) if held.contains_key(&lease.token) => {
                    Some((lease.job.id, lease.token))
                }
                _ => None,
            });
        let undelivered: Vec<_> = undelivered.collect();
        if let (false, Ok(runtime)) = (undelivered.is_empty(), tokio::runtime::Handle::try_current()) {
            let queue = self.queue.clone();
            runtime.spawn(async move {
                for (id, token) in undelivered {
                    // If it has expired, the timer handles it.
                    let _ = queue.release(id, token).await;
                }
            });
        }
    }
}
