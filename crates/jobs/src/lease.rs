//! Leases waiting jobs to workers, by priority and age, within the limits of their types.

use std::collections::HashMap;

use super::ids::{JobId, JobType, LeaseToken};
use super::job::{Job, LeaseRecord, Status};
use super::keys;
use super::step::{EventKind, JobStep, payload_of, read};
use super::waiting_lists::WaitingLists;

/// A worker with free slots, and the jobs that it accepts.
#[derive(Clone, Debug)]
pub(super) struct WorkerCapacity {
    /// The number of its worker session.
    pub(super) session: u64,
    pub(super) worker: String,
    /// The name of the caller that runs the worker.
    pub(super) by: Option<String>,
    /// The types that it accepts; an empty list means all types.
    pub(super) types: Vec<JobType>,
    /// How many jobs it has room for.
    pub(super) room: usize,
    /// How many bytes of jobs fit into one response to it; the first job may be longer. `None` is
    /// no limit.
    pub(super) bytes: Option<usize>,
}

/// Bytes of the jobs in one response. In MessagePack numbers take up to 2.25 times as much, and a
/// message has 1 MiB.
pub(super) const BATCH_BYTES_MAX: usize = 384 * 1024;

/// A leased job.
#[derive(Clone, Debug)]
pub struct Lease {
    /// The job, with its payload.
    pub job: Job,
    /// The token that proves the lease.
    pub token: LeaseToken,
    /// When the lease expires, in milliseconds since the Unix epoch.
    pub until: u64,
}

/// The highest number of jobs that one step leases.
pub(super) const LEASES_MAX: usize = 256;

/// The highest number of stray index keys that one step deletes.
const STRAY_MAX: usize = 1_000;

impl JobStep<'_> {
    /// Leases waiting jobs to workers with free slots: the highest priority first, then the oldest.
    /// Workers take turns (round-robin). `allowed` is how many jobs the rate limits allow, for
    /// types that have one.
    pub(super) fn lease(
        &mut self,
        mut demands: Vec<WorkerCapacity>,
        allowed: &HashMap<JobType, u64>,
    ) -> Vec<(u64, Lease)> {
        let mut waiting_lists = WaitingLists::new(self, allowed);
        let (mut given, mut strays) = (Vec::<(u64, Lease)>::new(), 0);
        // Until no worker gets another job.
        'rounds: while given.len() < LEASES_MAX {
            let before = given.len();
            for demand in demands.iter_mut().filter(|demand| demand.room > 0) {
                while let Some(next) = waiting_lists.next(&demand.types) {
                    if let Some(left) = demand.bytes {
                        let bytes = self.bytes_of(next.0.as_ref());
                        if bytes > left && given.iter().any(|(session, _)| *session == demand.session) {
                            // It comes with the next response.
                            demand.room = 0;
                            break;
                        }
                        demand.bytes = Some(left.saturating_sub(bytes));
                    }
                    if let Some(lease) = waiting_lists.take(next).and_then(|key| self.lease_one(key, demand))
                    {
                        given.push((demand.session, lease));
                        demand.room -= 1;
                        break;
                    }
                    strays += 1;
                }
                if given.len() >= LEASES_MAX || strays >= STRAY_MAX || self.is_full() {
                    break 'rounds;
                }
            }
            if given.len() == before {
                break;
            }
        }
        allowed.keys().for_each(|kind| self.count_leases(kind, &given));
        given
    }

    /// Roughly the bytes of the job at a position, including a payload that is stored apart.
    fn bytes_of(&self, place: &[u8]) -> usize {
        let bytes = |key: String| self.view.value(key.as_bytes()).map_or(0, |value| value.as_bytes().len());
        keys::id_of(place).map_or(0, |id| bytes(keys::job(id)) + bytes(keys::payload(id)))
    }

    /// Leases the job of an index key. Deletes a stray key that has no waiting job.
    fn lease_one(&mut self, key: &[u8], demand: &WorkerCapacity) -> Option<Lease> {
        let id: Option<JobId> = keys::id_of(key);
        let job = id.and_then(|id| read(self.view, id)).filter(|job| job.status == Status::Pending);
        let Some(mut job) = job else {
            tracing::error!(key = %String::from_utf8_lossy(key), "a waiting job is missing: its index key is deleted");
            self.commands.push(store::Command::delete(key));
            return None;
        };
        let Some(payload) = payload_of(self.view, &job) else {
            // Somebody has changed the store by hand: no worker could process the job.
            let reason = "its payload is missing".to_owned();
            self.unindex(&job);
            job.error = Some(reason.clone());
            self.finish(job, Status::Failed, EventKind::Nacked, Some(reason));
            return None;
        };
        self.unindex(&job);
        let token = LeaseToken::generate();
        job.lease = Some(LeaseRecord { token, started_at: self.now_ms, by: demand.by.clone() });
        let until = self.now_ms + job.visibility_timeout.saturating_mul(1_000);
        let until = until.min(job.deadline().unwrap_or(u64::MAX));
        job.status = Status::InProgress;
        job.attempts += 1;
        job.run_at = None;
        job.last_updated = self.now_ms;
        job.lease_until = Some(until);
        job.worker_id = Some(demand.worker.clone());
        self.save(job.clone(), EventKind::Dequeued, None);
        (job.payload, job.sequence) = (Some(payload), job.sequence + 1);
        Some(Lease { job, token, until })
    }
}
