//! An HTTP/2 connection of a client. `hyper` speaks the protocol; each stream is a request like any
//! other.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::BytesMut;
use http::header::{CONTENT_LENGTH, HOST};
use http::{HeaderValue, Method, Request, Response};
use hyper::body::Incoming;
use hyper::server::conn::http2::Builder;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::time::Instant;

use super::ClientPeer;
use super::stream_executor::{StreamExecutor, set_sending};
use crate::admission::AdmittedConnection;
use crate::body::RequestBody;
use crate::forward::{ClientRequest, ForwardedAnswer, ResponseBody, forward, refuse};
use crate::http1::{BadMessage, BodyLength, check_path, read_host};
use crate::io::{Deadline, ProxyTransport, Rewind};
use crate::worker::ProxyWorker;

/// Requests that one connection may have at a time, as with nginx.
const STREAMS_MAX: u32 = 128;

/// What is read ahead of each response while the client does not read it.
const STREAM_BUFFER: usize = 64 * 1024;

pub(super) async fn serve(
    worker: Arc<ProxyWorker>,
    transport: ProxyTransport,
    input: BytesMut,
    peer: ClientPeer,
) {
    let options = &worker.shared.options;
    let mut builder = Builder::new(StreamExecutor { send_timeout: options.idle_timeout.get() });
    builder
        .timer(TokioTimer::new())
        .max_concurrent_streams(STREAMS_MAX)
        .max_send_buf_size(STREAM_BUFFER)
        .max_header_list_size(u32::try_from(options.head_bytes_max.0).unwrap_or(u32::MAX))
        .keep_alive_interval(Duration::from_secs(20))
        .adaptive_window(true);
    let streams = Arc::<Streams>::default();
    let service = service_fn(|request| {
        let stream =
            OpenStream::admit(&streams, || AdmittedConnection::for_stream(&worker.shared, peer.address));
        let (worker, peer, streams) = (Arc::clone(&worker), peer.clone(), Arc::clone(&streams));
        async move {
            // REFUSED_STREAM tells the client that it can send the request again.
            let stream = stream.ok_or(h2::Error::from(h2::Reason::REFUSED_STREAM))?;
            let unanswered = Arc::clone(&streams.unanswered);
            let response: Response<ResponseBody> = answer(&worker, &peer, request, &streams).await;
            drop(unanswered);
            streams.moved();
            Ok::<_, h2::Error>(response.map(|body| body.counted(stream)))
        }
    });
    let io = TokioIo::new(Rewind::new(transport, input));
    let mut connection = std::pin::pin!(builder.serve_connection(io, service));
    let (idle, stuck) = (options.keep_alive_timeout.get(), options.idle_timeout.get());
    let (mut seen, mut since, mut ending) = (0, Instant::now(), false);
    loop {
        tokio::select! {
            ended = &mut connection => {
                if let Err(error) = ended {
                    tracing::debug!(%error, "an HTTP/2 connection has ended");
                }
                return;
            }
            () = worker.shared.closing.cancelled(), if !ending => {
                ending = true;
                connection.as_mut().graceful_shutdown();
            }
            () = tokio::time::sleep(LOOK) => {
                let now = streams.moved.load(Ordering::Relaxed);
                if std::mem::replace(&mut seen, now) != now || Arc::strong_count(&streams.unanswered) > 1 {
                    since = Instant::now();
                }
                let open = streams.open.load(Ordering::Relaxed);
                if open == 0 && since.elapsed() >= idle && !ending {
                    ending = true;
                    connection.as_mut().graceful_shutdown();
                }
                // A client that reads nothing would hold its backends, and never get GOAWAY.
                let limit = if open > 0 { stuck } else { idle.saturating_add(stuck) };
                if !stuck.is_zero() && since.elapsed() >= limit {
                    return tracing::debug!("an HTTP/2 connection was closed: its client reads nothing");
                }
            }
        }
    }
}

/// How often the state of a connection is looked at.
const LOOK: Duration = Duration::from_secs(1);

/// The requests of one connection.
#[derive(Default, Debug)]
pub(crate) struct Streams {
    open: AtomicUsize,
    /// Increases with everything that happens.
    moved: AtomicU64,
    /// Each request holds a clone until its response begins. `response_timeout` limits that wait.
    unanswered: Arc<()>,
}

impl Streams {
    pub(crate) fn moved(&self) {
        self.moved.fetch_add(1, Ordering::Relaxed);
    }
}

/// Counts a request as open until its response is complete.
#[derive(Debug)]
pub(crate) struct OpenStream {
    streams: Arc<Streams>,
    /// The only request of a connection has the place of that connection.
    _place: Option<AdmittedConnection>,
}

impl OpenStream {
    /// `None` if it needs a place of its own and gets none.
    fn admit(streams: &Arc<Streams>, place: impl FnOnce() -> Option<AdmittedConnection>) -> Option<Self> {
        let place = if streams.open.load(Ordering::Relaxed) == 0 { None } else { Some(place()?) };
        streams.open.fetch_add(1, Ordering::Relaxed);
        streams.moved();
        Some(Self { streams: Arc::clone(streams), _place: place })
    }

    /// Notes whether its response has a frame for the client now, or waits for the backend.
    pub(crate) fn polled(&self, has_frame: bool, ends: Option<Instant>) {
        if has_frame {
            self.streams.moved();
        }
        set_sending(has_frame, ends);
    }
}

impl Drop for OpenStream {
    fn drop(&mut self) {
        self.streams.moved();
        self.streams.open.fetch_sub(1, Ordering::Relaxed);
    }
}

async fn answer(
    worker: &Arc<ProxyWorker>,
    peer: &ClientPeer,
    request: Request<Incoming>,
    streams: &Arc<Streams>,
) -> Response<ResponseBody> {
    let head_only = request.method() == Method::HEAD;
    let mut response = match prepare(request, streams) {
        Ok(request) => match forward(worker, peer, request, &mut Deadline::new()).await {
            ForwardedAnswer::Response(response) => response,
            // Only HTTP/1.1 asks for upgrades.
            ForwardedAnswer::Upgrade(_) => {
                refuse(&worker.shared, 502, "the backend has changed the protocol")
            }
        },
        Err(error) => refuse(&worker.shared, error.status, error.reason),
    };
    if let BodyLength::Known(length) = response.body().length() {
        response.headers_mut().insert(CONTENT_LENGTH, length.into());
    }
    match head_only && response.body().is_own() {
        true => response.map(ResponseBody::without_content),
        false => response,
    }
}

/// Brings a request into the form that HTTP/1.1 requests have.
fn prepare(request: Request<Incoming>, streams: &Arc<Streams>) -> Result<ClientRequest, BadMessage> {
    let (mut parts, body) = request.into_parts();
    if parts.method == Method::CONNECT {
        return Err(BadMessage::with_status(405, "CONNECT is not supported"));
    }
    if let Some(authority) = parts.uri.authority() {
        let host =
            HeaderValue::from_str(authority.as_str()).map_err(|_| BadMessage::new("the host is invalid"))?;
        if parts.headers.get_all(HOST).iter().any(|other| other != host) {
            return Err(BadMessage::new(":authority and Host name different hosts"));
        }
        parts.headers.insert(HOST, host);
    }
    read_host(&parts.headers, 1)?;
    parts.uri = check_path(std::mem::take(&mut parts.uri))?;
    let declared = parts.headers.get(CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok());
    let body = RequestBody::http2(body, streams);
    let length = match declared {
        _ if body.is_empty() => BodyLength::Empty,
        Some(length) => BodyLength::Known(length),
        None => BodyLength::Chunked,
    };
    join_cookies(&mut parts.headers);
    Ok(ClientRequest { parts, length, upgrade: false, body, early: None })
}

/// HTTP/2 may send each cookie in a line of its own; HTTP/1.1 may not (RFC 9113, 8.2.3).
fn join_cookies(headers: &mut http::HeaderMap) {
    let lines: Vec<&[u8]> = headers.get_all(http::header::COOKIE).iter().map(HeaderValue::as_bytes).collect();
    if lines.len() > 1
        && let Ok(joined) = HeaderValue::from_bytes(&lines.join(&b"; "[..]))
    {
        headers.insert(http::header::COOKIE, joined);
    }
}
