//! Results of commands and commits, and the reasons why they are refused.

use super::error::StoreError;
use super::value::StoreEntry;

/// The result of a command.
#[derive(Debug)]
pub enum CommandOutcome {
    /// The result of a write, which may have been skipped because of its condition.
    Written {
        /// Whether the write was executed.
        done: bool,
        /// The current version of the key; 0 if it does not exist.
        version: u64,
        /// The previous entry.
        previous: Option<StoreEntry>,
    },
    /// A number or a length.
    Number(i64),
    /// The result of a read operation.
    Read(Vec<u8>),
}

/// The result of a commit.
#[derive(Debug)]
pub enum CommitOutcome {
    /// It was committed.
    Done {
        /// Its revision; that of the last commit if nothing changed.
        revision: u64,
        /// The result of each command.
        outcomes: Vec<Result<CommandOutcome, CommandError>>,
    },
    /// A precondition did not hold; nothing was changed.
    Conflict {
        /// The index of the precondition.
        check: usize,
        /// The current version of its key; 0 if it does not exist.
        version: u64,
    },
    /// A command was refused; nothing was changed.
    Refused {
        /// The index of the command.
        command: usize,
        /// The reason.
        refusal: CommandError,
    },
}

/// The result of a unit of work.
#[derive(Debug)]
pub enum WorkResult {
    /// Of a single command.
    One(Result<CommandOutcome, CommandError>),
    /// Of a commit.
    Commit(CommitOutcome),
    /// A write while writes are refused. Reads in the same batch were executed.
    Failed(StoreError),
}

impl CommandError {
    /// Whether the whole commit is rolled back even if it has `keep_going`: a limit was exceeded or
    /// a transaction aborted. Otherwise the value does not fit the command.
    pub(super) fn undoes_all(&self) -> bool {
        !matches!(self, Self::NotANumber | Self::Overflow)
    }
}

/// Why a command is refused.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum CommandError {
    /// The key is too large.
    #[error("a key has at most {limit} bytes, not {bytes}")]
    KeyLength {
        /// The size of the key.
        bytes: usize,
        /// The largest size.
        limit: usize,
    },
    /// The value is too large.
    #[error("a value has at most {limit} bytes, not {bytes}")]
    ValueLength {
        /// The size of the value.
        bytes: usize,
        /// The largest size.
        limit: usize,
    },
    /// The store would exceed its size limit.
    #[error("the store is full: it may hold {limit} bytes (store.data_bytes_max)")]
    Quota {
        /// The largest total size.
        limit: usize,
    },
    /// The store needs the rest of its disk for its log and its next snapshot. On a cluster, that
    /// is the leader, or a follower without which it has no majority.
    #[error(
        "the server is nearly out of disk space (on a cluster: its leader or its followers): make room, or \
         delete data"
    )]
    DiskNearlyFull,
    /// The record of so many deletions would take the disk reserve.
    #[error(
        "the server is too short of disk space to delete so many keys at once: delete them in smaller batches"
    )]
    DeletionTooLarge,
    /// The commit has too many commands.
    #[error("a commit has at most {limit} commands, not {commands}")]
    CommitLength {
        /// The number of commands.
        commands: usize,
        /// The largest number.
        limit: usize,
    },
    /// The commit changes too many bytes.
    #[error("a commit may change at most {limit} bytes")]
    CommitBytes {
        /// The largest number of bytes.
        limit: usize,
    },
    /// The value is not an integer.
    #[error("the value is not an integer between -2^63 and 2^63-1")]
    NotANumber,
    /// A transaction aborted the commit.
    #[error("the transaction was aborted")]
    Declined,
    /// The result is out of range.
    #[error("the result is not between -2^63 and 2^63-1")]
    Overflow,
}

/// The outcome of a request that was one commit.
pub(super) fn commit_outcome(mut done: Vec<WorkResult>) -> Result<CommitOutcome, StoreError> {
    match done.pop() {
        Some(WorkResult::Commit(outcome)) => Ok(outcome),
        Some(WorkResult::Failed(error)) => Err(error),
        _ => Err(StoreError::Closed),
    }
}
