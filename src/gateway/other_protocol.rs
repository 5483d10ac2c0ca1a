//! WebSockets of other protocols: their handshake, and the session behind them.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use actix_codec::Framed;
use actix_http::h1::Codec;
use actix_http::header::{HeaderValue, SEC_WEBSOCKET_PROTOCOL};
use actix_http::{RequestHead, Response};
use actix_web::HttpRequest;
use futures_util::FutureExt;
use tokio::sync::mpsc::UnboundedReceiver;

use super::client_address::client_address;
use super::follower::IndirectFollower;
use super::handshake::{self, RequestedProtocol};
use super::handshake_rejection::{HandshakeRejection, name, refuse};
use super::http_connections::{HttpConnection, HttpStream};
use super::observe::address_of;
use super::state::GatewayState;
use cluster::ForwardingNode;
use protocol::{CloseCode, Dialect, RequestId};
use session::websocket::Opcode;
use session::{
    Caller, CallerCommand, Connection, ConnectionHandler, Link, MessageSocket, SessionCaller, SessionEnd,
    SocketMessages, SocketStream, VirtualConnection,
};

/// What sessions behind other protocols speak, if they need the positions of publications.
pub(super) const EXTENDED: Dialect = Dialect { codec: protocol::Codec::Json, extensions: true };

/// The response to a handshake, the handler of the socket, and the address of the client.
pub(super) type Negotiated<H> = Result<(Response<()>, H, Option<IpAddr>), HandshakeRejection>;

/// Completes the handshake of another protocol, or refuses it.
pub(super) async fn begin<T: SocketStream, H: ConnectionHandler>(
    gateway: &GatewayState,
    framed: Framed<HttpStream<T>, Codec>,
    id: RequestId,
    negotiated: Negotiated<H>,
) -> io::Result<()> {
    let (mut response, handler, address) = match negotiated {
        Ok(negotiated) => negotiated,
        Err(refused) => return refuse(gateway, framed, (refused, id)).await,
    };
    name(&mut response, id);
    let (io, early) = handshake::leave_http(gateway, framed, response).await?;
    let shared = &gateway.shared;
    Connection::start_on((io, address), early, handler, &shared.options.get(), &shared.connection_metrics);
    Ok(())
}

/// Whether a client offers a subprotocol.
pub(super) fn offers(request: &RequestHead, name: &str) -> bool {
    let offered = request.headers().get_all(SEC_WEBSOCKET_PROTOCOL);
    let offered = offered.filter_map(|value| value.to_str().ok()).flat_map(|value| value.split(','));
    offered.map(str::trim).any(|offered| offered == name)
}

/// Checks the handshake of another protocol, and opens a session for it. `via` is the follower
/// that has its socket: the session is closed before that stops.
pub(super) async fn accept(
    gateway: &GatewayState,
    request: &RequestHead,
    via: Option<ForwardingNode>,
    subprotocol: Option<&'static str>,
    dialect: Dialect,
) -> Negotiated<VirtualConnection> {
    let (mut response, _) = handshake::accept(gateway, request)?;
    if let Some(name) = subprotocol {
        response.headers_mut().insert(SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(name));
    }
    let address = client_address(request.peer_addr, request.headers(), &gateway.proxies);
    let connection = open_session(gateway, request, address, dialect).await?;
    if let Some(node) = via {
        connection.set_forwarder(Box::new(IndirectFollower(node)));
    }
    Ok((response, connection, address))
}

/// Accepts a socket of plain messages. `talk` serves it by calling methods, until it returns or the
/// session ends.
pub(super) async fn accept_messages(
    gateway: &GatewayState,
    request: &RequestHead,
    via: Option<ForwardingNode>,
    talk: impl AsyncFnOnce(Caller, Arc<Link>, SocketMessages) + 'static,
) -> Negotiated<MessageSocket> {
    let (response, connection, address) = accept(gateway, request, via, None, EXTENDED).await?;
    let serve = move |link: Arc<Link>, messages: SocketMessages| {
        link.set_owner(connection.owner());
        actix_rt::spawn(async move {
            let (caller, commands) = Caller::new();
            tokio::select! {
                () = talk(caller, Arc::clone(&link), messages) => {}
                Some(end) = SessionCaller::run(connection, commands) => link.close_with(end.code, end.reason.into()),
            }
        });
    };
    Ok((response, MessageSocket::new(serve), address))
}

/// Serves the caller behind a streamed response. An eviction closes the HTTP connection too: its
/// unread events would stay in memory.
pub(super) fn serve_stream(
    request: &HttpRequest,
    connection: VirtualConnection,
    commands: UnboundedReceiver<CallerCommand>,
) -> impl Future<Output = Option<SessionEnd>> + use<> {
    let socket = request.conn_data::<Arc<HttpConnection>>().cloned();
    SessionCaller::run(connection, commands).inspect(move |end| {
        if end.as_ref().is_some_and(|end| end.code == CloseCode::TryAgainLater.code()) {
            socket.inspect(|socket| socket.close());
        }
    })
}

/// Sends a plain message. If the client does not read, the link closes itself.
pub(super) async fn send_json(link: &Link, message: &serde_json::Value) {
    let _ = link.send_in_turn(Opcode::Text, message.to_string().as_bytes(), || true).await;
}

/// Opens the session behind a streamed response. The origins of HTTP apply, unless that is `*`:
/// unlike a plain request, a session gets a login from `hooks.connect`.
pub(super) async fn open_stream_session(
    gateway: &GatewayState,
    request: &HttpRequest,
) -> Result<VirtualConnection, HandshakeRejection> {
    match &gateway.web.get().http {
        allowed if allowed.any() => handshake::check_page(gateway, request.head())?,
        allowed => handshake::check_page_against(gateway, request.head(), (allowed, "gateway.cors_origin"))?,
    }
    open_session(gateway, request.head(), address_of(request), EXTENDED).await
}

/// Opens a session whose messages travel in another protocol, for a page that was checked.
async fn open_session(
    gateway: &GatewayState,
    request: &RequestHead,
    address: Option<IpAddr>,
    dialect: Dialect,
) -> Result<VirtualConnection, HandshakeRejection> {
    let place = handshake::admit(gateway, address).await?;
    let session =
        handshake::serve(gateway, request, RequestedProtocol { dialect, resumes: false }, place).await?;
    Ok(VirtualConnection::open(session, address, &gateway.shared))
}
