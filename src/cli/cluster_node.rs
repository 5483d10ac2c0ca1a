//! `helios serve --raft`: run a node of a cluster until a signal stops it.

use std::process::ExitCode;

use super::serve::redis_scheme;
use super::{server_signals, service_manager};
use crate::app::{ClusterServer, Helios, Signaled, Signals};
use crate::config::{Config, ConfigSources, FileWatcher};
use crate::telemetry;

/// Runs a node. `watch` also applies changes of the configuration file when it is saved.
pub(super) fn run(sources: ConfigSources, watch: bool) -> anyhow::Result<ExitCode> {
    // Before the file is read, so that no change is missed.
    let file = FileWatcher::new(sources.file.clone().unwrap_or_default());
    let config = sources.clone().load()?;
    let _telemetry = telemetry::init(&config.telemetry)?;
    // They forward the clients while this node follows.
    let threads = config.gateway.worker_threads();
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(threads).enable_all().build()?;
    runtime.block_on(async move {
        let signals = server_signals::listen(&sources)?;
        let server =
            ClusterServer::start(config.clone(), move || Helios::builder().sources(sources.clone())).await?;
        announce(&server, &config);
        service_manager::ready();
        serve(server, signals, watch.then_some(file)).await
    })
}

fn announce(server: &ClusterServer, config: &Config) {
    let (gateway, node, name) = (server.address(), server.node_address(), &config.cluster.node);
    let (http, ws) = if config.gateway.tls.enabled() { ("https", "wss") } else { ("http", "ws") };
    err!("Helios {} is ready.", env!("CARGO_PKG_VERSION"));
    if config.console.enabled {
        err!("  Console     {http}://{}/console", config.console.listen.parse().unwrap_or(gateway));
    }
    err!("  HTTP API    {http}://{gateway}/docs");
    err!("  WebSocket   {ws}://{gateway}/ws");
    if let Some(address) = server.atlas_address() {
        err!("  Store       {}://{address}", redis_scheme(config));
    }
    if let Some(address) = server.read_address() {
        err!("  Read port   {http}://{address}/api/universes");
    }
    if let Some(address) = server.metrics_address() {
        err!("  Metrics     http://{address}/metrics");
    }
    err!("  Health      {http}://{gateway}/health  {http}://{gateway}/ready");
    let certs =
        if config.cluster.tls.enabled() { format!(" --certs DIR --identity {name}") } else { String::new() };
    err!("  Node        {name} at {node}; helios cluster status --address {node}{certs}");
}

async fn serve(
    mut server: ClusterServer,
    mut signals: Signals,
    mut file: Option<FileWatcher>,
) -> anyhow::Result<ExitCode> {
    loop {
        let saved = async {
            match &mut file {
                Some(file) => file.saved().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            signal = signals.next() => match signal {
                Signaled::Stop(signal) => break tracing::info!(signal, "stopping"),
                Signaled::Reload => server.reload("signal"),
            },
            () = saved => server.reload("file"),
            ended = server.ended() => {
                ended?;
                return Ok(ExitCode::FAILURE);
            }
        }
    }
    tokio::select! {
        stopped = server.stop_before_exit() => stopped.map(|()| ExitCode::SUCCESS).map_err(Into::into),
        signal = signals.stop() => {
            tracing::warn!(signal, "stopping without waiting for requests");
            Ok(ExitCode::FAILURE)
        }
    }
}
