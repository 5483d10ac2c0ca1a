//! Connection draining for a protocol with pipelining and no notice of a close, such as RESP.
//!
//! Its clients send again what has no response, some of them the whole pipeline. So a server that
//! stops holds its responses back and reads until the client pauses, as it does at the end of a
//! pipeline. It answers all of that, and executes nothing that arrives later.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::time::timeout;

/// A pipeline is complete when its client has been silent for this long.
pub const PAUSE: Duration = Duration::from_millis(25);

/// How long to wait for that pause. A client that streams requests never makes one.
pub const PAUSE_WAIT: Duration = Duration::from_millis(200);

/// The silence that ends a lingering close. A pool does not notice that an idle connection ends.
const LINGER: Duration = Duration::from_millis(250);

/// After more bytes of responses, a silent client may still be reading them.
const PROMPT_BYTES_MAX: usize = 16 * 1024;

/// Discards what a client sends until it ends its side (lingering close). Unread requests would
/// cause a reset, by which it can lose its last responses. Silence ends the wait too, if those had
/// few `response_bytes`. The caller limits the time.
///
/// # Errors
/// If the connection fails.
pub async fn linger(client: &mut (impl AsyncRead + Unpin), response_bytes: usize) -> io::Result<()> {
    let silence = if response_bytes > PROMPT_BYTES_MAX { Duration::MAX } else { LINGER };
    let mut discarded = vec![0; 8 * 1024];
    while timeout(silence, client.read(&mut discarded)).await.unwrap_or(Ok(0))? > 0 {}
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_silent_client_is_waited_for_only_after_long_responses() {
        let (client, mut here) = tokio::io::duplex(1);
        linger(&mut here, 100).await.unwrap();
        assert!(timeout(10 * LINGER, linger(&mut here, 1 << 20)).await.is_err());
        drop(client);
        linger(&mut here, 1 << 20).await.unwrap();
    }
}
