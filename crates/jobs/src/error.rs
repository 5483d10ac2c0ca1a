//! Errors of the job queue.

use super::ids::JobId;
use super::job::Status;
use store::{CommandError, StoreError};

/// Why an operation was refused. It has changed nothing then.
#[derive(Clone, Debug, thiserror::Error)]
pub enum QueueError {
    /// A value of the request is invalid.
    #[error("/{place}: {text}")]
    Invalid {
        /// The name of the member.
        place: &'static str,
        /// What is wrong with it.
        text: String,
    },
    /// A payload or result is too long.
    #[error("the {what} has {bytes} bytes, and may have at most {limit}")]
    TooLarge {
        /// Which value.
        what: &'static str,
        /// Its length.
        bytes: usize,
        /// The highest length.
        limit: usize,
    },
    /// The queue is full.
    #[error("the job queue is full ({limit} jobs waiting)")]
    Full {
        /// How many jobs may wait.
        limit: usize,
    },
    /// The owner has used up its share of the queue.
    #[error("your account has {limit} waiting jobs, which is its share of the queue")]
    ShareFull {
        /// How many jobs of one owner may wait.
        limit: usize,
    },
    /// A job with the same deduplication ID exists, and the request asked to reject duplicates.
    #[error("job {0} has the same dedup id")]
    Duplicate(JobId),
    /// There is no such job.
    #[error("there is no job {0}")]
    NotFound(JobId),
    /// There is no such schedule.
    #[error("there is no schedule \"{0}\"")]
    NoSchedule(String),
    /// The limit of schedules is reached.
    #[error("there are {limit} schedules, and no more are allowed")]
    TooManySchedules {
        /// How many schedules are allowed.
        limit: usize,
    },
    /// The lease has expired, or the token is not that of the current lease.
    #[error("the lease of job {0} has expired, or another worker holds it")]
    LeaseLost(JobId),
    /// The status of the job does not allow the operation.
    #[error("job {id} is {status}, so it cannot be {done}")]
    Status {
        /// The job.
        id: JobId,
        /// Its status.
        status: Status,
        /// The operation, as a participle.
        done: &'static str,
    },
    /// Another caller uses this worker name.
    #[error("another caller works as \"{0}\": choose another worker name")]
    WorkerTaken(String),
    /// The same caller has registered this worker name again since.
    #[error("the worker \"{0}\" has a newer registration: give each worker a name of its own")]
    WorkerSuperseded(String),
    /// The store cannot write.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The store rejects a command.
    #[error(transparent)]
    Refused(#[from] CommandError),
    /// The queue is closed.
    #[error("the queue is closed")]
    Closed,
}

/// Refuses JSON that would make the answers that contain it too deep to be parsed.
pub(super) fn check_depth(place: &'static str, json: &str) -> Result<(), QueueError> {
    if base::is_json_too_deep(json) {
        let text = format!("is nested more than {} levels deep", base::JSON_DEPTH_MAX);
        return Err(QueueError::Invalid { place, text });
    }
    Ok(())
}
