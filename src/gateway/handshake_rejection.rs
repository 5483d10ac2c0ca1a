//! A WebSocket handshake that is refused: why, and how the client learns it.

use std::io;
use std::pin::Pin;

use actix_codec::{AsyncWrite, Framed};
use actix_http::body::BodySize;
use actix_http::h1::{Codec, Message};
use actix_http::header::{CONTENT_TYPE, HeaderValue, RETRY_AFTER};
use actix_http::{Response, StatusCode};
use bytes::Bytes;
use futures_util::SinkExt;
use tokio::time::timeout;

use super::http_connections::HttpStream;
use super::observe;
use super::state::GatewayState;
use protocol::RequestId;
use session::SocketStream;

/// A rejected handshake: the metric label, the status and text of the response, and when to retry.
pub(super) struct HandshakeRejection {
    reason: &'static str,
    pub(super) status: StatusCode,
    pub(super) text: String,
    retry_after_s: Option<u64>,
}

impl HandshakeRejection {
    pub(super) fn new(reason: &'static str, status: StatusCode, text: impl Into<String>) -> Self {
        Self { reason, status, text: text.into(), retry_after_s: None }
    }

    pub(super) fn retry(mut self, after_s: u64) -> Self {
        self.retry_after_s = Some(after_s);
        self
    }

    /// Counts the rejection.
    pub(super) fn count(self, gateway: &GatewayState) -> Self {
        gateway.shared.connection_metrics.connections_refused.with_label_values(&[self.reason]).inc();
        self
    }

    /// The head of the response.
    pub(super) fn response(&self, id: RequestId) -> Response<()> {
        tracing::debug!(reason = self.reason, request_id = id.as_str(), "a connection was refused");
        let mut response = Response::build(self.status);
        response.insert_header((CONTENT_TYPE, "text/plain; charset=utf-8")).force_close();
        if let Some(seconds) = self.retry_after_s {
            response.insert_header((RETRY_AFTER, seconds.to_string()));
        }
        if self.status == StatusCode::UPGRADE_REQUIRED {
            response.insert_header(("sec-websocket-version", "13"));
        }
        let mut response = response.finish().drop_body();
        name(&mut response, id);
        response
    }
}

/// Adds the request id to a response.
pub(super) fn name(response: &mut Response<()>, id: RequestId) {
    if let Ok(value) = HeaderValue::from_str(id.as_str()) {
        response.headers_mut().insert(observe::REQUEST_ID, value);
    }
}

/// Sends a rejection over HTTP and closes the connection.
pub(super) async fn refuse<T: SocketStream>(
    gateway: &GatewayState,
    mut framed: Framed<HttpStream<T>, Codec>,
    (refused, id): (HandshakeRejection, RequestId),
) -> io::Result<()> {
    let refused = refused.count(gateway);
    let head = refused.response(id);
    let body = Bytes::from(refused.text + "\n");
    let respond = async {
        // In one write: a client that fails on the status would not read on for the reason.
        framed.feed(Message::Item((head, BodySize::Sized(body.len() as u64)))).await?;
        framed.feed(Message::Chunk(Some(body))).await?;
        framed.send(Message::Chunk(None)).await?;
        let mut io = framed.into_parts().io;
        std::future::poll_fn(|cx| Pin::new(&mut io).poll_shutdown(cx)).await
    };
    // A client that does not read in time does not get the reason.
    timeout(gateway.shared.options.get().handshake_timeout.get(), respond)
        .await
        .unwrap_or_else(|late| Err(late.into()))
}
