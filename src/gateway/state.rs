//! What HTTP routes and the WebSocket handshake share.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use super::console_options::ConsoleOptions;
use super::graphql_schema::GraphQl;
use super::http_connections::HttpConnections;
use super::openapi_documents::OpenApiDocuments;
use super::options::GatewayOptions;
use super::origin_policy::OriginPolicy;
use super::pages;
use super::read_barrier::ReadBarrier;
use ::graphql::GraphQlOptions;
use ::socket_io::{SocketIo, SocketIoOptions};
use base::{Cidr, Live};
use plugins::Plugins;
use session::{ServerState, Starlings};
use store::Store;

/// State that the HTTP routes and the WebSocket handshake share.
#[derive(Clone, Debug)]
pub struct GatewayState {
    /// State that all sessions share.
    pub shared: Arc<ServerState>,
    /// All connected sessions.
    pub starlings: Starlings,
    /// The durable key-value store.
    pub store: Store,
    /// The options of the gateway.
    pub options: Live<GatewayOptions>,
    /// Whether `/metrics` is served.
    pub metrics: bool,
    /// Whether `/console` is served.
    pub(super) console: bool,
    /// The maximum number of universes; `None` if they are disabled, and then there is no `/api`.
    pub universes_max: Option<usize>,
    /// Clients of Socket.IO, if they are served.
    pub(crate) socket_io: Option<SocketIo>,
    /// The schema of GraphQL.
    pub(super) graphql: GraphQl,
    /// The HTTP connections and their limits.
    pub(crate) http: HttpConnections,
    /// Allowed host names and origins.
    pub(super) web: Live<OriginPolicy>,
    /// Proxies whose forwarding headers are trusted.
    pub(super) proxies: Arc<[Cidr]>,
    /// Plugins that follow HTTP requests.
    pub(super) plugins: Option<Plugins>,
    /// Files and directories that are not served from the public directory.
    pub(crate) private_paths: Arc<[PathBuf]>,
    /// The OpenAPI document, built for the first request.
    pub(super) openapi: Arc<OnceLock<OpenApiDocuments>>,
    /// Only the gateway of a read replica has one.
    pub(crate) read_barrier: Option<ReadBarrier>,
}

/// The options that may change while the server runs, and what follows from them. Clones share
/// them.
#[derive(Clone, Debug)]
pub struct LiveGateway {
    options: Live<GatewayOptions>,
    web: Live<OriginPolicy>,
}

impl LiveGateway {
    /// Creates them. `origins` may open WebSockets.
    pub fn new(options: &GatewayOptions, origins: &[String]) -> Self {
        let web = OriginPolicy::new(options, origins);
        Self { options: Live::new(options.clone()), web: Live::new(web) }
    }

    /// Replaces them.
    pub fn set(&self, options: &GatewayOptions, origins: &[String]) {
        self.web.set(OriginPolicy::new(options, origins));
        self.options.set(options.clone());
    }
}

/// Paths of HTTP routes. A WebSocket may be opened on any other path.
const ROUTES: [&str; 9] =
    ["/health", "/livez", "/ready", "/readyz", "/metrics", "/live", "/universes", "/jobs", "/console"];

impl GatewayState {
    /// Closes HTTP connections on which no request runs, until none is left or
    /// `gateway.drain_timeout` is over.
    pub async fn close_idle_connections(&self) {
        // Responses may still be on their way after the handlers have finished.
        let limit = self.options.get().drain_timeout.get().max(Duration::from_secs(1));
        // Those that are left end with their workers.
        let _ = tokio::time::timeout(limit, self.http.close_idle()).await;
    }

    /// Creates the state with empty connection and rate limit tables.
    pub fn new(
        shared: Arc<ServerState>,
        starlings: Starlings,
        store: Store,
        live: &LiveGateway,
        metrics: bool,
        universes_max: Option<usize>,
        (socket_io, graphql, console): (&SocketIoOptions, &GraphQlOptions, &ConsoleOptions),
    ) -> Self {
        let (options, web) = (live.options.clone(), live.web.clone());
        let started_with = options.get();
        let greets = started_with.playground;
        let socket_io =
            socket_io.enabled.then(|| SocketIo::new(socket_io.clone(), &starlings, &shared, greets));
        let openapi = Arc::default();
        let proxies = started_with.proxies().into();
        let http = HttpConnections::new(&options);
        Self {
            socket_io,
            graphql: GraphQl::new(graphql),
            http,
            web,
            proxies,
            shared,
            starlings,
            store,
            options,
            metrics,
            console: console.enabled && console.address().is_none(),
            universes_max,
            plugins: None,
            private_paths: Arc::default(),
            openapi,
            read_barrier: None,
        }
    }

    /// Lets plugins follow HTTP requests.
    #[must_use]
    pub fn with_plugins(self, plugins: &Plugins) -> Self {
        Self { plugins: Some(plugins.clone()), ..self }
    }

    /// Whether HTTP answers this path. `/` is both a page and a WebSocket endpoint.
    pub(super) fn is_route(&self, path: &str) -> bool {
        let folder = ["/console/", "/api/", "/admin/", "/docs"].iter().any(|it| path.starts_with(it));
        ROUTES.contains(&path) || folder || pages::is_bundle(path)
    }
}
