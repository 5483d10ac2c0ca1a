//! The port of a node that runs the store alone. Its leader drains it before each handover.

use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use ::cluster::{ClientPort, ClusterNode, FollowerWrites, Forwarded};
use listener::{ListenError, ListeningSocket};
use plugins::Plugins;
use redis::{AtlasPort, AtlasSocket};
use store::Keyspace;
use tokio::sync::mpsc;

use super::port_relay::PortRelay;
use crate::config::Config;

/// How long a handover waits for running commands. With a stalled disk they may never end.
const DRAIN_MAX: Duration = Duration::from_secs(2);

/// The open port, and what it takes to open it again.
pub(crate) struct StorePort<'a> {
    port: AtlasPort,
    node: &'a ClusterNode,
    /// During a transfer, new clients wait in its backlog.
    socket: ListeningSocket,
    config: &'a Config,
    plugins: Plugins,
}

impl<'a> StorePort<'a> {
    pub(crate) fn open(
        node: &'a ClusterNode,
        socket: ListeningSocket,
        config: &'a Config,
        plugins: &Plugins,
    ) -> Result<Self, ListenError> {
        let relay = Arc::new(PortRelay::new(node, &config.atlas));
        let own = AtlasSocket::new(socket.try_clone()?).in_cluster(relay).with_plugins(plugins);
        let port = AtlasPort::open(own, &node.store(), &config.atlas, None, Keyspace::Everything)?;
        Ok(Self { port, node, socket, config, plugins: plugins.clone() })
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.port.address()
    }

    /// Serves its own and the `forwarded` clients until `stop`, and then hands leadership over.
    ///
    /// # Errors
    /// If the port cannot be opened again after a transfer.
    pub(crate) async fn serve(
        mut self,
        mut forwarded: mpsc::Receiver<Forwarded>,
        stop: impl Future<Output = ()>,
    ) -> Result<(), ListenError> {
        let (mut transfers, mut stop) = (self.node.store_transfer_requests(), pin!(stop));
        if self.config.cluster.writes == FollowerWrites::Refuse {
            // Clients stay connected to a former leader, which redirects their writes.
            transfers.close();
        }
        loop {
            tokio::select! {
                Some(Forwarded { stream, client, port, .. }) = forwarded.recv() => match port {
                    ClientPort::Store => self.port.serve(Box::new(stream), client),
                    _ => tracing::error!("a web client is refused: other nodes run helios serve, and their leader helios atlas"),
                },
                Some(transfer) = transfers.recv() => {
                    transfer.hold_clients();
                    drain(&self.port, self.node).await;
                    // Those that came too late connect again.
                    while forwarded.try_recv().is_ok() {}
                    transfer.proceed().await;
                    self = self.reopen()?;
                }
                () = &mut stop => break,
            }
        }
        self.node.relay().begin_drain();
        // Other nodes keep their new clients until there is another leader.
        drop((forwarded, transfers, self.socket));
        drain(&self.port, self.node).await;
        self.node.hand_over().await;
        Ok(())
    }

    fn reopen(self) -> Result<Self, ListenError> {
        let next = Self::open(self.node, self.socket, self.config, &self.plugins)?;
        next.port.inherit_config(&self.port);
        // It waits for clients that read their last answers slowly.
        tokio::task::spawn_blocking(move || drop(self.port));
        Ok(next)
    }
}

/// Finishes the commands that have begun, and has the followers pass on their answers.
async fn drain(port: &AtlasPort, node: &ClusterNode) {
    let _bypass = node.relay().bypass_write_stall();
    if tokio::time::timeout(DRAIN_MAX, port.drain()).await.is_err() {
        tracing::warn!("the drain ended before all commands were done");
    }
    if node.relay().leads() {
        node.relay().announce_handover().await;
    }
}
