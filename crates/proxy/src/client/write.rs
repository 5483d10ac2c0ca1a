//! Writes a response to an HTTP/1.1 client.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Buf;
use http::header::CONTENT_LENGTH;
use http::{Response, StatusCode};
use http_body::Body;

use super::SharedClient;
use crate::forward::ResponseBody;
use crate::http1::{BodyLength, Framing, write_response};
use crate::io::Deadline;

/// Output beyond which no more of the body is read.
const OUTPUT_MAX: usize = 64 * 1024;

/// How the connection of a client is used.
#[derive(Clone, Copy, Debug)]
pub(super) struct ResponseStyle {
    /// The request was HEAD.
    pub(super) head_only: bool,
    /// The client speaks HTTP/1.0, which has no chunks.
    pub(super) old: bool,
    /// Whether another request may follow.
    pub(super) keep_alive: bool,
    /// The longest time without progress.
    pub(super) idle: Duration,
}

/// Writes a response with its body. Returns whether the connection can be used again.
///
/// # Errors
/// If the client or the backend fails on the way. The connection must be closed, so that the client
/// does not take a part for the whole.
pub(super) async fn write_answer(
    client: &SharedClient,
    response: Response<ResponseBody>,
    style: ResponseStyle,
    deadline: &mut Deadline,
) -> io::Result<bool> {
    let (mut head, mut body) = response.into_parts();
    let bodiless =
        style.head_only || matches!(head.status, StatusCode::NO_CONTENT | StatusCode::NOT_MODIFIED);
    let length = match body.length() {
        BodyLength::Chunked | BodyLength::UntilClose if style.old => BodyLength::UntilClose,
        BodyLength::UntilClose => BodyLength::Chunked,
        length => length,
    };
    let keep_alive = style.keep_alive && (bodiless || length != BodyLength::UntilClose);
    let connection = match keep_alive {
        false => Some("close"),
        true => style.old.then_some("keep-alive"),
    };
    let declared = (!bodiless).then_some(length);
    if declared.is_some() {
        head.headers.remove(CONTENT_LENGTH);
    }
    write_response(client.lock().output.text(), head.status, &head.headers, declared, connection);
    let mut framing = if bodiless { Framing::Nothing } else { length.into() };
    let (mut complete, mut cut) = (false, None);
    let ends = body.ends();
    let moved = |deadline: &mut Deadline| deadline.set_within(style.idle, ends);
    moved(deadline);
    poll_fn(|cx| {
        while !complete {
            if client.lock().output.remaining() >= OUTPUT_MAX {
                ready!(poll_write(client, cx, moved, deadline))?;
            }
            let Poll::Ready(frame) = Pin::new(&mut body).poll_frame(cx) else {
                ready!(poll_write(client, cx, moved, deadline))?;
                // Nothing to write: a client that has left would not be noticed.
                if client.lock().poll_gone(cx).is_ready() {
                    return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
                }
                return deadline.poll_passed(cx).map(|()| Err(io::ErrorKind::TimedOut.into()));
            };
            let queued = frame.transpose().map_err(io::Error::other);
            let queued = queued
                .and_then(|frame| framing.queue(frame, &mut client.lock().output).map_err(io::Error::other));
            match queued {
                Ok(ended) => complete = ended,
                // The client gets what there is before it learns that this is not all.
                Err(error) => (complete, cut) = (true, Some(error)),
            }
            moved(deadline);
        }
        ready!(poll_write(client, cx, moved, deadline))?;
        Poll::Ready(cut.take().map_or(Ok(()), Err))
    })
    .await?;
    Ok(keep_alive)
}

/// Writes all output, within the time limit that `moved` sets after each step.
fn poll_write(
    client: &SharedClient,
    cx: &mut Context<'_>,
    moved: impl Fn(&mut Deadline),
    deadline: &mut Deadline,
) -> Poll<io::Result<()>> {
    let mut client = client.lock();
    let before = client.output.remaining();
    let written = client.poll_flush(cx);
    if written.is_pending() {
        if client.output.remaining() < before {
            moved(deadline);
        }
        return deadline.poll_passed(cx).map(|()| Err(io::ErrorKind::TimedOut.into()));
    }
    written
}
