//! The body of a response on its way to the client.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use hyper::body::Incoming;
use thiserror::Error;
use tokio::time::{Instant, Sleep, sleep_until};

use super::RequestRecord;
use super::compress::Gzip;
use crate::body::UploadGuard;
use crate::client::OpenStream;
use crate::http1::BodyLength;
use crate::upstream::{Exchange, UpstreamFailure};

/// Where a body comes from.
#[derive(Debug)]
pub(super) enum ResponseSource {
    Text(Option<Bytes>),
    Http1(Box<Exchange>),
    Http2 {
        body: Incoming,
        /// Holds its place in the connection.
        _place: Arc<()>,
        _upload: UploadGuard,
    },
}

/// Why a body ends too early.
#[derive(Debug, Error)]
pub(crate) enum ResponseError {
    #[error("the backend has failed during its response")]
    Backend(#[source] UpstreamFailure),
    #[error("the request took longer than its route allows")]
    Timeout,
}

#[derive(Debug)]
pub(crate) struct ResponseBody {
    source: ResponseSource,
    gzip: Option<Box<Gzip>>,
    length: BodyLength,
    record: Option<RequestRecord>,
    /// When the whole request must be over.
    timeout: Option<Pin<Box<Sleep>>>,
    stream: Option<OpenStream>,
}

impl ResponseBody {
    /// `timeout` is the limit for the whole request; zero is none.
    pub(super) fn new(
        source: ResponseSource,
        length: BodyLength,
        mut record: RequestRecord,
        timeout: Duration,
    ) -> Self {
        let ends = Instant::from_std(record.started + timeout);
        let timeout = (!timeout.is_zero()).then(|| Box::pin(sleep_until(ends)));
        if length == BodyLength::Empty {
            // Nobody reads a body that is empty.
            record.complete();
        }
        Self { source, gzip: None, length, record: Some(record), timeout, stream: None }
    }

    pub(super) fn text(text: Bytes, record: Option<RequestRecord>) -> Self {
        let length = BodyLength::Known(text.len() as u64);
        Self {
            source: ResponseSource::Text(Some(text)),
            gzip: None,
            length,
            record,
            timeout: None,
            stream: None,
        }
    }

    pub(super) fn compressed(self, gzip: Gzip) -> Self {
        Self { gzip: Some(Box::new(gzip)), length: BodyLength::Chunked, ..self }
    }

    /// For the answer to HEAD.
    pub(crate) fn without_content(self) -> Self {
        Self { source: ResponseSource::Text(None), length: BodyLength::Empty, ..self }
    }

    /// Counts as open until it is dropped.
    pub(crate) fn counted(self, stream: OpenStream) -> Self {
        Self { stream: Some(stream), ..self }
    }

    pub(crate) fn length(&self) -> BodyLength {
        self.length
    }

    /// When the whole request must be over, if its route has a timeout.
    pub(crate) fn ends(&self) -> Option<Instant> {
        self.timeout.as_ref().map(|timeout| timeout.deadline())
    }

    /// Whether it comes from the proxy itself.
    pub(crate) fn is_own(&self) -> bool {
        matches!(self.source, ResponseSource::Text(_))
    }

    fn poll_source(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, ResponseError>>> {
        let frame = match &mut self.source {
            ResponseSource::Text(text) => Poll::Ready(text.take().map(|text| Ok(Frame::data(text)))),
            ResponseSource::Http1(exchange) => Pin::new(&mut **exchange).poll_frame(cx),
            ResponseSource::Http2 { body, .. } => Pin::new(body)
                .poll_frame(cx)
                .map(|frame| frame.map(|frame| frame.map_err(UpstreamFailure::Http2))),
        };
        if !matches!(frame, Poll::Ready(None))
            && let Some(timeout) = &mut self.timeout
            && timeout.as_mut().poll(cx).is_ready()
        {
            return Poll::Ready(Some(Err(ResponseError::Timeout)));
        }
        frame.map(|frame| frame.map(|frame| frame.map_err(ResponseError::Backend)))
    }
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = ResponseError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, ResponseError>>> {
        let frame = match self.gzip.take() {
            None => self.poll_source(cx),
            Some(mut gzip) => {
                let frame = gzip.poll_frame(|| self.poll_source(cx));
                self.gzip = Some(gzip);
                frame
            }
        };
        if let Some(stream) = &self.stream {
            stream.polled(frame.is_ready(), self.ends());
        }
        let frame = ready!(frame);
        if let Some(record) = &mut self.record {
            match &frame {
                None => record.complete(),
                // Nobody asks for more after them.
                Some(Ok(frame)) if frame.is_trailers() => record.complete(),
                Some(Ok(frame)) => record.sent(frame.data_ref().map_or(0, Bytes::len)),
                Some(Err(error)) => tracing::debug!(%error, "a response was cut"),
            }
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.length == BodyLength::Empty
    }

    fn size_hint(&self) -> SizeHint {
        match self.length {
            BodyLength::Empty => SizeHint::with_exact(0),
            BodyLength::Known(length) => SizeHint::with_exact(length),
            _ => SizeHint::default(),
        }
    }
}
