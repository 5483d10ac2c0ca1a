//! Starts a server in four stages: storage, domain, methods, listeners. Each one gets what the
//! stages before it have built.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use thiserror::Error;
use tracing::info;

use super::builder::HeliosBuilder;
use super::cluster::PortRelay;
use super::domain::ServerDomain;
use super::live_options::LiveOptions;
use super::proxy::ProxyError;
use super::registry;
use super::running::RunningServer;
use super::storage::Storage;
use super::topic_channels::TopicChannels;
use super::workers::{self, JobHandler, JobWorkers};
use crate::adapters::SessionArchive;
use crate::config::{Config, RunningConfig};
use crate::gateway::{self, ConsolePort, GatewayState};
use crate::methods;
use ::cluster::Administrator;
use ::proxy::{HttpCallError, ProxySockets};
use accounts::{KeyRingError, OpenAccountsError};
use hub::{Hub, SubscribeError};
use identity::{Authenticator, StateTokens};
use jobs::JobType;
use listener::{ListenError, ListeningSocket};
use redis::{AtlasPort, AtlasSocket};
use session::dispatch::{Registry, RegistryError};
use session::{
    Hooks, InvalidNamespace, Leadership, ServerState, SessionDeps, SessionStorage, Starlings, StateProvider,
};
use store::{Keyspace, OpenError, Store, StoreError};
use universes::OpenUniversesError;

/// Why the server cannot start.
#[derive(Debug, Error)]
pub enum StartError {
    /// Methods or topic handlers are invalid.
    #[error(transparent)]
    Registry(#[from] RegistryError),
    /// The address cannot be listened on, or TLS cannot be configured.
    #[error(transparent)]
    Serve(#[from] ListenError),
    /// The signing keys of tokens cannot be loaded.
    #[error("cannot load the signing keys of tokens")]
    Tokens(#[from] KeyRingError),
    /// The accounts cannot be opened.
    #[error("cannot open the accounts")]
    Accounts(#[from] OpenAccountsError),
    /// The histories of topics cannot be opened.
    #[error("cannot open the histories of topics")]
    Topics(#[source] StoreError),
    /// The namespace of a state provider is empty, reserved or used twice.
    #[error(transparent)]
    Provider(#[from] InvalidNamespace),
    /// A job handler is invalid.
    #[error("invalid job handler: {0}")]
    Job(String),
    /// The endpoint of the HTTP hooks cannot be used.
    #[error("hooks.url")]
    Hooks(#[from] HttpCallError),
    /// The reverse proxy cannot be started.
    #[error("cannot start the reverse proxy")]
    Proxy(#[from] ProxyError),
    /// A topic cannot be a channel for Redis clients.
    #[error("atlas.topics")]
    Channels(#[from] SubscribeError),
    /// Topics cannot be shared with other servers.
    #[error("cannot use NATS")]
    Nats(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// The keys of research are invalid.
    #[error("research.keys: {0}")]
    Research(String),
    /// The universes cannot be opened.
    #[error("cannot open the universes")]
    Universes(#[from] OpenUniversesError),
    /// The store cannot be opened.
    #[error("cannot open the store")]
    Store(#[from] OpenError),
}

/// The sockets for clients. They are bound before the data is touched: a second server on the same
/// address must not get that far.
#[derive(Debug)]
pub(super) struct ServerSockets {
    pub(super) gateway: ListeningSocket,
    pub(super) atlas: Option<ListeningSocket>,
    pub(super) console: Option<ListeningSocket>,
}

impl ServerSockets {
    pub(super) fn bind(config: &Config) -> Result<Self, ListenError> {
        let console = |address| ListeningSocket::bind(address, config.gateway.backlog, &config.gateway.tls);
        let (gateway, atlas) = (config.gateway.bind(config.gateway.listen)?, config.atlas.bind()?);
        Ok(Self { gateway, atlas, console: config.console.address().map(console).transpose()? })
    }

    pub(super) fn try_clone(&self) -> Result<Self, ListenError> {
        let clone = |socket: &Option<_>| socket.as_ref().map(ListeningSocket::try_clone).transpose();
        Ok(Self {
            gateway: self.gateway.try_clone()?,
            atlas: clone(&self.atlas)?,
            console: clone(&self.console)?,
        })
    }

    /// The addresses for HTTP, and for clients of the store.
    pub(super) fn addresses(&self) -> Result<(SocketAddr, Option<SocketAddr>), ListenError> {
        Ok((self.gateway.address()?, self.atlas.as_ref().map(ListeningSocket::address).transpose()?))
    }
}

/// What a server gets from the node of a cluster that it runs on.
#[derive(Debug)]
pub(super) struct ClusterPlace {
    pub(super) sockets: ServerSockets,
    pub(super) config: Config,
    pub(super) store: Store,
    pub(super) relay: PortRelay,
    pub(super) administrator: Administrator,
    pub(super) leadership: Arc<dyn Leadership>,
}

pub(super) async fn start(builder: HeliosBuilder) -> Result<RunningServer, StartError> {
    let sockets = ServerSockets::bind(&builder.config)?;
    let server = start_on(builder, sockets, None).await?;
    if let Err(error) = server.workers_started().await {
        server.stop().await;
        return Err(error.into());
    }
    Ok(server)
}

/// Starts a server on the leader of a cluster.
pub(super) async fn start_in_cluster(
    builder: HeliosBuilder,
    place: ClusterPlace,
) -> Result<RunningServer, StartError> {
    let ClusterPlace { sockets, config, store, relay, administrator, leadership } = place;
    let departures = relay.departures();
    let cluster = (store, relay, administrator, leadership);
    let mut server = start_on(builder.config(config), sockets, Some(cluster)).await?;
    let forwarded = server.accept_forwarded(departures).map_err(ListenError::Start);
    if let Err(error) = forwarded.and(server.workers_started().await) {
        server.abandon().await;
        return Err(error.into());
    }
    Ok(server)
}

async fn start_on(
    builder: HeliosBuilder,
    sockets: ServerSockets,
    cluster: Option<(Store, PortRelay, Administrator, Arc<dyn Leadership>)>,
) -> Result<RunningServer, StartError> {
    let HeliosBuilder { config, sources, clock, hooks, methods: additions, providers, jobs, plugins } =
        builder;
    session::check_namespaces(&providers)?;
    check_jobs(&config, &jobs)?;
    let ServerSockets { gateway: listener, atlas, console } = sockets;
    let atlas = atlas.map(AtlasSocket::new);
    let atlas = match &cluster {
        Some((_, relay, ..)) => atlas.map(|socket| socket.in_cluster(Arc::new(relay.clone()))),
        None => atlas,
    };
    let proxy = config.proxy.enabled().then(|| ProxySockets::bind(&config.proxy)).transpose()?;

    let (cluster, leadership) =
        cluster.map(|(store, _, administrator, leadership)| ((store, administrator), leadership)).unzip();
    let storage = Storage::open(&config, clock, cluster, &listener, plugins).await?;
    let domain = ServerDomain::open(&config, &storage, proxy).await?;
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
    let (registry, hooks) = registry::build((&config, &running), &storage, &domain, additions, hooks)?;
    let application = (registry, hooks, providers);
    let shared = Arc::new(server_state((&config, &live), &storage, &domain, application, leadership));
    storage.tasks.spawn(methods::publish_metrics(domain.topics.clone(), Arc::downgrade(&shared)));

    let mut gateway = gateway_state((&config, &live), &storage, &domain, shared);
    gateway.private_paths = private_paths.into();
    let open = |socket| {
        let accounts = storage.accounts.as_ref();
        AtlasPort::open(socket, &storage.store, &config.atlas, accounts, Keyspace::Application)
    };
    let atlas = match config.atlas.topics.is_empty() {
        true => atlas,
        false => atlas.map(|socket| with_topics(socket, &config.atlas.topics, &domain.hub)).transpose()?,
    };
    let port = atlas.map(|socket| open(socket.with_plugins(&storage.plugins))).transpose()?;
    if let Some(port) = &port {
        info!(address = %port.address(), tls = config.atlas.tls.enabled(), "the TCP port of the store is listening");
    }
    let listening = gateway::listen(&gateway, listener)?;
    info!(address = %listening.address, tls = gateway.options.get().tls.enabled(), "listening");
    let console = console.map(|socket| ConsolePort::open(socket, &gateway)).transpose()?;
    let jobs = jobs.into_iter().chain(workers::research_handlers(&config, domain.research.as_ref()));
    let workers = JobWorkers::start(domain.queue.as_ref(), jobs.collect());
    if storage.administrator.is_none() {
        let patience = || std::future::ready(Duration::ZERO);
        actix_rt::spawn(backup::run_schedule(config.backup.clone(), storage.store.clone(), patience));
    }
    Ok(RunningServer::new((gateway, running), listening, (port, console), storage, domain, workers))
}

/// Lets Redis clients use topics as channels.
fn with_topics(socket: AtlasSocket, topics: &[String], hub: &Hub) -> Result<AtlasSocket, StartError> {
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

/// Checks that the types of job handlers are valid and the job queue is enabled.
pub(super) fn check_jobs(config: &Config, jobs: &[JobHandler]) -> Result<(), StartError> {
    for job in jobs {
        let kind = job.kind.parse::<JobType>().map_err(|error| StartError::Job(error.to_string()))?;
        if !config.jobs.enabled {
            return Err(StartError::Job(format!(
                "there is a handler for \"{kind}\", but jobs.enabled is false"
            )));
        }
    }
    Ok(())
}
