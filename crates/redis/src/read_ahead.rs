//! Reads requests while responses wait for their client. Libraries such as redis-py and Jedis send
//! a whole pipeline before they read: without this, a long one would deadlock.

use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// The least room for one read.
const READ_BYTES: usize = 16 * 1024;

/// Writes and flushes `responses`. While that blocks, it reads into `requests` as long as
/// `has_room` allows. The end of the input, or its failure, is left to the next read.
pub(super) async fn write_reading_ahead(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    mut responses: &[u8],
    requests: &mut BytesMut,
    has_room: impl Fn(&BytesMut) -> bool,
) -> io::Result<()> {
    let mut is_open = true;
    poll_fn(|cx| {
        let written = poll_write_all(cx, stream, &mut responses);
        while written.is_pending() && is_open && has_room(requests) {
            requests.reserve(READ_BYTES);
            is_open = matches!(ready!(pin!(stream.read_buf(requests)).poll(cx)), Ok(1..));
        }
        written
    })
    .await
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
        let write = write_reading_ahead(&mut server, &[0; 11], &mut requests, |it| it.len() < 100);
        timeout(Duration::from_secs(1), write).await.unwrap_err();
        assert_eq!(requests.len(), 100);
    }
}
