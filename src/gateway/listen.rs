//! Listens for HTTP connections and serves them on worker threads.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use actix_codec::{AsyncRead, AsyncWrite};
use actix_http::error::DispatchError;
use actix_http::{Extensions, HttpService, Protocol};
use actix_rt::net::TcpStream;
use actix_server::{Server, ServerHandle};
use actix_service::{Service, ServiceFactory, ServiceFactoryExt, fn_service, map_config};
use actix_web::dev::AppConfig;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::http_connections::{HttpConnections, HttpStream, turn_away};
use super::routes::app;
use super::state::GatewayState;
use super::{expect, upgrade};
use listener::{ListenError, ListeningSocket, PendingConnections, ProxyProtocol};
use store::deliver_replies;

/// A listening HTTP server.
#[expect(missing_debug_implementations, reason = "the server of actix has none")]
pub struct GatewayServer {
    /// The address it listens on.
    pub address: SocketAddr,
    /// Stops the server.
    pub handle: ServerHandle,
    /// The server, as a future to be awaited.
    pub server: Server,
}

/// Waits until the `task` of a server, on this thread, has started its workers. Without file
/// descriptors for them it ends, and would leave a port on which nobody accepts.
pub(crate) async fn workers_started(
    handle: &ServerHandle,
    task: &JoinHandle<io::Result<()>>,
) -> Result<(), ListenError> {
    // A barrier: the server is not paused, and answers commands only after its start.
    handle.resume().await;
    match task.is_finished() {
        true => Err(ListenError::Start(io::Error::other("raise ulimit -n, or lower gateway.workers"))),
        false => Ok(()),
    }
}

/// Keep-alive: how long an HTTP connection may be idle between requests.
const KEEP_ALIVE: Duration = Duration::from_secs(75);

/// The service for an admitted connection: HTTP, and the upgrade to a WebSocket. It is a macro
/// because the type of the stream differs with TLS.
macro_rules! service {
    ($gateway:expr) => {{
        actix_rt::spawn(deliver_replies());
        let upgrades = $gateway.clone();
        HttpService::build()
            .client_request_timeout($gateway.shared.options.get().handshake_timeout.get())
            .keep_alive(KEEP_ALIVE)
            .on_connect_ext(|io: &HttpStream<_>, data: &mut Extensions| {
                data.insert(Arc::clone(&io.socket));
                if let Some(node) = &io.via {
                    data.insert(node.clone());
                }
            })
            .expect(fn_service(expect::accept_body))
            .upgrade(fn_service(move |(request, framed)| upgrade::upgrade(upgrades.clone(), request, framed)))
            .finish(map_config(app(&$gateway), |()| AppConfig::default()))
    }};
}

/// A connection that is not admitted yet, the address of its client, and its token from
/// [`HttpConnections::expect_connection`].
type Arrival<T> = (T, SocketAddr, TaskTrackerToken);

/// Admits a connection under the limits of [`HttpConnections`], waiting for a free slot if
/// necessary.
async fn admit<T: AsyncRead + AsyncWrite + Unpin>(
    gateway: GatewayState,
    (io, peer, _expected): Arrival<T>,
    via: Option<cluster::ForwardingNode>,
) -> Result<(HttpStream<T>, Protocol, Option<SocketAddr>), DispatchError> {
    let patience = gateway.shared.options.get().handshake_timeout.get();
    match gateway.http.admit(peer.ip(), via.as_ref(), patience).await {
        Ok(socket) => Ok((HttpStream::new(io, socket).forwarded_by(via), Protocol::Http1, Some(peer))),
        Err(error) => {
            let origins = gateway.web.get().http.clone();
            turn_away(io, origins).await;
            Err(DispatchError::Io(error))
        }
    }
}

/// Admits a connection after its TLS handshake.
async fn admit_with_tls(
    gateway: GatewayState,
    (tcp, peer, expected): Arrival<TcpStream>,
    (acceptor, handshakes): (TlsAcceptor, PendingConnections),
) -> Result<(HttpStream<TlsStream<TcpStream>>, Protocol, Option<SocketAddr>), DispatchError> {
    let limit = gateway.shared.options.get().handshake_timeout.get();
    let io = handshakes.handshake(tcp, peer.ip(), limit, |tcp| acceptor.accept(tcp)).await?;
    admit(gateway, (io, peer, expected), None).await
}

/// Takes a new connection, unless the store needs the remaining file descriptors.
async fn accepted(
    mut tcp: TcpStream,
    balancers: ProxyProtocol,
    expected: TaskTrackerToken,
) -> Result<Arrival<TcpStream>, DispatchError> {
    if !listener::leaves_descriptors(&tcp) {
        return Err(DispatchError::Io(io::Error::other("too many connections")));
    }
    let _ = tcp.set_nodelay(true);
    let peer = tcp.peer_addr()?;
    let client = balancers.client_address(&mut tcp, peer).await?;
    Ok((tcp, client, expected))
}

/// Starts the worker threads on a bound socket.
///
/// # Errors
/// If they cannot be started.
pub fn listen(gateway: &GatewayState, socket: ListeningSocket) -> Result<GatewayServer, ListenError> {
    let options = gateway.options.get();
    let (address, tls, listener) = (socket.address()?, socket.tls(&["http/1.1"]), socket.tcp);
    let workers = options.worker_threads();
    // They are accepted in addition to the connections of HTTP.
    let handshakes = PendingConnections::for_handshakes(usize::MAX);
    let pending_max = socket.proxy_protocol.pending_max() + tls.as_ref().map_or(0, |_| handshakes.max());
    let accepted_max = HttpConnections::accepted_max(&options) + pending_max;
    let http = gateway.http.clone();
    let accepted = move |tcp| accepted(tcp, socket.proxy_protocol.clone(), http.expect_connection());
    let builder = Server::build().disable_signals().workers(workers);
    let builder = builder.max_concurrent_connections(accepted_max.div_ceil(workers));
    let gateway = gateway.clone();
    actix_rt::spawn(gateway.http.clone().enforce_write_timeouts());
    let builder = if let Some(config) = tls {
        let acceptor = TlsAcceptor::from(Arc::new(config));
        builder.listen("https", listener, move || {
            let (placed, tls) = (gateway.clone(), (acceptor.clone(), handshakes.clone()));
            let placed = fn_service(move |io| admit_with_tls(placed.clone(), io, tls.clone()));
            fn_service(accepted.clone()).and_then(placed).and_then(service!(gateway))
        })
    } else {
        builder.listen("http", listener, move || {
            let placed = gateway.clone();
            let placed = fn_service(move |arrival: Arrival<TcpStream>| admit(placed.clone(), arrival, None));
            fn_service(accepted.clone()).and_then(placed).and_then(service!(gateway))
        })
    };
    let server = builder.map_err(ListenError::Start)?.run();
    Ok(GatewayServer { address, handle: server.handle(), server })
}

/// A connection, the address of its client, and the node that forwards it.
pub(super) type ForwardedConnection = (Box<dyn cluster::Stream>, SocketAddr, Option<cluster::ForwardingNode>);

/// Serves connections that arrive in another way than through the listening socket: HTTP/1.1
/// without TLS.
pub(super) async fn serve_connections(
    gateway: GatewayState,
    mut arriving: mpsc::UnboundedReceiver<(ForwardedConnection, TaskTrackerToken)>,
) {
    let placed = gateway.clone();
    let connections = fn_service(move |((io, client, via), expected): (ForwardedConnection, _)| {
        admit(placed.clone(), (io, client, expected), via)
    });
    let Ok(service) = connections.and_then(service!(gateway)).new_service(()).await else { return };
    while let Some(connection) = arriving.recv().await {
        let serving = service.call(connection);
        actix_rt::spawn(async move {
            if let Err(error) = serving.await {
                tracing::debug!(?error, "a forwarded connection has failed");
            }
        });
    }
}
