//! Clients of Socket.IO at `/socket.io/`: long-polling requests, and the handshake of their
//! WebSockets.

use std::net::IpAddr;
use std::sync::Arc;

use actix_http::{RequestHead, StatusCode};
use actix_web::http::Method;
use actix_web::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use actix_web::web::{self, Buf, Bytes, Data, Payload, Query, ServiceConfig};
use actix_web::{HttpMessage, HttpRequest, HttpResponse};
use serde::Deserialize;
use serde_json::json;

use super::caller::follower_of;
use super::client_address::client_address;
use super::follower::IndirectFollower;
use super::handshake;
use super::handshake_rejection::HandshakeRejection;
use super::http_connections::HttpConnection;
use super::observe::LongPoll;
use super::other_protocol::{self, Negotiated};
use super::payload::{self, PayloadReadError};
use super::problems::upgrade_required;
use super::rest::disconnected;
use super::state::GatewayState;
use ::socket_io::{Engine, EnginePacket, EngineSocket, SUBPROTOCOL_EVENTS, SocketIo, SocketIoHandshake};
use cluster::ForwardingNode;
use protocol::Dialect;
use session::MessageSocket;

const PATH: &str = "/socket.io/";

/// The byte between the id of a connection and the packets in a body.
const SEPARATOR: u8 = 0x1e;

/// The most bytes of that id with its separator.
const SID_BYTES_MAX: usize = 64;

/// What a client says about its connection with each request.
#[derive(Deserialize)]
struct EngineQuery {
    /// The version of Engine.IO.
    #[serde(rename = "EIO", default)]
    version: String,
    #[serde(default)]
    transport: String,
    /// The connection. Our own clients have it in the body.
    sid: Option<String>,
    /// The subprotocols of one of our own clients, separated by commas.
    #[serde(default)]
    protocols: String,
    /// The number of the request, from one of our own clients.
    #[serde(default)]
    number: u64,
    /// The cache buster of a Socket.IO client, by which a repeated poll is recognized.
    #[serde(rename = "t")]
    cache_buster: Option<String>,
}

/// Why a request is refused, with the codes that clients know.
#[derive(Clone, Copy)]
enum Refusal {
    Transport,
    Unknown,
    Method,
    Request,
    Version,
}

impl Refusal {
    fn code_and_text(self) -> (u8, &'static str) {
        match self {
            Self::Transport => (0, "Transport unknown"),
            Self::Unknown => (1, "Session ID unknown"),
            Self::Method => (2, "Bad handshake method"),
            Self::Request => (3, "Bad request"),
            Self::Version => (5, "Unsupported protocol version"),
        }
    }

    fn response(self) -> HttpResponse {
        let (code, text) = self.code_and_text();
        HttpResponse::BadRequest().json(json!({ "code": code, "message": text }))
    }
}

pub(super) fn routes(config: &mut ServiceConfig, gateway: &GatewayState) {
    if gateway.socket_io.is_some() {
        config.service(web::resource(PATH).to(answer));
    }
}

/// Answers a request to `/ws` without an upgrade: our own client polls where WebSockets are
/// blocked.
pub(super) async fn poll_socket(
    request: HttpRequest,
    body: Payload,
    gateway: Data<GatewayState>,
) -> HttpResponse {
    match request.query_string().contains("transport=polling") && gateway.socket_io.is_some() {
        true => answer(request, body, gateway).await,
        false => upgrade_required().await,
    }
}

/// Whether a WebSocket is one of Socket.IO.
pub(super) fn serves(gateway: &GatewayState, request: &RequestHead) -> bool {
    gateway.socket_io.is_some() && request.uri.path() == PATH
}

/// Decides about the handshake of a WebSocket.
pub(super) async fn negotiate(
    gateway: &GatewayState,
    request: &RequestHead,
    via: Option<ForwardingNode>,
) -> Negotiated<EngineSocket> {
    let refused = |refusal: Refusal| {
        HandshakeRejection::new("handshake", StatusCode::BAD_REQUEST, refusal.code_and_text().1)
    };
    let io = gateway.socket_io.as_ref().ok_or_else(|| refused(Refusal::Request))?;
    let query = Query::<EngineQuery>::from_query(request.uri.query().unwrap_or_default());
    let query = query.map_err(|_| refused(Refusal::Request))?;
    check(&query, "websocket").map_err(refused)?;
    let (response, _) = handshake::accept(gateway, request)?;
    let address = client_address(request.peer_addr, request.headers(), &gateway.proxies);
    let socket = match &query.sid {
        Some(sid) => {
            let engine = io.find(sid).ok_or_else(|| refused(Refusal::Unknown))?;
            let slot = match engine.count_probe() {
                true => None,
                false => Some(handshake::admit(gateway, address).await?),
            };
            EngineSocket::upgrading(engine, slot)
        }
        None => EngineSocket::new(io, admit(gateway, request, address).await?),
    };
    Ok((response, socket.via(via.map(|node| Box::new(IndirectFollower(node)) as _)), address))
}

/// Decides about the handshake of a client that sends and gets `{event, data}`.
pub(super) async fn negotiate_events(
    gateway: &GatewayState,
    request: &RequestHead,
    via: Option<ForwardingNode>,
) -> Negotiated<MessageSocket> {
    let missing =
        || HandshakeRejection::new("handshake", StatusCode::BAD_REQUEST, "socket_io.enabled is false");
    let io = gateway.socket_io.as_ref().ok_or_else(missing)?;
    let accepted =
        other_protocol::accept(gateway, request, via, Some(SUBPROTOCOL_EVENTS), Dialect::LEGACY).await;
    accepted.map(|(response, connection, address)| (response, io.event_socket(connection), address))
}

fn check(query: &EngineQuery, transport: &str) -> Result<(), Refusal> {
    match (query.version.as_str(), query.transport.as_str()) {
        ("4", known) if known == transport => Ok(()),
        ("4", _) => Err(Refusal::Transport),
        _ => Err(Refusal::Version),
    }
}

async fn admit(
    gateway: &GatewayState,
    request: &RequestHead,
    address: Option<IpAddr>,
) -> Result<SocketIoHandshake, HandshakeRejection> {
    // Before the hook is asked, so that the limits of connections protect the application too.
    let slot = Some(handshake::admit(gateway, address).await?);
    Ok(SocketIoHandshake { principal: handshake::principal_of(gateway, request).await?, address, slot })
}

/// Answers a request of a client that polls.
async fn answer(request: HttpRequest, body: Payload, gateway: Data<GatewayState>) -> HttpResponse {
    if request.method() == Method::OPTIONS {
        return HttpResponse::NoContent().finish();
    }
    let Some(io) = &gateway.socket_io else { return Refusal::Request.response() };
    let Ok(query) = Query::<EngineQuery>::from_query(request.query_string()) else {
        return Refusal::Request.response();
    };
    if let Err(refusal) = check(&query, "polling") {
        return refusal.response();
    }
    let Some(sid) = &query.sid else {
        return match request.method() == Method::POST && request.path() != PATH {
            true => answer_own((&request, body), &query, io).await,
            false => open(&request, &query, &gateway, io).await,
        };
    };
    let Some(engine) = io.find(sid) else { return Refusal::Unknown.response() };
    match *request.method() {
        Method::GET => poll(&request, &query, &engine).await,
        Method::POST if engine.is_polling() && engine.is_full() => refuse(&engine),
        Method::POST if engine.is_polling() => {
            match payload::read(&request, body, io.body_bytes_max(engine.is_own())).await {
                Ok(packets) => receive(packets, query.number, &engine).await,
                Err(error) => refuse_body(&error),
            }
        }
        _ => Refusal::Request.response(),
    }
}

/// Answers one of our own clients. The id of its connection is as good as its login, and proxies
/// log URLs, so the id is the first part of the body. Without packets after it, the client polls.
async fn answer_own(
    (request, body): (&HttpRequest, Payload),
    query: &EngineQuery,
    io: &SocketIo,
) -> HttpResponse {
    let mut body = match payload::read(request, body, SID_BYTES_MAX + io.body_bytes_max(true)).await {
        Ok(body) => body,
        Err(error) => return refuse_body(&error),
    };
    let end = body.iter().take(SID_BYTES_MAX).position(|byte| *byte == SEPARATOR);
    let sid = std::str::from_utf8(&body[..end.unwrap_or(body.len())]).ok();
    // Packets of Socket.IO have a lower limit.
    let Some(engine) = sid.and_then(|sid| io.find(sid)).filter(|engine| engine.is_own()) else {
        return Refusal::Unknown.response();
    };
    let Some(end) = end else { return poll(request, query, &engine).await };
    body.advance(end + 1);
    match engine.is_polling() {
        true => receive(body, query.number, &engine).await,
        false => Refusal::Request.response(),
    }
}

async fn open(
    request: &HttpRequest,
    query: &EngineQuery,
    gateway: &GatewayState,
    io: &SocketIo,
) -> HttpResponse {
    if request.method() != Method::GET {
        return Refusal::Method.response();
    }
    let head = request.head();
    let engine = match request.path() {
        PATH => open_engine(gateway, head, io).await,
        _ => handshake::open_without_socket(gateway, head, &query.protocols)
            .await
            .map(|(session, address)| io.open_polling(session, address)),
    };
    match engine {
        Ok(engine) => poll(request, query, &engine).await,
        Err(refused) => {
            let refused = refused.count(gateway);
            HttpResponse::build(refused.status).json(json!({ "code": 4, "message": refused.text }))
        }
    }
}

async fn open_engine(
    gateway: &GatewayState,
    request: &RequestHead,
    io: &SocketIo,
) -> Result<Arc<Engine>, HandshakeRejection> {
    handshake::check_page(gateway, request)?;
    let address = client_address(request.peer_addr, request.headers(), &gateway.proxies);
    Ok(io.open(admit(gateway, request, address).await?, None))
}

/// Waits for packets.
async fn poll(request: &HttpRequest, query: &EngineQuery, engine: &Arc<Engine>) -> HttpResponse {
    let socket = request.conn_data::<Arc<HttpConnection>>();
    if socket.is_some_and(|socket| !socket.begin_long_poll()) {
        let text = "too many requests are waiting: see gateway.http_waiting_max";
        return HttpResponse::ServiceUnavailable().json(json!({ "code": 4, "message": text }));
    }
    request.extensions_mut().insert(LongPoll);
    tokio::select! {
        packets = engine.poll(query.number, query.cache_buster.as_deref(), follower_of(request)) => match packets {
            Ok(packets) => text("text/plain; charset=UTF-8", packets),
            Err(_) => Refusal::Unknown.response(),
        },
        () = disconnected(request) => HttpResponse::RequestTimeout().finish(),
    }
}

/// Takes the packets in a body. The answer comes when there is room for more.
async fn receive(body: Bytes, number: u64, engine: &Arc<Engine>) -> HttpResponse {
    // Other requests may have filled it while the body was read.
    let text_of_body = std::str::from_utf8(&body).ok().filter(|_| !engine.is_full());
    let Some(packets) = text_of_body.and_then(EnginePacket::parse_all) else { return refuse(engine) };
    drop(body);
    if !engine.is_new(number) {
        return text("text/html", "ok".to_owned());
    }
    if !engine.receive_all(packets).await {
        return Refusal::Request.response();
    }
    text("text/html", "ok".to_owned())
}

fn refuse(engine: &Engine) -> HttpResponse {
    engine.refuse();
    Refusal::Request.response()
}

fn refuse_body(error: &PayloadReadError) -> HttpResponse {
    match error {
        PayloadReadError::TooLong => HttpResponse::PayloadTooLarge().finish(),
        PayloadReadError::TimedOut => HttpResponse::RequestTimeout().finish(),
        PayloadReadError::MemoryFull => HttpResponse::ServiceUnavailable().finish(),
        PayloadReadError::Broken(_) => Refusal::Request.response(),
    }
}

fn text(kind: &str, body: String) -> HttpResponse {
    HttpResponse::Ok()
        .insert_header((CONTENT_TYPE, kind))
        .insert_header((CACHE_CONTROL, "no-store"))
        .body(body)
}
