//! `universe:batch`: several operations in one request.

use std::time::Instant;

use serde_json::Value as Json;

use super::operate::operate;
use super::{UniverseDeps, shapes};
use crate::api::{BatchOperationResult, UniverseBatchDone, UniverseBatchParams};
use session::dispatch::{Context, MethodError};

/// The maximum number of operations in one batch.
const BATCH_MAX: usize = 1_000;

pub(super) async fn batch(
    ctx: Context,
    deps: UniverseDeps,
    params: UniverseBatchParams,
) -> Result<UniverseBatchDone, MethodError> {
    let began = Instant::now();
    let count = params.operations.len();
    if count > BATCH_MAX {
        return Err(MethodError::invalid([format!("/operations: at most {BATCH_MAX}, not {count}")]));
    }
    let mut results = Vec::with_capacity(count);
    for operation in params.operations {
        ctx.check_deadline()?;
        let parse = |()| serde_json::from_value(operation).map_err(|error| MethodError::invalid([error]));
        let done = match ctx.recheck_rights().and_then(parse) {
            Ok(operation) => operate(ctx.clone(), deps.clone(), operation).await,
            Err(error) => Err(error),
        };
        results.push(match done {
            Ok(data) => BatchOperationResult::Done { success: true, data },
            Err(error) => {
                let details: Json =
                    error.as_failure().details.and_then(|it| it.read().ok()).unwrap_or_default();
                let (code, message) = (error.code().to_owned(), error.message().to_owned());
                BatchOperationResult::Failed { success: false, error: message, code, details }
            }
        });
    }
    deps.universes.count_batch(count);
    let (batch_id, performance) = (uuid::Uuid::new_v4().to_string(), shapes::performance(began.elapsed()));
    Ok(UniverseBatchDone { batch_id, operations: count, results, performance })
}
