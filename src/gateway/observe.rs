//! Observability middleware: the request id, tracing span, access log, metrics and headers of each
//! HTTP request.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use actix_http::ConnectionType;
use actix_web::body::{BodySize, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::header::{
    CONTENT_LENGTH, HeaderMap, HeaderName, HeaderValue, TRANSFER_ENCODING, UPGRADE, USER_AGENT,
};
use actix_web::middleware::Next;
use actix_web::web::Data;
use actix_web::{Error, HttpMessage, HttpRequest};
use serde_json::json;

use super::client_address::client_address;
use super::cors;
use super::event_source::reported_status;
use super::expect::BODY_BYTES_MAX;
use super::http_connections::HttpConnection;
use super::state::GatewayState;
use base::UserId;
use cluster::ForwardingNode;
use protocol::RequestId;
use telemetry::{EndedSpan, RequestLabels, Span, SpanKind, current_request_id, enter_request};

pub(super) const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// After a request that took so long, other connections of the thread have a turn. Actix would run
/// a whole pipeline of them first.
const YIELD_AFTER: Duration = Duration::from_millis(1);

/// Wraps every route.
pub(super) async fn observe<B: MessageBody + 'static>(
    request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<B>, Error> {
    let started = Instant::now();
    let id = request_id_from(request.headers());
    let (length, offers) = (body_length(request.headers()), request.headers().contains_key(UPGRADE));
    let has_body = length != Some(0);
    request.extensions_mut().insert(id);
    request.conn_data().into_iter().for_each(ForwardingNode::count_request);
    let method = method_label(request.method().as_str());
    let gateway = request.app_data::<Data<GatewayState>>().cloned();
    let trusted = gateway.as_ref().map_or(&[][..], |gateway| &gateway.proxies);
    let address = client_address(request.peer_addr(), request.headers(), trusted);
    request.extensions_mut().insert(ClientAddress(address));
    let access =
        gateway.as_ref().filter(|gateway| gateway.options.get().access_log).map(|_| Access::of(&request));
    let header = |name: &str| request.headers().get(name).and_then(|text| text.to_str().ok());
    let parent = header("traceparent").and_then(|text| text.parse().ok());
    if let (Some(parent), Some(state)) = (parent, header("tracestate")) {
        telemetry::remember_trace_state(parent, state);
    }
    let span = Span::begin(parent);
    let labels = RequestLabels { id: id.as_ascii(), user: None, trace: span.context() };
    let mut work = std::pin::pin!(next.call(request));
    // Log lines name the request, and responses that repeat its id can read it.
    let polled = std::future::poll_fn(|cx| {
        let _scope = enter_request(labels);
        work.as_mut().poll(cx)
    });
    let mut response = polled.await?;
    let route = response.request().match_pattern().unwrap_or_else(|| "unknown".into());
    let status = reported_status(response.response()).as_u16();
    if let Some(socket) = response.request().conn_data::<Arc<HttpConnection>>() {
        socket.refused.store(has_body && status >= 400, Ordering::Relaxed);
    }
    if offers && status != 101 {
        // Other protocols (h2c) are not supported, and actix closes the connection after such a
        // request: announce it.
        response.response_mut().head_mut().set_connection_type(ConnectionType::Close);
    }
    let took = started.elapsed();
    let waited = response.request().extensions().get::<LongPoll>().is_some();
    // A response with an id in its body has set the header already.
    if !response.headers().contains_key(&REQUEST_ID)
        && let Ok(value) = HeaderValue::from_str(id.as_str())
    {
        response.headers_mut().insert(REQUEST_ID, value);
    }
    if let Some(gateway) = gateway {
        let measured = (!waited).then_some(took);
        gateway.shared.metrics.observe_http((method, &route), status, measured, span.context());
        // What a client claims is not always what was read.
        let received = length.filter(|bytes| status < 400 && *bytes <= BODY_BYTES_MAX as u64);
        let sent = match response.response().body().size() {
            BodySize::None => Some(0),
            BodySize::Sized(bytes) => Some(bytes),
            BodySize::Stream => None,
        };
        gateway.shared.metrics.observe_http_sizes(received, sent);
        cors::add_headers(&mut response, &gateway.web.get().http);
        inform_plugins(&gateway, response.request(), (method, status), took);
    }
    let user = response.request().extensions().get::<RequestCaller>().and_then(|caller| caller.user);
    let scope = enter_request(RequestLabels { user, ..labels });
    let fault = (status >= 500).then(|| status.to_string());
    span.end(fault.as_deref(), || {
        EndedSpan::new(SpanKind::Server, "gateway.handle", took)
            .with("http.request.method", method)
            .with("http.route", route.clone())
            .with("url.path", response.request().path().to_owned())
            .with("url.scheme", if response.request().app_config().secure() { "https" } else { "http" })
            .with("http.response.status_code", i64::from(status))
            .with("helios.request_id", id.as_str().to_owned())
    });
    if let Some(access) = access {
        access.log(response.request(), method, status, took);
    }
    tracing::debug!(method, route, status, took_us = took.as_micros() as u64, "http request");
    drop(scope);
    if took >= YIELD_AFTER {
        tokio::task::yield_now().await;
    }
    Ok(response)
}

/// Tells plugins of a request, without its query, which may contain tokens.
fn inform_plugins(
    gateway: &GatewayState,
    request: &HttpRequest,
    (method, status): (&str, u16),
    took: Duration,
) {
    let Some(plugins) = &gateway.plugins else { return };
    plugins.emit("http.request", "gateway", None, || {
        let agent = request.headers().get(USER_AGENT).and_then(|agent| agent.to_str().ok());
        json!({
            "method": method, "path": request.path(), "status": status, "durationMs": took.as_secs_f64() * 1e3,
            "address": address_of(request), "userAgent": agent,
        })
    });
}

/// The request id that the client sent, or a new one. Only a UUID is accepted, because it goes into
/// logs, responses and audit records.
pub(super) fn request_id_from(headers: &HeaderMap) -> RequestId {
    let given = headers.get(&REQUEST_ID).and_then(|id| id.to_str().ok());
    given.and_then(RequestId::parse).unwrap_or_else(RequestId::generate)
}

/// The length of the body of a request; `None` if it comes in chunks, and is unknown.
fn body_length(headers: &HeaderMap) -> Option<u64> {
    let length = headers.get(CONTENT_LENGTH).and_then(|length| length.to_str().ok());
    match length {
        Some(length) => length.parse().ok(),
        None => (!headers.contains_key(TRANSFER_ENCODING)).then_some(0),
    }
}

/// Fields of the access log that are read before the request is handled.
struct Access {
    path: String,
    address: Option<IpAddr>,
}

impl Access {
    fn of(request: &ServiceRequest) -> Self {
        // Without the query, which may contain tokens.
        Self { path: request.path().to_owned(), address: address_of(request) }
    }

    fn log(self, request: &HttpRequest, method: &str, status: u16, took: Duration) {
        let Self { path, address } = self;
        let user = request.extensions().get::<RequestCaller>().map(|caller| caller.name.clone());
        tracing::info!(
            target: "access", method, path, status, took_us = took.as_micros() as u64,
            address = address.map(|address| address.to_string()), user, "request",
        );
    }
}

/// Marks a long-polling request: its duration says nothing about the speed of the server.
pub(super) struct LongPoll;

/// The client address, as an extension of the request.
struct ClientAddress(Option<IpAddr>);

/// The address from which a request came; behind a trusted proxy, that of the client.
pub(super) fn address_of(request: &impl HttpMessage) -> Option<IpAddr> {
    request.extensions().get::<ClientAddress>().and_then(|address| address.0)
}

/// The authenticated caller, as an extension of the request.
#[derive(Debug)]
pub(super) struct RequestCaller {
    pub(super) name: String,
    /// The account, if the caller has one.
    pub(super) user: Option<UserId>,
}

/// The id of a request: the client's, or a generated one.
pub(super) fn request_id_of(request: &HttpRequest) -> RequestId {
    request.extensions().get().copied().unwrap_or_else(RequestId::generate)
}

/// The metric label of an HTTP method. Clients choose methods freely, but labels must be bounded.
fn method_label(method: &str) -> &'static str {
    const KNOWN: [&str; 7] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];
    KNOWN.into_iter().find(|known| *known == method).unwrap_or("other")
}

/// The id of the current request. It is in the body and in the header `X-Request-Id`.
pub(super) fn request_id() -> String {
    current_request_id().unwrap_or_else(|| RequestId::generate().to_string())
}
