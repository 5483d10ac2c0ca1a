//! The handle of a running proxy.

use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use prometheus::Registry;
use thiserror::Error;
use tokio::runtime::{Builder, Handle};
use tokio::sync::Mutex;
use tokio_util::task::TaskTracker;

use crate::config::{Backend, InvalidConfig, ProxyConfig, Route};
use crate::connectors::{BadTls, connectors};
use crate::endpoint::BackendEndpoint;
use crate::health::{maintain_health, probe};
use crate::metrics::ProxyMetrics;
use crate::options::ProxyOptions;
use crate::shared::ProxyShared;
use crate::sockets::ProxySockets;
use crate::status::{BackendStatus, ProxyStatus};
use crate::table::{Endpoints, RoutingTable};
use crate::upstream::{Connector, IdleConnections, Resolver, follow_name, resolver};
use crate::worker::{ProxyListener, ProxyWorker};

/// A running proxy. It listens on threads of its own; dropping it ends all connections.
#[derive(Debug)]
pub struct Proxy {
    shared: Arc<ProxyShared>,
    addresses: Vec<SocketAddr>,
    /// Whether the first address is that of HTTP.
    has_http: bool,
    workers: usize,
    resolver: Arc<Resolver>,
    /// The runtime of health checks.
    background: Handle,
    threads: Vec<JoinHandle<()>>,
    /// The workers that have their listening sockets.
    listening: TaskTracker,
    /// Held while the configuration is replaced.
    applying: Mutex<()>,
}

/// Why a proxy cannot start.
#[derive(Debug, Error)]
pub enum ProxyStartError {
    /// The threads cannot be started.
    #[error("the threads of the proxy cannot be started")]
    Threads(#[source] std::io::Error),
    /// The registry has metrics of another proxy.
    #[error("the metrics of the proxy cannot be registered")]
    Metrics(#[from] prometheus::Error),
    /// The system's DNS settings cannot be read.
    #[error("the DNS settings cannot be used: {0}")]
    Resolver(String),
}

/// How long a new configuration waits until the names in it are resolved.
const NAMES: Duration = Duration::from_secs(1);

impl Proxy {
    /// Starts the threads. Connections are accepted as soon as a configuration was applied.
    ///
    /// # Errors
    /// If threads cannot be started, or the registry has the metrics of another proxy.
    pub fn start(
        sockets: ProxySockets,
        options: &ProxyOptions,
        registry: &Registry,
    ) -> Result<Self, ProxyStartError> {
        let ProxySockets(listeners) = sockets;
        let has_http = listeners.first().is_some_and(|first| first.certificates.is_none());
        let shared = ProxyShared::new(options, ProxyMetrics::new(registry)?);
        let workers = match options.workers {
            0 => thread::available_parallelism().map_or(1, usize::from),
            workers => workers,
        };
        let addresses =
            listeners.iter().map(|listener| listener.socket.local_addr()).collect::<Result<_, _>>();
        // Before the runtime: an error would drop that, which panics in an async caller.
        let resolver = Arc::new(resolver(&options.resolvers)?);
        let runtime = Builder::new_current_thread().enable_all().build().map_err(ProxyStartError::Threads)?;
        let background = runtime.handle().clone();
        let (health, named) = (Arc::clone(&shared), thread::Builder::new().name("proxy-health".into()));
        let health = named.spawn(move || runtime.block_on(maintain_health(health)));
        let mut threads = vec![health.map_err(ProxyStartError::Threads)?];
        let listening = TaskTracker::new();
        for index in 0..workers {
            let listeners = listeners.iter().map(ProxyListener::try_clone).collect::<Result<Vec<_>, _>>();
            let (listeners, worker) = (
                listeners.map_err(ProxyStartError::Threads)?,
                ProxyWorker { index, shared: Arc::clone(&shared) },
            );
            let token = listening.token();
            let run = move |runtime: &_| {
                Arc::new(worker).run(runtime, listeners);
                drop(token);
            };
            threads.push(
                listener::spawn_worker(format!("proxy-{index}"), run).map_err(ProxyStartError::Threads)?,
            );
        }
        let addresses = addresses.map_err(ProxyStartError::Threads)?;
        Ok(Self {
            shared,
            addresses,
            has_http,
            workers,
            resolver,
            background,
            threads,
            listening,
            applying: Mutex::new(()),
        })
    }

    /// The addresses that it listens on: HTTP, then HTTPS.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// Whether it listens for HTTP, at the first of its addresses.
    pub fn accepts_http(&self) -> bool {
        self.has_http
    }

    /// The id of the route that fits a request; `None` if there is none.
    pub fn route_of(&self, host: &str, request: http::Request<()>) -> Option<String> {
        let (parts, ()) = request.into_parts();
        self.shared.table.load().find(host, &parts).ok().map(|route| route.id.to_string())
    }

    /// The configuration that is in use.
    pub fn config(&self) -> ProxyConfig {
        self.shared.table.load().config.clone()
    }

    /// The state of all backends and routes.
    pub fn status(&self) -> ProxyStatus {
        ProxyStatus::of(&self.shared.table.load())
    }

    /// The state of the backends whose id is `wanted`, which is asked in the order of the ids.
    pub fn backends(&self, wanted: impl FnMut(&str) -> bool) -> Vec<BackendStatus> {
        BackendStatus::of_some(&self.shared.table.load(), wanted)
    }

    /// The routes whose id is `wanted`, which is asked in the order in which they are tried.
    pub fn routes(&self, mut wanted: impl FnMut(&str) -> bool) -> Vec<(String, Route)> {
        let table = self.shared.table.load();
        let ids = table.routes.iter().map(|route| &route.id).filter(|id| wanted(id));
        ids.filter_map(|id| Some((id.clone(), table.config.routes.get(id)?.clone()))).collect()
    }

    /// The settings of a backend.
    pub fn backend(&self, id: &str) -> Option<Backend> {
        self.shared.table.load().config.backends.get(id).cloned()
    }

    /// The settings of a route.
    pub fn route(&self, id: &str) -> Option<Route> {
        self.shared.table.load().config.routes.get(id).cloned()
    }

    /// Validates a configuration as [`Proxy::apply`] would, with the TLS files of new backends.
    ///
    /// # Errors
    /// With all problems, if it is not valid.
    pub fn check(&self, config: &ProxyConfig) -> Result<(), InvalidConfig> {
        config.validate()?;
        connectors(config, &self.shared.table.load(), BadTls::Refuse).map(drop)
    }

    /// Replaces the configuration. The next request sees it; running requests are finished as they
    /// began. What is known about unchanged backends is kept. The first call opens the proxy, even
    /// if its configuration is refused: then requests are answered with 404.
    ///
    /// # Errors
    /// With all problems, if it is not valid. Then the one before stays in use.
    pub async fn apply(&self, config: ProxyConfig) -> Result<(), InvalidConfig> {
        self.apply_with(config, BadTls::Refuse).await
    }

    /// Like [`Proxy::apply`], for a configuration that was accepted earlier or on another machine.
    /// A backend whose TLS files cannot be read here is logged, and fails until they can.
    ///
    /// # Errors
    /// With all other problems, if it is not valid.
    pub async fn apply_accepted(&self, config: ProxyConfig) -> Result<(), InvalidConfig> {
        self.apply_with(config, BadTls::FailBackend).await
    }

    async fn apply_with(&self, config: ProxyConfig, bad_tls: BadTls) -> Result<(), InvalidConfig> {
        let _opened = self.shared.configured.clone().drop_guard();
        config.validate()?;
        let _applying = self.applying.lock().await;
        let before = self.shared.table.load_full();
        let (endpoints, new) = self.endpoints(&config, &before, bad_tls)?;
        for endpoint in &new {
            self.spawn_follow_name(endpoint);
        }
        // Until its name is resolved, a backend could only fail.
        let (started, unresolved) =
            (Instant::now(), |it: &Arc<BackendEndpoint>| it.connector.addresses.load().is_empty());
        while new.iter().any(unresolved) && started.elapsed() < NAMES {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        for endpoint in new {
            self.spawn_probe(endpoint);
        }
        self.replace(config, endpoints, &before);
        Ok(())
    }

    // An `async fn` is compiled again by each crate that awaits it, with everything it spawns. What
    // is spawned by these two is compiled once.

    fn spawn_follow_name(&self, endpoint: &Arc<BackendEndpoint>) {
        self.background.spawn(follow_name(Arc::clone(endpoint), Arc::clone(&self.resolver)));
    }

    fn spawn_probe(&self, endpoint: Arc<BackendEndpoint>) {
        self.background.spawn(probe(endpoint));
    }

    /// The endpoints of all backends: those that there are already, and new ones, which are also
    /// returned by themselves.
    fn endpoints(
        &self,
        config: &ProxyConfig,
        before: &RoutingTable,
        bad_tls: BadTls,
    ) -> Result<(Endpoints, Vec<Arc<BackendEndpoint>>), InvalidConfig> {
        let (mut endpoints, mut new) = (before.endpoints.clone(), Vec::new());
        endpoints.retain(|id, _| config.backends.contains_key(id));
        for (id, connector) in connectors(config, before, bad_tls)? {
            let endpoint =
                Arc::new(self.endpoint(id, &config.backends[id], connector, before.endpoints.is_empty()));
            new.push(Arc::clone(&endpoint));
            endpoints.insert(id.to_owned(), endpoint);
        }
        Ok((endpoints, new))
    }

    /// Puts a new table in place and retires the endpoints that are not in it.
    fn replace(&self, config: ProxyConfig, endpoints: Endpoints, before: &RoutingTable) {
        let shared = &self.shared;
        let deps = (&*shared.options.zone, &shared.generation, &shared.metrics);
        let table = Arc::new(RoutingTable::new(config, endpoints, before, deps));
        shared.table.store(Arc::clone(&table));
        for (id, endpoint) in &before.endpoints {
            if !table.endpoints.get(id).is_some_and(|kept| Arc::ptr_eq(kept, endpoint)) {
                endpoint.retired.cancel();
                endpoint.idle.close();
            }
            if !table.endpoints.contains_key(id) {
                shared.metrics.remove_backend(id);
            }
        }
    }

    fn endpoint(&self, id: &str, backend: &Backend, connector: Connector, warm: bool) -> BackendEndpoint {
        let shared = &self.shared;
        let (idle, metrics) = (IdleConnections::new(self.workers), shared.metrics.backend(id));
        let failures = (&shared.options.failures, warm);
        BackendEndpoint::new((id, backend), failures, connector, idle, metrics, &shared.generation)
    }

    /// Shuts down gracefully: refuses new connections, and finishes the requests that are running
    /// or on their way, for as long as the options allow. Then all connections are closed.
    pub async fn drain(&self) {
        let shared = &self.shared;
        let limit = Instant::now() + shared.options.drain_timeout.get();
        shared.draining.cancel();
        tokio::time::sleep(listener::HANDSHAKE_WAIT).await;
        shared.closing.cancel();
        while !shared.clients.is_empty() && Instant::now() < limit {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        self.stop();
    }

    /// Like [`Proxy::stop`], and waits until its addresses are free.
    pub async fn close(&self) {
        self.stop();
        self.listening.close();
        self.listening.wait().await;
    }

    /// Closes all connections.
    pub fn stop(&self) {
        self.shared.closing.cancel();
        self.shared.ended.cancel();
        for endpoint in self.shared.table.load().endpoints.values() {
            endpoint.retired.cancel();
        }
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.stop();
        for thread in self.threads.drain(..) {
            // A thread that has panicked has reported it.
            let _ = thread.join();
        }
    }
}
