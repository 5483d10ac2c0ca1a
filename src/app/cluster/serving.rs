//! The graceful shutdown of a node: its clients move to the others.

use std::time::Duration;

use ::cluster::{ClusterNode, Relay};
use store::Tenure;
use tokio::time::sleep;

use super::client_ports::Clients;
use super::leading::{LOOK, Leading};
use crate::gateway::GatewayOptions;

/// How long clients of a lost leader that stops have to read their last answers.
const LAST_WORDS: Duration = Duration::from_secs(1);

/// How a node serves its clients when it is asked to stop.
pub(super) enum Serving {
    Follower(Clients),
    Leader(Leading, Tenure),
}

impl Serving {
    /// Completes when the clients have moved, or were disconnected.
    pub(super) async fn drain(self, node: &ClusterNode, options: GatewayOptions) {
        match self {
            Self::Follower(clients) => clients.drain(options).await,
            Self::Leader(server, tenure) => step_down(node, server, tenure).await,
        }
    }
}

/// Lets another node lead, and keeps the sockets of the clients until they are there.
async fn step_down(node: &ClusterNode, mut server: Leading, tenure: Tenure) {
    let relay = node.relay();
    tokio::select! {
        () = server.hand_over() => {}
        () = lost(&relay, tenure) => {
            return tracing::warn!("the node stops without a majority: unfinished requests are lost");
        }
    }
    // No earlier: should this node fail while requests finish, the followers must drop its connections at once.
    relay.announce_handover().await;
    node.hand_over().await;
    match relay.leads() {
        true => server.abandon().await,
        false => server.ended().await,
    }
}

/// Completes a moment after this node has lost a tenure: nothing can be written then.
async fn lost(relay: &Relay, tenure: Tenure) {
    while relay.tenure() == Some(tenure) {
        sleep(LOOK).await;
    }
    sleep(LAST_WORDS).await;
}
