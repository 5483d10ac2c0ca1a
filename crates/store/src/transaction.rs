//! Functions of the caller that the store executes between other commands: read operations and
//! read-modify-write transactions.

use std::fmt;

use super::command::Command;
use super::outcome::CommandError;
use super::state::View;

/// A read operation: a function of the state whose result is sent to the caller.
pub struct ReadOp(Box<ReadFn>);

type ReadFn = dyn FnOnce(&View) -> Vec<u8> + Send;

impl ReadOp {
    /// Creates a read operation. `read` runs on the writer thread and must be short.
    pub fn new(read: impl FnOnce(&View) -> Vec<u8> + Send + 'static) -> Self {
        Self(Box::new(read))
    }

    /// Runs the function. A panic gives an empty result, so that the store survives.
    pub(super) fn read(self, view: &View) -> Vec<u8> {
        let read = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| (self.0)(view)));
        read.unwrap_or_else(|_| {
            tracing::error!("a read operation of the store panicked");
            Vec::new()
        })
    }
}

impl fmt::Debug for ReadOp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ReadOp")
    }
}

/// A read-modify-write transaction: a function that reads the state and returns the commands to
/// execute. No other write comes between. The log records the resulting changes, not the function.
pub struct Transaction {
    decide: Box<TransactionFn>,
    /// The size of the data that the function holds.
    bytes: usize,
}

type TransactionFn = dyn FnOnce(&View) -> Option<TransactionDecision> + Send;

/// What a transaction has decided.
pub(super) struct TransactionDecision {
    pub(super) commands: Vec<Command>,
    /// The answer for the caller.
    pub(super) answer: Option<Vec<u8>>,
}

impl Transaction {
    /// Creates a transaction. `decide` returns the commands, or `None` to abort the whole commit
    /// ([`CommandError::Declined`]). It runs on the writer thread and must be short.
    pub fn new(decide: impl FnOnce(&View) -> Option<Vec<Command>> + Send + 'static) -> Self {
        let decide = |view: &View| Some(TransactionDecision { commands: decide(view)?, answer: None });
        Self { decide: Box::new(decide), bytes: 0 }
    }

    /// Creates a transaction whose function returns the commands and an answer for the caller.
    /// `bytes` is the size of the data that the function holds while it waits in the queue.
    pub fn with_answer(
        bytes: usize,
        decide: impl FnOnce(&View) -> (Vec<Command>, Vec<u8>) + Send + 'static,
    ) -> Self {
        let decide = |view: &View| {
            let (commands, answer) = decide(view);
            Some(TransactionDecision { commands, answer: Some(answer) })
        };
        Self { decide: Box::new(decide), bytes }
    }

    /// Declares the size of the data that the function holds while it waits in the queue.
    #[must_use]
    pub fn holding(self, bytes: usize) -> Self {
        Self { bytes, ..self }
    }

    /// Returns the size of the data that the function holds.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Runs the function. A panic aborts the commit, so that the store survives.
    pub(super) fn decide(self, view: &View) -> Result<TransactionDecision, CommandError> {
        let decided = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| (self.decide)(view)));
        let decided = decided.unwrap_or_else(|_| {
            tracing::error!("a transaction of the store panicked");
            None
        });
        decided.ok_or(CommandError::Declined)
    }
}

impl fmt::Debug for Transaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Transaction")
    }
}
