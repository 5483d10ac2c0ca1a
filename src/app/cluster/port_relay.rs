//! The cluster, as the port of the store sees it.

use std::io;
use std::net::SocketAddr;

use ::cluster::reports::{ClusterPeer, ClusterStatus};
use ::cluster::{AdminRequest, Administrator, ClientPort, ClusterNode, Relay};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use listener::PendingConnections;
use redis::{AtlasOptions, ClientRelay, ClientStream, Forwarding, PeerRequest};
use serde::de::IgnoredAny;
use serde_json::{Value as Json, json};
use tokio_util::sync::CancellationToken;

/// Takes Redis clients to the leader, and looks after its nodes for them.
#[derive(Clone, Debug)]
pub(crate) struct PortRelay {
    relay: Relay,
    administrator: Administrator,
    lingering: PendingConnections,
}

impl PortRelay {
    pub(crate) fn new(node: &ClusterNode, options: &AtlasOptions) -> Self {
        let lingering = PendingConnections::for_closes(options.connections_max);
        Self { relay: node.relay(), administrator: node.administrator(), lingering }
    }

    pub(crate) fn departures(&self) -> tokio::sync::broadcast::Receiver<::cluster::Departure> {
        self.relay.departures()
    }
}

impl ClientRelay for PortRelay {
    fn serves_here(&self) -> bool {
        self.relay.serves_here()
    }

    fn forward<'a>(
        &'a self,
        client: Box<dyn ClientStream>,
        address: SocketAddr,
        closing: &'a CancellationToken,
    ) -> Forwarding<'a> {
        let refusal = |error: &io::Error, _: &[u8]| cluster_down(error);
        self.relay.forward((client, address), (ClientPort::Store, &self.lingering), closing, refusal).boxed()
    }

    fn peers(&self, request: PeerRequest) -> BoxFuture<'_, Result<Json, String>> {
        let run = async move |request| {
            self.administrator.run::<IgnoredAny>(None, request).await.map_err(|error| error.to_string())
        };
        async move {
            match request {
                PeerRequest::List => {}
                PeerRequest::Add { name, address } => {
                    run(AdminRequest::Add { node: Some(name), address }).await?;
                }
                PeerRequest::Remove { name } => {
                    run(AdminRequest::Remove { node: name }).await?;
                }
            }
            Ok(peers(&self.administrator.status()))
        }
        .boxed()
    }
}

/// What a Redis client gets if the cluster has no leader.
pub(super) fn cluster_down(error: &io::Error) -> String {
    format!("-CLUSTERDOWN {error}; try again\r\n")
}

/// For each node its address and its part in the cluster.
fn peers(status: &ClusterStatus) -> Json {
    let state = |peer: &ClusterPeer| match (peer.leads, peer.votes) {
        (true, _) => "leader",
        (false, true) => "follower",
        (false, false) => "learner",
    };
    let peer =
        |peer: &ClusterPeer| (peer.name.clone(), json!({ "address": peer.address, "state": state(peer) }));
    status.peers.iter().map(peer).collect()
}
