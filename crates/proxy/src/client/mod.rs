//! Connections of clients: HTTP/1.1 here, HTTP/2 by `hyper`.

mod http1;
mod http2;
mod peer;
mod stream;
mod stream_executor;
mod write;

pub(crate) use http2::{OpenStream, Streams};
pub(crate) use peer::ClientPeer;
pub(crate) use stream::{DownstreamSocket, SharedClient};

use std::sync::Arc;

use bytes::BytesMut;

use crate::io::{Deadline, ProxyTransport};
use crate::worker::ProxyWorker;

/// How every HTTP/2 connection begins.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// Serves a connection until it ends, in the version of HTTP that it begins with.
pub(crate) async fn serve(worker: Arc<ProxyWorker>, mut transport: ProxyTransport, peer: ClientPeer) {
    let mut deadline = Deadline::new();
    let mut input = BytesMut::new();
    let head_timeout = worker.shared.options.head_timeout.get();
    let first = async {
        while input.len() < PREFACE.len() && PREFACE.starts_with(&input) {
            input.reserve(8 * 1024);
            let read = std::future::poll_fn(|cx| transport.poll_fill(cx, &mut input)).await;
            if !matches!(read, Ok(1..)) {
                return false;
            }
        }
        true
    };
    let closing = async {
        worker.shared.closing.cancelled().await;
        // The request may still be on its way, as after a TLS handshake.
        tokio::time::sleep(listener::HANDSHAKE_WAIT).await;
    };
    let started = tokio::select! {
        started = deadline.limit(head_timeout, first) => started,
        () = closing => return,
    };
    match started {
        Some(true) if input.starts_with(PREFACE) => http2::serve(worker, transport, input, peer).await,
        Some(true) => http1::serve(worker, transport, input, peer, deadline).await,
        // Nothing has arrived, or the client has left: there is nobody to answer.
        _ => {}
    }
}
