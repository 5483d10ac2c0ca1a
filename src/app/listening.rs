//! The last two stages of a start: the methods, and the ports on which clients call them.

use std::sync::Arc;

use tracing::info;

use super::builder::HeliosBuilder;
use super::cluster::PortRelay;
use super::domain::ServerDomain;
use super::live_options::LiveOptions;
use super::registry;
use super::start::{ServerSockets, StartError};
use super::storage::Storage;
use super::topic_channels::TopicChannels;
use crate::adapters::SessionArchive;
use crate::config::{Config, RunningConfig};
use crate::gateway::{self, ConsolePort, GatewayServer, GatewayState};
use crate::methods;
use hub::Hub;
use identity::{Authenticator, StateTokens};
use listener::ListeningSocket;
use redis::{AtlasPort, AtlasSocket};
use session::dispatch::Registry;
use session::{Hooks, Leadership, ServerState, SessionDeps, SessionStorage, Starlings, StateProvider};
use store::Keyspace;

/// What serves the clients.
pub(super) struct Listening {
    pub(super) gateway: GatewayState,
    pub(super) config: RunningConfig,
    pub(super) server: GatewayServer,
    pub(super) port: Option<AtlasPort>,
    pub(super) console: Option<ConsolePort>,
}

/// Builds the methods, and opens the ports.
pub(super) async fn listen(
    builder: HeliosBuilder,
    ServerSockets { gateway: listener, atlas, console }: ServerSockets,
    (storage, domain): (&Storage, &ServerDomain),
    node: Option<(PortRelay, Arc<dyn Leadership>)>,
) -> Result<Listening, StartError> {
    let HeliosBuilder { config, sources, hooks, methods: additions, providers, .. } = builder;
    let (relay, leadership) = node.unzip();
    let live = LiveOptions::new(&config, &domain.limits, &storage.store);
    // The log has begun with the configuration of this process; a leader before may have had
    // another.
    live.put_into_effect(&config);
    let private_paths = config.private_paths(sources.as_ref());
    let putting = live.clone();
    let kept_in = (&storage.store, &storage.audit);
    let running =
        RunningConfig::new(&config, sources, kept_in, move |config| putting.put_into_effect(config));
    running.record_start().await;
    let (registry, hooks) = registry::build((&config, &running), storage, domain, additions, hooks)?;
    let atlas =
        atlas.map(|socket| atlas_socket(socket, relay, &config.atlas.topics, &domain.hub)).transpose()?;
    let application = (registry, hooks, providers);
    let shared = Arc::new(server_state((&config, &live), storage, domain, application, leadership));
    storage.tasks.spawn(methods::publish_metrics(domain.topics.clone(), Arc::downgrade(&shared)));

    let mut gateway = gateway_state((&config, &live), storage, domain, shared);
    gateway.private_paths = private_paths.into();
    let open = |socket| {
        let accounts = storage.accounts.as_ref();
        AtlasPort::open(socket, &storage.store, &config.atlas, accounts, Keyspace::Application)
    };
    let port = atlas.map(|socket| open(socket.with_plugins(&storage.plugins))).transpose()?;
    if let Some(port) = &port {
        info!(address = %port.address(), tls = config.atlas.tls.enabled(), "the TCP port of the store is listening");
    }
    let server = gateway::listen(&gateway, listener)?;
    info!(address = %server.address, tls = gateway.options.get().tls.enabled(), "listening");
    let console = console.map(|socket| ConsolePort::open(socket, &gateway)).transpose()?;
    Ok(Listening { gateway, config: running, server, port, console })
}

/// The port of the store, on which Redis clients use `topics` as channels.
fn atlas_socket(
    socket: ListeningSocket,
    relay: Option<PortRelay>,
    topics: &[String],
    hub: &Hub,
) -> Result<AtlasSocket, StartError> {
    let socket = match relay {
        Some(relay) => AtlasSocket::new(socket).in_cluster(Arc::new(relay)),
        None => AtlasSocket::new(socket),
    };
    if topics.is_empty() {
        return Ok(socket);
    }
    let channels = Arc::default();
    let topics = TopicChannels::open(hub, topics, &channels)?;
    Ok(socket.with_topics(channels, Arc::new(topics)))
}

/// The state that all sessions share.
fn server_state(
    (config, live): (&Config, &LiveOptions),
    storage: &Storage,
    domain: &ServerDomain,
    (registry, hooks, providers): (Registry, Hooks, Vec<StateProvider>),
    leadership: Option<Arc<dyn Leadership>>,
) -> ServerState {
    let sessions = config
        .sessions
        .durable
        .then(|| SessionArchive::new(&storage.store, &config.sessions, &storage.metrics));
    ServerState::new(SessionDeps {
        registry,
        hooks,
        hub: domain.hub.clone(),
        metrics: Arc::clone(&storage.metrics),
        clock: storage.clock.clone(),
        options: live.connections.clone(),
        session_options: config.sessions.clone(),
        tokens: Arc::new(storage.tokens.clone()) as Arc<dyn StateTokens>,
        providers,
        storage: sessions.map(|archive| Arc::new(archive) as Arc<dyn SessionStorage>),
        accounts: storage.accounts.clone().map(|accounts| Arc::new(accounts) as Arc<dyn Authenticator>),
        leadership,
    })
}

/// The state that all HTTP workers share.
fn gateway_state(
    (config, live): (&Config, &LiveOptions),
    storage: &Storage,
    domain: &ServerDomain,
    shared: Arc<ServerState>,
) -> GatewayState {
    let starlings = Starlings::start(&shared);
    domain.topics.recheck_restored(&shared);
    let universes_max = domain.universes.as_ref().map(|_| config.universes.universes_max);
    GatewayState::new(
        shared,
        starlings,
        storage.store.clone(),
        &live.gateway,
        config.telemetry.metrics,
        universes_max,
        (&config.socket_io, &config.graphql, &config.console),
    )
    .with_plugins(&storage.plugins)
}
