//! The handle of a running server.

mod leader;

use std::net::SocketAddr;
use std::sync::Arc;

use actix_server::ServerHandle;
use futures_util::future::BoxFuture;
use serde::Serialize;
use tokio::task::JoinHandle;

use super::domain::ServerDomain;
use super::listening::Listening;
use super::shutdown::{self, DrainOutcome};
use super::storage::Storage;
use super::workers::JobWorkers;
use crate::config::RunningConfig;
use crate::gateway::{
    ConsolePort, ForwardedConnections, GatewayServer, GatewayState, MetricsPort, MountedRoutes,
    workers_started,
};
use accounts::{Accounts, KeyRing};
use hub::{Hub, PublishError, PublishReceipt, PublishRequest};
use jobs::JobQueue;
use listener::ListenError;
use protocol::{CloseCode, Payload};
use redis::AtlasPort;
use session::dispatch::{DynamicMethods, RateLimiter, TopicHandlers};
use session::{DrainPhase, EarlierRequests, Listeners, Starlings};
use store::Store;
use telemetry::Metrics;
use universes::Universes;

/// A running server. Stop it with [`RunningServer::drain`] or [`RunningServer::stop`]; dropping it
/// does not.
#[derive(Debug)]
pub struct RunningServer {
    gateway: GatewayState,
    config: RunningConfig,
    address: SocketAddr,
    handle: ServerHandle,
    server: JoinHandle<std::io::Result<()>>,
    port: Option<AtlasPort>,
    console: Option<ConsolePort>,
    storage: Storage,
    domain: ServerDomain,
    workers: JobWorkers,
    /// On the leader of a cluster: clients of the other nodes.
    forwarded: Option<ForwardedConnections>,
    forwarded_console: Option<ForwardedConnections>,
    /// On a leader that is to hand over: the requests from before that.
    earlier_requests: Option<Arc<EarlierRequests>>,
}

impl RunningServer {
    pub(super) fn new(
        Listening { gateway, config, server, port, console }: Listening,
        storage: Storage,
        domain: ServerDomain,
        workers: JobWorkers,
    ) -> Self {
        let GatewayServer { address, handle, server } = server;
        let server = actix_rt::spawn(server);
        Self {
            gateway,
            config,
            address,
            handle,
            server,
            port,
            console,
            storage,
            domain,
            workers,
            forwarded: None,
            forwarded_console: None,
            earlier_requests: None,
        }
    }

    /// Waits until the ports for HTTP have their threads.
    pub(super) async fn workers_started(&self) -> Result<(), ListenError> {
        if let Some(console) = &self.console {
            console.workers_started().await?;
        }
        workers_started(&self.handle, &self.server).await
    }

    /// The address of the HTTP and WebSocket listener.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The base URL for HTTP, such as `http://127.0.0.1:8080`.
    pub fn http_url(&self) -> String {
        format!(
            "{}://{}",
            if self.gateway.options.get().tls.enabled() { "https" } else { "http" },
            self.address
        )
    }

    /// The URL for WebSocket connections, such as `ws://127.0.0.1:8080/ws`.
    pub fn ws_url(&self) -> String {
        format!(
            "{}://{}/ws",
            if self.gateway.options.get().tls.enabled() { "wss" } else { "ws" },
            self.address
        )
    }

    /// The address of the port for metrics alone, if it is enabled.
    pub fn metrics_address(&self) -> Option<SocketAddr> {
        self.storage.metrics_port.as_ref().map(MetricsPort::address)
    }

    /// The address of the store's TCP port, if it is enabled.
    pub fn atlas_address(&self) -> Option<SocketAddr> {
        self.port.as_ref().map(AtlasPort::address)
    }

    /// The address of the console's own port, if it has one.
    pub fn console_address(&self) -> Option<SocketAddr> {
        self.console.as_ref().map(ConsolePort::address)
    }

    /// The addresses of the reverse proxy: HTTP, then HTTPS. Empty if it is disabled.
    pub fn proxy_addresses(&self) -> &[SocketAddr] {
        self.domain.proxy.as_ref().map_or(&[], |records| records.proxy().addresses())
    }

    /// The connected clients and their sessions.
    pub fn starlings(&self) -> &Starlings {
        &self.gateway.starlings
    }

    /// Adds and removes methods while the server runs.
    ///
    /// Those of [`super::HeliosBuilder`] are found a little faster and stay for good.
    pub fn methods(&self) -> &DynamicMethods {
        self.gateway.shared.registry.dynamic()
    }

    /// Adds and removes handlers of notifications from clients while the server runs.
    pub fn topic_handlers(&self) -> &TopicHandlers {
        self.gateway.shared.registry.topics()
    }

    /// All routes of this server, for an actix-web application of the program: `App::service`.
    pub fn routes(&self) -> MountedRoutes {
        MountedRoutes(self.gateway.clone())
    }

    /// Adds and removes listeners while the server runs: for the events of sessions, and for frames
    /// outside the protocol.
    pub fn listeners(&self) -> &Listeners {
        &self.gateway.shared.hooks.listeners
    }

    /// The key-value store.
    pub fn store(&self) -> &Store {
        &self.gateway.store
    }

    /// The universes, if they are enabled.
    pub fn universes(&self) -> Option<&Universes> {
        self.domain.universes.as_ref()
    }

    /// The job queue, if it is enabled.
    pub fn queue(&self) -> Option<&JobQueue> {
        self.domain.queue.as_ref()
    }

    /// The pub/sub hub with all topics.
    pub fn hub(&self) -> &Hub {
        &self.gateway.shared.hub
    }

    /// Publishes on a topic, without a permission check. Returns once the message is queued for
    /// every subscriber and, if the topic has a durable history, flushed to disk.
    ///
    /// # Errors
    /// If the namespace of the topic is not configured, the data cannot be serialized or is too
    /// large, or the durable history cannot be written.
    pub async fn publish<T: Serialize + ?Sized>(
        &self,
        topic: &str,
        data: &T,
    ) -> Result<PublishReceipt, PublishError> {
        let data = Payload::json(data).map_err(PublishError::Data)?;
        self.hub().publish(PublishRequest::new(topic, data)).await
    }

    /// The configuration, which can change while the server runs.
    pub fn config(&self) -> &RunningConfig {
        &self.config
    }

    /// The accounts, if they are enabled.
    pub fn accounts(&self) -> Option<&Accounts> {
        self.storage.accounts.as_ref()
    }

    /// The rate limits.
    pub fn limits(&self) -> &RateLimiter {
        self.gateway.shared.registry.limits()
    }

    /// The keys that sign tokens.
    pub fn tokens(&self) -> &KeyRing {
        &self.storage.tokens
    }

    /// The metrics.
    pub fn metrics(&self) -> &Arc<Metrics> {
        &self.gateway.shared.metrics
    }

    /// Completes when the server cannot continue: the connection manager, the store or the
    /// universes have failed.
    pub async fn broken(&self) {
        let universes = async {
            match &self.domain.universes {
                Some(universes) => universes.ended().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = self.gateway.starlings.gone() => {}
            () = self.gateway.store.ended() => {}
            () = universes => {}
        }
    }

    /// Shuts down gracefully: refuses new connections, finishes running requests, notifies the
    /// clients and closes their connections.
    pub fn drain(self) -> BoxFuture<'static, DrainOutcome> {
        // Boxed: see `HeliosBuilder::start`.
        Box::pin(async move {
            if let Some(queue) = &self.domain.queue {
                queue.drain();
            }
            // At the same time: the proxy may lead to this server.
            let proxy = async {
                if let Some(records) = &self.domain.proxy {
                    records.proxy().drain().await;
                }
            };
            let gateway = async {
                if self.domain.proxy.is_some() {
                    // The proxy's last requests may still be on their way to this server.
                    tokio::time::sleep(2 * listener::HANDSHAKE_WAIT).await;
                }
                shutdown::drain(&self.gateway).await
            };
            let (drained, ()) = tokio::join!(gateway, proxy);
            self.stop().await;
            drained
        })
    }

    /// Stops without waiting for requests. Afterwards, its ports and its data directory are free
    /// for another server.
    pub fn stop(mut self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            self.stop_work().await;
            // Before the topics end. Otherwise it stays open: `hooks.closed` may need it.
            if let Some(port) = self.port.as_ref().filter(|port| port.has_topics()) {
                port.drain().await;
            }
            // Before the HTTP workers end: their unfinished requests must not look answered.
            self.gateway.starlings.close_all(CloseCode::Restart, "the server restarts");
            self.gateway.starlings.stop_receiving().await;
            self.gateway.starlings.persist_or_end_all().await;
            self.gateway.shared.hub.close();
            // Not the graceful stop of the HTTP server: it looks only once a second, and on a
            // cluster all clients wait.
            self.handle.pause().await;
            tokio::join!(
                self.gateway.close_idle_connections(),
                shutdown::finish_reports(&self.gateway, || false)
            );
            self.handle.stop(false).await;
            if let Ok(Err(error)) = self.server.await {
                tracing::error!(%error, "the server ended with an error");
            }
            drop(self.port);
            if let Some(console) = self.console {
                console.close().await;
            }
            self.domain.close().await;
            self.storage.close().await;
        })
    }

    /// Refuses requests, and stops the job workers.
    async fn stop_work(&mut self) {
        // Event streams end.
        self.gateway.shared.drain(DrainPhase::Refusing);
        if let Some(queue) = &self.domain.queue {
            queue.drain();
        }
        self.workers.stop().await;
        if self.gateway.shared.in_flight.get() > 0 {
            // Unfinished requests may still commit publications.
            self.gateway.shared.hub.forward_durable_gap();
        }
    }
}
