//! Bodies on their way through the proxy. Nothing is collected: a piece is read when the other side
//! has taken the one before (backpressure).

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll, Waker, ready};

use bytes::{Bytes, BytesMut};
use http_body::{Body, Frame, SizeHint};
use hyper::body::Incoming;
use parking_lot::Mutex;
use thiserror::Error;

use crate::client::{SharedClient, Streams};
use crate::http1::BadMessage;
use crate::wait_times::WaitTimes;

/// Why the body of a request was not received completely.
#[derive(Debug, Error)]
pub(crate) enum RequestBodyError {
    #[error("the request body is too large")]
    TooLarge,
    #[error("the request body is invalid: {0}")]
    Invalid(#[from] BadMessage),
    #[error("the client has disconnected")]
    Disconnected,
    #[error("the request body did not arrive in time")]
    Timeout,
}

impl RequestBodyError {
    pub(crate) fn status(&self) -> u16 {
        match self {
            Self::TooLarge => 413,
            Self::Invalid(error) => error.status,
            Self::Disconnected => 499,
            Self::Timeout => 408,
        }
    }
}

/// The body of a request, as it arrives from the client.
#[derive(Debug)]
pub(crate) struct RequestBody {
    source: Source,
    /// Bytes that may still come.
    allowed: u64,
    /// Whether what was passed on may be passed on again.
    repeatable: bool,
    /// What was passed on, as long as it is everything.
    kept: Option<BytesMut>,
    /// How much of that this backend has got.
    position: usize,
    /// Notifies the task that waits for the backend, if there is one.
    watch: Option<Arc<BodyWatch>>,
}

#[derive(Debug)]
enum Source {
    Empty,
    Text(Option<Bytes>),
    Http1(SharedClient),
    /// With the activity of its connection.
    Http2(Incoming, Arc<Streams>),
}

/// What happens to a body that another task reads.
#[derive(Default, Debug)]
pub(crate) struct BodyWatch {
    /// The number of pieces so far.
    pub(crate) progress: AtomicU64,
    pub(crate) waits: Mutex<WaitTimes>,
    /// Why it was not received completely.
    pub(crate) error: Mutex<Option<RequestBodyError>>,
    /// Whether the response is over, so that the task must not wait for the client any more.
    is_abandoned: AtomicBool,
    /// Wakes the task that sends the body, while it waits for the client.
    waker: Mutex<Option<Waker>>,
}

/// Aborts an upload when the guard is dropped. The task that sends the body would otherwise keep
/// the client's socket and the backend's stream for as long as the client sends nothing.
#[derive(Debug)]
pub(crate) struct UploadGuard(pub(crate) Arc<BodyWatch>);

impl Drop for UploadGuard {
    fn drop(&mut self) {
        self.0.is_abandoned.store(true, Ordering::SeqCst);
        self.0.waker.lock().take().into_iter().for_each(Waker::wake);
    }
}

/// Bodies up to this size can be sent again to another backend.
const REPEAT_MAX: usize = 64 * 1024;

impl RequestBody {
    pub(crate) const EMPTY: Self = Self::new(Source::Empty);

    pub(crate) fn http1(client: SharedClient) -> Self {
        Self::new(Source::Http1(client))
    }

    pub(crate) fn http2(body: Incoming, streams: &Arc<Streams>) -> Self {
        Self::new(match body.is_end_stream() {
            true => Source::Empty,
            false => Source::Http2(body, Arc::clone(streams)),
        })
    }

    /// A body that is complete.
    pub(crate) fn text(text: Bytes) -> Self {
        Self::new(Source::Text(Some(text)))
    }

    const fn new(source: Source) -> Self {
        Self { source, allowed: u64::MAX, repeatable: false, kept: None, position: 0, watch: None }
    }

    pub(crate) fn is_empty(&self) -> bool {
        matches!(self.source, Source::Empty)
    }

    /// Limits its size, and keeps what is sent if it may be repeated.
    pub(crate) fn prepare(&mut self, bytes_max: u64, repeatable: bool) {
        (self.allowed, self.repeatable, self.kept) = (bytes_max, repeatable, Some(BytesMut::new()));
    }

    /// Tells its progress and its errors from now on.
    pub(crate) fn watch(&mut self) -> Arc<BodyWatch> {
        Arc::clone(self.watch.insert(Arc::default()))
    }

    /// Goes back to the start, to send it to another backend. False if that is not possible.
    pub(crate) fn rewind(&mut self) -> bool {
        self.position = 0;
        self.is_empty() || self.kept.is_some()
    }

    /// Keeps a copy of a piece that is passed on. The piece itself would hold a much larger buffer.
    fn keep(&mut self, data: &Bytes) {
        let fits = |kept: &BytesMut| self.repeatable && kept.len() + data.len() <= REPEAT_MAX;
        self.kept = self.kept.take().filter(fits);
        if let Some(kept) = &mut self.kept {
            kept.extend_from_slice(data);
            self.position = kept.len();
        }
    }

    fn poll_source(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, RequestBodyError>>> {
        let frame = match &mut self.source {
            Source::Empty => return Poll::Ready(None),
            Source::Text(text) => text.take().map(|text| Ok(Frame::data(text))),
            Source::Http1(client) => ready!(client.lock().poll_body(cx)),
            Source::Http2(body, streams) => {
                let frame = ready!(Pin::new(body).poll_frame(cx));
                streams.moved();
                frame.map(|frame| frame.map_err(|_| RequestBodyError::Disconnected))
            }
        };
        if let Some(Ok(frame)) = &frame {
            match frame.data_ref() {
                Some(data) => {
                    let Some(allowed) = self.allowed.checked_sub(data.len() as u64) else {
                        return Poll::Ready(Some(Err(RequestBodyError::TooLarge)));
                    };
                    self.allowed = allowed;
                    self.keep(data);
                }
                // Trailers are not kept.
                None => self.kept = None,
            }
        }
        Poll::Ready(frame)
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = RequestBodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, RequestBodyError>>> {
        if let Some(again) =
            self.kept.as_ref().and_then(|kept| kept.get(self.position..)).filter(|it| !it.is_empty())
        {
            let again = Bytes::copy_from_slice(again);
            self.position += again.len();
            return Poll::Ready(Some(Ok(Frame::data(again))));
        }
        let frame = self.poll_source(cx);
        let Some(watch) = self.watch.clone() else { return frame };
        watch.waits.lock().update(frame.is_pending());
        if frame.is_pending() {
            *watch.waker.lock() = Some(cx.waker().clone());
            if watch.is_abandoned.load(Ordering::SeqCst) {
                return Poll::Ready(Some(Err(RequestBodyError::Timeout)));
            }
        }
        let frame = ready!(frame);
        watch.progress.fetch_add(1, Ordering::Relaxed);
        Poll::Ready(frame.map(|frame| {
            frame.map_err(|error| {
                *watch.error.lock() = Some(error);
                RequestBodyError::Disconnected
            })
        }))
    }

    fn is_end_stream(&self) -> bool {
        self.is_empty()
    }

    fn size_hint(&self) -> SizeHint {
        if self.is_empty() { SizeHint::with_exact(0) } else { SizeHint::default() }
    }
}
