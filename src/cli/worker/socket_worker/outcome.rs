//! The outcome of a job: an acknowledgement, or a failure.

use serde_json::Value;
use tokio::sync::Mutex;

use super::super::handlers::{HandlerError, HandlerOutput};
use super::call;
use crate::api::{self, HeldLease, JobsAckParams, JobsNackParams};
use crate::cli::error_chain::with_causes;
use crate::cli::server::{RECONNECT_AFTER, ServerArgs};
use client::{Client, ClientError};

/// The characters of a reason that are sent. The server keeps fewer, and one that quotes a payload
/// may not fit into a message.
const REASON_MAX: usize = 4_096;

/// Makes the call that the handler has asked for, if any. It may take long, so it has a connection
/// of its own: leases are renewed meanwhile.
pub(super) async fn make_call(
    server: &ServerArgs,
    output: HandlerOutput,
) -> Result<HandlerOutput, HandlerError> {
    let Some((method, payload)) = &output.call else { return Ok(output) };
    // The server refuses a second benchmark while one runs.
    static CALLING: Mutex<()> = Mutex::const_new(());
    let _calling = CALLING.lock().await;
    let mut connected = server.connect_with_heartbeat(RECONNECT_AFTER).await.ok();
    loop {
        let mut peer = match connected.take() {
            Some(peer) => peer,
            None => server.reconnect().await.map_err(|error| HandlerError::retryable(with_causes(&error)))?,
        };
        let answer = peer.request(method, payload).await;
        _ = peer.close().await;
        match answer {
            Ok(result) => return Ok(HandlerOutput { result, ..output }),
            Err(error @ (ClientError::Failed(_) | ClientError::Encode(_) | ClientError::Payload(_))) => {
                return Err(HandlerError::retryable(error));
            }
            Err(error) => err!("the connection is lost: {error}"),
        }
    }
}

/// Reports the outcome.
pub(super) async fn send_outcome(
    peer: &mut Client,
    HeldLease { id, lease_token }: HeldLease,
    done: &Result<HandlerOutput, HandlerError>,
) -> Result<Value, ClientError> {
    let request = match done {
        Ok(output) => {
            let (result, effects) = (Some(output.result.clone()), output.effects.clone());
            api::JOBS_ACK.with(&JobsAckParams { id, lease_token, result, effects }).untyped()
        }
        Err(error) => {
            let (reason, permanent) =
                (Some(error.reason.chars().take(REASON_MAX).collect()), error.permanent);
            api::JOBS_NACK
                .with(&JobsNackParams { id, lease_token, reason, permanent, delay_ms: None })
                .untyped()
        }
    };
    call(peer, request).await
}
