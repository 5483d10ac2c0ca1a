//! Starts a server in four stages: storage, domain, methods, listeners. Each one gets what the
//! stages before it have built.

use std::mem::take;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use thiserror::Error;

use super::builder::HeliosBuilder;
use super::cluster::PortRelay;
use super::domain::ServerDomain;
use super::job_runtime::JobRuntime;
use super::listening::listen;
use super::proxy::ProxyError;
use super::running::RunningServer;
use super::storage::Storage;
use super::workers::{self, JobHandler, JobWorkers};
use crate::config::Config;
use ::cluster::Administrator;
use ::proxy::{HttpCallError, ProxySockets};
use accounts::{KeyRingError, OpenAccountsError};
use hub::SubscribeError;
use jobs::JobType;
use listener::{ListenError, ListeningSocket};
use session::dispatch::RegistryError;
use session::{InvalidNamespace, Leadership};
use store::{OpenError, Store, StoreError};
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

    /// [`ListeningSocket::finish_handshakes`] for all of them.
    pub(super) async fn finish_handshakes(&self) {
        let all = [Some(&self.gateway), self.atlas.as_ref(), self.console.as_ref()];
        join_all(all.into_iter().flatten().map(ListeningSocket::finish_handshakes)).await;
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
    mut builder: HeliosBuilder,
    sockets: ServerSockets,
    cluster: Option<(Store, PortRelay, Administrator, Arc<dyn Leadership>)>,
) -> Result<RunningServer, StartError> {
    let (plugins, mut jobs) = (take(&mut builder.plugins), take(&mut builder.jobs));
    let config = builder.config.clone();
    session::check_namespaces(&builder.providers)?;
    check_jobs(&config, &jobs)?;
    let job_runtime = JobRuntime::start(&mut jobs).map_err(ListenError::Start)?;
    let proxy = config.proxy.enabled().then(|| ProxySockets::bind(&config.proxy)).transpose()?;
    let split = |(store, relay, administrator, leadership)| ((store, administrator), (relay, leadership));
    let (cluster, node) = cluster.map(split).unzip();

    let storage = Storage::open(&config, builder.clock.clone(), cluster, &sockets.gateway, plugins).await?;
    let error = match ServerDomain::open(&config, &storage, proxy).await {
        Ok(domain) => match listen(builder, sockets, (&storage, &domain), node).await {
            Ok(listening) => {
                let workers = start_work(&config, (&storage, &domain), jobs, job_runtime);
                return Ok(RunningServer::new(listening, storage, domain, workers));
            }
            Err(error) => {
                domain.abort_start().await;
                error
            }
        },
        Err(error) => error,
    };
    storage.close().await;
    Err(error)
}

/// Starts the job workers, and the backups of a single server.
fn start_work(
    config: &Config,
    (storage, domain): (&Storage, &ServerDomain),
    jobs: Vec<JobHandler>,
    runtime: Option<Arc<JobRuntime>>,
) -> JobWorkers {
    if storage.administrator.is_none() {
        let patience = || std::future::ready(Duration::ZERO);
        actix_rt::spawn(backup::run_schedule(config.backup.clone(), storage.store.clone(), patience));
    }
    let jobs = jobs.into_iter().chain(workers::research_handlers(config, domain.research.as_ref()));
    JobWorkers::start(domain.queue.as_ref(), jobs.collect(), runtime)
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
