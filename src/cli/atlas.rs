//! `helios atlas`: runs the store without the rest of the server.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, bail};
use clap::{Args, ValueEnum};
use futures_util::FutureExt;
use tokio_util::sync::CancellationToken;
use toml::Value;

use super::raft_args::RaftArgs;
use super::serve::load;
use super::server_signals;
use crate::app::{Signaled, Signals, StorePort, reload_telemetry, run_backup_turns};
use crate::config::{Config, ConfigFlag, ConfigSources, environment_variables};
use crate::gateway::{MetricsPort, StartingServer};
use crate::telemetry;
use cluster::ClusterNode;
use listener::ListeningSocket;
use plugins::Plugins;
use redis::{AtlasPort, AtlasSocket};
use store::{Keyspace, Store, StoreDeps};

/// Starts only ATLAS, the key-value store: a TCP port for Redis clients and JSON lines, without
/// HTTP and WebSocket.
#[derive(Args, Debug)]
pub(super) struct AtlasArgs {
    /// Address and port to listen on [default: 127.0.0.1:6379].
    #[arg(long, value_name = "ADDRESS")]
    listen: Option<String>,
    /// Directory for all persistent data.
    #[arg(long, value_name = "DIR")]
    data_dir: Option<String>,
    /// When writes are flushed to disk (fsync).
    #[arg(long, value_name = "MODE")]
    sync_mode: Option<Mode>,
    /// Configuration file (TOML). Only its sections store, atlas, backup, cluster and telemetry,
    /// and gateway.hosts, are used.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    raft: RaftArgs,
}

#[derive(Clone, Copy, ValueEnum, Debug)]
enum Mode {
    /// Before each write is answered. Writes that wait at the same time share one flush (group
    /// commit).
    #[value(alias = "always")]
    Every,
    /// At an interval: every second unless configured otherwise.
    #[value(alias = "everysec")]
    Interval,
    /// When the operating system decides to.
    #[value(alias = "no")]
    None,
}

impl AtlasArgs {
    fn sources(self) -> ConfigSources {
        let mut base = Config::default();
        "127.0.0.1:6379".clone_into(&mut base.atlas.listen);
        let mode = self.sync_mode.map(|mode| match mode {
            Mode::Every => "every",
            Mode::Interval => "interval",
            Mode::None => "none",
        });
        let flag = |name, key, value: String| ConfigFlag { name, key, value: Value::String(value) };
        let flags = [
            self.listen.map(|value| flag("--listen", "atlas.listen", value)),
            self.data_dir.map(|value| flag("--data-dir", "store.data_dir", value)),
            mode.map(|value| flag("--sync-mode", "store.sync_mode", value.to_owned())),
        ];
        let flags = self.raft.flags().into_iter().chain(flags.into_iter().flatten()).collect();
        ConfigSources { base, file: self.config, environment: environment_variables(), flags, text: None }
    }
}

pub(super) fn run(args: AtlasArgs) -> anyhow::Result<ExitCode> {
    let sources = args.sources();
    let config = load(sources.clone())?;
    let _telemetry = telemetry::init(&config.telemetry)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async move {
        let mut signals = server_signals::listen(&sources)?;
        let Some(socket) = config.atlas.bind()? else {
            bail!("atlas.listen is empty: set an address to listen on");
        };
        if config.cluster.raft {
            // Clients are forwarded to the leader: SHUTDOWN would stop another node than they
            // think.
            return node(&config, sources, socket, signals).await;
        }
        let shutdown = CancellationToken::new();
        let socket = AtlasSocket::new(socket).with_shutdown(&shutdown);
        let deps = StoreDeps::default();
        let metrics_port = MetricsPort::bind(&config.telemetry)?;
        let starting = StartingServer::start(deps.metrics.group(), None, metrics_port.as_ref())?;
        let store = Store::open(&config.store, deps)?;
        drop(starting);
        let socket = socket.with_plugins(&Plugins::open(&store, &config.plugins, Vec::new()));
        let port = AtlasPort::open(socket, &store, &config.atlas, None, Keyspace::Everything)?;
        let open = |listener| MetricsPort::open(listener, &config.gateway, &store, None);
        let _metrics = metrics_port.map(open).transpose()?;
        let patience = || std::future::ready(Duration::ZERO);
        tokio::spawn(backup::run_schedule(config.backup.clone(), store.clone(), patience));
        announce(port.address());
        loop {
            tokio::select! {
                signal = signals.next() => match signal {
                    Signaled::Stop(signal) => break tracing::info!(signal, "stopping"),
                    Signaled::Reload => drop(reload_telemetry(Some(sources.clone()))),
                },
                () = shutdown.cancelled() => break tracing::info!("stopping: a client has sent SHUTDOWN"),
                () = store.ended() => bail!("the writer thread of the store has died"),
            }
        }
        drop(port);
        store.close().await.context("the store was not closed cleanly")?;
        Ok(ExitCode::SUCCESS)
    })
}

fn announce(address: SocketAddr) {
    err!("ATLAS {} is ready.", env!("CARGO_PKG_VERSION"));
    err!("  Port  {address}");
    err!("  Try   redis-cli -p {} SET hello world", address.port());
}

/// Runs a node of a cluster.
async fn node(
    config: &Config,
    sources: ConfigSources,
    socket: ListeningSocket,
    mut signals: Signals,
) -> anyhow::Result<ExitCode> {
    let clients = clients_address(config);
    let deps = StoreDeps::default();
    let metrics_port = MetricsPort::bind(&config.telemetry)?;
    let starting = StartingServer::start(deps.metrics.group(), None, metrics_port.as_ref())?;
    let (node, forwarded) = ClusterNode::start(&config.cluster, &config.store, deps, &clients).await?;
    drop(starting);
    let own = config.clone();
    node.administrator().watch_drift(move |salt| own.digests("atlas", salt));
    let store = node.store();
    let plugins = Plugins::open(&store, &config.plugins, Vec::new());
    let port = StorePort::open(&node, socket, config, &plugins)?;
    tokio::spawn(plugins.follow_snapshots());
    let open = |listener| MetricsPort::open(listener, &config.gateway, &store, Some(node.administrator()));
    let _metrics = metrics_port.map(open).transpose()?;
    tokio::spawn(run_backup_turns(
        config.backup.clone(),
        store.clone(),
        node.administrator(),
        config.cluster.peers.len(),
    ));
    announce(port.address());
    err!(
        "  Node  {} at {}; helios cluster status --address {}",
        config.cluster.node,
        node.address(),
        node.address()
    );
    let stop = async {
        loop {
            tokio::select! {
                signaled = signals.next() => match signaled {
                    Signaled::Stop(signal) => break tracing::info!(signal, "stopping"),
                    Signaled::Reload => drop(reload_telemetry(Some(sources.clone()))),
                },
                () = store.ended() => break,
            }
        }
    };
    port.serve(forwarded, stop).await?;
    if store.ended().now_or_never().is_some() {
        bail!("the node has stopped: {}", node.failure().unwrap_or_default());
    }
    node.guard_quorum().await;
    node.close().await;
    Ok(ExitCode::SUCCESS)
}

/// The address that other nodes tell clients.
fn clients_address(config: &Config) -> String {
    let listen = &config.atlas.listen;
    let host = config.cluster.address().rsplit_once(':').map_or("", |(host, _)| host);
    match config.atlas.address() {
        Some(address) if address.ip().is_unspecified() => format!("{host}:{}", address.port()),
        _ => listen.clone(),
    }
}
