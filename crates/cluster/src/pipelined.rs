//! The connection of a Redis client, joined with one to the leader. A node that stops ends it
//! between two pipelines ([`listener::pipelining`]), by a half-close towards the leader.

use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use listener::pipelining::{PAUSE, PAUSE_WAIT, linger};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use crate::pipe::{LAST_ANSWER, LingeringClose, copy};

/// Like [`crate::pipe::join`]. After `closing`, the leader gets the rest of the current pipeline,
/// and the client the answers to all that the leader got.
pub(crate) async fn join(
    client: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    leader: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    closing: &CancellationToken,
    close: LingeringClose,
) {
    // A child, so that connections share no lock.
    let closing = closing.child_token();
    let forwarding = tokio::spawn(async move {
        let client = Mutex::new(client);
        let answered_bytes = AtomicUsize::new(0);
        if copy_both(&client, &Mutex::new(leader), &closing, &answered_bytes).await.is_ok() {
            close.wait(linger(&mut client.into_inner(), answered_bytes.into_inner())).await;
        }
    });
    drop(AbortOnDropHandle::new(forwarding).await);
}

/// Copies until the client has the leader's last answer. It counts the bytes of all answers: a
/// follower cannot tell where the last ones begin.
async fn copy_both(
    client: &Mutex<impl AsyncRead + AsyncWrite + Unpin>,
    leader: &Mutex<impl AsyncRead + AsyncWrite + Unpin>,
    closing: &CancellationToken,
    answered_bytes: &AtomicUsize,
) -> io::Result<()> {
    let has_sent = AtomicBool::new(false);
    let mut requests = pin!(async {
        match copy(client, leader, |_| has_sent.store(true, Ordering::Relaxed), drop).await {
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => error,
            // Answers may follow, also from a leader that reads no more.
            _ => std::future::pending().await,
        }
    });
    let count = |bytes: &[u8]| _ = answered_bytes.fetch_add(bytes.len(), Ordering::Relaxed);
    let mut answers = pin!(copy(leader, client, count, drop));
    tokio::select! {
        error = &mut requests => return Err(error),
        ended = &mut answers => return ended,
        () = closing.cancelled() => {}
    }
    let pause = async {
        while timeout(PAUSE, &mut requests).await.is_err() && has_sent.swap(false, Ordering::Relaxed) {}
    };
    // The leader ignores a request that is cut.
    let _ = timeout(PAUSE_WAIT, pause).await;
    // Side by side: the leader may read no more until its answers are taken.
    let half_close = poll_fn(|cx| Pin::new(&mut *leader.lock()).poll_shutdown(cx));
    timeout(LAST_ANSWER, futures_util::future::join(half_close, answers)).await?.1
}
