//! The connection of a client, joined with one to the leader.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, split};
use tokio::pin;
use tokio::time::{Instant, sleep, timeout};

/// How long a client may take to end its side once the leader has ended the other.
pub(crate) const FAREWELL: Duration = Duration::from_secs(2);

/// How long one side may accept nothing. The leader has its own rules for slow readers, but cannot end a
/// connection whose other half is stuck here.
const STALLED: Duration = Duration::from_secs(60);

/// How long a node that stops waits for the answer to a client.
const LAST_ANSWER: Duration = Duration::from_secs(5);

/// An answer may come in several parts: it is complete after such a pause.
const PAUSE: Duration = Duration::from_millis(200);

/// Forwards everything until the leader ends the connection, or the client does and has its answers.
/// After `closing`, it ends once the client waits for nothing. Of a WebSocket, only the leader can tell that.
pub(crate) async fn join(
    client: impl AsyncRead + AsyncWrite + Unpin,
    leader: impl AsyncRead + AsyncWrite + Unpin,
    closing: impl Future<Output = ()>,
) {
    // Whether the client has spoken last, and when somebody did.
    let last = Mutex::new((false, Instant::now()));
    let is_websocket = AtomicBool::new(false);
    let (mut from_client, mut to_client) = split(client);
    let (mut from_leader, mut to_leader) = split(leader);
    let both = async {
        let up = copy(&mut from_client, &mut to_leader, |_| *last.lock() = (true, Instant::now()));
        let down = copy(&mut from_leader, &mut to_client, |bytes| {
            *last.lock() = (false, Instant::now());
            if bytes.starts_with(b"HTTP/1.1 101") {
                is_websocket.store(true, Ordering::Relaxed);
            }
        });
        pin!(up, down);
        // After an error, nobody is there for the other direction. But a leader that reads no more may have answered.
        tokio::select! {
            ended = &mut up => if ended.err().is_none_or(|error| error.kind() == io::ErrorKind::BrokenPipe) {
                drop(down.await);
            },
            ended = &mut down => if ended.is_ok() {
                drop(timeout(FAREWELL, up).await);
            },
        }
    };
    let answered = async {
        closing.await;
        let is_answered = || {
            let (asked, at) = *last.lock();
            !asked && at.elapsed() >= PAUSE && !is_websocket.load(Ordering::Relaxed)
        };
        let answers = async {
            while !is_answered() {
                sleep(PAUSE / 10).await;
            }
        };
        drop(timeout(LAST_ANSWER, answers).await);
    };
    tokio::select! {
        () = both => {}
        () = answered => {}
    }
}

/// Copies until the end, and passes that on.
async fn copy(
    from: &mut (impl AsyncRead + Unpin),
    to: &mut (impl AsyncWrite + Unpin),
    arrived: impl Fn(&[u8]),
) -> io::Result<()> {
    let mut buffer = vec![0; 8 * 1_024];
    loop {
        let length = from.read(&mut buffer).await?;
        if length == 0 {
            return to.shutdown().await;
        }
        arrived(&buffer[..length]);
        timeout(STALLED, to.write_all(&buffer[..length])).await??;
        to.flush().await?;
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::duplex;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn neither_a_silent_nor_a_deaf_client_keeps_its_place() {
        // It says nothing, and ignores that the leader has ended the connection.
        let ((_client, here), (there, leader)) = (duplex(100), duplex(100));
        drop(leader);
        timeout(Duration::from_secs(3), join(here, there, std::future::pending())).await.unwrap();
        // It does not read what it has asked for.
        let ((_client, here), (there, mut leader)) = (duplex(100), duplex(100));
        tokio::spawn(async move { leader.write_all(&[0; 10_000]).await });
        timeout(Duration::from_secs(70), join(here, there, std::future::pending())).await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn the_answer_of_a_leader_that_reads_no_more_arrives() {
        let ((mut client, here), (there, mut leader)) = (duplex(1), duplex(100));
        client.write_all(b"?").await.unwrap();
        leader.write_all(b"refused").await.unwrap();
        drop(leader);
        let mut answer = String::new();
        let ((), read) =
            tokio::join!(join(here, there, std::future::pending()), client.read_to_string(&mut answer));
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
        join(here, there, sleep(Duration::from_millis(100))).await;
        let mut answer = String::new();
        client.read_to_string(&mut answer).await.unwrap();
        assert_eq!(answer, "answer");
    }
}
