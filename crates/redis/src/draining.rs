//! Graceful drain of a connection: it ends between two pipelines ([`listener::pipelining`]).

use std::io;
use std::time::{Duration, Instant};

use listener::pipelining::{PAUSE, PAUSE_WAIT, linger};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;

use super::connection::RedisConnection;

/// How long a port that drains goes on executing pipelines.
const DRAIN_MAX: Duration = Duration::from_secs(1);

/// How long it waits for a client to take a batch of responses, before it cuts its pipeline.
const READER_WAIT: Duration = Duration::from_millis(200);

/// How much more of a pipeline it reads.
const REST_BYTES_MAX: usize = 1 << 20;

/// Until when a port that has closed finishes pipelines. Unset while it is open.
#[derive(Debug, Default)]
pub(super) struct DrainDeadline(Mutex<Option<Instant>>);

impl DrainDeadline {
    /// Begins the drain, unless it has begun or ended already.
    pub(super) fn begin(&self) {
        self.0.lock().get_or_insert_with(|| Instant::now() + DRAIN_MAX);
    }

    pub(super) fn end(&self) {
        *self.0.lock() = Some(Instant::now());
    }

    /// Completes when a client whose socket is full has to do without the rest of its pipeline.
    pub(super) async fn wait_for_reader(&self) {
        if self.is_running() {
            tokio::time::sleep(READER_WAIT).await;
        }
    }

    pub(super) fn is_running(&self) -> bool {
        self.0.lock().is_some_and(|deadline| Instant::now() < deadline)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> RedisConnection<S> {
    /// In a drain, reads the rest of the client's pipeline. Returns whether there is any.
    pub(super) async fn receive_last_requests(&mut self) -> io::Result<bool> {
        if self.session.closing || !self.session.authenticated || !self.port.drain.is_running() {
            return Ok(false);
        }
        let (began, before) = (Instant::now(), self.buffer.len());
        while began.elapsed() < PAUSE_WAIT
            && self.buffer.len() - before < REST_BYTES_MAX
            && timeout(PAUSE, self.stream.read_buf(&mut self.buffer)).await.unwrap_or(Ok(0))? > 0
        {}
        Ok(self.buffer.len() > before && self.port.drain.is_running())
    }

    /// The client reads everything that was sent before it sees the close.
    pub(super) async fn close(mut self) -> io::Result<()> {
        let is_cut = self.session.closing && self.closing.is_cancelled();
        // From here on, the client is neither listed nor subscribed.
        drop(self.session);
        self.stream.shutdown().await?;
        if is_cut {
            // Its pipeline was cut, perhaps because it reads slowly: silence is no sign of its end.
            tokio::io::copy(&mut self.stream, &mut tokio::io::sink()).await?;
        } else if self.closing.is_cancelled() || self.port.has_moved() {
            linger(&mut self.stream, self.response_bytes).await?;
        }
        Ok(())
    }
}
