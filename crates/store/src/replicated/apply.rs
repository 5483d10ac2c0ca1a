//! The state machine: applies committed entries in order, the same way on every node.

use std::collections::VecDeque;
use std::{io, mem};

use super::batch::InFlightBatch;
use super::entry::{LogEntry, LogPayload, LogPosition, Members};
use super::reads::HeldReplies;
use super::{Replica, Tenure};
use crate::change::CommitRecord;
use crate::engine::CommandEngine;
use crate::error::StoreError;
use crate::reply_batching::{self, ReplyTo, WorkReply};
use crate::state::StoreState;
use crate::{events, log};

/// The state of a node.
#[derive(Debug)]
pub(super) struct ReplicaState {
    /// The version that all applied entries give.
    pub(super) committed: StoreState,
    /// The last applied entry.
    pub(super) applied: Option<LogPosition>,
    /// The members of the cluster, and the entry that set them.
    pub(super) members: (Option<LogPosition>, Members),
    /// Executes requests on the leader. Its state is ahead: it includes the proposals in flight.
    pub(super) engine: CommandEngine,
    /// Batches that were proposed and are not applied yet, oldest first.
    pub(super) in_flight: VecDeque<InFlightBatch>,
    /// The term in which this node was elected.
    pub(super) elected: Option<u64>,
    /// The term of the last blank entry: when it is applied, so is everything before it, and a
    /// leader elected in this term may execute requests.
    pub(super) barrier: Option<u64>,
    /// The number of the last tenure.
    pub(super) tenures: u32,
    /// Where the leader serves clients, if it is another node.
    pub(super) leader: Option<String>,
}

/// What applying entries has produced: published together.
#[derive(Default)]
struct Applied {
    commits: Vec<CommitRecord>,
    replies: Vec<(ReplyTo, WorkReply)>,
    /// What requests have seen that changed nothing.
    seen: Vec<HeldReplies>,
}

impl ReplicaState {
    /// Whether this node executes requests.
    pub(super) fn leads(&self) -> bool {
        self.elected.is_some() && self.elected == self.barrier
    }

    /// The current tenure, if this node executes requests.
    pub(super) fn tenure(&self) -> Option<Tenure> {
        self.leads().then_some(Tenure(self.tenures))
    }

    /// Begins to execute requests, on what is committed.
    pub(super) fn begin_tenure(&mut self) {
        self.tenures = self.tenures.wrapping_add(1);
        self.engine.state = self.committed.clone();
    }

    /// Unless this node leads, its engine has what is committed: for reads in the order of the
    /// requests, and so that it keeps no old version in memory.
    pub(super) fn update_idle_engine(&mut self) {
        if !self.leads() {
            self.engine.state = self.committed.clone();
        }
    }

    pub(super) fn not_leader(&self) -> StoreError {
        // An elected node that does not execute requests cannot send clients to itself.
        StoreError::NotLeader { leader: self.leader.clone().filter(|_| self.elected.is_none()) }
    }

    /// Fails the requests of all proposals in flight.
    pub(super) fn fail_in_flight(&mut self, error: &StoreError) -> Vec<(ReplyTo, WorkReply)> {
        let answers = self.in_flight.drain(..).flat_map(InFlightBatch::into_answers);
        answers.map(|(answer, _)| (answer, Err(error.clone()))).collect()
    }

    fn apply(&mut self, entry: &LogEntry, applied: &mut Applied) -> io::Result<()> {
        self.applied = Some(entry.at);
        if self.in_flight.front().is_some_and(|proposal| proposal.term < entry.at.term) {
            // The log of that term has ended without them.
            applied.replies.extend(self.fail_in_flight(&self.not_leader()));
        }
        match &entry.payload {
            LogPayload::Members(members) => self.members = (Some(entry.at), members.clone()),
            LogPayload::Blank => {
                let led = self.leads();
                self.barrier = Some(entry.at.term);
                // After several refusals there are several: only the first one ends what was
                // before.
                if self.leads() && !led {
                    applied.replies.extend(self.fail_in_flight(&self.not_leader()));
                    self.begin_tenure();
                }
            }
            LogPayload::Records(records) => {
                match self.in_flight.iter().position(|proposal| proposal.is(records)) {
                    Some(number) => self.finish(number, applied),
                    None => self.replay(records, applied)?,
                }
            }
        }
        Ok(())
    }

    /// A batch of this node is committed: its changes are known already.
    fn finish(&mut self, number: usize, applied: &mut Applied) {
        let Some(proposal) = self.in_flight.remove(number) else { return };
        let follows =
            proposal.commits.first().is_some_and(|first| first.revision == self.committed.revision + 1);
        if !follows {
            // The batch before it was not accepted, so every node skips this one.
            let refused = self.not_leader();
            let answers = proposal.into_answers().into_iter();
            applied.replies.extend(answers.map(|(answer, _)| (answer, Err(refused.clone()))));
            return;
        }
        self.committed = proposal.state;
        applied.commits.extend(proposal.commits);
        applied.replies.extend(proposal.answers.into_iter().map(|(answer, done)| (answer, Ok(done))));
        applied.seen.push(HeldReplies { term: proposal.term, has_writes: true, replies: proposal.seen });
    }

    /// Applies the records of another node, unless they do not follow what was applied.
    fn replay(&mut self, records: &[u8], applied: &mut Applied) -> io::Result<()> {
        let commits =
            log::records(records).map_err(|reason| io::Error::new(io::ErrorKind::InvalidData, reason))?;
        if commits.first().is_none_or(|first| first.revision != self.committed.revision + 1) {
            return Ok(());
        }
        commits.iter().for_each(|commit| self.committed.apply(commit));
        applied.commits.extend(commits);
        Ok(())
    }
}

impl Replica {
    /// Returns the last applied entry, and the members with the entry that set them.
    pub fn applied(&self) -> (Option<LogPosition>, Option<LogPosition>, Members) {
        let state = self.0.state.lock();
        (state.applied, state.members.0, state.members.1.clone())
    }

    /// Returns the time of the last applied commit, in milliseconds since the Unix epoch.
    pub fn last_commit_ms(&self) -> u64 {
        self.0.shared.published.load().at
    }

    /// Returns the total size of the keys and values that were applied.
    pub fn bytes(&self) -> usize {
        self.0.shared.published.load().bytes()
    }

    /// Applies committed entries, publishes the new version, and replies to the callers that wait
    /// for it.
    ///
    /// # Errors
    /// If an entry cannot be read: another version of the program has written it.
    pub fn apply(&self, entries: &[LogEntry]) -> io::Result<()> {
        let mut state = self.0.state.lock();
        let mut applied = Applied::default();
        let done = entries.iter().try_for_each(|entry| state.apply(entry, &mut applied));
        state.update_idle_engine();
        if !applied.commits.is_empty() {
            self.0.shared.atlas.commits.inc_by(applied.commits.len() as u64);
            applied.commits.iter().for_each(|commit| events::committed(&self.0.shared.atlas, commit));
            self.0.publisher.publish(state.committed.clone(), mem::take(&mut applied.commits));
        }
        drop(state);
        reply_batching::send_replies(applied.replies.into_iter());
        let gate = self.0.shared.reads.iter();
        gate.for_each(|gate| mem::take(&mut applied.seen).into_iter().for_each(|seen| gate.hold(seen)));
        done
    }

    /// Replaces the whole state, after a snapshot of another node.
    pub(super) fn replace_state(
        &self,
        epoch: u64,
        mut committed: StoreState,
        applied: LogPosition,
        members: (Option<LogPosition>, Members),
    ) {
        let mut state = self.0.state.lock();
        let replies = state.fail_in_flight(&StoreError::OutcomeUnknown);
        (state.applied, state.members) = (Some(applied), members);
        committed.succeed(&state.committed);
        state.committed = committed.clone();
        state.update_idle_engine();
        self.0.shared.published.store(std::sync::Arc::new(committed.clone()));
        self.0.shared.watches.restart(epoch, committed);
        drop(state);
        reply_batching::send_replies(replies.into_iter());
    }
}
