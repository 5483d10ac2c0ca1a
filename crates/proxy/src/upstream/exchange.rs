//! A request and its response over one HTTP/1.1 connection to a backend.
//!
//! Both directions move in the same task whenever it is polled: a backend may answer before it has
//! the whole request.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes, BytesMut};
use http::{Method, StatusCode};
use http_body::{Body, Frame};
use tokio::io::AsyncWrite;

use super::{BackendConnection, UpstreamFailure};
use crate::body::{RequestBody, RequestBodyError};
use crate::endpoint::BackendEndpoint;
use crate::http1::{
    BadMessage, BodyDecoder, BodyLength, DecodedBody, Framing, HeadScanner, ResponseHead, read_response,
};
use crate::io::{ProxyTransport, WriteQueue};

/// Bytes that one read takes at most.
const READ: usize = 32 * 1024;

/// Output beyond which no more of the body is read.
const OUTPUT_MAX: usize = 64 * 1024;

/// Informational responses that a request may get.
const INTERIM_MAX: u32 = 100;

/// A request that is ready to be sent.
#[derive(Debug)]
pub(crate) struct OutgoingRequest {
    pub(crate) method: Method,
    /// The serialized head.
    pub(crate) head: BytesMut,
    pub(crate) length: BodyLength,
    pub(crate) body: RequestBody,
}

#[derive(Debug)]
pub(crate) struct Exchange {
    /// None once it was returned.
    connection: Option<BackendConnection>,
    /// Where the connection belongs; `None` if it is not used again.
    home: Option<(Arc<BackendEndpoint>, usize)>,
    method: Method,
    output: WriteQueue,
    body: RequestBody,
    framing: Framing,
    /// Whether some of the request is still to be sent.
    sending: bool,
    /// Whether all of the body is in the output.
    body_complete: bool,
    /// Why the rest of the request cannot be sent. There may be a response nevertheless.
    broken: Option<io::Error>,
    scanner: HeadScanner,
    /// Informational responses so far.
    interim: u32,
    decoder: BodyDecoder,
    reusable: bool,
    /// Pieces sent so far: whether anything moves.
    pub(crate) progress: u64,
}

impl Exchange {
    pub(crate) fn new(
        connection: BackendConnection,
        home: Option<(Arc<BackendEndpoint>, usize)>,
        request: OutgoingRequest,
    ) -> Self {
        let mut output = WriteQueue::default();
        *output.text() = request.head;
        Self {
            connection: Some(connection),
            home,
            method: request.method,
            output,
            framing: request.length.into(),
            sending: true,
            body_complete: false,
            body: request.body,
            broken: None,
            scanner: HeadScanner::default(),
            interim: 0,
            decoder: BodyDecoder::Done,
            reusable: false,
            progress: 0,
        }
    }

    /// Sends what it can of the request. Ready when all is sent, or nothing more can be.
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), UpstreamFailure>> {
        let Some(connection) = self.connection.as_mut().filter(|_| self.sending) else {
            return Poll::Ready(Ok(()));
        };
        loop {
            if !self.body_complete && self.output.remaining() < OUTPUT_MAX {
                match Pin::new(&mut self.body).poll_frame(cx) {
                    Poll::Pending => {}
                    Poll::Ready(Some(Err(error))) => return Poll::Ready(Err(UpstreamFailure::Client(error))),
                    Poll::Ready(frame) => {
                        let frame = frame.and_then(Result::ok);
                        let queued = self.framing.queue(frame, &mut self.output);
                        let short = |_| UpstreamFailure::Client(RequestBodyError::Disconnected);
                        self.body_complete = queued.map_err(short)?;
                        self.progress += 1;
                        if !self.body_complete {
                            continue;
                        }
                    }
                }
            }
            let written = match self.output.has_remaining() {
                true => ready!(connection.transport.poll_drain(cx, &mut self.output)),
                // Nothing to write, and no more of the body yet. TLS may hold something back.
                false if !self.body_complete => {
                    let _ = AsyncWrite::poll_flush(Pin::new(&mut connection.transport), cx);
                    return Poll::Pending;
                }
                false => ready!(AsyncWrite::poll_flush(Pin::new(&mut connection.transport), cx)).map(|()| 0),
            };
            match written {
                Ok(0) => {
                    self.sending = false;
                    return Poll::Ready(Ok(()));
                }
                Ok(_) => self.progress += 1,
                Err(error) => {
                    (self.sending, self.broken) = (false, Some(error));
                    return Poll::Ready(Ok(()));
                }
            }
        }
    }

    /// Waits for the head of the response. `early` gets informational ones (1xx).
    pub(crate) fn poll_head(
        &mut self,
        cx: &mut Context<'_>,
        early: &mut dyn FnMut(&ResponseHead),
    ) -> Poll<Result<ResponseHead, UpstreamFailure>> {
        if let Poll::Ready(sent) = self.poll_send(cx) {
            sent?;
        }
        let Some(connection) = &mut self.connection else {
            return Poll::Ready(Err(UpstreamFailure::Closed(None)));
        };
        loop {
            while let Some(head) = read_response(&mut connection.input, &mut self.scanner, &self.method)? {
                if head.parts.status.is_informational()
                    && head.parts.status != StatusCode::SWITCHING_PROTOCOLS
                {
                    self.interim += 1;
                    if self.interim > INTERIM_MAX {
                        return Poll::Ready(Err(
                            BadMessage::new("it only sends informational responses").into()
                        ));
                    }
                    early(&head);
                    continue;
                }
                (self.decoder, self.reusable) = (head.length.into(), head.keep_alive);
                if self.decoder.is_done() && head.parts.status != StatusCode::SWITCHING_PROTOCOLS {
                    // Nobody reads a body that is empty.
                    self.finish();
                }
                return Poll::Ready(Ok(head));
            }
            connection.input.reserve(READ);
            match ready!(connection.transport.poll_fill(cx, &mut connection.input)) {
                Ok(0) => return Poll::Ready(Err(UpstreamFailure::Closed(self.broken.take()))),
                Ok(_) => {}
                Err(error) => return Poll::Ready(Err(UpstreamFailure::Closed(Some(error)))),
            }
        }
    }

    /// Returns the connection for the next request, if it is in a clean state.
    fn finish(&mut self) {
        let clean = self.reusable && !self.sending && self.broken.is_none();
        if let Some(connection) = self.connection.take().filter(|it| clean && it.input.is_empty())
            && let Some((endpoint, worker)) = &self.home
            && !endpoint.retired.is_cancelled()
        {
            endpoint.idle.put(*worker, connection);
        }
    }

    /// Whether it waits for the client to send more of its request.
    pub(crate) fn waits_for_client(&self) -> bool {
        self.sending && !self.output.has_remaining()
    }

    /// The request body, to send it to another backend.
    pub(crate) fn into_body(self) -> RequestBody {
        self.body
    }

    /// The bare connection after a response 101, and what has arrived behind the response.
    pub(crate) fn into_tunnel(self) -> Option<(ProxyTransport, BytesMut)> {
        self.connection.map(|connection| (connection.transport, connection.input))
    }
}

/// The body of the response.
impl Body for Exchange {
    type Data = Bytes;
    type Error = UpstreamFailure;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, UpstreamFailure>>> {
        let this = self.get_mut();
        if this.sending
            && let Poll::Ready(Err(error)) = this.poll_send(cx)
        {
            return Poll::Ready(Some(Err(error)));
        }
        let Some(connection) = &mut this.connection else { return Poll::Ready(None) };
        loop {
            match this.decoder.decode(&mut connection.input) {
                Ok(DecodedBody::Data(data)) => return Poll::Ready(Some(Ok(Frame::data(data)))),
                Ok(DecodedBody::Trailers(trailers)) => {
                    this.finish();
                    return Poll::Ready(Some(Ok(Frame::trailers(trailers))));
                }
                Ok(DecodedBody::End) => {
                    this.finish();
                    return Poll::Ready(None);
                }
                Ok(DecodedBody::Incomplete) => {}
                Err(error) => return Poll::Ready(Some(Err(error.into()))),
            }
            connection.input.reserve(READ);
            match ready!(connection.transport.poll_fill(cx, &mut connection.input)) {
                Ok(0) if matches!(this.decoder, BodyDecoder::UntilClose) => {
                    this.connection = None;
                    return Poll::Ready(None);
                }
                Ok(0) => return Poll::Ready(Some(Err(UpstreamFailure::Closed(None)))),
                Ok(_) => {}
                Err(error) => return Poll::Ready(Some(Err(UpstreamFailure::Closed(Some(error))))),
            }
        }
    }
}
