//! Sends responses, and reads requests while those wait for their client. Libraries such as
//! redis-py and Jedis send a whole pipeline before they read: a long one would deadlock otherwise.

use std::future::{pending, poll_fn};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use std::{io, mem};

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::connection::{AUTHENTICATED_LIMITS, GRACE, IDLE_BYTES, RedisConnection};

/// The least room for one read.
const READ_BYTES: usize = 16 * 1024;

/// A client is in a deadlock if it reads nothing for so long while no more of its pipeline fits.
const DEADLOCK: Duration = Duration::from_secs(30);

impl<S: AsyncRead + AsyncWrite + Unpin> RedisConnection<S> {
    /// Sends the responses. A client that neither reads nor sends is disconnected after its
    /// timeout. Once the port has closed, the client has only a short time to read.
    pub(super) async fn send(&mut self) -> io::Result<()> {
        if self.batch.answers.bytes.is_empty() {
            return Ok(());
        }
        let (mut answers, received) = (mem::take(&mut self.batch.answers.bytes), self.buffer.len());
        let mut rest = &answers[..];
        if !self.write_until_cut(&mut rest).await? {
            // The rest of its pipeline is not executed: each response would get this time again.
            (self.session.closing, self.executing) = (true, None);
            tokio::select! {
                biased;
                sent = tokio::time::timeout(GRACE, write_discarding(&mut self.stream, rest)) => sent??,
                error = self.session.evicted_while_blocked(answers.len()) => return Err(error),
            }
        }
        self.has_read_ahead |= self.buffer.len() > received;
        self.response_bytes += answers.len();
        answers.clear();
        answers.shrink_to(IDLE_BYTES);
        self.batch.answers.bytes = answers;
        Ok(())
    }

    /// Writes the `rest` of the responses. Returns `false` if the port closes before that is done.
    async fn write_until_cut(&mut self, rest: &mut &[u8]) -> io::Result<bool> {
        let response_bytes = rest.len();
        loop {
            let (limit, authenticated) = (self.timeout(), self.session.authenticated);
            let before = (self.buffer.len(), rest.len());
            self.measure_requests();
            let has_room = |buffer: &BytesMut| {
                authenticated && buffer.len() < AUTHENTICATED_LIMITS.bytes && !self.closing.is_cancelled()
            };
            let cut = async {
                self.closing.cancelled().await;
                self.port.drain.wait_for_reader().await;
            };
            tokio::select! {
                biased;
                sent = write_reading_ahead(&mut self.stream, rest, &mut self.buffer, has_room) => {
                    if sent? {
                        return Ok(true);
                    }
                    continue;
                }
                error = self.session.evicted_while_blocked(response_bytes) => return Err(error),
                () = cut => return Ok(false),
                () = tokio::time::sleep(limit.unwrap_or(DEADLOCK)) => {}
            }
            if (self.buffer.len(), rest.len()) == before {
                self.check_stalled_client(limit.is_some())?;
            }
        }
    }

    /// Fails if a client that has neither read nor sent for a while is to be disconnected.
    fn check_stalled_client(&self, has_timeout: bool) -> io::Result<()> {
        if self.buffer.len() >= AUTHENTICATED_LIMITS.bytes {
            let address = self.session.address;
            tracing::warn!(%address, "a Redis client is disconnected: its pipeline is over 64 MiB, and it does not read");
            self.refused("pipeline");
        } else if has_timeout {
            self.refused("idle");
        } else {
            return Ok(());
        }
        Err(io::ErrorKind::TimedOut.into())
    }
}

/// Writes and flushes `responses`. While that blocks, it reads into `requests` as long as
/// `has_room` allows. The end of the input, or its failure, is left to the next read. Returns
/// `false` if it ends early because `requests` has taken more memory, which has to be counted.
async fn write_reading_ahead(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    responses: &mut &[u8],
    requests: &mut BytesMut,
    has_room: impl Fn(&BytesMut) -> bool,
) -> io::Result<bool> {
    let (mut is_open, capacity) = (true, requests.capacity());
    poll_fn(|cx| {
        let written = poll_write_all(cx, stream, responses);
        while written.is_pending() && is_open && has_room(requests) {
            requests.reserve(READ_BYTES);
            if requests.capacity() > capacity {
                return Poll::Ready(Ok(false));
            }
            is_open = matches!(ready!(pin!(stream.read_buf(requests)).poll(cx)), Ok(1..));
        }
        written.map_ok(|()| true)
    })
    .await
}

/// Writes and flushes `responses`, and drops what the client sends: it may read only after that.
async fn write_discarding(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    mut responses: &[u8],
) -> io::Result<()> {
    let (mut reader, mut writer) = tokio::io::split(stream);
    let discard = async {
        tokio::io::copy(&mut reader, &mut tokio::io::sink()).await?;
        pending().await
    };
    tokio::select! {
        written = poll_fn(|cx| poll_write_all(cx, &mut writer, &mut responses)) => written,
        failed = discard => failed,
    }
}

fn poll_write_all(
    cx: &mut Context<'_>,
    stream: &mut (impl AsyncWrite + Unpin),
    rest: &mut &[u8],
) -> Poll<io::Result<()>> {
    ready!(pin!(stream.write_all_buf(rest)).poll(cx))?;
    Pin::new(stream).poll_flush(cx)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use store::testing::MemoryDisk;
    use store::{Keyspace, Store, StoreDeps, StoreOptions};
    use tokio::io::duplex;
    use tokio::time::timeout;

    use super::*;
    use crate::AtlasOptions;
    use crate::port::PortState;

    /// Whether a client that has sent so many bytes and reads nothing is disconnected by default.
    async fn is_disconnected(sent: usize) -> bool {
        let deps = StoreDeps { disk: Arc::new(MemoryDisk::new(1)), ..StoreDeps::default() };
        let store = Store::open(&StoreOptions::default(), deps).unwrap();
        let (options, channels) = (AtlasOptions::default(), Default::default());
        let port = PortState::new(store, options, None, Keyspace::Everything, None, channels, (None, None));
        let ((stream, _client), address) = (duplex(10), ([127, 0, 0, 1], 1).into());
        let mut connection = RedisConnection::new(stream, port, 1, (address, None), Default::default());
        connection.buffer = BytesMut::zeroed(sent);
        connection.batch.answers.bytes.extend([0; 11]);
        timeout(10 * DEADLOCK, connection.send()).await.is_ok_and(|sent| sent.is_err())
    }

    #[tokio::test(start_paused = true)]
    async fn a_pipeline_that_is_too_long_ends_its_connection_and_a_slow_reader_does_not() {
        assert!(is_disconnected(AUTHENTICATED_LIMITS.bytes).await);
        assert!(!is_disconnected(AUTHENTICATED_LIMITS.bytes - 1).await);
    }

    #[tokio::test(start_paused = true)]
    async fn it_reads_no_more_than_there_is_room_for() {
        let ((mut server, mut client), mut requests) = (duplex(10), BytesMut::with_capacity(2 * READ_BYTES));
        tokio::spawn(async move { client.write_all(&[0; 1_000]).await });
        let responses = &mut &[0; 11][..];
        let write = write_reading_ahead(&mut server, responses, &mut requests, |it| it.len() < 100);
        timeout(Duration::from_secs(1), write).await.unwrap_err();
        assert_eq!(requests.len(), 100);
    }
}
