//! Sends the outcome of a job to the server: an acknowledgement, or a failure.

use serde_json::Value;

use super::super::handlers::{HandlerError, HandlerOutput};
use super::call;
use crate::api::{self, HeldLease, JobsAckParams, JobsNackParams};
use client::{Client, ClientError};

/// Makes the call that the handler has asked for, if any, and reports the outcome. An answered call
/// becomes the result in `done`, so that it is not made again if the report has to be repeated.
pub(super) async fn send_outcome(
    peer: &mut Client,
    HeldLease { id, lease_token }: HeldLease,
    done: &mut Result<HandlerOutput, HandlerError>,
) -> Result<Value, ClientError> {
    let nack = |reason, permanent| {
        let params = JobsNackParams { id, lease_token, reason: Some(reason), permanent, delay_ms: None };
        api::JOBS_NACK.with(&params).untyped()
    };
    let output = match done {
        Ok(output) => output,
        Err(error) => return call(peer, nack(error.reason.clone(), error.permanent)).await,
    };
    if let Some((method, payload)) = &output.call {
        match peer.request(method, payload).await {
            Ok(result) => (output.result, output.call) = (result, None),
            Err(ClientError::Failed(failure)) => return call(peer, nack(failure.to_string(), false)).await,
            Err(error) => return Err(error),
        }
    }
    let (result, effects) = (Some(output.result.clone()), output.effects.clone());
    call(peer, api::JOBS_ACK.with(&JobsAckParams { id, lease_token, result, effects }).untyped()).await
}
