//! Sends responses, and reads requests while those wait for their client. Libraries such as
//! redis-py and Jedis send a whole pipeline before they read: a long one would deadlock otherwise.

use std::future::{pending, poll_fn};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::{io, mem};

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::connection::{AUTHENTICATED_LIMITS, GRACE, IDLE_BYTES, RedisConnection};

/// The least room for one read.
const READ_BYTES: usize = 16 * 1024;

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
            tokio::time::timeout(GRACE, write_discarding(&mut self.stream, rest)).await??;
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
        loop {
            let (limit, authenticated) = (self.timeout(), self.session.authenticated);
            let before = (self.buffer.len(), rest.len());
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
                    return sent.map(|()| true);
                }
                () = cut => return Ok(false),
                () = tokio::time::sleep(limit.unwrap_or_default()), if limit.is_some() => {}
            }
            if (self.buffer.len(), rest.len()) == before {
                self.refused("idle");
                return Err(io::ErrorKind::TimedOut.into());
            }
        }
    }
}

/// Writes and flushes `responses`. While that blocks, it reads into `requests` as long as
/// `has_room` allows. The end of the input, or its failure, is left to the next read.
async fn write_reading_ahead(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    responses: &mut &[u8],
    requests: &mut BytesMut,
    has_room: impl Fn(&BytesMut) -> bool,
) -> io::Result<()> {
    let mut is_open = true;
    poll_fn(|cx| {
        let written = poll_write_all(cx, stream, responses);
        while written.is_pending() && is_open && has_room(requests) {
            requests.reserve(READ_BYTES);
            is_open = matches!(ready!(pin!(stream.read_buf(requests)).poll(cx)), Ok(1..));
        }
        written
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
    use std::time::Duration;

    use tokio::io::duplex;
    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn it_reads_no_more_than_there_is_room_for() {
        let ((mut server, mut client), mut requests) = (duplex(10), BytesMut::new());
        tokio::spawn(async move { client.write_all(&[0; 1_000]).await });
        let responses = &mut &[0; 11][..];
        let write = write_reading_ahead(&mut server, responses, &mut requests, |it| it.len() < 100);
        timeout(Duration::from_secs(1), write).await.unwrap_err();
        assert_eq!(requests.len(), 100);
    }
}
