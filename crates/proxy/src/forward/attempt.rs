//! One attempt to have a request answered by one backend.

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Poll;
use std::time::Instant;

use bytes::BytesMut;
use http::header::{CONTENT_LENGTH, EXPECT, HOST, HeaderMap};
use http::request::Parts;
use http::{Request, StatusCode, Uri, Version};

use super::headers::remove_hop_by_hop;
use super::response::ResponseSource;
use crate::body::{RequestBody, UploadGuard};
use crate::client::SharedClient;
use crate::endpoint::{Permit, RequestOutcome};
use crate::http1::{BadMessage, BodyLength, ResponseHead, write_request};
use crate::io::{Deadline, ProxyTransport};
use crate::table::RouteEntry;
use crate::upstream::{
    BackendConnection, Exchange, Http2Connection, OutgoingRequest, UpstreamFailure, is_stale, open_http2,
};
use crate::wait_times::WaitTimes;
use crate::worker::ProxyWorker;

/// What all attempts for a request have in common.
pub(super) struct Attempt<'a> {
    pub(super) worker: &'a Arc<ProxyWorker>,
    pub(super) route: &'a RouteEntry,
    pub(super) parts: &'a Parts,
    pub(super) length: BodyLength,
    pub(super) upgrade: bool,
    /// Whether it may be sent twice.
    pub(super) repeatable: bool,
    /// Whether the backend may have got it over an old connection, before a new one was tried.
    pub(super) was_sent: bool,
    pub(super) waits: WaitTimes,
    /// Whether it has opened an HTTP/2 connection, which spares later requests the handshake.
    pub(super) has_new_http2: bool,
    pub(super) early: Option<SharedClient>,
    /// When the request was received.
    pub(super) started: Instant,
    pub(super) deadline: &'a mut Deadline,
}

/// What a backend has answered.
pub(super) enum BackendReply {
    Response(ResponseHead, ResponseSource),
    Upgrade(ResponseHead, ProxyTransport, BytesMut),
}

/// Why it has not, and the request body if it is still there.
pub(super) type Failed = (UpstreamFailure, Option<RequestBody>);

impl Attempt<'_> {
    /// Sends the request and waits for the response to begin. The permit learns how it went.
    pub(super) async fn run(
        &mut self,
        permit: &mut Permit,
        body: RequestBody,
    ) -> Result<BackendReply, Failed> {
        let started = Instant::now();
        (self.was_sent, self.has_new_http2) = (false, false);
        self.waits = WaitTimes::begin(started, self.parts.headers.contains_key(EXPECT));
        let result = match permit.server.http2 && !self.upgrade {
            true => self.over_http2(permit, body).await,
            false => self.over_http1(permit, body).await,
        };
        let result = result.map_err(|(failure, body)| (self.attribute_timeout(failure), body));
        match &result {
            Ok(BackendReply::Response(head, _) | BackendReply::Upgrade(head, ..)) => {
                let server_error = head.parts.status.is_server_error();
                // During an upload, a client error such as 408 may have waited for the client.
                let is_own_time = !head.parts.status.is_client_error();
                let took = self.waits.for_backend().or_else(|| is_own_time.then(|| started.elapsed()));
                permit.report(RequestOutcome::Responded { took, server_error });
            }
            Err((failure, _)) if !failure.is_of_backend() => {}
            Err((UpstreamFailure::Closed(_) | UpstreamFailure::Http2(_), _)) => {
                if !self.waits.has_slow_client() {
                    permit.report(RequestOutcome::Lost { started });
                }
            }
            Err(_) => permit.report(RequestOutcome::Failed),
        }
        result
    }

    async fn over_http1(&mut self, permit: &Permit, mut body: RequestBody) -> Result<BackendReply, Failed> {
        let worker = self.worker.index;
        let mut idle = permit.idle.take(worker, self.repeatable);
        loop {
            let reused = idle.is_some();
            let connection = match idle.take() {
                Some(connection) => connection,
                None => {
                    let opened = Instant::now();
                    let limit = self.within_route_timeout(self.connect_timeout());
                    match permit.connector.connect(limit, false).await.and_then(|it| self.in_time(it)) {
                        Ok(transport) => BackendConnection::new(opened, transport),
                        Err(failure) => return Err((failure, Some(body))),
                    }
                }
            };
            let mut head = BytesMut::new();
            write_request(&mut head, self.parts, self.length, &permit.server.address);
            let request =
                OutgoingRequest { method: self.parts.method.clone(), head, length: self.length, body };
            let mut exchange = Exchange::new(connection, Some((Arc::clone(permit), worker)), request);
            match self.response(&mut exchange).await {
                Ok(head) if head.parts.status == StatusCode::SWITCHING_PROTOCOLS => {
                    let Some((transport, early)) = exchange.into_tunnel().filter(|_| self.upgrade) else {
                        let reason = BadMessage::new("it changes to a protocol that was not asked for");
                        return Err((reason.into(), None));
                    };
                    return Ok(BackendReply::Upgrade(head, transport, early));
                }
                Ok(head) => {
                    return Ok(BackendReply::Response(head, ResponseSource::Http1(Box::new(exchange))));
                }
                Err(failure) => {
                    body = exchange.into_body();
                    // It was closed while it was idle, which says nothing about the backend.
                    let stale = reused && self.repeatable && matches!(failure, UpstreamFailure::Closed(_));
                    if !(stale && body.rewind()) {
                        return Err((failure, Some(body)));
                    }
                    self.was_sent = true;
                }
            }
        }
    }

    /// Waits for the head of the response. The time limit starts anew while the request is being
    /// sent.
    async fn response(&mut self, exchange: &mut Exchange) -> Result<ResponseHead, UpstreamFailure> {
        let limit = self.response_timeout();
        let early = self.early.clone();
        let mut progress = 0;
        self.deadline.set(limit);
        poll_fn(|cx| {
            let mut hints = Vec::new();
            let head = exchange.poll_head(cx, &mut |head: &ResponseHead| {
                let mut headers = head.parts.headers.clone();
                remove_hop_by_hop(&mut headers);
                hints.push((head.parts.status, headers));
            });
            if let Some(client) = &early {
                hints.iter().for_each(|(status, headers)| client.lock().early(*status, headers, cx));
            }
            if hints.iter().any(|(status, _)| *status == StatusCode::CONTINUE) {
                self.waits.continued();
            }
            if let Poll::Ready(head) = head {
                return Poll::Ready(head);
            }
            self.waits.update(exchange.waits_for_client());
            if exchange.progress != progress {
                progress = exchange.progress;
                self.extend_deadline();
            }
            self.deadline.poll_passed(cx).map(|()| Err(UpstreamFailure::ResponseTimeout(limit)))
        })
        .await
    }

    async fn over_http2(&mut self, permit: &Permit, mut body: RequestBody) -> Result<BackendReply, Failed> {
        let worker = self.worker.index;
        loop {
            let kept = permit.idle.http2(worker);
            let reused = kept.is_some();
            self.has_new_http2 = !reused;
            let mut connection = match kept {
                Some(connection) => connection,
                None => match self.open_http2(permit).await {
                    Ok(connection) => connection,
                    Err(failure) => return Err((failure, Some(body))),
                },
            };
            match self.http2_stream(&mut connection, permit, body).await {
                // Backends end their connections now and then, which says nothing about them.
                Err((UpstreamFailure::Http2(error), rest)) if reused && is_stale(&error, self.repeatable) => {
                    permit.idle.retire_http2(worker, &connection);
                    self.was_sent = self.repeatable;
                    match rest {
                        Some(rest) => body = rest,
                        None => return Err((UpstreamFailure::Http2(error), None)),
                    }
                }
                result => return result,
            }
        }
    }

    /// Sends the request as a stream of a connection.
    #[expect(clippy::result_large_err, reason = "what was not sent comes back")]
    async fn http2_stream(
        &mut self,
        connection: &mut Http2Connection,
        permit: &Permit,
        mut body: RequestBody,
    ) -> Result<BackendReply, Failed> {
        let (empty, watch) = (body.is_empty(), body.watch());
        let request = self.http2_request(body, permit.server.tls.is_some());
        if self.parts.headers.contains_key(EXPECT)
            && let Some(client) = &self.early
        {
            // The library does not pass on what the backend says, so the client need not wait for
            // it.
            poll_fn(|cx| {
                client.lock().early(StatusCode::CONTINUE, &HeaderMap::new(), cx);
                Poll::Ready(())
            })
            .await;
        }
        let mut sent = pin!(async {
            if let Err(error) = connection.sender.ready().await {
                return Err((error, Some(request.into_body())));
            }
            connection.sender.try_send_request(request).await.map_err(|mut error| {
                let unsent = error.take_message().map(Request::into_body);
                (error.into_error(), unsent)
            })
        });
        let (limit, mut progress) = (self.response_timeout(), 0);
        self.deadline.set(limit);
        let result = poll_fn(|cx| {
            if let Poll::Ready(result) = sent.as_mut().poll(cx) {
                return Poll::Ready(
                    result.map_err(|(error, unsent)| (UpstreamFailure::Http2(error), unsent)),
                );
            }
            // Another task sends the body, so this one only looks when the time is up.
            let now = watch.progress.load(Ordering::Relaxed);
            if std::mem::replace(&mut progress, now) != now {
                self.extend_deadline();
            }
            self.deadline.poll_passed(cx).map(|()| Err((UpstreamFailure::ResponseTimeout(limit), None)))
        });
        let result = result.await;
        self.waits = *watch.waits.lock();
        match result {
            Ok(response) => {
                let (parts, body) = response.into_parts();
                let length = length_of(&parts.headers, &body);
                let head = ResponseHead { parts, length, keep_alive: true };
                let source = ResponseSource::Http2 {
                    body,
                    _place: Arc::clone(&connection.stream),
                    _upload: UploadGuard(watch),
                };
                Ok(BackendReply::Response(head, source))
            }
            Err((failure, unsent)) => {
                let failure = watch.error.lock().take().map_or(failure, UpstreamFailure::Client);
                let rest = unsent.or_else(|| empty.then_some(RequestBody::EMPTY));
                Err((failure, rest))
            }
        }
    }

    /// A new connection, for this request and the next ones.
    async fn open_http2(&self, permit: &Permit) -> Result<Http2Connection, UpstreamFailure> {
        let (endpoint, worker, limit) = (Arc::clone(permit), self.worker.index, self.connect_timeout());
        let opening = async move {
            let opened = Instant::now();
            let connection = open_http2(endpoint.connector.connect(limit, true).await?).await?;
            endpoint.idle.put_http2(worker, opened, connection.clone());
            Ok(connection)
        };
        self.detach_if_late(permit, opening).await
    }

    fn http2_request(&self, body: RequestBody, tls: bool) -> Request<RequestBody> {
        let mut request = Request::new(body);
        *request.method_mut() = self.parts.method.clone();
        *request.uri_mut() = absolute(&self.parts.uri, &self.parts.headers, tls);
        *request.version_mut() = Version::HTTP_2;
        *request.headers_mut() = self.parts.headers.clone();
        request.headers_mut().remove(HOST);
        request.headers_mut().remove(EXPECT);
        if let BodyLength::Known(length) = self.length {
            request.headers_mut().insert(CONTENT_LENGTH, length.into());
        }
        request
    }
}

fn length_of(headers: &HeaderMap, body: &hyper::body::Incoming) -> BodyLength {
    let declared = headers.get(CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok());
    match declared {
        _ if http_body::Body::is_end_stream(body) => BodyLength::Empty,
        Some(length) => BodyLength::Known(length),
        None => BodyLength::Chunked,
    }
}

/// HTTP/2 names the host in the target.
fn absolute(target: &Uri, headers: &HeaderMap, tls: bool) -> Uri {
    let host = headers.get(HOST).and_then(|host| host.to_str().ok());
    let host = host.filter(|host| !host.is_empty()).unwrap_or("localhost");
    let path = target.path_and_query().map_or("/", |path| path.as_str());
    let uri = Uri::builder().scheme(if tls { "https" } else { "http" }).authority(host).path_and_query(path);
    uri.build().unwrap_or_else(|_| target.clone())
}
