//! The answers of `universe:operate` and `universe:batch`.

use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value as Json;

use super::Performance;
use universes::UniverseId;

answers! {
    /// An operation that was run.
    UniverseOperated {
        operation_id: String,
        operation: String,
        /// Its shape depends on the operation.
        result: Json,
        performance: Performance,
        metadata: OperationMetadata,
    }
    OperationMetadata {
        #[schemars(with = "String")]
        universe_id: UniverseId,
        /// When it ended, in milliseconds since the Unix epoch.
        timestamp: u64,
        /// The number of operations of the universe so far.
        operation_index: u64,
    }
    /// Operations that were run in order.
    UniverseBatchDone {
        batch_id: String,
        operations: usize,
        results: Vec<BatchOperationResult>,
        performance: Performance,
    }
}

/// The outcome of one operation of a batch.
#[derive(Serialize, JsonSchema)]
#[serde(untagged)]
pub(crate) enum BatchOperationResult {
    /// `success` is true.
    Done { success: bool, data: UniverseOperated },
    /// `success` is false.
    Failed { success: bool, error: String, code: String, details: Json },
}
