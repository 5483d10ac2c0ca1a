//! A port for the metrics and the health of this process alone (`telemetry.listen`). Nodes of a
//! cluster need it, because their other ports lead to the leader, and so does a store without a
//! server.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use actix_http::error::DispatchError;
use actix_http::{HttpService, KeepAlive};
use actix_rt::net::TcpStream;
use actix_server::{Server, ServerHandle};
use actix_service::{Service, ServiceFactory, apply_fn_factory, map_config};
use actix_web::dev::AppConfig;
use actix_web::web::{self, Data};
use actix_web::{App, HttpRequest, HttpResponse};
use futures_util::future::OptionFuture;
use futures_util::{FutureExt, TryFutureExt};
use serde_json::{Value as Json, json};

use super::health::{disk_problem, metrics_page, store_health};
use super::options::GatewayOptions;
use super::origin_policy::{OriginPolicy, authority, unknown_host};
use cluster::Administrator;
use cluster::reports::ClusterStatus;
use listener::{ListenError, PendingConnections, TlsOptions};
use store::Store;
use telemetry::TelemetryOptions;

/// Connections at the same time.
const CONNECTIONS_MAX: usize = 1_000;

/// Accepted connections beyond those that are served. Without a bound, a burst that waits to be
/// shed has all file descriptors, and the probe behind it is dropped.
const ACCEPTED_AHEAD_MAX: usize = 8;

/// How long a client may take to send the head of its request, and for its whole connection.
const REQUEST: Duration = Duration::from_secs(1);
const CONNECTION: Duration = Duration::from_secs(30);

/// The open port. Once this is dropped, its address is free.
#[derive(Debug)]
pub struct MetricsPort {
    address: SocketAddr,
    server: ServerHandle,
    thread: Option<JoinHandle<io::Result<()>>>,
}

#[derive(Clone)]
struct Observed {
    store: Store,
    administrator: Option<Administrator>,
    policy: OriginPolicy,
}

impl MetricsPort {
    /// Listens on the address of the port, if it has one.
    ///
    /// # Errors
    /// If the address is in use.
    pub fn bind(options: &TelemetryOptions) -> Result<Option<TcpListener>, ListenError> {
        let Some(address) = options.address() else { return Ok(None) };
        let listener = listener::bind(address, 64).map_err(|source| ListenError::Bind { address, source })?;
        listener.set_nonblocking(true).map_err(ListenError::Start)?;
        Ok(Some(listener))
    }

    /// Opens the port on a socket that listens. `administrator` is that of a node of a cluster.
    ///
    /// # Errors
    /// If its thread cannot be started.
    pub fn open(
        listener: TcpListener,
        gateway: &GatewayOptions,
        store: &Store,
        administrator: Option<Administrator>,
    ) -> Result<Self, ListenError> {
        let address = listener.local_addr().map_err(ListenError::Start)?;
        let options = GatewayOptions { listen: address, tls: TlsOptions::default(), ..gateway.clone() };
        let observed =
            Observed { store: store.clone(), administrator, policy: OriginPolicy::new(&options, &[]) };
        let clients = (PendingConnections::new(CONNECTIONS_MAX), PendingConnections::for_reserve());
        let accepted_max = clients.0.max() + clients.1.max() + ACCEPTED_AHEAD_MAX;
        let service = move || service(observed.clone(), clients.clone());
        let (started, starting) = std::sync::mpsc::channel();
        let run = move || {
            actix_rt::System::new().block_on(async move {
                let server =
                    Server::build().workers(1).max_concurrent_connections(accepted_max).disable_signals();
                let server = server.listen("metrics", listener, service)?.run();
                // Nobody waits any more if the process ends.
                let _ = started.send(server.handle());
                server.await
            })
        };
        let thread =
            thread::Builder::new().name("helios-metrics".into()).spawn(run).map_err(ListenError::Start)?;
        let gone = |_| ListenError::Start(io::ErrorKind::BrokenPipe.into());
        Ok(Self { address, server: starting.recv().map_err(gone)?, thread: Some(thread) })
    }

    /// The address on which it listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for MetricsPort {
    fn drop(&mut self) {
        // The order is given by the call. The thread does not wait for requests.
        drop(self.server.stop(false));
        drop(self.thread.take().map(JoinHandle::join));
    }
}

/// Serves one request on each connection.
fn service(
    observed: Observed,
    (clients, on_reserve): (PendingConnections, PendingConnections),
) -> impl ServiceFactory<TcpStream, Config = (), Response = (), Error = DispatchError, InitError = ()> {
    let application = App::new().app_data(Data::new(observed)).default_service(web::get().to(answer));
    let http = HttpService::build().client_request_timeout(REQUEST).keep_alive(KeepAlive::Disabled);
    let http = http.h1(map_config(application, |()| AppConfig::default())).tcp();
    apply_fn_factory(http, move |tcp: TcpStream, http| {
        let peer = tcp.peer_addr().ok().filter(|_| listener::probe_leaves_descriptors(&tcp));
        let clients = if listener::leaves_descriptors(&tcp) { &clients } else { &on_reserve };
        let serve = |peer: SocketAddr| {
            let serving = http.call(tcp).map_err(|error| io::Error::other(error.to_string()));
            clients.run(peer.ip(), CONNECTION, serving)
        };
        OptionFuture::from(peer.map(serve)).map(|served| Ok(served.unwrap_or(Ok(()))?))
    })
}

async fn answer(observed: Data<Observed>, request: HttpRequest) -> HttpResponse {
    let host = authority(request.uri(), request.headers());
    if !observed.policy.allows_host(host) {
        return HttpResponse::MisdirectedRequest().body(unknown_host(host));
    }
    match request.path() {
        "/metrics" => metrics_page(&request, observed.store.metrics()),
        "/health" | "/livez" => HttpResponse::Ok().json(observed.health()),
        "/ready" | "/readyz" => match observed.problem() {
            None => HttpResponse::Ok().json(json!({ "status": "ready" })),
            Some(problem) => HttpResponse::ServiceUnavailable().json(json!({ "status": problem })),
        },
        _ => HttpResponse::NotFound().body("this port has /metrics, /health and /ready\n"),
    }
}

impl Observed {
    /// What this node knows of the cluster.
    fn cluster(&self) -> Option<ClusterStatus> {
        self.administrator.as_ref().map(Administrator::status)
    }

    fn health(&self) -> Json {
        let mut about = store_health(&self.store);
        about["cluster"] = json!(self.cluster());
        about
    }

    /// Why clients cannot use this node.
    fn problem(&self) -> Option<&'static str> {
        disk_problem(&self.store).or_else(|| {
            let node = self.administrator.as_ref()?;
            let draining = node.is_draining().then_some("draining");
            draining.or(node.status().problem()).or(node.lacks_link().then_some("no link to the leader"))
        })
    }
}
