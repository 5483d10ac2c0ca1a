//! The connection of a client, joined with one to the leader.

use std::cell::RefCell;
use std::future::poll_fn;
use std::io;
use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use listener::PendingConnections;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf, sink};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

/// How long a client may take to end its side once the leader has ended the other.
const FAREWELL: Duration = Duration::from_secs(2);

/// How long one side may accept nothing. The leader has its own rules for slow readers, but cannot
/// end a connection whose other half is stuck here.
const STALLED: Duration = Duration::from_secs(60);

/// How long a node that stops waits for the answer to a client.
pub(crate) const LAST_ANSWER: Duration = Duration::from_secs(5);

/// An answer may come in several parts: it is complete after such a pause.
const PAUSE: Duration = Duration::from_millis(200);

thread_local! {
    /// All connections of a thread read into one buffer, so an idle one has none.
    static READ_BUFFER: RefCell<Vec<u8>> = RefCell::new(vec![0; 32 * 1024]);
}

/// What tells whether a client waits for an answer.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Conversation {
    /// The client has spoken last.
    Asked,
    /// The leader has spoken last, and the client has not taken it all yet.
    Answering,
    /// The leader has spoken last, and the client has taken it at this time.
    Answered(Instant),
    /// Only the leader can tell.
    WebSocket,
}

/// The wait for a client to end its side (lingering close). With a request unread, it might see a
/// reset instead of its last answer. No limit of the leader counts it then, so its port does.
pub(crate) struct LingeringClose {
    pub(crate) others: PendingConnections,
    pub(crate) client: IpAddr,
}

impl LingeringClose {
    pub(crate) async fn wait<T>(&self, end: impl Future<Output = io::Result<T>>) {
        drop(self.others.run(self.client, FAREWELL, end).await);
    }
}

/// Answers the beginning of what a client has sent, and ends its connection.
pub(crate) async fn refuse(
    client: &mut (impl AsyncRead + AsyncWrite + Unpin),
    answer: impl FnOnce(&[u8]) -> String,
    close: LingeringClose,
) -> io::Result<()> {
    let mut request = Vec::with_capacity(8 * 1024);
    // A silent client is answered too.
    drop(timeout(PAUSE, client.read_buf(&mut request)).await);
    client.write_all(answer(&request).as_bytes()).await?;
    client.shutdown().await?;
    close.wait(tokio::io::copy(client, &mut sink())).await;
    Ok(())
}

/// Forwards everything until the leader ends the connection, or the client does and has its
/// answers. After `closing`, it ends once the client waits for nothing.
pub(crate) async fn join(
    client: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    leader: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    closing: impl Future<Output = ()>,
    close: LingeringClose,
) {
    let conversation = Arc::new(Mutex::new(Conversation::Answered(Instant::now())));
    // A task of its own: otherwise each message would poll everything else that the caller waits
    // for.
    let copying =
        AbortOnDropHandle::new(tokio::spawn(copy_both(client, leader, Arc::clone(&conversation), close)));
    let answered = async {
        while !conversation.lock().is_over() {
            sleep(PAUSE / 10).await;
        }
    };
    let closed = async {
        closing.await;
        timeout(LAST_ANSWER, answered).await
    };
    tokio::select! {
        _ = copying => {}
        _ = closed => {}
    }
}

impl Conversation {
    fn client_sent(&mut self) {
        if *self != Self::WebSocket {
            *self = Self::Asked;
        }
    }

    /// Returns whether it is a WebSocket now.
    fn leader_sent(&mut self, bytes: &[u8]) -> bool {
        let is_websocket = bytes.starts_with(b"HTTP/1.1 101");
        *self = if is_websocket { Self::WebSocket } else { Self::Answered(Instant::now()) };
        is_websocket
    }

    fn client_blocks(&mut self, is_blocked: bool) {
        if matches!(self, Self::Answering | Self::Answered(_)) {
            *self = if is_blocked { Self::Answering } else { Self::Answered(Instant::now()) };
        }
    }

    fn is_over(self) -> bool {
        matches!(self, Self::Answered(at) if at.elapsed() >= PAUSE)
    }
}

async fn copy_both(
    client: impl AsyncRead + AsyncWrite + Unpin,
    leader: impl AsyncRead + AsyncWrite + Unpin,
    conversation: Arc<Mutex<Conversation>>,
    close: LingeringClose,
) {
    // In a fan-out, whatever is outside this task is a cache miss for each delivery: the halves of
    // `split`, and the conversation, which no longer changes once it is a WebSocket.
    let (client, leader, mut is_websocket) = (Mutex::new(client), Mutex::new(leader), false);
    let mut up = pin!(copy(&client, &leader, |_| conversation.lock().client_sent(), drop));
    let answered = |bytes: &[u8]| is_websocket = is_websocket || conversation.lock().leader_sent(bytes);
    let mut down =
        pin!(copy(&leader, &client, answered, |is_blocked| conversation.lock().client_blocks(is_blocked)));
    // After an error, nobody is there for the other direction. But a leader that reads no more may
    // have answered.
    tokio::select! {
        ended = &mut up => if ended.err().is_none_or(|error| error.kind() == io::ErrorKind::BrokenPipe) {
            drop(down.await);
        },
        ended = &mut down => if ended.is_ok() {
            close.wait(up).await;
        },
    }
}

/// Copies until the end, and passes that on. `blocked` learns when a write begins to wait, and when
/// it is done.
pub(crate) async fn copy(
    from: &Mutex<impl AsyncRead + Unpin>,
    to: &Mutex<impl AsyncWrite + Unpin>,
    mut arrived: impl FnMut(&[u8]),
    blocked: impl Fn(bool),
) -> io::Result<()> {
    while let Some(rest) =
        poll_fn(|cx| poll_copy(cx, Pin::new(&mut *from.lock()), Pin::new(&mut *to.lock()), &mut arrived))
            .await?
    {
        let mut rest = &rest[..];
        let write = poll_fn(|cx| {
            let to = &mut *to.lock();
            ready!(pin!(to.write_all_buf(&mut rest)).poll(cx))?;
            Pin::new(to).poll_flush(cx)
        });
        blocked(true);
        // Boxed, so that only a blocked connection has a timer.
        Box::pin(timeout(STALLED, write)).await??;
        blocked(false);
    }
    // With TLS, a shutdown writes close_notify, and can block.
    Box::pin(timeout(STALLED, poll_fn(|cx| Pin::new(&mut *to.lock()).poll_shutdown(cx)))).await?
}

/// Copies while `to` takes everything at once. Returns what it has not taken, or `None` at the end
/// of `from`.
fn poll_copy(
    cx: &mut Context<'_>,
    mut from: Pin<&mut impl AsyncRead>,
    mut to: Pin<&mut impl AsyncWrite>,
    mut arrived: impl FnMut(&[u8]),
) -> Poll<io::Result<Option<Vec<u8>>>> {
    READ_BUFFER.with_borrow_mut(|buffer| {
        loop {
            let mut read = ReadBuf::new(buffer);
            ready!(from.as_mut().poll_read(cx, &mut read))?;
            let mut rest @ [_, ..] = read.filled() else { return Poll::Ready(Ok(None)) };
            arrived(rest);
            if let Poll::Ready(written) = to.as_mut().poll_write(cx, rest)? {
                rest = &rest[written..];
            }
            if !rest.is_empty() || to.as_mut().poll_flush(cx)?.is_pending() {
                return Poll::Ready(Ok(Some(rest.to_vec())));
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, BufWriter, duplex};

    use super::*;

    fn close() -> LingeringClose {
        LingeringClose { others: PendingConnections::unbounded(), client: [127, 0, 0, 1].into() }
    }

    #[tokio::test(start_paused = true)]
    async fn neither_a_silent_nor_a_deaf_client_keeps_its_place() {
        // It says nothing, and ignores that the leader has ended the connection.
        let ((_client, here), (there, leader)) = (duplex(100), duplex(100));
        drop(leader);
        timeout(Duration::from_secs(3), join(here, there, std::future::pending(), close())).await.unwrap();
        // It does not read what it has asked for.
        let ((_client, here), (there, mut leader)) = (duplex(100), duplex(100));
        tokio::spawn(async move { leader.write_all(&[0; 10_000]).await });
        timeout(Duration::from_secs(70), join(here, there, std::future::pending(), close())).await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn a_deaf_client_behind_a_buffer_such_as_that_of_tls_loses_its_place_too() {
        let ((_client, here), (there, mut leader)) = (duplex(1), duplex(100));
        leader.write_all(b"answer").await.unwrap();
        timeout(2 * STALLED, join(BufWriter::new(here), there, std::future::pending(), close()))
            .await
            .unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn slow_readers_that_share_the_buffer_get_their_own_bytes() {
        let download = async |modulus: usize| {
            let ((mut client, here), (there, mut leader)) = (duplex(modulus), duplex(100_000));
            let (sent, mut read) = (Vec::from_iter((0..100_000).map(|at| (at % modulus) as u8)), Vec::new());
            leader.write_all(&sent).await.unwrap();
            drop(leader);
            tokio::spawn(join(here, there, std::future::pending(), close()));
            client.read_to_end(&mut read).await.unwrap();
            assert!(read == sent);
        };
        tokio::join!(download(251), download(97));
    }

    #[tokio::test(start_paused = true)]
    async fn the_answer_of_a_leader_that_reads_no_more_arrives() {
        let ((mut client, here), (there, mut leader)) = (duplex(1), duplex(100));
        client.write_all(b"?").await.unwrap();
        leader.write_all(b"refused").await.unwrap();
        drop(leader);
        let mut answer = String::new();
        let ((), read) = tokio::join!(
            join(here, there, std::future::pending(), close()),
            client.read_to_string(&mut answer)
        );
        assert_eq!((read.unwrap(), &*answer), (7, "refused"));
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_stops_waits_for_the_answer() {
        let ((mut client, here), (there, mut leader)) = (duplex(100), duplex(100));
        client.write_all(b"ask").await.unwrap();
        tokio::spawn(async move {
            leader.read_exact(&mut [0; 3]).await.unwrap();
            sleep(Duration::from_secs(1)).await;
            leader.write_all(b"ans").await.unwrap();
            sleep(Duration::from_millis(100)).await;
            leader.write_all(b"wer").await.unwrap();
            std::future::pending::<()>().await;
        });
        join(here, there, sleep(Duration::from_millis(100)), close()).await;
        let mut answer = String::new();
        client.read_to_string(&mut answer).await.unwrap();
        assert_eq!(answer, "answer");
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_stops_waits_for_a_client_that_is_slow_to_take_its_answer() {
        let ((mut client, here), (there, mut leader)) = (duplex(2), duplex(100));
        leader.write_all(b"answer").await.unwrap();
        let (began, mut answer) = (Instant::now(), String::new());
        let read = async {
            sleep(5 * PAUSE).await;
            client.read_to_string(&mut answer).await.unwrap();
        };
        tokio::join!(join(here, there, async {}, close()), read);
        assert!(answer == "answer" && began.elapsed() < LAST_ANSWER, "{answer}");
    }
}
