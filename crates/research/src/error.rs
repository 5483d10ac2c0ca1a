//! Errors of the research workspace.

use accounts::StoreFailure;
use jobs::{JobFailure, QueueError};
use store::StoreError;
use tokio::task::JoinError;

use crate::domains::UnknownDomain;
use crate::problems::FormatError;

/// Why an operation failed.
#[derive(Debug, thiserror::Error)]
pub enum ResearchError {
    /// There is no such record, or the caller may not know of it.
    #[error("there is no {0} {1}")]
    NotFound(&'static str, String),
    /// A parameter is invalid.
    #[error("/{field}: {problem}")]
    Invalid {
        /// The parameter.
        field: &'static str,
        /// What is wrong with it.
        problem: String,
    },
    /// The caller may see it, and not do this.
    #[error("{0}")]
    Denied(String),
    /// The caller is anonymous, and this belongs to somebody.
    #[error("log in first: this belongs to a user")]
    Anonymous,
    /// It contradicts what is there.
    #[error("{0}")]
    Conflict(String),
    /// There is no room for more.
    #[error("{0}")]
    Full(String),
    /// A stored record cannot be read.
    #[error("the {0} {1} is damaged, or encrypted with a key that is missing (research.keys)")]
    Damaged(&'static str, String),
    /// The jobs that do the work are not available.
    #[error("this needs the job queue: jobs.enabled is false")]
    NoJobs,
    /// The queue has refused the job.
    #[error(transparent)]
    Queue(#[from] QueueError),
    /// The store has failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl ResearchError {
    /// An invalid parameter.
    pub(crate) fn invalid(field: &'static str, problem: impl ToString) -> Self {
        Self::Invalid { field, problem: problem.to_string() }
    }
}

impl From<StoreFailure> for ResearchError {
    fn from(StoreFailure(error): StoreFailure) -> Self {
        Self::Store(error)
    }
}

impl From<JoinError> for ResearchError {
    fn from(_: JoinError) -> Self {
        Self::Conflict("the computation was interrupted".to_owned())
    }
}

impl From<UnknownDomain> for ResearchError {
    fn from(error: UnknownDomain) -> Self {
        Self::invalid("domain", error)
    }
}

impl From<FormatError> for ResearchError {
    fn from(error: FormatError) -> Self {
        Self::invalid("text", error)
    }
}

/// The record of a job, or `None` if it was deleted. One that cannot be read fails the attempt: the
/// next server may have its key.
pub(crate) fn existing<T>(read: Result<T, ResearchError>) -> Result<Option<T>, JobFailure> {
    match read {
        Err(error @ ResearchError::Damaged(..)) => Err(JobFailure::retry(error.to_string())),
        read => Ok(read.ok()),
    }
}
