//! Requests to backends that speak HTTP/2.

use std::error::Error;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use hyper::client::conn::http2::{Builder, Connection, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use parking_lot::Mutex;

use super::UpstreamFailure;
use crate::body::RequestBody;
use crate::io::ProxyTransport;

/// A connection that several requests share.
#[derive(Clone, Debug)]
pub(crate) struct Http2Connection {
    pub(crate) sender: SendRequest<RequestBody>,
    /// Each request holds a clone until its response is complete.
    pub(crate) stream: Arc<()>,
    /// When the pool last knew of a request on it.
    pub(super) last_used: Instant,
    /// The future that drives the connection, for the backend's stream limit. Its task cannot
    /// publish that limit, because new settings do not wake it.
    pub(super) driver: Weak<Mutex<Driver>>,
}

type Driver = Connection<TokioIo<ProxyTransport>, RequestBody, TokioExecutor>;

/// Requests that a connection carries at the same time, unless the backend allows fewer.
const STREAMS_MAX: usize = 100;

/// The bytes of a response that a backend may send ahead of its client.
const STREAM_WINDOW: u32 = 512 * 1024;

impl Http2Connection {
    /// Whether one more request would be sent at once (`SETTINGS_MAX_CONCURRENT_STREAMS`).
    pub(super) fn has_room(&self) -> bool {
        let allowed = self.driver.upgrade().map_or(STREAMS_MAX, |it| it.lock().current_max_send_streams());
        // One clone is that of the idle connections.
        Arc::strong_count(&self.stream) <= allowed.min(STREAMS_MAX)
    }

    pub(super) fn is_in_use(&self) -> bool {
        Arc::strong_count(&self.stream) > 1
    }
}

/// Whether a request has failed only because its connection ends, and can be sent again: the
/// backend has not looked at it (RFC 9113, 8.7), or it may be sent twice.
pub(crate) fn is_stale(error: &hyper::Error, repeatable: bool) -> bool {
    let cause = error.source().and_then(|cause| cause.downcast_ref::<h2::Error>());
    let refused = cause.is_some_and(|cause| {
        let retired = cause.is_go_away() && cause.is_remote();
        retired || cause.reason() == Some(h2::Reason::REFUSED_STREAM) || repeatable && cause.is_io()
    });
    // The library passes on errors of the socket without its own type around them.
    let is_broken = matches!(error.source(), Some(cause) if cause.is::<std::io::Error>());
    refused || repeatable && is_broken || error.is_canceled() || error.is_closed()
}

/// Begins to speak HTTP/2 on a new connection.
pub(crate) async fn open_http2(transport: ProxyTransport) -> Result<Http2Connection, UpstreamFailure> {
    let mut builder = Builder::new(TokioExecutor::new());
    builder.timer(TokioTimer::new()).keep_alive_interval(Duration::from_secs(20));
    // The connection has room for all streams, or one client that does not read would stall the
    // others (head-of-line blocking).
    builder.initial_stream_window_size(STREAM_WINDOW);
    builder.initial_connection_window_size(STREAM_WINDOW * (STREAMS_MAX as u32 + 1));
    // A connection that a firewall has forgotten is closed before a request waits for it.
    builder.keep_alive_while_idle(true);
    // Until the backend has named its limit: it would refuse more, and their bodies would be lost.
    builder.initial_max_send_streams(1);
    let (sender, connection) =
        builder.handshake(TokioIo::new(transport)).await.map_err(UpstreamFailure::Http2)?;
    let connection = Arc::new(Mutex::new(connection));
    let driver = Arc::downgrade(&connection);
    tokio::spawn(async move {
        if let Err(error) = poll_fn(|cx| Pin::new(&mut *connection.lock()).poll(cx)).await {
            tracing::debug!(%error, "an HTTP/2 connection to a backend has ended");
        }
    });
    Ok(Http2Connection { sender, stream: Arc::default(), last_used: Instant::now(), driver })
}
