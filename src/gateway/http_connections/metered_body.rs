//! Back-pressure for responses: their memory stays reserved until the client has read them, and a
//! slow consumer that holds too much is disconnected.

use std::pin::Pin;
use std::task::{Context, Poll};

use actix_web::body::{BodySize, BoxBody, MessageBody};
use actix_web::web::Bytes;

use super::memory::{MemoryReservation, REQUEST_BYTES};

/// The body of a response.
#[derive(Debug)]
pub(in super::super) struct MeteredBody {
    body: BoxBody,
    request: Option<MemoryReservation>,
    /// Whether `request` includes the whole body. Otherwise each large chunk has a reservation.
    is_reserved: bool,
    /// The reservation of the last chunk, which is written when the HTTP server asks for more.
    chunk: Option<MemoryReservation>,
    is_cut_off: bool,
}

impl MeteredBody {
    pub(super) fn new(body: BoxBody, request: Option<MemoryReservation>, is_reserved: bool) -> Self {
        Self { body, request, is_reserved, chunk: None, is_cut_off: false }
    }

    /// Returns whether there is room for a chunk.
    fn reserve(&mut self, bytes: usize) -> bool {
        let request = self.request.as_ref().filter(|_| !self.is_reserved && bytes > REQUEST_BYTES);
        let Some(request) = request else { return true };
        self.chunk = request.for_output(bytes);
        self.chunk.is_some()
    }
}

impl MessageBody for MeteredBody {
    type Error = <BoxBody as MessageBody>::Error;

    fn size(&self) -> BodySize {
        self.body.size()
    }

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Self::Error>>> {
        if self.is_cut_off {
            return Poll::Ready(Some(Err(
                "too many responses are unread: see gateway.http_memory_max".into()
            )));
        }
        self.chunk = None;
        match self.body.as_pin_mut().poll_next(cx) {
            Poll::Ready(Some(Ok(chunk))) if !self.reserve(chunk.len()) => {
                // The head is flushed first: a browser repeats a POST that ends without any answer.
                self.is_cut_off = true;
                cx.waker().wake_by_ref();
                Poll::Pending
            }
            next => next,
        }
    }
}
