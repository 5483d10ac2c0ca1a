//! The registry of workers: the job types that each accepts, the leases that it holds, and its free
//! slots.

use std::collections::{BTreeMap, HashMap, HashSet};

use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc};

use super::demands::WorkersByType;
use super::ids::{JobId, JobType, LeaseToken};
use super::job::AttemptOutcome;
use super::lease::{BATCH_BYTES_MAX, Lease, WorkerCapacity};
use super::lease_holders::LeaseHolders;
use super::step::{EventKind, JobEvent};
use base::StarlingId;

/// The registration of a worker.
#[derive(Clone, Debug, Default)]
pub struct WorkerRegistration {
    /// The name of the worker. A later registration with the same name takes over its leases.
    pub worker: String,
    /// The name of the caller, if it has one.
    pub by: Option<String>,
    /// The types that it accepts; an empty list means all types.
    pub types: Vec<JobType>,
    /// How many leases it may hold at the same time.
    pub concurrency: usize,
    /// Leases that it still holds from before.
    pub held: Vec<(JobId, LeaseToken)>,
    /// Whether `held` has every lease that it has received and not ended. Then the others never
    /// reached it, and do not count as attempts.
    pub resumed: bool,
    /// The client session that it uses, if there is one. Within one session no delivered lease is
    /// forgotten, except in a gap.
    pub session: Option<StarlingId>,
    /// How often that session has lost messages so far.
    pub gaps: u32,
    /// Whether it opens a new session for each connection. Of two such registrations of a name,
    /// that of the newer session counts, in whatever order they arrive.
    pub reconnects: bool,
}

/// A message to a worker.
#[derive(Clone, Debug)]
pub enum WorkerMessage {
    /// It got a lease.
    Lease(Box<Lease>),
    /// It lost a lease: the lease has expired, the job was cancelled, or another session has taken
    /// over the worker.
    Lost {
        /// The job.
        id: JobId,
        /// What has happened.
        kind: EventKind,
    },
    /// One of its leases has expired: it gets no more until
    /// [`super::WorkerSession::record_heartbeat`].
    Silent,
}

/// A worker gets its next jobs with an acknowledgement only if this part of its concurrency, as a
/// divisor, has become free.
const NOTABLE: usize = 8;

/// The registry of all workers.
#[derive(Debug, Default)]
pub(super) struct WorkerRegistry {
    pub(super) table: Mutex<WorkerTable>,
    pub(super) holders: LeaseHolders,
    woken: Notify,
}

/// The occupied slots of a worker, by lease token. Each lease of a job has a new token: the end of
/// one lease frees its own slot, whichever worker holds the job by then.
pub(super) type Slots = HashMap<LeaseToken, Slot>;

#[derive(Clone, Copy, Debug)]
pub(super) struct Slot {
    pub(super) job: JobId,
    /// The gaps of the worker's session when the lease was sent, if it was.
    pub(super) gaps: Option<u32>,
}

#[derive(Debug, Default)]
pub(super) struct WorkerTable {
    last: u64,
    /// The worker that got the last lease; the one after it is next (round-robin).
    pub(super) served: u64,
    pub(super) workers: BTreeMap<u64, WorkerEntry>,
    pub(super) by_type: WorkersByType,
    /// Without single polls.
    by_name: HashMap<String, u64>,
    /// Which worker holds each lease.
    holders: HashMap<LeaseToken, u64>,
}

/// One registered worker.
#[derive(Debug)]
pub(super) struct WorkerEntry {
    pub(super) request: WorkerRegistration,
    pub(super) held: Slots,
    /// The worker is disconnected: it gets no leases.
    pub(super) away: bool,
    /// One of its leases has expired, and it has sent no heartbeat since: it gets no leases.
    pub(super) silent: bool,
    /// A single poll: it takes the leases that are ready, and no more.
    pub(super) once: bool,
    /// Bounded by the slots of the worker: at most two messages for each lease.
    pub(super) sink: mpsc::UnboundedSender<WorkerMessage>,
}

impl super::JobQueue {
    /// The session that has registered a worker.
    pub fn session_of_worker(&self, worker: &str) -> Option<StarlingId> {
        self.0.workers.table.lock().find_by_name(worker)?.1.request.session
    }
}

impl WorkerEntry {
    /// Whether the worker is available, as far as is known.
    pub(super) fn is_available(&self) -> bool {
        !self.away && !self.silent
    }

    pub(super) fn room(&self) -> usize {
        match self.is_available() {
            true => self.request.concurrency.saturating_sub(self.held.len()),
            false => 0,
        }
    }

    /// Whether it gets its next jobs in the same commit when this many of its jobs have finished.
    /// For a worker with many slots, a lease for each single job is expensive: it gets them a
    /// little later, as a batch.
    fn takes_after(&self, freed: usize) -> bool {
        let reachable = self.is_available() && self.held.len() <= self.request.concurrency;
        reachable && freed * NOTABLE >= self.request.concurrency
    }

    pub(super) fn demand(&self, session: u64, room: usize) -> WorkerCapacity {
        let WorkerRegistration { worker, by, types, .. } = &self.request;
        let bytes = self.once.then_some(BATCH_BYTES_MAX);
        WorkerCapacity { session, worker: worker.clone(), by: by.clone(), types: types.clone(), room, bytes }
    }
}

impl WorkerRegistry {
    pub(super) fn wake(&self) {
        self.woken.notify_one();
    }

    pub(super) async fn woken(&self) {
        self.woken.notified().await;
    }

    /// The workers that will have enough free slots once these leases have ended. Also returns, for
    /// each lease, the index of its worker in that list.
    pub(super) fn demands_after(&self, over: &[LeaseToken]) -> (Vec<WorkerCapacity>, Vec<Option<usize>>) {
        let table = self.table.lock();
        let mut freed = BTreeMap::<u64, usize>::new();
        let numbers: Vec<_> = over.iter().map(|token| table.holders.get(token).copied()).collect();
        numbers.iter().flatten().for_each(|number| *freed.entry(*number).or_default() += 1);
        let demand = |(number, freed): (&u64, &usize)| {
            let entry = table.workers.get(number).filter(|entry| entry.takes_after(*freed))?;
            Some(entry.demand(*number, *freed))
        };
        let demands: Vec<_> = freed.iter().filter_map(demand).collect();
        let place = |number: u64| demands.iter().position(|demand| demand.session == number);
        let worker_index = numbers.into_iter().map(|number| number.and_then(place)).collect();
        (demands, worker_index)
    }

    /// Delivers a lease to a worker, if the lease is still valid. Returns whether the worker took
    /// it.
    pub(super) fn deliver(&self, number: u64, lease: Lease, is_live: impl FnOnce() -> bool) -> bool {
        let mut table = self.table.lock();
        let Some(entry) = table.workers.get_mut(&number) else { return false };
        // The worker has stopped leasing or was disconnected in the meantime.
        if !entry.once && (!entry.is_available() || entry.request.concurrency == 0) {
            return false;
        }
        // Checked under the lock: if the lease ends from now on, its slot is found.
        if !is_live() {
            return false;
        }
        let (id, token) = (lease.job.id, lease.token);
        if entry.sink.send(WorkerMessage::Lease(Box::new(lease))).is_err() {
            return false;
        }
        entry.held.insert(token, Slot { job: id, gaps: None });
        table.holders.insert(token, number);
        table.served = number;
        true
    }

    /// Unregisters single polls after they got all leases that were ready.
    pub(super) fn served(&self, numbers: &HashSet<u64>) {
        let mut table = self.table.lock();
        for number in numbers {
            if table.workers.get(number).is_some_and(|entry| entry.once) {
                table.unregister(*number);
            }
        }
    }

    /// Frees the slot of a lease that has ended, and notifies its worker if the lease was lost.
    pub(super) fn lease_ended(&self, event: &JobEvent) {
        let Some(lease) = &event.job.lease else { return };
        let mut table = self.table.lock();
        let Some(entry) = table.free(lease.token) else { return };
        let id = event.job.id;
        let expired =
            event.job.history.last().is_some_and(|attempt| attempt.outcome == AttemptOutcome::Expired);
        // If the same worker has leased the job again already, it has to continue.
        let has_again = || entry.held.values().any(|slot| slot.job == id);
        if (expired || event.kind == EventKind::Cancelled) && !has_again() {
            // If the worker has gone, it needs no message.
            let _ = entry.sink.send(WorkerMessage::Lost { id, kind: event.kind });
        }
        if expired && !entry.once {
            entry.silent = true;
            let _ = entry.sink.send(WorkerMessage::Silent);
        }
    }

    /// All occupied slots.
    pub(super) fn taken(&self) -> Vec<(JobId, LeaseToken)> {
        let table = self.table.lock();
        let of =
            |entry: &WorkerEntry| Vec::from_iter(entry.held.iter().map(|(token, slot)| (slot.job, *token)));
        table.workers.values().flat_map(of).collect()
    }
}

impl WorkerTable {
    /// The registered worker with this name.
    pub(super) fn find_by_name(&self, worker: &str) -> Option<(u64, &WorkerEntry)> {
        let number = *self.by_name.get(worker)?;
        Some((number, self.workers.get(&number)?))
    }

    pub(super) fn find_by_name_mut(&mut self, worker: &str) -> Option<(u64, &mut WorkerEntry)> {
        let number = *self.by_name.get(worker)?;
        Some((number, self.workers.get_mut(&number)?))
    }

    /// Frees the slot of a lease. Returns its worker; `None` if no registered worker holds it.
    pub(super) fn free(&mut self, token: LeaseToken) -> Option<&mut WorkerEntry> {
        let number = self.holders.remove(&token)?;
        let entry = self.workers.get_mut(&number)?;
        entry.held.remove(&token);
        Some(entry)
    }

    pub(super) fn slot_mut(&mut self, token: LeaseToken) -> Option<&mut Slot> {
        self.workers.get_mut(self.holders.get(&token)?)?.held.get_mut(&token)
    }

    pub(super) fn unregister(&mut self, number: u64) -> Slots {
        let Some(WorkerEntry { request, held, once, .. }) = self.workers.remove(&number) else {
            return Slots::new();
        };
        self.by_type.remove(number, &request.types);
        if !once {
            self.by_name.remove(&request.worker);
        }
        for token in held.keys() {
            self.holders.remove(token);
        }
        held
    }

    /// A number for a worker, higher than all before.
    pub(super) fn next_number(&mut self) -> u64 {
        self.last += 1;
        self.last
    }

    pub(super) fn register(&mut self, number: u64, entry: WorkerEntry) {
        // Each lease has one slot: the worker that shows its token holds it now.
        for token in entry.held.keys() {
            self.free(*token);
        }
        self.holders.extend(entry.held.keys().map(|token| (*token, number)));
        self.by_type.insert(number, &entry.request.types);
        if !entry.once {
            self.by_name.insert(entry.request.worker.clone(), number);
        }
        self.workers.insert(number, entry);
    }
}
