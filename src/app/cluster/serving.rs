//! The graceful shutdown of a node and the leadership transfer: its clients move to the others.

use std::sync::Arc;
use std::time::Duration;

use ::cluster::{ClusterNode, Relay};
use tokio::time::sleep;

use super::client_ports::Clients;
use super::leading::{HandoverCause, LOOK, Leading};
use crate::adapters::LeaderTenure;
use crate::gateway::GatewayOptions;
use session::Leadership;

/// How long clients of a lost leader that stops have to read their last answers.
const LAST_WORDS: Duration = Duration::from_secs(1);

/// How a node serves its clients when it is asked to stop.
pub(super) enum Serving {
    Follower(Clients),
    Leader(Leading, Arc<LeaderTenure>),
}

impl Serving {
    /// Completes when the clients have moved, or were disconnected.
    pub(super) async fn drain(self, node: &ClusterNode, options: GatewayOptions) {
        match self {
            Self::Follower(clients) => clients.drain(options).await,
            Self::Leader(mut server, tenure) => {
                if step_down(&node.relay(), (&server, &tenure), HandoverCause::Stop, node.hand_over()).await {
                    server.ended().await;
                }
            }
        }
    }
}

/// Lets another node lead by `transfer`. The server keeps the sockets of its clients until they are
/// there, and then ends. Returns `false` if it has lost its tenure before.
pub(super) async fn step_down(
    relay: &Relay,
    (server, tenure): (&Leading, &LeaderTenure),
    cause: HandoverCause,
    transfer: impl Future<Output = ()>,
) -> bool {
    let _bypass = relay.bypass_write_stall();
    tokio::select! {
        () = async { server.hand_over(cause, relay.client_urls().await).await } => {}
        () = lost(tenure) => {
            tracing::warn!("the leader has lost its majority while it handed over: unfinished requests are lost");
            server.abandon();
            return false;
        }
    }
    // No earlier: should this node fail while requests finish, the followers must drop its
    // connections at once.
    relay.announce_handover().await;
    transfer.await;
    if relay.leads() {
        server.abandon();
    }
    true
}

/// Completes a moment after this node has lost a tenure: nothing can be written then.
async fn lost(tenure: &LeaderTenure) {
    end_of(tenure).await;
    sleep(LAST_WORDS).await;
}

/// Completes when a tenure is over.
pub(super) async fn end_of(tenure: &LeaderTenure) {
    while !tenure.is_over() {
        sleep(LOOK).await;
    }
}
