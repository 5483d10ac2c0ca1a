//! The commits that a leader proposes as one entry, and the replies that wait for them.

use bytes::Bytes;
use tokio::time::Instant;

use crate::change::CommitRecord;
use crate::log;
use crate::outcome::WorkResult;
use crate::reply_batching::ReplyTo;
use crate::state::StoreState;

/// A proposed batch.
#[derive(Debug)]
pub(super) struct InFlightBatch {
    pub(super) term: u64,
    pub(super) records: Bytes,
    /// The version after the batch.
    pub(super) state: StoreState,
    pub(super) commits: Vec<CommitRecord>,
    pub(super) answers: Vec<(ReplyTo, Vec<WorkResult>)>,
    /// Replies to requests that changed nothing, but may have seen the effects of the batch.
    pub(super) seen: Vec<(ReplyTo, Vec<WorkResult>)>,
    pub(super) since: Instant,
}

impl InFlightBatch {
    pub(super) fn into_answers(self) -> Vec<(ReplyTo, Vec<WorkResult>)> {
        self.answers.into_iter().chain(self.seen).collect()
    }

    /// Whether these are its records.
    pub(super) fn is(&self, records: &Bytes) -> bool {
        self.records.as_ptr() == records.as_ptr() || self.records == records
    }
}

/// A batch that is being executed.
#[derive(Default)]
pub(super) struct Batch {
    pub(super) records: Vec<u8>,
    pub(super) commits: Vec<CommitRecord>,
    pub(super) answers: Vec<(ReplyTo, Vec<WorkResult>)>,
    /// Whether a write was executed, even one that changed nothing.
    pub(super) has_writes: bool,
}

impl Batch {
    /// Returns the length of its record.
    pub(super) fn add(&mut self, commit: CommitRecord) -> usize {
        let before = self.records.len();
        log::encode(&commit, &mut self.records);
        self.commits.push(commit);
        self.records.len() - before
    }
}
