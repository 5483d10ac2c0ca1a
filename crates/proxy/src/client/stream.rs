//! The byte stream of an HTTP/1.1 client, shared between who writes the response and who reads the
//! request body. Both run in the same task, so its lock is always free.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes, BytesMut};
use http::{HeaderMap, StatusCode};
use http_body::Frame;
use parking_lot::Mutex;
use tokio::io::AsyncWrite;

use crate::body::RequestBodyError;
use crate::http1::{BodyDecoder, DecodedBody, write_response};
use crate::io::{ProxyTransport, WriteQueue};

pub(crate) type SharedClient = Arc<Mutex<DownstreamSocket>>;

#[derive(Debug)]
pub(crate) struct DownstreamSocket {
    pub(crate) transport: ProxyTransport,
    pub(crate) input: BytesMut,
    pub(crate) output: WriteQueue,
    /// What is left of the body of the current request.
    pub(crate) body: BodyDecoder,
}

/// Bytes that one read of a body takes at most.
const READ: usize = 32 * 1024;

/// Requests that a client may send ahead (pipelining), in bytes.
const AHEAD_MAX: usize = 64 * 1024;

impl DownstreamSocket {
    pub(crate) fn new(transport: ProxyTransport, input: BytesMut) -> Self {
        Self { transport, input, output: WriteQueue::default(), body: BodyDecoder::Done }
    }

    /// The next piece of the request body.
    pub(crate) fn poll_body(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, RequestBodyError>>> {
        loop {
            match self.body.decode(&mut self.input) {
                Ok(DecodedBody::Data(data)) => return Poll::Ready(Some(Ok(Frame::data(data)))),
                Ok(DecodedBody::Trailers(trailers)) => {
                    return Poll::Ready(Some(Ok(Frame::trailers(trailers))));
                }
                Ok(DecodedBody::End) => return Poll::Ready(None),
                Ok(DecodedBody::Incomplete) => {}
                Err(error) => return Poll::Ready(Some(Err(error.into()))),
            }
            self.input.reserve(READ);
            if !matches!(ready!(self.transport.poll_fill(cx, &mut self.input)), Ok(1..)) {
                return Poll::Ready(Some(Err(RequestBodyError::Disconnected)));
            }
        }
    }

    /// Completes when the client has disconnected. Reads requests that it sends ahead.
    pub(crate) fn poll_gone(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        // While there is a body, its reader notices.
        while self.body.is_done() && self.input.len() < AHEAD_MAX {
            self.input.reserve(1_024);
            match ready!(self.transport.poll_fill(cx, &mut self.input)) {
                Ok(1..) => {}
                _ => return Poll::Ready(()),
            }
        }
        Poll::Pending
    }

    /// Writes what is queued.
    pub(crate) fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.output.has_remaining() {
            if ready!(self.transport.poll_drain(cx, &mut self.output))? == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
        }
        Pin::new(&mut self.transport).poll_flush(cx)
    }

    /// Passes on an informational response, such as 100 (Continue) or 103 (Early Hints).
    pub(crate) fn early(&mut self, status: StatusCode, headers: &HeaderMap, cx: &mut Context<'_>) {
        write_response(self.output.text(), status, headers, None, None);
        // What cannot be written now is written with the response. An error shows there again.
        let _ = self.poll_flush(cx);
    }
}
