//! The leader's side: executes waiting requests on its newest state, and proposes their changes to
//! the cluster as one entry (group commit). The next ones gather while that is under way.

use std::time::Duration;

use bytes::Bytes;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::apply::ReplicaState;
use super::batch::{Batch, InFlightBatch};
use super::reads::{HeldReplies, ReadGate};
use super::{Replica, Tenure};
use crate::clock_correction::is_correction;
use crate::command::StoreWork;
use crate::error::StoreError;
use crate::events;
use crate::outcome::{CommandError, WorkResult};
use crate::queue::WriterMessage;
use crate::reply_batching::{self, ReplyTo};
use crate::writer::{BATCH_BYTES_MAX, MAINTENANCE_INTERVAL, SWEEP_INTERVAL, SWEEP_KEYS_MAX, take_sweeps};
use base::ByteSize;

/// Changes to append to the replicated log, if this node still leads in the term.
#[derive(Clone, Debug)]
pub struct Proposal {
    /// The term.
    pub term: u64,
    /// The records of the commits.
    pub records: Bytes,
}

/// What the users of the store want from the cluster.
#[derive(Debug)]
pub enum ReplicaEvent {
    /// Append changes to the log.
    Propose(Proposal),
    /// Take a snapshot.
    Snapshot(oneshot::Sender<Result<u64, StoreError>>),
    /// Close the store.
    Close(oneshot::Sender<Result<(), StoreError>>),
}

impl Replica {
    /// Waits for requests and executes about `credit` bytes of them. Cancelling loses nothing.
    /// With no credit it executes a few, deletes no expired keys, and may return nothing.
    pub async fn next_events(&self, credit: u64) -> Vec<ReplicaEvent> {
        loop {
            let timeout = if credit > 0 { self.until_sweep() } else { SWEEP_INTERVAL };
            let messages = self.0.shared.queue.take_async(timeout).await;
            self.measure_at_times();
            let events = self.execute(messages, credit);
            if !events.is_empty() || credit == 0 {
                return events;
            }
        }
    }

    /// How long to wait for requests before expired keys are deleted.
    fn until_sweep(&self) -> Duration {
        let state = self.0.state.lock();
        let is_behind =
            || state.engine.state.overdue(self.0.shared.clock.now_ms()).nth(SWEEP_KEYS_MAX).is_some();
        match state.committed.has_deadlines() {
            true if state.leads() && is_behind() => Duration::ZERO,
            true => SWEEP_INTERVAL,
            false => IDLE,
        }
    }

    /// Updates the gauges of the metrics, at most once in a second.
    fn measure_at_times(&self) {
        let mut measured = self.0.measured.lock();
        if measured.is_none_or(|at| at.elapsed() >= MAINTENANCE_INTERVAL) {
            *measured = Some(Instant::now());
            self.0.shared.measure(&self.0.options);
        }
    }

    /// Executes messages until one batch is full. The others stay in the queue (backpressure): a
    /// short request may rewrite a large value, and each batch is in memory until it is applied.
    fn execute(&self, messages: Vec<WriterMessage>, credit: u64) -> Vec<ReplicaEvent> {
        let mut state = self.0.state.lock();
        let (mut events, mut batch) = (Vec::new(), Batch::default());
        let bytes_max = credit.clamp(CREDIT_MIN, BATCH_BYTES_MAX as u64) as usize;
        if credit > 0 {
            state.prepare(self.0.shared.clock.now_ms(), &mut batch, bytes_max);
        }
        state.engine.state.prefetch(messages.iter().flat_map(WriterMessage::keys));
        let (mut messages, mut permits) = (messages.into_iter(), 0);
        while batch.records.len() < bytes_max
            && let Some(message) = messages.next()
        {
            permits += message.permits();
            match message {
                WriterMessage::Work { work, tenure, answer, .. } => {
                    let done = state.execute(work, tenure, self, &mut batch);
                    batch.answers.push((answer, done));
                }
                // Every answered write has been flushed.
                WriterMessage::Sync { answer } => drop(answer.send(self.0.shared.health.get().check())),
                WriterMessage::Snapshot { answer } => events.push(ReplicaEvent::Snapshot(answer)),
                WriterMessage::Close { answer } => events.push(ReplicaEvent::Close(answer)),
                // The cluster has a schedule of its own.
                WriterMessage::SnapshotDone { .. } | WriterMessage::Reschedule(_) => {}
            }
        }
        events.extend(state.propose(batch, self.0.shared.reads.as_ref()));
        drop(state);
        self.0.shared.queue.finish(permits, messages);
        events
    }

    /// This node was elected in a term, or is a follower of a leader whose clients use the address.
    pub fn set_leader(&self, elected: Option<u64>, leader: Option<String>) {
        let mut state = self.0.state.lock();
        let led = state.leads();
        (state.elected, state.leader) = (elected, leader);
        if state.leads() && !led {
            state.begin_tenure();
        }
    }

    /// Returns the error for requests that only the leader can execute.
    pub fn not_leader(&self) -> StoreError {
        self.0.state.lock().not_leader()
    }

    /// Whether this node executes requests.
    pub fn leads(&self) -> bool {
        self.leads_in().is_some()
    }

    /// Returns the term in which this node executes requests.
    pub fn leads_in(&self) -> Option<u64> {
        let state = self.0.state.lock();
        state.elected.filter(|_| state.leads())
    }

    /// Returns the tenure in which this node executes requests.
    pub fn tenure(&self) -> Option<Tenure> {
        self.0.state.lock().tenure()
    }

    /// Ends the tenure and returns the next one, if this node executes requests. That fences the
    /// handles of a writer that is replaced while the node goes on leading. It waits for the writes
    /// in flight, so that the next writer reads them.
    pub async fn next_tenure(&self) -> Option<Tenure> {
        let (answer, applied) = oneshot::channel();
        let tenure = {
            let mut state = self.0.state.lock();
            state.tenures = state.tenures.wrapping_add(1);
            let tenure = state.tenure()?;
            let Some(last) = state.in_flight.back_mut() else { return Some(tenure) };
            last.answers.push((ReplyTo::direct(answer), Vec::new()));
            tenure
        };
        matches!(applied.await, Ok(Ok(_))).then_some(tenure)
    }

    /// A proposal was not accepted: its requests fail. No other is executed until a blank entry
    /// tells what became of those before it.
    pub fn proposal_refused(&self, proposal: &Proposal) {
        let mut state = self.0.state.lock();
        state.barrier = None;
        let refused = state.not_leader();
        let number = state.in_flight.iter().position(|in_flight| in_flight.is(&proposal.records));
        let gone = number.and_then(|number| state.in_flight.remove(number));
        drop(state);
        let answers = gone.into_iter().flat_map(InFlightBatch::into_answers);
        reply_batching::send_replies(answers.map(|(answer, _)| (answer, Err(refused.clone()))));
    }

    /// Answers requests whose outcome has been unknown for too long: the cluster has no majority.
    /// No other is executed until a blank entry is applied.
    pub fn give_up_after(&self, limit: Duration) {
        let mut state = self.0.state.lock();
        let mut replies = Vec::new();
        let late = |proposal: &InFlightBatch| proposal.since.elapsed() >= limit;
        if state.in_flight.iter().any(late) {
            state.barrier = None;
        }
        for proposal in state.in_flight.iter_mut().filter(|proposal| late(proposal)) {
            let answers = proposal.answers.drain(..).chain(proposal.seen.drain(..));
            replies.extend(answers.map(|(answer, _)| (answer, Err(StoreError::OutcomeUnknown))));
        }
        drop(state);
        reply_batching::send_replies(replies.into_iter());
    }

    /// Whether this node was elected, but executes no requests before the next blank entry.
    pub fn waits_for_blank(&self) -> bool {
        let state = self.0.state.lock();
        state.elected.is_some() && !state.leads()
    }
}

/// How long to wait for requests if no key expires.
const IDLE: Duration = Duration::from_secs(1);

/// The bytes that a batch may have whatever the credit.
const CREDIT_MIN: u64 = 64 << 10;

/// Requests that arrive together have one outcome, and so are one entry. Beyond this size their
/// further writes are refused: with one more commit, encoded, it must fit a message of 1 GiB.
const ENTRY_BYTES_MAX: usize = 128 << 20;

/// The largest `value_bytes_max` with which an entry fits such a message.
pub(super) const VALUE_BYTES_MAX: ByteSize = ByteSize::mib(64);

impl ReplicaState {
    /// Deletes expired keys, and follows a clock that is far behind the last commit: perhaps that
    /// of another leader.
    fn prepare(&mut self, now_ms: u64, batch: &mut Batch, bytes_max: usize) {
        if !self.leads() {
            return;
        }
        let known_ms = self.engine.state.at;
        let corrected = is_correction(now_ms, known_ms);
        let at = if corrected { known_ms } else { now_ms };
        let mut sweeps = take_sweeps(&mut self.engine);
        while let Some(commit) = self.engine.sweep(at, SWEEP_KEYS_MAX) {
            batch.add(commit);
            sweeps -= 1;
            if sweeps == 0 || batch.records.len() >= bytes_max {
                return;
            }
        }
        if corrected {
            batch.add(self.engine.correct_clock(now_ms));
            events::clock_went_back(known_ms - now_ms);
        }
    }

    fn execute(
        &mut self,
        work: Vec<StoreWork>,
        tenure: Option<Tenure>,
        replica: &Replica,
        batch: &mut Batch,
    ) -> Vec<WorkResult> {
        let shared = &replica.0.shared;
        let refused = match shared.health.get().check() {
            Ok(()) if self.leads() && (tenure.is_none() || tenure == self.tenure()) => None,
            Ok(()) => Some(self.not_leader()),
            Err(error) => Some(error),
        };
        self.update_idle_engine();
        let at = shared.clock.now_ms();
        let mut execute = |work: StoreWork| {
            if let (Some(error), false) = (&refused, work.is_read()) {
                return WorkResult::Failed(error.clone());
            }
            if batch.records.len() > ENTRY_BYTES_MAX && !work.is_read() {
                let refusal = CommandError::CommitBytes { limit: ENTRY_BYTES_MAX };
                return WorkResult::Failed(StoreError::Refused(refusal));
            }
            batch.has_writes |= !work.is_read();
            let (done, commit) = self.engine.apply(work, at);
            events::refused(&shared.atlas, &done);
            let written = commit.map_or(0, |commit| batch.add(commit));
            shared.disk_space.lock().free = self.engine.limits.note_written(written);
            done
        };
        work.into_iter().map(&mut execute).collect()
    }

    /// Puts a batch in flight. Requests that changed nothing wait for those before them, whose
    /// effects they may have seen, or like reads.
    fn propose(&mut self, batch: Batch, reads: Option<&ReadGate>) -> Option<ReplicaEvent> {
        let Batch { records, commits, mut answers, has_writes } = batch;
        if commits.is_empty() {
            // What failed has seen nothing.
            let failed = |(_, done): &mut (_, Vec<WorkResult>)| {
                done.iter().all(|done| matches!(done, WorkResult::Failed(_)))
            };
            let failed = answers.extract_if(.., failed).map(|(answer, done)| (answer, Ok(done)));
            reply_batching::send_replies(failed);
            match (self.in_flight.back_mut().filter(|_| self.elected == self.barrier), reads) {
                (Some(before), _) => before.seen.extend(answers),
                // On a follower there is no term: only local reads count then.
                (None, Some(reads)) => {
                    reads.hold(HeldReplies { term: self.elected.unwrap_or(0), has_writes, replies: answers });
                }
                (None, None) => {}
            }
            return None;
        }
        let (term, records) = (self.elected?, Bytes::from(records));
        let (state, seen, since) = (self.engine.state.clone(), Vec::new(), Instant::now());
        self.in_flight.push_back(InFlightBatch {
            term,
            records: records.clone(),
            state,
            commits,
            answers,
            seen,
            since,
        });
        Some(ReplicaEvent::Propose(Proposal { term, records }))
    }
}

#[cfg(test)]
#[cfg(feature = "testing")]
#[path = "proposals_tests.rs"]
mod tests;
