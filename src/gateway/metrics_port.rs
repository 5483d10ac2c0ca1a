//! A port for the metrics and the health of this process alone (`telemetry.listen`). Nodes of a
//! cluster need it, because their other ports lead to the leader, and so does a store without a
//! server.

use std::net::{SocketAddr, TcpListener};
use std::time::Duration;

use actix_http::KeepAlive;
use actix_server::ServerHandle;
use actix_web::web::{self, Data};
use actix_web::{App, HttpRequest, HttpResponse, HttpServer};
use serde_json::{Value as Json, json};

use super::health::{disk_problem, metrics_page, store_health};
use super::options::GatewayOptions;
use super::origin_policy::{OriginPolicy, authority, unknown_host};
use cluster::Administrator;
use cluster::reports::ClusterStatus;
use listener::{ListenError, TlsOptions};
use store::Store;
use telemetry::TelemetryOptions;

/// Connections at the same time.
const CONNECTIONS_MAX: usize = 1_000;

/// How long a client may take to send its request: idle connections must not keep a monitor out.
const REQUEST: Duration = Duration::from_secs(1);

/// The open port. It closes when this is dropped.
#[derive(Debug)]
pub struct MetricsPort {
    address: SocketAddr,
    server: ServerHandle,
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
        let application =
            move || App::new().app_data(Data::new(observed.clone())).default_service(web::get().to(answer));
        let (started, starting) = std::sync::mpsc::channel();
        let run = move || {
            actix_rt::System::new().block_on(async move {
                let server = HttpServer::new(application)
                    .workers(1)
                    .disable_signals()
                    .max_connections(CONNECTIONS_MAX)
                    .client_request_timeout(REQUEST)
                    .keep_alive(KeepAlive::Disabled)
                    .listen(listener)?
                    .run();
                // Nobody waits any more if the process ends.
                let _ = started.send(server.handle());
                server.await
            })
        };
        std::thread::Builder::new().name("helios-metrics".into()).spawn(run).map_err(ListenError::Start)?;
        let gone = |_| ListenError::Start(std::io::ErrorKind::BrokenPipe.into());
        Ok(Self { address, server: starting.recv().map_err(gone)? })
    }

    /// The address on which it listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for MetricsPort {
    fn drop(&mut self) {
        // The order is given by the call; only its end would have to be awaited.
        drop(self.server.stop(false));
    }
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
            node.status().problem().or(node.lacks_link().then_some("no link to the leader"))
        })
    }
}
