//! Rate limits that the nodes of a cluster share. The leader has all buckets, and read replicas
//! take their tokens there, in batches.

use std::io;

use cluster::{LeaderChannel, NodeCall};
use session::dispatch::{RateLimitCharge, RateLimitResult, RateLimiter};
use tokio::sync::mpsc;

/// Answers read replicas while this server runs.
pub(crate) async fn serve_rate_limits(limits: RateLimiter, mut calls: mpsc::Receiver<NodeCall>) {
    let answer = |request: &[u8]| {
        let charges: Vec<RateLimitCharge> = serde_json::from_slice(request)?;
        serde_json::to_vec(&Vec::from_iter(charges.iter().map(|charge| limits.take_charge(charge))))
    };
    while let Some(NodeCall { request, reply }) = calls.recv().await {
        // A replica that has given up asks again, and pays twice.
        drop(reply.send(answer(&request).map_err(|error| error.to_string())));
    }
}

/// Takes tokens from the buckets of the leader. Returns a result for each charge.
pub(crate) async fn take_on_leader(
    leader: &mut LeaderChannel,
    charges: &[RateLimitCharge],
) -> io::Result<Vec<RateLimitResult>> {
    Ok(serde_json::from_slice(&leader.call(serde_json::to_vec(charges)?).await?)?)
}
