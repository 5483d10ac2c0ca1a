//! A server on several nodes. One of them, the leader of the store, serves all clients; the others
//! forward theirs to it. When it fails, another one takes over with everything that the store has,
//! as after a restart: sessions, requests in progress, jobs, accounts, universes, durable topics.
//! Volatile topics come from a standby. Each node can also read universes itself (`read_replica`).

mod arriving;
mod backup_turns;
mod client_ports;
mod connection_limit;
mod leading;
mod node_config;
mod port_relay;
mod read_port;
mod read_replica;
mod serving;
mod store_port;
mod supervisor;

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use ::cluster::{ClusterError, ClusterNode, FollowerWrites, Forwarded};
use futures_util::future::OptionFuture;
use thiserror::Error;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

pub(crate) use self::backup_turns::run_backup_turns;
use self::node_config::NodeConfig;
pub(crate) use self::port_relay::PortRelay;
use self::read_port::ReadPort;
use self::read_replica::ReadReplica;
pub(crate) use self::store_port::StorePort;
use self::supervisor::Supervisor;
use super::builder::HeliosBuilder;
use super::dry_run::dry_run;
use super::start::{ServerSockets, StartError};
use crate::adapters::run_topic_standby;
use crate::config::Config;
use crate::gateway::{MetricsPort, StartingServer};
use listener::{DescriptorReserve, ListenError, ListeningSocket};
use store::{Store, StoreDeps};

/// How long a stop waits for the threads that still use the data directory.
const UNLOCK_WAIT: Duration = Duration::from_secs(5);

/// Makes the server anew whenever this node becomes the leader.
type MakeBuilder = dyn Fn() -> HeliosBuilder + Send + Sync;

/// The sockets of the server, and that of the read port.
type ClientSockets = (ServerSockets, Option<ListeningSocket>);

/// Why a node cannot start, or has stopped.
#[derive(Debug, Error)]
pub enum ClusterServerError {
    /// An option does not work in a cluster.
    #[error("{key}: {text}")]
    Option {
        /// The option.
        key: &'static str,
        /// Why it does not work.
        text: &'static str,
    },
    /// An address cannot be listened on, or TLS cannot be configured.
    #[error(transparent)]
    Listen(#[from] ListenError),
    /// The node cannot start.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// The server of a leader, or the read replica, cannot start.
    #[error("the server cannot start on this node")]
    Start(#[from] StartError),
    /// It cannot go on.
    #[error("the node has stopped: {0}")]
    Stopped(String),
}

/// A node of a cluster that serves clients.
#[derive(Debug)]
pub struct ClusterServer {
    address: SocketAddr,
    atlas_address: Option<SocketAddr>,
    read_address: Option<SocketAddr>,
    node_address: SocketAddr,
    store: Store,
    metrics_port: Option<MetricsPort>,
    reload: watch::Sender<&'static str>,
    stop: CancellationToken,
    /// Cancelled when the lock of the data directory is released.
    unlocked: CancellationToken,
    /// Absent once it has ended.
    supervisor: Option<JoinHandle<Result<(), ClusterServerError>>>,
}

impl ClusterServer {
    /// Joins the cluster that the configuration names, and serves clients: here while this node
    /// leads, otherwise through the leader. `make` builds the server whenever this node becomes the
    /// leader, once now to check it, and once for the `identify` hook of a read port. The reverse
    /// proxy does not run on a cluster.
    ///
    /// # Errors
    /// If an option or a handler is invalid, an address is in use, or files are damaged.
    pub async fn start(
        config: Config,
        make: impl Fn() -> HeliosBuilder + Send + Sync + 'static,
    ) -> Result<Self, ClusterServerError> {
        check_options(&config)?;
        let make: Arc<MakeBuilder> = Arc::new(make);
        // A follower runs no server. It would report ready with options that it cannot lead with,
        // and a rolling restart would spread them to all nodes.
        let make_once = Arc::clone(&make);
        dry_run(&config, move || make_once()).await?;
        let metrics_port = MetricsPort::bind(&config.telemetry)?;
        // A balancer tries another node after a refused connection, but not after a 503. So if
        // probes have their own port, the others are only checked now, and opened after the start.
        check_client_ports(&config)?;
        let early = metrics_port.is_none().then(|| bind_client_ports(&config)).transpose()?;
        let clients = config.atlas.address().map_or_else(String::new, |address| address.to_string());
        let deps = StoreDeps::default();
        let gateway = early.as_ref().map(|(sockets, _)| (&sockets.gateway, &config.gateway));
        let starting = StartingServer::start(deps.metrics.group(), gateway, metrics_port.as_ref())?;
        let (node, forwarded) =
            ClusterNode::start_with_leases(&config.cluster, &config.store, deps, &clients).await?;
        drop(starting);
        let unlocked = node.unlocked();
        let started = Self::serve(config, make, (node, forwarded), early, metrics_port).await;
        if started.is_err() {
            wait_for_unlock(&unlocked).await;
        }
        started
    }

    /// Opens the ports of a node that has started.
    async fn serve(
        config: Config,
        make: Arc<MakeBuilder>,
        (node, forwarded): (ClusterNode, mpsc::Receiver<Forwarded>),
        early: Option<ClientSockets>,
        metrics_port: Option<TcpListener>,
    ) -> Result<Self, ClusterServerError> {
        let (sockets, read_socket) = early.map_or_else(|| bind_client_ports(&config), Ok)?;
        let (address, atlas_address) = sockets.addresses()?;
        let read_address = read_socket.as_ref().map(ListeningSocket::address).transpose()?;
        tokio::spawn(run_topic_standby(node.calls()));
        let open = |listener| {
            MetricsPort::open(listener, &config.gateway, &node.store(), Some(node.administrator()))
        };
        let metrics_port = metrics_port.map(open).transpose()?;
        let backups = run_backup_turns(
            config.backup.clone(),
            node.store(),
            node.administrator(),
            config.cluster.peers.len(),
        );
        let config = NodeConfig::new(config, &node);
        config.watch_drift();
        let (store, node_address, stop) = (node.store(), node.address(), CancellationToken::new());
        let (reload, reloads) = watch::channel("start");
        let open =
            |socket| ReadPort::open(socket, ReadReplica::new(&config, &node), Arc::clone(&make), &stop);
        let read_port = OptionFuture::from(read_socket.map(open)).await.transpose()?;
        // Only now: after a failed start, the task would keep the data directory locked.
        tokio::spawn(backups);
        let unlocked = node.unlocked();
        let supervisor = Supervisor { node, sockets, read_port, config, make, stop: stop.clone() };
        let supervisor = Some(tokio::spawn(supervisor.run(forwarded, reloads)));
        Ok(Self {
            address,
            atlas_address,
            read_address,
            node_address,
            store,
            metrics_port,
            reload,
            stop,
            unlocked,
            supervisor,
        })
    }

    /// The address for HTTP and WebSocket.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The address of the store's TCP port, if it is enabled.
    pub fn atlas_address(&self) -> Option<SocketAddr> {
        self.atlas_address
    }

    /// The address of the read port (`cluster.read_listen`), if it is enabled.
    pub fn read_address(&self) -> Option<SocketAddr> {
        self.read_address
    }

    /// The address for other nodes.
    pub fn node_address(&self) -> SocketAddr {
        self.node_address
    }

    /// The address of the port for metrics, if it is enabled.
    pub fn metrics_address(&self) -> Option<SocketAddr> {
        self.metrics_port.as_ref().map(MetricsPort::address)
    }

    /// The store, with what this node has applied.
    pub fn store(&self) -> &Store {
        &self.store
    }

    /// Makes the node read its configuration again. That of a follower counts on its read port and
    /// when it leads. `source` is why, such as "signal".
    pub(crate) fn reload(&self, source: &'static str) {
        self.reload.send_replace(source);
    }

    /// Completes when the node cannot continue.
    ///
    /// # Errors
    /// Why it cannot.
    pub async fn ended(&mut self) -> Result<(), ClusterServerError> {
        let Some(supervisor) = &mut self.supervisor else { return Ok(()) };
        let ended = supervisor.await;
        self.supervisor = None;
        ended.unwrap_or_else(|error| Err(ClusterServerError::Stopped(error.to_string())))
    }

    /// Stops the node: running requests are finished, and another node leads. It keeps voting for
    /// up to 10 s if the majority needs it. Then it waits up to 5 s until the data directory is
    /// unlocked, so that it can be started again.
    ///
    /// # Errors
    /// If it had already failed.
    pub async fn stop(self) -> Result<(), ClusterServerError> {
        let unlocked = self.unlocked.clone();
        let stopped = self.stop_before_exit().await;
        wait_for_unlock(&unlocked).await;
        stopped
    }

    /// Like [`ClusterServer::stop`], but leaves the data directory to the end of the process.
    pub(crate) async fn stop_before_exit(mut self) -> Result<(), ClusterServerError> {
        self.stop.cancel();
        self.ended().await
    }
}

/// Refuses options that do not work on a node.
fn check_options(config: &Config) -> Result<(), ClusterServerError> {
    if config.proxy.enabled() {
        let text = "the reverse proxy does not run on a node of a cluster: start it as a server of its own";
        return Err(ClusterServerError::Option { key: "proxy.listen", text });
    }
    if config.cluster.writes == FollowerWrites::Refuse {
        let text = "\"refuse\" is for helios atlas: here, each node forwards its clients to the leader";
        return Err(ClusterServerError::Option { key: "cluster.writes", text });
    }
    if config.cluster.read_address().is_some() && !config.universes.enabled {
        let text = "the read port serves universes, but universes.enabled is false";
        return Err(ClusterServerError::Option { key: "cluster.read_listen", text });
    }
    let of_read_port = config.cluster.read_address().map_or(0, |_| config.gateway.worker_threads());
    if !DescriptorReserve::is_possible_for(leading::worker_threads(config) + of_read_port) {
        let text = "as the leader, this node would have too few file descriptors for its worker threads: \
                    raise ulimit -n, or lower this option or atlas.workers";
        return Err(ClusterServerError::Option { key: "gateway.workers", text });
    }
    Ok(())
}

async fn wait_for_unlock(unlocked: &CancellationToken) {
    // A disk that hangs must not keep the program from ending.
    let _ = tokio::time::timeout(UNLOCK_WAIT, unlocked.cancelled()).await;
}

fn bind_client_ports(config: &Config) -> Result<ClientSockets, ListenError> {
    Ok((ServerSockets::bind(config)?, ReadPort::bind(config)?))
}

fn check_client_ports(config: &Config) -> Result<(), ListenError> {
    let Config { gateway, atlas, console, cluster, .. } = config;
    for address in [Some(gateway.listen), console.address(), cluster.read_address()].into_iter().flatten() {
        ListeningSocket::check(address, &gateway.tls)?;
    }
    atlas.address().map_or(Ok(()), |address| ListeningSocket::check(address, &atlas.tls))
}
