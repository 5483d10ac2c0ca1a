//! Batch requests: several operations of one kind, each independent of the others and with a result
//! of its own.

use std::future::Future;

use super::super::errors;
use crate::api::{BatchPartFailure, EachAnswer, JobFailed};
use jobs::QueueError;
use protocol::ErrorCode;
use session::dispatch::MethodError;

/// The highest number of operations in one request.
const BATCH_MAX: usize = 1_000;

/// Checks the number of operations.
pub(super) fn check(at: &str, count: usize) -> Result<(), MethodError> {
    match count {
        1..=BATCH_MAX => Ok(()),
        _ => Err(MethodError::invalid([format!("{at}: must have from 1 to {BATCH_MAX} items, not {count}")])),
    }
}

/// Runs all valid operations together. The results come in the order of the request.
pub(super) async fn each<A, B, Done>(
    asked: Vec<Result<A, MethodError>>,
    run: impl FnOnce(Vec<A>) -> Done,
) -> Vec<Result<B, MethodError>>
where
    Done: Future<Output = Vec<Result<B, QueueError>>>,
{
    let mut fitting = Vec::with_capacity(asked.len());
    let refused = asked.into_iter().map(|it| it.map(|it| fitting.push(it)).err());
    let refused: Vec<Option<MethodError>> = refused.collect();
    let mut done = run(fitting).await.into_iter();
    let mut next = || match done.next() {
        Some(done) => done.map_err(|error| errors::queue(&error)),
        None => Err(ErrorCode::InternalError.into()),
    };
    refused.into_iter().map(|refused| refused.map_or_else(&mut next, Err)).collect()
}

/// The results, with errors in place of failed operations.
pub(super) fn answer<B, T>(done: Vec<Result<B, MethodError>>, shape: impl Fn(B) -> T) -> Vec<EachAnswer<T>> {
    let failed = |error: MethodError| {
        let failure = error.as_failure();
        let (code, message) = (failure.code.into_owned(), failure.message.into_owned());
        let details = failure.details.and_then(|details| details.read().ok()).unwrap_or_default();
        EachAnswer::Failed(JobFailed { error: BatchPartFailure { code, message, details } })
    };
    done.into_iter().map(|done| done.map_or_else(failed, |done| EachAnswer::Done(shape(done)))).collect()
}
