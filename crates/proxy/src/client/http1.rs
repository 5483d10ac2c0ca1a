//! An HTTP/1.1 connection of a client: one request after the other.

use std::future::{Future, poll_fn};
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, Instant};

use bytes::{Buf, BytesMut};
use http::{Method, Version};
use parking_lot::Mutex;
use tokio::io::AsyncWriteExt;

use super::write::{ResponseStyle, write_answer};
use super::{ClientPeer, DownstreamSocket, SharedClient};
use crate::body::RequestBody;
use crate::forward::{ClientRequest, ForwardedAnswer, Upgrade, forward, refuse};
use crate::http1::{
    BadMessage, BodyLength, DecodedBody, HeadScanner, RequestHead, read_request, write_response,
};
use crate::io::{Deadline, ProxyTransport, TunnelTimeouts, tunnel};
use crate::worker::ProxyWorker;

/// Why no further request is read from a connection.
enum End {
    /// The client has closed it, or it was idle for too long, or the server ends.
    Quiet,
    Bad(BadMessage),
}

/// How long a connection stays open after its last response, so that the client can read it:
/// without data from the client, and while it still sends a request body.
const LINGER: Duration = Duration::from_secs(2);
const LINGER_MAX: Duration = Duration::from_secs(30);

pub(super) async fn serve(
    worker: Arc<ProxyWorker>,
    transport: ProxyTransport,
    input: BytesMut,
    peer: ClientPeer,
    mut deadline: Deadline,
) {
    let client = Arc::new(Mutex::new(DownstreamSocket::new(transport, input)));
    loop {
        let head = match next_request(&worker, &client, &mut deadline).await {
            Ok(head) => head,
            Err(End::Quiet) => return,
            Err(End::Bad(error)) => {
                let answer = refuse(&worker.shared, error.status, error.reason);
                let style = ResponseStyle { head_only: false, old: false, keep_alive: false, idle: LINGER };
                let _ = write_answer(&client, answer, style, &mut deadline).await;
                return linger(client, &mut deadline).await;
            }
        };
        let style = ResponseStyle {
            head_only: head.parts.method == Method::HEAD,
            old: head.parts.version == Version::HTTP_10,
            keep_alive: head.keep_alive,
            idle: worker.shared.options.idle_timeout.get(),
        };
        // On the heap, so that idle connections do not hold the memory for a request.
        match Box::pin(answer(&worker, &client, &peer, head, &mut deadline)).await {
            None => return,
            Some(ForwardedAnswer::Upgrade(upgrade)) => {
                return connect(&worker, client, *upgrade, &mut deadline).await;
            }
            Some(ForwardedAnswer::Response(response)) => {
                // The rest of a request body that is not read looks like the next request.
                let read = client.lock().body.is_done() || response.body().is_own() && skip_body(&client);
                let keep_alive = style.keep_alive && read && !worker.shared.draining.is_cancelled();
                let style = ResponseStyle { keep_alive, ..style };
                match write_answer(&client, response, style, &mut deadline).await {
                    Ok(true) => {}
                    Ok(_) => return linger(client, &mut deadline).await,
                    Err(error) => return tracing::debug!(%error, "a response was not sent completely"),
                }
            }
        }
    }
}

/// Connects a client with a backend that has agreed to another protocol.
async fn connect(worker: &ProxyWorker, client: SharedClient, upgrade: Upgrade, deadline: &mut Deadline) {
    let (head, backend, early, _record) = upgrade;
    write_response(client.lock().output.text(), head.parts.status, &head.parts.headers, None, None);
    let options = &worker.shared.options;
    let timeouts =
        TunnelTimeouts { silent: options.tunnel_timeout.get(), stalled: options.idle_timeout.get() };
    let written = deadline.limit(timeouts.stalled, poll_fn(|cx| client.lock().poll_flush(cx))).await;
    let Some(client) = Arc::into_inner(client).map(Mutex::into_inner) else { return };
    // Nobody may speak the new protocol before its answer: it could be another request.
    if !matches!(written, Some(Ok(()))) || !client.input.is_empty() {
        return;
    }
    tokio::select! {
        ended = tunnel(client.transport, backend, early, timeouts, deadline) => {
            if let Err(error) = ended {
                tracing::debug!(%error, "a tunnel has ended with an error");
            }
        }
        () = worker.shared.ended.cancelled() => {}
    }
}

/// Waits for the next request, for a while.
async fn next_request(
    worker: &ProxyWorker,
    client: &SharedClient,
    deadline: &mut Deadline,
) -> Result<RequestHead, End> {
    let options = &worker.shared.options;
    let mut scanner = HeadScanner::default();
    let (mut started, max) = (false, options.head_bytes_max.0);
    deadline.set(options.keep_alive_timeout.get());
    let mut closing = std::pin::pin!(worker.shared.closing.cancelled());
    poll_fn(|cx| {
        let mut client = client.lock();
        loop {
            // An empty line between requests is allowed (RFC 9112, 2.2).
            if scanner == HeadScanner::default() && client.input.starts_with(b"\r\n") {
                client.input.advance(2);
            }
            match read_request(&mut client.input, &mut scanner, max) {
                Ok(Some(head)) => return Poll::Ready(Ok(head)),
                Ok(None) => {}
                Err(error) => return Poll::Ready(Err(End::Bad(error))),
            }
            if !started && !client.input.is_empty() {
                started = true;
                deadline.set(options.head_timeout.get());
            }
            if !started {
                // Idle connections hold no buffers.
                client.input = BytesMut::new();
                client.output.release();
                if closing.as_mut().poll(cx).is_ready() {
                    return Poll::Ready(Err(End::Quiet));
                }
            }
            if deadline.poll_passed(cx).is_ready() {
                let late = BadMessage::with_status(408, "the headers did not arrive in time");
                return Poll::Ready(Err(if started { End::Bad(late) } else { End::Quiet }));
            }
            let client = &mut *client;
            client.input.reserve(8 * 1024);
            match client.transport.poll_fill(cx, &mut client.input) {
                Poll::Ready(Ok(1..)) => {}
                Poll::Ready(_) => return Poll::Ready(Err(End::Quiet)),
                Poll::Pending => {
                    if !started {
                        client.input = BytesMut::new();
                    }
                    return Poll::Pending;
                }
            }
        }
    })
    .await
}

/// Forwards a request. `None` if the client leaves before the response begins.
async fn answer(
    worker: &Arc<ProxyWorker>,
    client: &SharedClient,
    peer: &ClientPeer,
    head: RequestHead,
    deadline: &mut Deadline,
) -> Option<ForwardedAnswer> {
    let RequestHead { parts, length, upgrade, .. } = head;
    // HTTP/1.0 has no informational responses.
    let early = (parts.version != Version::HTTP_10).then(|| Arc::clone(client));
    client.lock().body = length.into();
    let body = match length {
        BodyLength::Empty => RequestBody::EMPTY,
        _ => RequestBody::http1(Arc::clone(client)),
    };
    let watched = body.is_empty();
    let request = ClientRequest { parts, length, upgrade, body, early };
    let mut forwarding = std::pin::pin!(forward(worker, peer, request, deadline));
    poll_fn(|cx| {
        if let Poll::Ready(answer) = forwarding.as_mut().poll(cx) {
            return Poll::Ready(Some(answer));
        }
        if watched { client.lock().poll_gone(cx).map(|()| None) } else { Poll::Pending }
    })
    .await
}

/// Skips what is left of a request body, if it has arrived. Otherwise the connection must end.
fn skip_body(client: &SharedClient) -> bool {
    let mut client = client.lock();
    let client = &mut *client;
    loop {
        match client.body.decode(&mut client.input) {
            Ok(DecodedBody::End) => return true,
            Ok(DecodedBody::Incomplete) | Err(_) => return false,
            Ok(_) => {}
        }
    }
}

/// Closes a connection so that the client still reads the response: data that arrives for a closed
/// socket would make the system discard it.
async fn linger(client: SharedClient, deadline: &mut Deadline) {
    let Some(mut client) = Arc::into_inner(client).map(Mutex::into_inner) else { return };
    let ended = Instant::now() + LINGER_MAX;
    if !matches!(deadline.limit(LINGER, client.transport.shutdown()).await, Some(Ok(()))) {
        return;
    }
    while Instant::now() < ended {
        client.input.clear();
        client.input.reserve(8 * 1024);
        let read = poll_fn(|cx| client.transport.poll_fill(cx, &mut client.input));
        if !matches!(deadline.limit(LINGER, read).await, Some(Ok(1..))) {
            return;
        }
    }
}
