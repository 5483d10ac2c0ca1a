//! Validates the requests of a leader. Openraft takes them on trust, so a faulty node could make
//! the others panic, or write a log that they cannot read again.
//!
//! Raft tolerates no Byzantine faults: a request that a correct leader could send is executed.

use store::{LogEntry, LogPosition, Vote};
use thiserror::Error;

/// A request that no correct leader sends.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub(crate) enum InvalidRequest {
    #[error("the request is invalid: its sender is not an elected leader")]
    NoLeader,
    #[error("the request is invalid: entry {0} is of a later term than its sender")]
    LaterTerm(u64),
    #[error("the request is invalid: entry {0} does not follow the one before it")]
    NotConsecutive(u64),
}

/// Checks that another node than `own` was elected, and can have an entry at `last`.
pub(crate) fn check_leader(vote: Vote, own: u64, last: Option<LogPosition>) -> Result<(), InvalidRequest> {
    match last {
        _ if !vote.committed || vote.node == own => Err(InvalidRequest::NoLeader),
        Some(last) if last.term > vote.term => Err(InvalidRequest::LaterTerm(last.index)),
        _ => Ok(()),
    }
}

/// Checks that entries continue a log after `previous`. Returns the new end of that log.
pub(crate) fn check_entries(
    previous: Option<LogPosition>,
    entries: &[LogEntry],
) -> Result<Option<LogPosition>, InvalidRequest> {
    entries.iter().try_fold(previous, |before, &LogEntry { at, .. }| {
        let follows = before.map_or(at.index == 0, |before| {
            before.index.checked_add(1) == Some(at.index) && before.term <= at.term
        });
        follows.then_some(Some(at)).ok_or(InvalidRequest::NotConsecutive(at.index))
    })
}
