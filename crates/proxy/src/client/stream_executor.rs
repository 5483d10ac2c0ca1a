//! The tasks of HTTP/2 streams, with a send timeout. `hyper` does not poll a body while the
//! client's window is closed, so the body cannot notice by itself that its time is over.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Poll, ready};
use std::time::Duration;

use hyper::rt::Executor;
use tokio::time::Instant;

use crate::io::Deadline;

tokio::task_local! {
    /// Set while the response of this task waits for its client.
    static SENDING: Cell<Option<Sending>>;
}

#[derive(Clone, Copy, Debug)]
struct Sending {
    since: Instant,
    /// When the whole request must be over.
    ends: Option<Instant>,
}

/// Starts the send timeout of the current stream anew, or stops it while there is nothing to send.
pub(super) fn set_sending(is_sending: bool, ends: Option<Instant>) {
    _ = SENDING.try_with(|sending| sending.set(is_sending.then(|| Sending { since: Instant::now(), ends })));
}

/// Runs each stream in a task, and resets one whose client leaves its response unread.
#[derive(Clone, Copy, Debug)]
pub(super) struct StreamExecutor {
    /// Zero is no limit.
    pub(super) send_timeout: Duration,
}

impl<F: Future<Output = ()> + Send + 'static> Executor<F> for StreamExecutor {
    fn execute(&self, stream: F) {
        tokio::spawn(SENDING.scope(Cell::new(None), self.run(Box::pin(stream))));
    }
}

impl StreamExecutor {
    async fn run(self, mut stream: Pin<Box<impl Future<Output = ()>>>) {
        // Most responses never wait, and need no timer.
        let mut deadline = None;
        poll_fn(|cx| {
            if stream.as_mut().poll(cx).is_ready() {
                return Poll::Ready(());
            }
            let Some(Sending { since, ends }) = SENDING.with(Cell::get) else { return Poll::Pending };
            let deadline = deadline.get_or_insert_with(Deadline::new);
            deadline.set_from(since, self.send_timeout, ends);
            ready!(deadline.poll_passed(cx));
            tracing::debug!("an HTTP/2 stream was reset: its client has not read it in time");
            Poll::Ready(())
        })
        .await;
    }
}
