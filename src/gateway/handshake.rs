//! The WebSocket handshake: checks the request, admits the connection, and opens or resumes its
//! session.

use std::io;
use std::net::IpAddr;

use actix_codec::Framed;
use actix_http::body::BodySize;
use actix_http::h1::{Codec, Message};
use actix_http::header::{ORIGIN, SEC_WEBSOCKET_PROTOCOL};
use actix_http::ws::HandshakeError;
use actix_http::{RequestHead, Response, StatusCode, Version, ws};
use bytes::BytesMut;
use futures_util::SinkExt;
use tokio::time::timeout;

use super::client_address::client_address;
use super::handshake_rejection::{HandshakeRejection, name};
use super::http_connections::HttpStream;
use super::state::GatewayState;
use super::{authentication, origin_policy, token};
use base::{AllowedOrigins, network};
use identity::Principal;
use protocol::{Dialect, RequestId, SUBPROTOCOL_RESUME};
use session::{AdmissionError, ConnectRequest, ConnectionSession, ConnectionSlot, DrainPhase, SocketStream};

/// An accepted handshake.
pub(super) struct AcceptedHandshake {
    /// The head of the response.
    pub(super) response: Response<()>,
    /// Handles the messages of the connection.
    pub(super) session: ConnectionSession,
    /// The address of the client.
    pub(super) address: Option<IpAddr>,
}

/// Decides about a handshake, and opens or resumes the session.
pub(super) async fn negotiate(
    gateway: &GatewayState,
    request: &RequestHead,
    id: RequestId,
) -> Result<AcceptedHandshake, HandshakeRejection> {
    let (mut response, requested) = accept(gateway, request)?;
    let address = client_address(request.peer_addr, request.headers(), &gateway.proxies);
    let place = admit(gateway, address).await?;
    let session = serve(gateway, request, requested, place).await?;
    name(&mut response, id);
    Ok(AcceptedHandshake { response, session, address })
}

/// Sends the head of the response. Returns the socket, and bytes that came with the handshake.
pub(super) async fn leave_http<T: SocketStream>(
    gateway: &GatewayState,
    mut framed: Framed<HttpStream<T>, Codec>,
    response: Response<()>,
) -> io::Result<(T, BytesMut)> {
    let head = Message::Item((response, BodySize::None));
    let limit = gateway.shared.options.get().handshake_timeout.get();
    timeout(limit, framed.send(head)).await.unwrap_or_else(|late| Err(late.into()))?;
    let parts = framed.into_parts();
    let early = BytesMut::from(&parts.read_buf[..]);
    let io = parts.io.into_inner().ok_or(io::ErrorKind::NotConnected)?;
    Ok((io, early))
}

/// What the client has asked for in the handshake.
#[derive(Clone, Copy, Debug)]
pub(super) struct RequestedProtocol {
    pub(super) dialect: Dialect,
    /// The first message will contain a token to resume a session.
    pub(super) resumes: bool,
}

impl RequestedProtocol {
    /// Chooses the first subprotocol that the server knows, and returns its name.
    fn among<'a>(offered: impl Iterator<Item = &'a str>) -> (Option<&'a str>, Self) {
        let offered: Vec<&str> = offered.map(str::trim).collect();
        let chosen = offered.iter().find_map(|name| Dialect::of_subprotocol(name).map(|it| (*name, it)));
        match chosen {
            Some((name, dialect)) => {
                (Some(name), Self { dialect, resumes: offered.contains(&SUBPROTOCOL_RESUME) })
            }
            None => (None, Self { dialect: Dialect::LEGACY, resumes: false }),
        }
    }
}

/// Opens or resumes the session. No message is sent or received before that is done.
pub(super) async fn serve(
    gateway: &GatewayState,
    request: &RequestHead,
    requested: RequestedProtocol,
    place: ConnectionSlot,
) -> Result<ConnectionSession, HandshakeRejection> {
    let (starlings, RequestedProtocol { dialect, resumes }) = (&gateway.starlings, requested);
    let principal = principal_of(gateway, request).await?;
    let opened = match token::resume_request_of(request) {
        Some(claim) => starlings.resume_session(claim, dialect, principal).await,
        None if resumes => {
            return Ok(ConnectionSession::awaiting_token(dialect, principal, starlings.clone(), place));
        }
        None => starlings.new_session(dialect, principal),
    };
    Ok(ConnectionSession::new(opened, starlings.clone(), place))
}

/// Who opens a connection, by its credentials or the hook of the application.
pub(super) async fn principal_of(
    gateway: &GatewayState,
    request: &RequestHead,
) -> Result<Principal, HandshakeRejection> {
    let query = request.uri.query().unwrap_or_default();
    let header =
        |name: &str| request.headers().get(name).map(|value| value.to_str().unwrap_or_default().to_owned());
    let principal = authentication::principal(&gateway.shared, query, &header, false).map_err(|error| {
        HandshakeRejection::new("credentials", StatusCode::UNAUTHORIZED, error.to_string())
    })?;
    Ok(match &gateway.shared.hooks.connect {
        Some(hook) if principal.name().is_none() => {
            let admitted = hook(connect_request(gateway, request)).await;
            let admitted = admitted.map_err(|error| {
                let status = match error.code() {
                    "METHOD_ERROR" => StatusCode::SERVICE_UNAVAILABLE,
                    _ => StatusCode::FORBIDDEN,
                };
                HandshakeRejection::new("hook", status, error.to_string())
            })?;
            admitted.unwrap_or(principal)
        }
        _ => principal,
    })
}

/// What the application learns about a new connection. State tokens are none of its business.
fn connect_request(gateway: &GatewayState, request: &RequestHead) -> ConnectRequest {
    let query = request.uri.query().unwrap_or_default();
    let pairs = query.split('&').filter(|pair| !pair.starts_with("recover="));
    let headers = request
        .headers()
        .iter()
        .filter_map(|(name, value)| Some((name.as_str().to_owned(), value.to_str().ok()?.into())));
    ConnectRequest {
        query: pairs.collect::<Vec<_>>().join("&"),
        headers: headers.collect(),
        address: client_address(request.peer_addr, request.headers(), &gateway.proxies),
    }
}

/// Checks the handshake and chooses the dialect.
pub(super) fn accept(
    gateway: &GatewayState,
    request: &RequestHead,
) -> Result<(Response<()>, RequestedProtocol), HandshakeRejection> {
    if gateway.is_route(request.uri.path()) {
        let text = format!("{} is an HTTP route; connect to / or /ws", request.uri.path());
        return Err(HandshakeRejection::new("route", StatusCode::BAD_REQUEST, text));
    }
    if request.version < Version::HTTP_11 {
        // RFC 9110 §7.8: an upgrade offer over HTTP/1.0 must be ignored.
        let text = "a WebSocket handshake needs HTTP/1.1";
        return Err(HandshakeRejection::new("handshake", StatusCode::UPGRADE_REQUIRED, text));
    }
    let mut handshake = ws::handshake(request).map_err(|error| bad_handshake(&error))?;
    check_page(gateway, request)?;
    let offered = request.headers().get_all(SEC_WEBSOCKET_PROTOCOL);
    let offered = offered.filter_map(|value| value.to_str().ok()).flat_map(|value| value.split(','));
    let (name, requested) = RequestedProtocol::among(offered);
    if let Some(name) = name {
        handshake.insert_header((SEC_WEBSOCKET_PROTOCOL, name));
    }
    Ok((handshake.finish().drop_body(), requested))
}

/// Opens or resumes the session of a client that polls, and offers these subprotocols.
pub(super) async fn open_without_socket(
    gateway: &GatewayState,
    request: &RequestHead,
    subprotocols: &str,
) -> Result<(ConnectionSession, Option<IpAddr>), HandshakeRejection> {
    check_page(gateway, request)?;
    let (_, requested) = RequestedProtocol::among(subprotocols.split(','));
    let address = client_address(request.peer_addr, request.headers(), &gateway.proxies);
    let place = admit(gateway, address).await?;
    Ok((serve(gateway, request, requested, place).await?, address))
}

/// Checks that the server takes new connections, and that this page may open one.
pub(super) fn check_page(gateway: &GatewayState, request: &RequestHead) -> Result<(), HandshakeRejection> {
    check_page_against(gateway, request, (&gateway.web.get().sockets, "connections.origins"))
}

/// Like [`check_page`], with the allowed origins and the option that has them.
pub(super) fn check_page_against(
    gateway: &GatewayState,
    request: &RequestHead,
    (allowed, option): (&AllowedOrigins, &str),
) -> Result<(), HandshakeRejection> {
    if gateway.shared.drain_phase() != DrainPhase::Running {
        let text = "the server is stopping";
        return Err(HandshakeRejection::new("draining", StatusCode::SERVICE_UNAVAILABLE, text).retry(1));
    }
    let authority = origin_policy::authority(&request.uri, request.headers());
    if !gateway.web.get().allows_host(authority) {
        let text = origin_policy::unknown_host(authority);
        return Err(HandshakeRejection::new("host", StatusCode::MISDIRECTED_REQUEST, text));
    }
    let origin = request.headers().get(ORIGIN);
    if origin.is_none_or(|origin| allowed.allow(origin.to_str().unwrap_or_default(), authority)) {
        return Ok(());
    }
    let text = format!("this origin is not allowed: add it to {option}, or start with --allow-origin");
    Err(HandshakeRejection::new("origin", StatusCode::FORBIDDEN, text))
}

fn bad_handshake(error: &HandshakeError) -> HandshakeRejection {
    let status = match error {
        HandshakeError::GetMethodRequired => StatusCode::METHOD_NOT_ALLOWED,
        HandshakeError::UnsupportedVersion | HandshakeError::NoVersionHeader => StatusCode::UPGRADE_REQUIRED,
        _ => StatusCode::BAD_REQUEST,
    };
    HandshakeRejection::new("handshake", status, error.to_string())
}

pub(super) async fn admit(
    gateway: &GatewayState,
    address: Option<IpAddr>,
) -> Result<ConnectionSlot, HandshakeRejection> {
    let Ok(admitted) = gateway.starlings.admit(address.map(network)).await else {
        return Err(HandshakeRejection::new(
            "draining",
            StatusCode::SERVICE_UNAVAILABLE,
            "the server is stopping",
        ));
    };
    admitted.map_err(|refusal| {
        let text = refusal.to_string();
        match refusal {
            AdmissionError::Full => {
                HandshakeRejection::new("full", StatusCode::SERVICE_UNAVAILABLE, text).retry(5)
            }
            AdmissionError::Address => {
                HandshakeRejection::new("address", StatusCode::TOO_MANY_REQUESTS, text).retry(5)
            }
            AdmissionError::Rate { retry_after_ms } => {
                let refused = HandshakeRejection::new("rate", StatusCode::TOO_MANY_REQUESTS, text);
                refused.retry(retry_after_ms.div_ceil(1_000).max(1))
            }
        }
    })
}
