//! The answer to a connection that gets no slot.

use std::time::Duration;

use actix_codec::{AsyncRead, AsyncWrite};
use futures_util::FutureExt;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::gateway::RawRequest;
use base::AllowedOrigins;

/// The answer fits into the empty buffer of the socket, so a client cannot delay this.
const WRITE_TIMEOUT: Duration = Duration::from_millis(100);

/// Blocks of a request that are read before the connection is closed: 4 MiB, which is more than a
/// socket has.
const READS_MAX: usize = 1_024;

/// Answers 503 and closes the connection. It does not wait for the client: that would keep a place
/// that others need.
pub(in super::super) async fn turn_away<T: AsyncRead + AsyncWrite + Unpin>(
    mut io: T,
    origins: AllowedOrigins,
) {
    // Until the runtime has polled a new socket, nothing can be read from it.
    tokio::task::yield_now().await;
    let mut unread = [0; 4_096];
    let count = io.read(&mut unread).now_or_never().and_then(Result::ok).unwrap_or_default();
    let answer = RawRequest::parse(&unread[..count], &origins)
        .unavailable("TOO_MANY_CONNECTIONS", "too many open connections: try again soon");
    let answered = async {
        io.write_all(answer.as_bytes()).await?;
        io.shutdown().await
    };
    let _ = tokio::time::timeout(WRITE_TIMEOUT, answered).await;
    // A socket that is closed with unread bytes is reset, and the client loses the answer.
    for _ in 0..READS_MAX {
        if !matches!(io.read(&mut unread).now_or_never(), Some(Ok(1..))) {
            return;
        }
    }
}
